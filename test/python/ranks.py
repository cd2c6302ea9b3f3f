"""Starts ranks for tests: copies of this process, which has loaded PyTorch once for all of them."""

from __future__ import annotations

import ctypes
import datetime
import gc
import os
import pathlib
import pickle
import select
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from typing import Any, NamedTuple

import stores  # noqa: F401
import torch
import torch.distributed as dist

PATIENCE = 100  # seconds after which a rank hangs

# A build with Vulkan, such as Debian 13's, always counts one such device. Autograd starts a thread for
# it, and then refuses to work in a forked rank. So that kind of device is unregistered.
VULKAN = 10  # in c10::DeviceType
(ctypes.c_void_p * (VULKAN + 1)).in_dll(
    ctypes.CDLL(torch._C.__file__), "_ZN3c104impl26device_guard_impl_registryE")[VULKAN] = None

# From PyTorch 2 on, the first optimizer imports the compiler, which would take each rank seconds.
torch.optim.SGD([torch.zeros(1)], 0.1).step()


class Outcome(NamedTuple):
    """What became of a rank: what its function returned, or the error that it threw."""

    value: Any
    error: str


DIED = Outcome(None, "died")


class Rank(NamedTuple):
    process: int
    alive: int  # a pipe that nobody writes to, closed when the process has ended


def run(count: int, body: Callable[..., Any], *arguments: Any) -> list[Outcome]:
    """Calls body(rank, *arguments) on each rank. One that does not end in time fails the test."""
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        ports = os.pipe()  # on which rank 0 tells the others where it is
        started = []
        sys.stdout.flush()
        for rank in range(count):
            alive, end = os.pipe()
            process = os.fork()
            if process == 0:
                _be(rank, count, ports, folder, lambda rank=rank: body(rank, *arguments))
            os.close(end)
            started.append(Rank(process, alive))
        hanging = _waited_for(started)
        for descriptor in ports:
            os.close(descriptor)
        assert not hanging, f"ranks {hanging} hang"
        files = [folder / f"outcome{rank}" for rank in range(count)]
        return [pickle.loads(file.read_bytes()) if file.exists() else DIED for file in files]


def values(count: int, body: Callable[..., Any], *arguments: Any) -> list[Any]:
    """What each rank returns; none may fail."""
    outcomes = run(count, body, *arguments)
    for rank, outcome in enumerate(outcomes):
        assert not outcome.error, f"rank {rank}: {outcome.error}"
    return [outcome.value for outcome in outcomes]


def own_state(method: Any) -> dict[str, Any]:
    """The members of this rank's `state_dict()`, which has them under a key if there are others."""
    state = method.state_dict()
    return state if "version" in state else state[f"rank{dist.get_rank()}"][0]


def _waited_for(started: list[Rank]) -> list[int]:
    """The ranks that had to be ended."""
    end, hanging = time.monotonic() + PATIENCE, []
    for rank, (process, alive) in enumerate(started):
        if not select.select([alive], [], [], max(0.0, end - time.monotonic()))[0]:
            hanging.append(rank)
            os.kill(process, signal.SIGKILL)
        os.close(alive)
        os.waitpid(process, 0)
    return hanging


def _store(rank: int, count: int, ports: tuple[int, int]) -> dist.Store:
    if rank > 0:
        return dist.TCPStore("127.0.0.1", int(os.read(ports[0], 8)), is_master=False)
    store = dist.TCPStore("127.0.0.1", 0, is_master=True, wait_for_workers=False)
    os.write(ports[1], (b"%08d" % store.port) * (count - 1))
    return store


def _be(rank: int, count: int, ports: tuple[int, int], folder: pathlib.Path,
        body: Callable[[], Any]) -> None:
    """This process is a rank from here on."""
    gc.freeze()  # or a collection would copy most of the parent's memory
    try:
        torch.set_num_threads(1)
        store = _store(rank, count, ports)
        dist.init_process_group("gloo", store=store, rank=rank, world_size=count,
                                timeout=datetime.timedelta(seconds=PATIENCE))
        store.set(f"joined{rank}", "yes")
        if rank == 0:  # which takes the store with it if it ends at once
            store.wait([f"joined{each}" for each in range(count)])
        del store
        outcome = Outcome(body(), "")
    except BaseException as error:  # noqa: BLE001 - whatever it is, the test wants to know
        if os.environ.get("PARAJOULE_TRACEBACK"):
            traceback.print_exc()
        outcome = Outcome(None, f"{type(error).__name__}: {error}")
    part = folder / f"part{rank}"
    part.write_bytes(pickle.dumps(outcome))
    part.rename(folder / f"outcome{rank}")
    os._exit(0)
