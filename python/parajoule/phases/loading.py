"""The settings of the training's loader, and what it costs to start a loader's workers again."""

from __future__ import annotations

from typing import Any

from .steps import Pass

HANDOVER = 0.005  # seconds that a batch may take from one thread to another: Python's time slice


class Loading:
    def __init__(self) -> None:
        self.asked = 0.0  # when another thread asked a loader for a batch
        self.last_batch = (0.0, 0.0)  # the same of the last batch that came, and when it did
        self._way: Pass | None = None  # the last one that began to train
        self._restarts = self._batches = 0
        self._restart_seconds = 0.0
        self._other_starts = 0  # of workers whose batches have led to no backward pass
        self._other_seconds = 0.0

    def waits(self, since: float, until: float) -> list[tuple[float, float]]:
        """The loop has waited for another thread's batch if it went on as soon as that came."""
        asked, came = max(self.last_batch[0], since), self.last_batch[1]
        has_waited = came > asked and until - came < HANDOVER + (came - asked) / 2
        return [(asked, min(came, until))] if has_waited else []

    def add_wait(self, way: Pass, seconds: float, samples: int | None) -> None:
        """A batch has come, or without `samples` the end, at which the workers are joined."""
        if way.trains and samples is not None:
            self._batches += 1
        elif way.trains:
            self._restart_seconds += seconds if _starts_workers(way) else 0.0
        elif not way.batches:
            way.start += seconds
            if _starts_workers(way):
                self._other_starts += 1
                self._other_seconds += way.start
        elif samples is None and _starts_workers(way):
            self._other_seconds += seconds

    def add_way(self, way: Pass, is_first: bool) -> None:
        """A way through a loader has led to a backward pass."""
        if way.trains:
            return
        self._batches += len(way.batches)
        self._way = way
        if _starts_workers(way) and way.batches:
            self._other_starts -= 1
            self._other_seconds -= way.start
        if _starts_workers(way) and not is_first:
            self._restarts += 1
            self._restart_seconds += way.start

    def facts(self) -> dict[str, Any]:
        way, restarts = self._way, max(0, self._other_starts - 1)
        seconds = max(0.0, self._other_seconds) * restarts / (restarts + 1)
        facts = {"other_loader_restarts": restarts, "other_loader_restart_seconds": f"{seconds:.3f}"}
        if way is not None and way.workers is not None:
            facts.update(loader_workers=way.workers, loader_is_persistent=int(way.is_persistent),
                         loader_batches=self._batches, loader_restarts=self._restarts,
                         loader_restart_seconds=f"{self._restart_seconds:.3f}")
        return facts


def _starts_workers(way: Pass) -> bool:
    return bool(way.workers) and not way.is_persistent
