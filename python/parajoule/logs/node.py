"""The meters that this process can read, and names by which other ranks recognise them."""

from __future__ import annotations

import ctypes
import hashlib
import os
import pathlib
import re
import socket
import threading
from typing import NamedTuple

import parajoule
from parajoule.logs.guard import guarded, warn

# The description of a GPU begins like "GPU 0 NVIDIA H100 (GPU-5b0c...), ".
_GPU = re.compile(r"(?:AMD )?GPU \d+ (.+?) \(([^()]*)\), ")
_GPU_VARIABLES = ("CUDA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES", "HIP_VISIBLE_DEVICES")


class Device(NamedTuple):
    label: str  # "measured" or "modelled"
    joules: float
    gpu: str  # the model's name, if it is one


class Reading(NamedTuple):
    """The energy since this rank began to meter. A device has the same key on all ranks."""
    seconds: float = 0.0
    devices: dict[str, Device] = {}  # noqa: RUF012 - never changed in place
    contained: tuple[str, ...] = ()  # devices whose energy is part of one of `devices`
    complete: bool = True


def _text_of(path: str) -> str:
    try:
        return pathlib.Path(path).read_text(errors="replace").strip()
    except OSError:
        return ""


def machine_id() -> str:
    """Containers on one machine have different host names, but the same boot id."""
    return _text_of("/proc/sys/kernel/random/boot_id") or socket.gethostname()


def view_id() -> str:
    """Processes with the same result see the same devices."""
    view = [machine_id(), socket.gethostname(), _text_of("/proc/self/cgroup"),
            *map(os.environ.get, _GPU_VARIABLES)]
    return hashlib.sha256(repr(view).encode()).hexdigest()[:32]


class NodeMeter:
    """Any thread may read it; one at a time opens and closes it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._machine = machine_id()
        self._handle: ctypes.c_void_p | None = None
        self._closed = Reading()  # the sum of the meters before the open one
        self.processors: set[int] = set()  # empty while it does not meter

    def open(self, processors: set[int]) -> None:
        """Begins to meter, or goes on with other processors for the power model."""
        self.processors = processors
        handle, numbers = ctypes.c_void_p(), (ctypes.c_int * len(processors))(*processors)
        with guarded("opening the power meters"):
            parajoule._checked(parajoule._library.parajoule_meter_open(
                numbers, len(numbers), ctypes.byref(handle)))
        self._replace(handle if handle else None)
        if not handle:
            self._closed = self._closed._replace(complete=False)

    def close(self) -> None:
        """The last reading stays."""
        self._replace(None)
        self.processors = set()

    def read(self) -> Reading:
        with self._lock:
            if self._handle is None:
                return self._closed
            return self._added(parajoule._result(parajoule._library.parajoule_meter_read,
                                                 self._handle))

    def _replace(self, handle: ctypes.c_void_p | None) -> None:
        with self._lock:
            old, self._handle = self._handle, handle
            if old is not None:
                self._closed = self._added(
                    parajoule._result(parajoule._library.parajoule_meter_close, old))

    def _added(self, result: parajoule.Result) -> Reading:
        devices, others, complete = dict(self._closed.devices), set(), self._closed.complete
        for energy in result.energies:
            named = _GPU.match(energy.covers)
            gpu, uuid = named.groups() if named else ("", "")
            name = energy.device if uuid in ("", "no id") else uuid
            key = f"{self._machine} {energy.device_kind} {name}"
            if energy.joules is None:
                continue
            if not energy.counts:
                others.add(key)
                continue
            before = devices[key].joules if key in devices else 0.0
            devices[key] = Device(energy.label, before + energy.joules, gpu)
            if energy.covered_seconds < result.seconds:
                complete = False
                warn(f"{energy.device} of {socket.gethostname()} gives no new readings, so the "
                     "logs lack its energy; `parajoule sensors` checks it")
        return Reading(self._closed.seconds + result.seconds, devices,
                       tuple(others - devices.keys()), complete)
