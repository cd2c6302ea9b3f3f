"""Makes TCPStore work in a PyTorch that was built without libuv, such as Debian 13's.

As a program, this is torchrun, which cannot start there otherwise. As a rank of torchrun, it runs
the program that its arguments name."""

import functools
import os
import runpy
import sys

import torch.distributed as dist


def lacks_libuv():
    """A child process tries it, so that ranks are forked from a process that never had a store."""
    child = os.fork()
    if child == 0:
        try:
            dist.TCPStore("127.0.0.1", 0, is_master=True, wait_for_workers=False)
        except RuntimeError as error:
            os._exit("without libuv" in str(error))
        os._exit(0)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 1


LACKS_LIBUV = lacks_libuv()
if LACKS_LIBUV:
    os.environ["USE_LIBUV"] = "0"  # Only init_process_group reads it.
    dist.TCPStore.__init__ = functools.partialmethod(dist.TCPStore.__init__, use_libuv=False)

if __name__ == "__main__" and "LOCAL_RANK" in os.environ:
    del sys.argv[0]
    runpy.run_path(sys.argv[0], run_name="__main__")
elif __name__ == "__main__":
    runpy.run_module("torch.distributed.run", run_name="__main__")
