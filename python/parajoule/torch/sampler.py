"""Which samples a rank trains on, and how far it has come."""

from __future__ import annotations

import itertools
import math
import random
from typing import Any, Iterator

import torch
from torch.utils.data import DataLoader

from parajoule.torch.ranks import place
from parajoule.torch.store import asked

_VERSION = 1
_FIELDS = ("samples", "seed", "shuffle", "epoch", "taken", "order")
_numbers = itertools.count()  # of the samplers of this process, equal on all ranks


class Sampler(torch.utils.data.Sampler):
    """Batches in which all ranks together see each sample of an epoch exactly once.

        sampler = Sampler(dataset, batch_size=32, seed=1)
        loader = sampler.loader(num_workers=4)          # a DataLoader with these options
        method = Method(name, model, optimizer, sampler=sampler)
        for epoch in range(sampler.epoch, 10):
            for x, y in loader:

    `state_dict` says how far the loop over the loader has come, whatever its processes have loaded
    ahead; `load_state_dict` goes on from there, also on another number of ranks. Near the end of an
    epoch batches are smaller. A rank for which no sample is left is given one that another rank
    has; the method gives it no weight.
    """

    def __init__(self, data: Any, batch_size: int, *, seed: int = 0, shuffle: bool = True,
                 rank: int | None = None, ranks: int | None = None) -> None:
        if not hasattr(batch_size, "__index__") or batch_size < 1:
            raise ValueError(f"batch_size is {batch_size!r}; it must be a whole number from 1 on")
        if len(data) == 0:
            raise ValueError("the data set has no samples")
        if (rank is None) != (ranks is None):
            raise ValueError("give both rank and ranks, or neither")
        self.epoch = 0  # from 0: the one under way, or the next if none is
        self._data, self._count, self._batch = data, len(data), batch_size
        self._seed, self._shuffle = seed, shuffle
        self._finds_out = rank is None
        self._rank, self._ranks = place() if rank is None or ranks is None else (rank, ranks)
        if not 0 <= self._rank < self._ranks:
            raise ValueError(f"rank is {self._rank}; it must be from 0 to {self._ranks - 1}")
        self._taken = 0  # samples of this epoch, by all ranks
        self._loaded = False  # a state, from which no batch has been taken yet
        self._step = [0, 0]  # samples since the last step: of this rank, and of all
        self._number, self._iterations = next(_numbers), 0

    def __len__(self) -> int:
        """Batches of a whole epoch, the same on all ranks."""
        return math.ceil(self._count / (self._batch * self._ranks))

    def __iter__(self) -> Iterator[list[int]]:
        """Those that are left of this epoch."""
        if self._taken == self._count and not self._loaded:
            self.epoch, self._taken = self.epoch + 1, 0
        self._compare()
        return self._batches(self._order(), self._taken)

    def _batches(self, order: torch.Tensor, taken: int) -> Iterator[list[int]]:
        while taken < self._count:
            of_all = self._of_all(taken)
            begin, end = self._share(of_all)
            batch = order[taken + begin:taken + end] if end > begin else order[taken:taken + 1]
            yield batch.tolist()
            taken += of_all

    def _of_all(self, taken: int) -> int:
        """Samples of the next batches of all ranks."""
        return min(self._batch * self._ranks, self._count - taken)

    def _share(self, of_all: int) -> tuple[int, int]:
        return of_all * self._rank // self._ranks, of_all * (self._rank + 1) // self._ranks

    def _order(self) -> torch.Tensor:
        if not self._shuffle:
            return torch.arange(self._count)
        chance = torch.Generator()
        chance.manual_seed(random.Random(f"{self._seed} {self.epoch}").getrandbits(63))
        return torch.randperm(self._count, generator=chance)

    def loader(self, **options: Any) -> DataLoader[Any]:
        """A DataLoader of these batches. A batch counts as taken when the loop is given it."""
        return _Loader(self._data, batch_sampler=self, **options)

    def advance(self) -> None:
        """The loop is given the next batch. Only for loaders that `loader` has not made."""
        of_all = self._of_all(self._taken)
        begin, end = self._share(of_all)
        self._step = [self._step[0] + end - begin, self._step[1] + of_all]
        self._taken += of_all
        self._loaded = False

    def end_epoch(self) -> None:
        """The loop has come to the end of the loader. Only needed where `advance` is."""
        self.epoch, self._taken, self._loaded = self.epoch + 1, 0, False

    def samples_of_step(self) -> tuple[int, int]:
        """Of this rank and of all, in the batches since the last call."""
        (own, of_all), self._step = self._step, [0, 0]
        if of_all == 0:
            raise RuntimeError("the sampler has given no batch since the last step; loop over "
                               "sampler.loader(), or call sampler.advance() for each batch")
        return own, of_all

    def state_dict(self) -> dict[str, Any]:
        """Equal on all ranks."""
        if self._iterations and not (self._taken or self.epoch or self._loaded):
            raise RuntimeError("nobody has told the sampler which batches were taken; loop over "
                               "sampler.loader(), or call sampler.advance() for each batch")
        return {"version": _VERSION, "samples": self._count, "seed": self._seed,
                "shuffle": self._shuffle, "epoch": self.epoch, "taken": self._taken,
                "order": _mark(self._order())}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        if not isinstance(state, dict) or not any(name in state for name in _FIELDS):
            raise ValueError("the state is not from sampler.state_dict()")
        if state.get("version") != _VERSION:
            raise ValueError(f"a state of version {state.get('version')}; this release reads "
                             f"version {_VERSION}")
        for name in _FIELDS:
            if name not in state:
                raise ValueError(f"the state is damaged: {name!r} is missing")
        if state["samples"] != self._count:
            raise ValueError(f"the state is of a data set of {state['samples']} samples, but this "
                             f"one has {self._count}")
        if state["taken"] not in range(self._count + 1):
            raise ValueError(f"the state is damaged: {state['taken']!r} of {self._count} samples "
                             "are taken")
        self._seed, self._shuffle = state["seed"], state["shuffle"]
        self.epoch, self._taken, self._loaded = state["epoch"], state["taken"], True
        self._step = [0, 0]
        if _mark(self._order()) != state["order"]:
            raise ValueError("this version of PyTorch shuffles in another order than the one that "
                             "saved the state; go on with that one until the epoch ends")

    def _compare(self) -> None:
        """Throws unless this rank divides the same samples in the same order as the first to come.

        The ranks write it down in the store of torch.distributed, so none waits for another.
        """
        self._iterations += 1
        if not self._finds_out or self._ranks == 1:
            return
        own = (f"seed {self._seed}, epoch {self.epoch}, {self._taken} of {self._count} samples "
               f"taken, {self._batch} a batch, shuffle {self._shuffle}")
        key = f"parajoule/sampler/{self._number}/{self._iterations}"
        first = asked(lambda store: store.compare_set(key, "", own))
        if first.decode() != own:
            raise RuntimeError(f"rank {self._rank} would train on samples of other ranks: its "
                               f"sampler has {own}; another rank's has {first.decode()}")


class _Loader(DataLoader):
    def __iter__(self) -> Any:
        sampler = self.batch_sampler
        assert isinstance(sampler, Sampler), "it has been made so"
        for batch in super().__iter__():
            sampler.advance()
            yield batch
        sampler.end_epoch()


def _mark(order: torch.Tensor) -> int:
    """Another one for nearly every other order."""
    return int((order * torch.arange(1, len(order) + 1)).sum())
