"""Gives a test program two simulated GPUs, whose counters follow the monotonic clock.

Import it first. It takes the path of the library nvml_stub from the first argument, and starts the
program again with it, because the loader reads LD_LIBRARY_PATH only then.
"""

import os
import pathlib
import sys

WATTS = (250, 300)

if "NVML_STUB_WATTS" not in os.environ:
    stub = pathlib.Path(sys.argv.pop(1)).resolve()
    link = stub.parent / "simulated/libnvidia-ml.so.1"
    link.parent.mkdir(exist_ok=True)
    try:
        link.symlink_to(stub)
    except FileExistsError:
        pass
    os.environ.update(NVML_STUB_WATTS=" ".join(map(str, WATTS)), LD_LIBRARY_PATH=str(link.parent))
    os.environ.pop("CUDA_VISIBLE_DEVICES", None)
    os.execv(sys.executable, [sys.executable, *sys.argv])
