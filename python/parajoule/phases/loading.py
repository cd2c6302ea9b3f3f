"""The settings of the training's loader, and what it costs to start a loader's workers again."""

from __future__ import annotations

import mmap
import struct
from collections import defaultdict
from time import monotonic
from typing import Any

from .steps import Pass

MOST_DATASETS = 4096  # of evaluations, that are remembered
_SECONDS = struct.Struct("d")
_inherited: list[mmap.mmap] = []  # `Pass.first_fetch` of the last way that has started workers


def watch_workers(way: Pass) -> None:
    """Workers are about to start. Persistent ones would have to load the first batch too, so a
    forked worker tells how long that takes. Other workers start so slowly that this matters less."""
    way.first_fetch = mmap.mmap(-1, _SECONDS.size)
    _inherited[:] = [way.first_fetch]


def time_first_fetch(fetcher: Any, created: float) -> None:
    """The first worker calls this with its fetcher, whose creation took so many seconds."""
    inner = fetcher.fetch

    def fetch(*arguments: Any) -> Any:
        del fetcher.fetch  # That of its class is back.
        begin = monotonic()
        batch = inner(*arguments)
        _SECONDS.pack_into(memory, 0, created + monotonic() - begin)
        return batch

    if _inherited:
        memory, fetcher.fetch = _inherited.pop(), fetch


def note_first_batch(way: Pass) -> None:
    (way.first_load,), way.first_fetch = _SECONDS.unpack(way.first_fetch), None


class _Restarts:
    def __init__(self) -> None:
        self.count, self.seconds = 0, 0.0

    def add(self, way: Pass) -> None:
        self.count += 1
        self.seconds += way.start

    def facts(self, loader: str) -> dict[str, Any]:
        return {f"{loader}_restarts": self.count, f"{loader}_restart_seconds": f"{self.seconds:.3f}"}


class Loading:
    def __init__(self) -> None:
        # The seconds that the training has waited, by a loader's workers and whether they persist.
        self._waits: defaultdict[tuple[int, bool], float] = defaultdict(float)
        self._batches = self._samples = self._epochs = 0
        self._restarts, self._evaluation_restarts = _Restarts(), _Restarts()
        self._evaluated: set[int] = set()  # data sets

    def add_wait(self, way: Pass, seconds: float, samples: int | None) -> None:
        """A batch has come, or without `samples` the end, at which the workers are joined."""
        if way.trains and samples is not None:
            self._add_batches(way, seconds, 1, samples)
        elif way.trains:
            self._restarts.seconds += seconds if way.starts_workers else 0.0
        elif samples is None:
            way.start += seconds
        elif not way.batches:
            way.start = max(0.0, way.start + seconds - way.first_load)

    def add_way(self, way: Pass, is_first: bool) -> None:
        """A way through a loader has led to a backward pass."""
        if way.trains:
            return
        self._epochs += 1
        self._add_batches(way, way.start + way.first_load, len(way.batches), sum(way.batches))
        if way.starts_workers and not is_first:
            self._restarts.add(way)

    def add_evaluation(self, way: Pass) -> None:
        """A way through a loader has turned out to be an evaluation."""
        if not way.starts_workers:
            return
        way.starts_workers = False  # An evaluation that a checkpoint interrupts comes here twice.
        if way.dataset in self._evaluated:
            self._evaluation_restarts.add(way)
        elif len(self._evaluated) < MOST_DATASETS:
            self._evaluated.add(way.dataset)

    def facts(self) -> dict[str, Any]:
        evaluations, waits = self._evaluation_restarts, self._waits.copy()
        facts = evaluations.facts("evaluation") if evaluations.count else {}
        if waits:
            workers, is_persistent = max(waits, key=waits.__getitem__)
            facts.update(self._restarts.facts("loader"), loader_workers=workers,
                         loader_is_persistent=int(is_persistent), loader_batches=self._batches,
                         loader_samples=self._samples, loader_epochs=self._epochs)
        return facts

    def _add_batches(self, way: Pass, seconds: float, batches: int, samples: int) -> None:
        self._batches += batches
        self._samples += samples
        if way.workers is not None:
            self._waits[way.workers, way.is_persistent] += seconds
