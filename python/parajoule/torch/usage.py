"""Which parameters took no part in a step's loss, and so stay as they are."""

from __future__ import annotations

import collections
import weakref
from typing import Any, Sequence

import torch

from parajoule.torch import library
from parajoule.torch.ranks import Ranks


class Usage:
    """A method's vector has zeros for such a parameter, which momentum and weight decay would still
    move. So the optimizer gets no gradient for it, unless the method has put one there.

    Ranks that keep equal weights must decide alike, also where a rank's true gradient is zero. They
    all-reduce which parameters they have used, and only a rank that needs the answer waits for it.
    """

    def __init__(self, ranks: Ranks, running: library.Running, count: int) -> None:
        """All ranks make it together. The model has `count` parameters."""
        self._ranks, self._running, self._count = ranks, running, count
        self._absent: list[int] = []
        self._is_local = False  # the current step
        self._of_all: torch.Tensor | None = None  # how many ranks have used each parameter
        self._works: collections.deque[Any] = collections.deque()
        self._group: Any = None  # The ranks keep it, so that it goes when they are closed.
        if ranks.count > 1 and self._has_one_model():
            self._group = weakref.ref(ranks.private_group())

    def _has_one_model(self) -> bool:
        return not self._running.apart() and not self._running.next_is_local()

    def begin_step(self) -> None:
        self._absent, self._is_local, self._of_all = [], self._running.next_is_local(), None
        if self._group is not None and self._has_one_model():
            self._of_all = torch.ones(self._count, dtype=torch.int32, device="cpu")

    def note_absent(self, numbers: Sequence[int]) -> None:
        self._absent += numbers

    def complete(self) -> None:
        """Called when the step's pass has ended."""
        if self._of_all is None:
            return
        while self._works and self._works[0].is_completed():
            self._works.popleft()
        for i in self._absent:
            self._of_all[i] = 0
        self._works.append(self._ranks.start_sum(self._of_all, self._group()))

    def finish(self) -> None:
        """A work keeps the sockets of its group open."""
        while self._works:
            self._ranks.wait_for_sum(self._works.popleft(), torch.empty(0, device="cpu"))

    def unused(self, gradients: Sequence[torch.Tensor]) -> set[int]:
        """The parameters that an update with these gradients leaves alone."""
        absent = self._absent
        if absent and self._of_all is not None:
            self._ranks.wait_for_sum(self._works[-1], self._of_all)
            absent = [i for i in absent if not self._of_all[i]]
        if not absent or self._is_local:
            return set(absent)
        has_values = torch.stack([gradients[i].any() for i in absent]).tolist()
        return {i for i, has in zip(absent, has_values) if not has}
