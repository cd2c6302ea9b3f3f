"""Brings every rank's numbers to rank 0, through the store of torch.distributed.

A thread does it, so no step waits for another rank, and no collective is added to the program's.
Of the ranks that see the same devices, only one reads the meters.
"""

from __future__ import annotations

import itertools
import json
import os
import sys
import threading
import time
from typing import Any, NamedTuple, Sequence

from parajoule.logs.guard import guarded
from parajoule.logs.mailbox import Mailbox
from parajoule.logs.node import (
    Claim,
    Device,
    NodeMeter,
    Reading,
    machine_id,
    own_claims,
    pid_namespace_id,
    view_id,
)
from parajoule.logs.store import compare_set, put, run_in_daemon

PATIENCE = 5.0  # the longest wait for other ranks, in seconds
_numbers = itertools.count()  # all ranks make their logs in the same order


class Work(NamedTuple):
    """A rank's work so far. Speeds leave out the first step, which waits for the slowest start."""
    counts: Sequence[float] = (0.0, 0.0, 0.0)  # samples, tokens, and tokens without padding
    first: Sequence[float] = (0.0, 0.0, 0.0)  # those of the first step
    seconds: float = 0.0  # from its end to that of the last step


class Report(NamedTuple):
    reading: Reading
    work: Work
    meters: bool  # whether this rank is responsible for its devices
    ended: bool
    sent: float  # by the wall clock

    @staticmethod
    def parse(text: bytes) -> Report:
        (seconds, devices, contained, complete), work, *rest = json.loads(text)
        devices = {key: Device(*device) for key, device in devices.items()}
        return Report(Reading(seconds, devices, contained, complete), Work(*work), *rest)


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
        self._mailbox: Mailbox | None = None
        self._process = os.getpid()
        self._node, self._view = NodeMeter(), view_id()
        self._processors = os.sched_getaffinity(0)
        self._others: dict[int, tuple[Report, float]] = {}  # with the time of its arrival
        self._joined = self._finished = self._closing = False
        self._end: float | None = None
        self._hurry_until = time.monotonic() + PATIENCE
        self._wake, self._arrived = threading.Event(), threading.Condition()
        self._claims: set[Claim] = set()
        self._shared_claims: set[Claim] = set()
        self.claim_gpus()
        self._locate()
        self._meters = self.rank == 0
        if self._meters:
            self._node.open(self._processors)
        self._thread = threading.Thread(target=run_in_daemon, args=(self._run,),
                                        name="parajoule logs", daemon=True)
        self._thread.start()

    def claim_gpus(self) -> None:
        """Adds the GPUs that this rank uses now to the job's."""
        if not self._forked():
            self._claims = self._claims | own_claims()  # a new set, because the thread reads it
            self._node.claim(self._claims)

    def period(self) -> float:
        """Seconds between two reports. Rank 0 asks the store at most 100 times a second."""
        return max(0.5, self.ranks / 100)

    def reports(self) -> dict[int, Report]:
        """The latest report of each rank that has sent one; none except on rank 0."""
        if self._forked():
            return {}
        self._locate()
        if self.rank != 0:
            return {}
        reports = {0: self._own_report()}
        for rank, (report, arrival) in sorted(self._others.items()):
            silence = (self._end or time.monotonic()) - arrival
            if report.meters and (silence > PATIENCE + 3 * self.period()
                                  or (self._finished and not report.ended)):
                seconds = report.reading.seconds + max(silence, 0)
                report = report._replace(reading=report.reading._replace(seconds=seconds, complete=False))
            reports[rank] = report
        return reports

    def finish(self) -> None:
        """Rank 0 waits for the last reports of the others."""
        if self._end is not None or self._forked():
            return
        self._stop_metering()
        self._hurry_until = time.monotonic() + PATIENCE
        self._wake.set()
        if self._locate() and self.rank == 0:
            with self._arrived:
                self._finished = True
                self._arrived.wait_for(self._all_arrived, PATIENCE + self.period())
        self.close()

    def close(self) -> None:
        """Sends a last report, but waits for no other rank."""
        if self._closing or self._forked():
            return
        self._stop_metering()
        self._closing = True
        self._wake.set()
        if self._thread is not threading.current_thread():
            self._thread.join(PATIENCE)
        self._node.close()  # which the thread may have been opening

    def _stop_metering(self) -> None:
        self._node.close()
        self._end = self._end or time.monotonic()

    def _forked(self) -> bool:
        """A child has neither the thread nor the meter."""
        return os.getpid() != self._process

    def _locate(self) -> Any:
        dist = _distributed()
        if dist and not self._closing:
            self.rank, self.ranks = dist.get_rank(), dist.get_world_size()
            with self._arrived:  # a lock, because both threads come here
                self._mailbox = self._mailbox or Mailbox(self.ranks, next(_numbers))
        return dist if self._mailbox else None

    def _all_arrived(self) -> bool:
        """Before the end, every rank's first report is awaited, and then its last."""
        reports = [report for report, _ in self._others.values()]
        return len(reports) == self.ranks - 1 and all(each.ended or not self._end for each in reports)

    def _own_report(self) -> Report:
        ended = self._end is not None  # first, so that the reading is the last one if it says so
        return Report(self._node.read(), self.work, self._meters, ended, time.time())

    def _run(self) -> None:
        with guarded("sending the energy to rank 0"):
            last = False
            while not last:
                self._wake.clear()
                last = self._closing
                self._exchange()
                with self._arrived:
                    self._arrived.notify_all()
                hurry = (self.rank == 0 and time.monotonic() < self._hurry_until
                         and not self._all_arrived())
                if not last:
                    self._wake.wait(self.period() / (20 if hurry else 1))
        if self._mailbox:
            self._mailbox.close()

    def _exchange(self) -> None:
        try:
            dist, mailbox = self._locate(), self._mailbox
            if not dist or not mailbox or self.ranks == 1:
                return
            store = dist.distributed_c10d._get_default_store()
            if mailbox.find_attempt(store, self.rank):
                self._joined, self._shared_claims = False, set()
            if self._end is None:
                self._choose_meter(store, mailbox)
                self._share_claims(store, mailbox)
            if self.rank == 0:
                self._receive(store, mailbox)
            else:
                report = self._own_report()
                send = mailbox.send_last if report.ended else mailbox.send
                send(store, self.rank, json.dumps(report))
        except (RuntimeError, ValueError):
            if _distributed():  # otherwise the program has just destroyed its process group
                raise

    def _receive(self, store: Any, mailbox: Mailbox) -> None:
        for rank in range(1, self.ranks):
            for report in map(Report.parse, mailbox.receive(store, rank)):
                known = self._others.get(rank)
                if not known or report.sent > known[0].sent or report.ended > known[0].ended:
                    self._others = {**self._others, rank: (report, time.monotonic())}

    def _choose_meter(self, store: Any, mailbox: Mailbox) -> None:
        """Rank 0 meters its devices, and otherwise the first rank that asks."""
        if self._joined and not self._meters:
            return
        if not self._joined and self.rank == 0:
            put(store, mailbox.key(self._view), "0")
        # Ranks may be pinned to different processors.
        processors = self._union(store, mailbox.key(machine_id()), self._processors)
        self._meters = self.rank == 0 or self.rank == int(
            compare_set(store, mailbox.key(self._view), "", str(self.rank)))
        self._joined = True
        if not self._meters:
            self._node.close()
        elif processors != self._node.processors and self._end is None:
            self._node.open(processors)

    def _share_claims(self, store: Any, mailbox: Mailbox) -> None:
        """The rank that meters learns the GPUs of those that see the same devices, and the
        processes of all on its node, because the power model charges their load."""
        claims = self._claims
        if self._meters or claims != self._shared_claims:
            key = mailbox.key(f"{self._view}/claims")
            texts = self._union(store, key, set(map(json.dumps, claims)))
            processes = self._union(store, mailbox.key(pid_namespace_id()), {self._process})
            self._node.claim({Claim(*json.loads(text)) for text in texts}
                             | set(map(Claim, processes)))
            self._shared_claims = claims

    def _union(self, store: Any, key: str, own: set[Any]) -> set[Any]:
        """Adds `own`, which is not empty, to a set in the store, and returns that set."""
        text = ""
        known: set[Any] = set()
        while not own <= known:
            text = compare_set(store, key, text, json.dumps(sorted(known | own))).decode()
            known = set(json.loads(text))
        return known
