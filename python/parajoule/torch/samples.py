"""How many samples a step has, here and on all ranks."""

from __future__ import annotations

import operator
from typing import Any

import torch

from parajoule.torch.library import Progress
from parajoule.torch.ranks import Ranks
from parajoule.torch.sampler import Sampler


class Samples:
    """A sampler knows them. Without one, equal batches need no count, and others are added up in
    every step, so all ranks give theirs."""

    def __init__(self, ranks: Ranks, sampler: Sampler | None, counted: bool) -> None:
        """`counted`: the method needs the sum, for which the ranks have to wait for each other."""
        self._ranks, self._sampler, self._counted = ranks, sampler, counted
        self._given: bool | None = None  # in each step

    def fill(self, progress: Progress, samples: int | None) -> None:
        if self._sampler is not None:
            if samples is not None:
                raise ValueError("the sampler counts the samples; call method.step without them")
            progress.samples, progress.samples_of_all = self._sampler.samples_of_step()
            progress.batch = progress.samples
            return
        if self._given is None:
            given = self._ranks.told(samples is not None)
            if len(set(given)) > 1:
                raise ValueError(f"rank {given.index(True)} gives samples to method.step and rank "
                                 f"{given.index(False)} does not; all do or none")
            self._given = given[0]
        if self._given != (samples is not None):
            before = "with" if self._given else "without"
            raise ValueError(f"method.step was called {before} samples before; give it in every "
                             "step or in none")
        if samples is None:
            progress.samples, progress.samples_of_all = 1, self._ranks.count
        elif not self._counted:
            progress.samples = _count(samples)
            progress.samples_of_all = progress.samples * self._ranks.count
        else:
            samples = _count(samples)
            of_all = torch.tensor([samples])
            self._ranks.sum(of_all)
            progress.samples, progress.samples_of_all = samples, int(of_all)
        progress.batch = progress.samples


def _count(samples: Any) -> int:
    """The ranks add these up, so all need the same type."""
    try:
        count = operator.index(samples)
    except TypeError:
        raise ValueError(f"samples is {samples!r}; it must be a whole number") from None
    if count < 0:
        raise ValueError(f"samples is {count}; it must be 0 or more")
    return count
