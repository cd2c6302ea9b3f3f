"""Makes the ranks' models equal in all that a method does not move."""

from __future__ import annotations

import contextlib
import gc
import weakref
from typing import Iterator

import torch

from parajoule.torch import fingerprints, shards
from parajoule.torch.instances import instances
from parajoule.torch.memory import batches, packed, unpacked
from parajoule.torch.model import Model, buffers_of
from parajoule.torch.ranks import Ranks
from parajoule.torch.telling import hint_guard

Values = list[tuple[torch.Tensor, torch.Tensor]]  # tensors of the model, and what they should hold
_training: weakref.WeakSet[Consensus] = weakref.WeakSet()  # a GAN has two methods on one model
_given: weakref.WeakSet[torch.nn.Module] = weakref.WeakSet()  # to any method, also an earlier one


class Consensus:
    """A tensor that differs becomes the mean of the ranks. It becomes that of rank 0 if it has no
    mean, or if the method trains like DDP. A rank that has had no samples does not count."""

    def __init__(self, ranks: Ranks, model: Model, like_ddp: bool) -> None:
        self.has_samples = False
        self._ranks, self._model, self._like_ddp = ranks, model, like_ddp
        self._guard = hint_guard("looking for copies of the model")
        _training.add(self)
        _given.add(model.module)

    def leave(self) -> None:
        _training.discard(self)

    def _parameters(self) -> dict[str, torch.Tensor]:
        """Those that no other method trains."""
        others = {id(p) for each in _training for p in each._model.parameters}
        others = others - set(map(id, self._model.parameters)) | self._model.ignored
        return {name: p for name, p in self._model.module.named_parameters() if id(p) not in others}

    def always_equal(self) -> dict[str, torch.Tensor]:
        """The parameters that must be equal after every step, unless they are frozen."""
        moved = set() if self._like_ddp else set(map(id, self._model.parameters))
        return {name: p for name, p in self._parameters().items()
                if p.requires_grad and id(p) not in moved}

    def copies_differ(self) -> bool:
        """Whether the ranks have copies of the model outside of it that differ. All ranks call it
        together. It is slow."""
        def differ() -> bool:
            own = self._guard.call(lambda: sorted(tuple(fingerprints.of(each).values())
                                                  for each in self._copies()))
            told = self._ranks.told(own or [])
            return any(len(each) == len(told[0]) and each != told[0] for each in told)

        if self._like_ddp or self._ranks.count == 1 or not differ():
            return False
        gc.collect()  # a copy that the program has dropped does not count
        return differ()

    def _copies(self) -> Iterator[dict[str, torch.Tensor]]:
        """The parameters of each module of the model's class that has mostly the same ones."""
        module = self._model.module
        own = {(name, p.shape) for name, p in module.named_parameters()}
        known = {id(p) for each in _given for p in each.parameters()}
        for each in instances(type(module)):
            if "_modules" in vars(each):
                same = {name: p for name, p in each.named_parameters()
                        if (name, p.shape) in own and id(p) not in known}
                if 2 * len(same) > len(own):
                    yield same

    def values(self, finite: bool) -> Values:
        """New values for the tensors that differ. All ranks call it together, with the method's
        result in the model. A rank whose own weights were not `finite` does not count."""
        if self._ranks.all.count == 1:
            return []
        buffers = [each for each in buffers_of(self._model.module)
                   if each.is_saved and id(each.now()) not in self._model.ignored]
        statistics = {each.path: each.now() for each in buffers if each.is_statistic}
        tensors = {**{name: shards.local(p) for name, p in self._parameters().items()},
                   **{each.path: each.now() for each in buffers}}
        if self._ranks.all is self._ranks or self._model.stages:
            return self._values(self._ranks, tensors, finite)
        # Running statistics differ within a group too.
        others = {name: each for name, each in tensors.items() if name not in statistics}
        return (self._values(self._ranks, others, finite)
                + self._values(self._ranks.all, statistics, finite))

    def _values(self, ranks: Ranks, tensors: dict[str, torch.Tensor], finite: bool) -> Values:
        told = ranks.told((finite, self.has_samples, fingerprints.of(tensors)))
        best = max(each[:2] for each in told)
        counted = [rank for rank, each in enumerate(told) if each[:2] == best]
        prints = [each[2] for each in told]
        names = fingerprints.differing(prints)
        means = [] if self._like_ddp else [
            name for name in names
            if tensors[name].is_floating_point() and fingerprints.same_shape(prints, name)]
        found = self._means(ranks, [tensors[name] for name in means], counted)
        for name in sorted(set(names) - set(means)):
            found.append(_copied(ranks, tensors[name], prints[counted[0]][name][0], counted[0]))
        return found

    def _means(self, ranks: Ranks, tensors: list[torch.Tensor], counted: list[int]) -> Values:
        found: Values = []
        for batch in batches(tensors):
            own = tensors[batch]
            flat = packed([each.data.to(self._model.device) for each in own])
            flat = flat.to(torch.promote_types(flat.dtype, torch.float32))
            if ranks.rank not in counted:
                flat.zero_()
            ranks.sum(flat.div_(len(counted)))
            found += [(each, torch.empty_like(each.data).copy_(mean))
                      for each, mean in zip(own, unpacked(flat, own))]
        return found


def _copied(ranks: Ranks, tensor: torch.Tensor, shape: tuple[int, ...],
            source: int) -> tuple[torch.Tensor, torch.Tensor]:
    values = tensor.data.new_empty(shape)
    if ranks.rank == source:
        values.copy_(tensor.data)
    ranks.broadcast(values, source)
    return tensor, values


def assign(values: Values) -> None:
    for tensor, value in values:
        if tensor.shape == value.shape:
            tensor.data.copy_(value)
        else:
            tensor.data = value


@contextlib.contextmanager
def shown(values: Values) -> Iterator[None]:
    """Within it the tensors have these values, in other memory."""
    own = [tensor.data for tensor, _ in values]
    with torch.inference_mode(False):  # or a parameter would not take the value
        for tensor, value in values:
            tensor.data = value
    try:
        yield
    finally:
        for (tensor, _), data in zip(values, own):
            tensor.data = data


@contextlib.contextmanager
def written(values: Values) -> Iterator[None]:
    """The same in their own memory, from which FSDP2 gathers."""
    own = [(tensor, tensor.data.clone()) for tensor, _ in values]
    assign(values)
    try:
        yield
    finally:
        assign(own)
