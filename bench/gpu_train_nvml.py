"""NVML for `bench/gpu.sh train`, without any code of Parajoule's meters.

    gpu_train_nvml.py UUID     prints the GPU's power limit in milliwatts
"""

from __future__ import annotations

import bisect
import ctypes
import functools
import math
import sys
import threading
import time
from typing import NamedTuple

from gpu_machine import ON_GPU, Failure, NotTried

PERIOD = 0.05  # seconds between readings
OBSTACLES = {3: "is not supported", 4: "needs root", 6: "finds no such GPU, as under MIG"}


@functools.cache
def library() -> ctypes.CDLL:
    if not ON_GPU:
        raise NotTried("it needs a GPU")
    try:
        loaded = ctypes.CDLL("libnvidia-ml.so.1")
    except OSError as error:
        raise Failure(str(error)) from None
    if status := loaded.nvmlInit_v2():
        raise Failure(f"nvmlInit_v2 returned {status}")
    return loaded


def call(name: str, *arguments: object) -> None:
    status = getattr(library(), name)(*arguments)
    if status in OBSTACLES:
        raise NotTried(f"{name} {OBSTACLES[status]}")
    if status:
        raise Failure(f"{name} returned {status}")


def driver() -> str:
    text = ctypes.create_string_buffer(80)
    try:
        call("nvmlSystemGetDriverVersion", text, len(text))
    except (Failure, NotTried):
        return "unknown"
    return text.value.decode()


class Gpu:
    """Powers and limits are in milliwatts."""

    def __init__(self, uuid: str) -> None:
        self.handle = ctypes.c_void_p()
        call("nvmlDeviceGetHandleByUUID", uuid.encode(), ctypes.byref(self.handle))

    def number(self, name: str, *more: object) -> int:
        value = ctypes.c_uint()
        call(f"nvmlDeviceGet{name}", self.handle, ctypes.byref(value), *more)
        return value.value

    def joules(self) -> float:
        millijoules = ctypes.c_ulonglong()
        call("nvmlDeviceGetTotalEnergyConsumption", self.handle, ctypes.byref(millijoules))
        return millijoules.value / 1000

    def limit(self) -> int:
        return self.number("PowerManagementLimit")

    def lowest_limit(self) -> int:
        return self.number("PowerManagementLimitConstraints", ctypes.byref(ctypes.c_uint()))

    def set_limit(self, milliwatts: int) -> None:
        call("nvmlDeviceSetPowerManagementLimit", self.handle, milliwatts)


class Reading(NamedTuple):
    time: float  # by time.time()
    counter: float  # joules
    integral: float  # of the power since the first reading


class Counters:
    """Within `with`, a thread reads the GPUs with these UUIDs."""

    def __init__(self, uuids: list[str]) -> None:
        self.readings: dict[str, list[Reading]] = {uuid: [] for uuid in uuids}
        self.problem: Exception | None = None
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.read, daemon=True)

    def __enter__(self) -> None:
        self.thread.start()

    def __exit__(self, *_: object) -> None:
        self.stopping.set()
        self.thread.join(5)

    def read(self) -> None:
        try:
            library()
            gpus, last = {uuid: Gpu(uuid) for uuid in self.readings}, False
            while not last:
                last = self.stopping.wait(PERIOD)
                for uuid, readings in self.readings.items():
                    counter, now = gpus[uuid].joules(), time.time()
                    before = readings[-1] if readings else Reading(now, counter, 0)
                    added = gpus[uuid].number("PowerUsage") / 1000 * (now - before.time)
                    readings.append(Reading(now, counter, before.integral + added))
        except Exception as problem:  # noqa: BLE001 - the case that needs the readings reports it
            self.problem = problem

    def at(self, uuid: str, moment: float) -> Reading:
        readings = self.readings[uuid]
        after = bisect.bisect([each.time for each in readings], moment)
        if not 0 < after < len(readings):
            return Reading(moment, math.nan, math.nan)
        first, second = readings[after - 1:after + 1]
        share = (moment - first.time) / (second.time - first.time)
        return Reading(*(a + share * (b - a) for a, b in zip(first, second)))

    def between(self, uuid: str, begin: float, end: float) -> Reading:
        """The differences between two times; NaN if the readings do not cover them."""
        return Reading(*(b - a for a, b in zip(self.at(uuid, begin), self.at(uuid, end))))


if __name__ == "__main__":
    print(Gpu(sys.argv[1]).limit())
