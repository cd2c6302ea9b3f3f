"""Counts the batches of a training that reads one loader, or several side by side."""

from __future__ import annotations

import collections
import weakref
from collections.abc import Mapping
from typing import Any, Callable, Iterable, Iterator, Sequence

import torch

from parajoule.logs.guard import guarded
from parajoule.phases.counting import UNKNOWN, BatchCounter, batch_size_of, is_ready_batch

MOST_BATCHES = 256  # that wait for a backward pass, in one way through a loader
MOST_WAYS = 256  # that are read for one backward pass


def total(batches: Iterable[Sequence[float]]) -> tuple[float, ...]:
    return tuple(map(sum, zip((0, 0, 0), *batches)))


def _count(counter: BatchCounter, batch: Any, loader: Any, model: Any) -> tuple[float, ...]:
    is_ready = batch_size_of(loader) == 1 and is_ready_batch(batch)
    return counter.count(batch, None if is_ready else loader, model)


class Combined:
    """Counts the batches of nested lists and dictionaries of loaders, which have the same nesting."""

    def __init__(self) -> None:
        self._counter = BatchCounter()
        self._parts: dict[Any, Combined] = collections.defaultdict(Combined)

    def count(self, batch: Any, loaders: Any, model: Any) -> tuple[float, ...]:
        keys = _keys_of(loaders)
        if batch is None or not keys:
            return _count(self._counter, batch, loaders, model)
        if keys == _keys_of(batch):
            return total(self._parts[key].count(batch[key], loaders[key], model) for key in keys)
        if len(keys) > 1:
            return UNKNOWN  # A hook of the program has rearranged the batch.
        (key,) = keys
        return self._parts[key].count(batch, loaders[key], model)


def _keys_of(value: Any) -> set[Any]:
    if isinstance(value, (list, tuple)):
        return set(range(len(value)))
    return set(value) if isinstance(value, Mapping) else set()


class _Way:
    """One way through a loader."""

    is_open = True
    is_exhausted = False
    trains = False

    def __init__(self, previous: _Way | None) -> None:
        self.counter: BatchCounter = previous.counter if previous else BatchCounter()
        self.waiting: collections.deque[tuple[float, ...]] = collections.deque(maxlen=MOST_BATCHES)
        if previous and previous.trains and previous.is_exhausted:
            self.waiting = previous.waiting  # A training may read ahead into its next epoch.
        self.batches = 0
        self.mode = (True, 0)  # at its last batch: gradients, and the models in training mode

    def may_have_ended_early(self) -> bool:
        """Whether a training may have left it before using its batch, as with next(iter(loader))."""
        return self.trains or self.batches == 1 and not self.is_exhausted


class Waiting:
    """Tells which batches lead to a backward pass, in a loop of which only the loaders are seen."""

    def __init__(self) -> None:
        self._latest: weakref.WeakKeyDictionary[Any, _Way] = weakref.WeakKeyDictionary()  # by loader
        self._read: list[_Way] = []  # since the last backward pass, in the order of their last batches
        self._training: list[_Way] = []  # those of the last backward pass

    def noting(self, batches: Iterable[Any], loader: Any,
               models: Callable[[], Sequence[Any]]) -> Iterator[Any]:
        """Yields the batches of one way through the loader."""
        way = _Way(None)
        with guarded("counting samples"):
            way = self._latest[loader] = _Way(self._latest.get(loader))
        try:
            for batch in batches:
                counts = guarded("counting samples").call(self._note, way, batch, loader, models())
                way.waiting.append(counts or UNKNOWN)
                self._read = [*(each for each in self._read[-MOST_WAYS:] if each is not way), way]
                yield batch
            way.is_exhausted = True
        finally:
            way.is_open = False

    def _note(self, way: _Way, batch: Any, loader: Any, models: Sequence[Any]) -> tuple[float, ...]:
        way.batches += 1
        way.mode = torch.is_grad_enabled(), sum(each.training for each in models)
        return _count(way.counter, batch, loader, models[0] if models else None)

    def take(self) -> list[tuple[float, ...]]:
        """A backward pass uses the latest batch of each training loader. Earlier ones wait, because
        they were either skipped or read ahead."""
        read, self._read = self._read, []
        if read:
            self._training = _likeliest_to_train(read)
        for way in self._training:
            way.trains = True
        return [way.waiting.pop() for way in self._training if way.waiting]

    def clear(self) -> None:
        self._read, self._training = [], []


def _likeliest_to_train(ways: list[_Way]) -> list[_Way]:
    """An evaluation has ended by the next backward pass, or was read without gradients or in
    evaluation mode. A training may do each of these too, so the ways are only compared."""
    last_open = max((place for place, way in enumerate(ways) if way.is_open), default=-1)
    signs = [(way.is_open or place > last_open and way.may_have_ended_early(), way.mode)
             for place, way in enumerate(ways)]
    best = max(signs)
    return [way for way, sign in zip(ways, signs) if sign == best]
