"""NVML's energy counters for gpu_train.py, read without any code of Parajoule's meters."""

from __future__ import annotations

import bisect
import ctypes
import math
import threading
import time

PERIOD = 0.1  # seconds between readings; a counter is renewed at least as often


class Counters:
    """A thread reads the GPUs with these UUIDs until stop()."""

    def __init__(self, uuids: list[str]) -> None:
        self.readings: dict[str, list[tuple[float, float]]] = {uuid: [] for uuid in uuids}
        self.problem = ""
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.read, daemon=True)
        self.thread.start()

    def call(self, name: str, *arguments: object) -> None:
        if status := getattr(self.library, name)(*arguments):
            raise OSError(f"{name} returned {status}")

    def read(self) -> None:
        try:
            self.library = ctypes.CDLL("libnvidia-ml.so.1")
            self.call("nvmlInit_v2")
            handles = {uuid: ctypes.c_void_p() for uuid in self.readings}
            for uuid, handle in handles.items():
                self.call("nvmlDeviceGetHandleByUUID", uuid.encode(), ctypes.byref(handle))
            millijoules, last = ctypes.c_ulonglong(), False
            while not last:
                last = self.stopping.wait(PERIOD)
                for uuid, handle in handles.items():
                    self.call("nvmlDeviceGetTotalEnergyConsumption", handle,
                              ctypes.byref(millijoules))
                    self.readings[uuid].append((time.time(), millijoules.value / 1000))
        except (OSError, AttributeError) as error:
            self.problem = str(error)

    def stop(self) -> None:
        self.stopping.set()
        self.thread.join(5)

    def at(self, uuid: str, moment: float) -> float:
        readings = self.readings[uuid]
        after = bisect.bisect(readings, (moment,))
        if not 0 < after < len(readings):
            return math.nan
        (begin, first), (end, second) = readings[after - 1:after + 1]
        return first + (second - first) * (moment - begin) / (end - begin)

    def joules(self, uuid: str, begin: float, end: float) -> float:
        """The energy between two times of time.time(); NaN if the readings do not cover them."""
        return self.at(uuid, end) - self.at(uuid, begin)
