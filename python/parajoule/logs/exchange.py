"""Brings every rank's numbers to rank 0, through the store of torch.distributed.

A thread does it, so no step waits for another rank, and no collective is added to the program's.
Of the ranks that see the same devices, only one reads the meters.
"""

from __future__ import annotations

import itertools
import json
import math
import os
import sys
import threading
import time
from typing import Any, NamedTuple

from parajoule.logs.guard import guarded
from parajoule.logs.node import Device, NodeMeter, Reading, machine_id, view_id

PATIENCE = 5.0  # the longest wait for other ranks, in seconds
_numbers = itertools.count()  # all ranks make their logs in the same order


class Work(NamedTuple):
    """A rank's work since the start; `seconds` is the time until the end of its last step."""
    samples: float = 0.0
    tokens: float = 0.0
    seconds: float = 0.0


class Report(NamedTuple):
    reading: Reading
    work: Work
    meters: bool
    mark: float  # the last argument of Exchange.flush

    @staticmethod
    def parse(text: bytes) -> Report:
        (seconds, devices, contained, complete), work, meters, mark = json.loads(text)
        devices = {key: Device(*device) for key, device in devices.items()}
        return Report(Reading(seconds, devices, contained, complete), Work(*work), meters, mark)


def _distributed() -> Any:
    """torch.distributed, if the program has a process group."""
    dist = sys.modules.get("torch.distributed")
    initialised = getattr(dist, "is_initialized", None)
    return dist if initialised and initialised() else None


class Exchange:
    """It may begin before the process group exists, and works alone without one."""

    def __init__(self) -> None:
        self.work = Work()
        self.rank, self.ranks = 0, 1
        self._number, self._process = next(_numbers), os.getpid()
        self._node, self._view = NodeMeter(), view_id()
        self._processors = os.sched_getaffinity(0)
        self._mark = -math.inf
        self._others: dict[int, tuple[Report, float]] = {}  # with the time of its arrival
        self._joined = self._ending = False
        self._hurry_until = time.monotonic() + PATIENCE
        self._wake, self._arrived = threading.Event(), threading.Condition()
        self._locate()
        if self.rank == 0:
            self._node.open(self._processors)
        self._thread = threading.Thread(target=self._run, name="parajoule logs", daemon=True)
        self._thread.start()

    def reports(self) -> dict[int, Report]:
        """The latest report of each rank that has sent one; none except on rank 0."""
        self._locate()
        if self.rank != 0:
            return {}
        silent_since = time.monotonic() - 30 - 3 * self._period()
        reports = {0: self._own_report()}
        for rank, (report, arrival) in sorted(self._others.items()):
            lost = report.meters and report.mark < math.inf and arrival < silent_since
            reports[rank] = (report._replace(reading=report.reading._replace(complete=False))
                             if lost else report)
        return reports

    def flush(self, mark: float) -> None:
        """Sends a report now. Rank 0 waits until the other nodes have done so with this mark, which
        must not fall from call to call."""
        self._locate()
        self._mark, self._hurry_until = mark, time.monotonic() + PATIENCE
        self._wake.set()
        if self.rank == 0 and _distributed():
            with self._arrived:
                self._arrived.wait_for(lambda: self._all_arrived() or self._ending, PATIENCE)

    def finish(self) -> None:
        if not self._ending:
            self._node.close()
            self.flush(math.inf)
            self.close()

    def close(self) -> None:
        """Sends a last report, but waits for no other rank."""
        if os.getpid() != self._process:  # a fork has neither the thread nor the meter
            return
        self._ending = True
        self._wake.set()
        if self._thread is not threading.current_thread():
            self._thread.join(PATIENCE)
        self._node.close()

    def _locate(self) -> Any:
        dist = _distributed()
        if dist and not self._ending:
            self.rank, self.ranks = dist.get_rank(), dist.get_world_size()
        return dist

    def _period(self) -> float:
        """Rank 0 asks the store at most 100 times a second."""
        return max(0.5, self.ranks / 100)

    def _all_arrived(self) -> bool:
        reports = [report for report, _ in list(self._others.values())]
        needed = [report for report in reports if report.meters or self._mark == math.inf]
        return len(reports) == self.ranks - 1 and all(each.mark >= self._mark for each in needed)

    def _own_report(self) -> Report:
        mark = self._mark  # first, so that the reading is not older than it
        return Report(self._node.read(), self.work, bool(self._node.processors), mark)

    def _run(self) -> None:
        with guarded("sending the energy to rank 0"):
            last = False
            while not last:
                self._wake.clear()
                last = self._ending
                self._exchange()
                with self._arrived:
                    self._arrived.notify_all()
                hurry = (self.rank == 0 and time.monotonic() < self._hurry_until
                         and not self._all_arrived())
                if not last:
                    self._wake.wait(self._period() / (20 if hurry else 1))

    def _exchange(self) -> None:
        """compare_set(key, "", "") reads a key without waiting for it."""
        try:
            dist = self._locate()
            if not dist or self.ranks == 1:
                return
            store = dist.distributed_c10d._get_default_store()
            if self._mark < math.inf and not self._ending:
                self._choose_meter(store)
            if self.rank != 0:
                store.set(self._key(self.rank), json.dumps(self._own_report()))
                return
            for rank in range(1, self.ranks):
                text = store.compare_set(self._key(rank), "", "")
                report = Report.parse(text) if text else None
                if report and (rank not in self._others or self._others[rank][0] != report):
                    self._others = {**self._others, rank: (report, time.monotonic())}
        except (RuntimeError, ValueError):
            if _distributed():  # otherwise the program has just destroyed its process group
                raise

    def _choose_meter(self, store: Any) -> None:
        """Rank 0 meters its devices, and otherwise the first rank that asks."""
        if self._joined and not self._node.processors:
            return
        if not self._joined and self.rank == 0:
            store.set(self._key(self._view), "0")
        self._joined = True
        processors = self._processors_of_node(store)
        if int(store.compare_set(self._key(self._view), "", str(self.rank))) != self.rank:
            self._node.discard()
        elif processors != self._node.processors:
            self._node.open(processors)

    def _processors_of_node(self, store: Any) -> set[int]:
        """Adds this rank's processors to those of the node's ranks, which may each be pinned."""
        key, text = self._key(machine_id()), ""
        known: set[int] = set()
        while not self._processors <= known:
            text = store.compare_set(key, text, json.dumps(sorted(known | self._processors))).decode()
            known = set(json.loads(text))
        return known

    def _key(self, name: object) -> str:
        """torchrun keeps its store when it restarts the ranks."""
        attempt = os.environ.get("TORCHELASTIC_RESTART_COUNT", "0")
        return f"parajoule/logs/{attempt}/{self.ranks}/{self._number}/{name}"
