"""Gradients on their way from the parameters to the method, and from there to the optimizer."""

from __future__ import annotations

import contextlib
import sys
from typing import Any, Iterator, Sequence

import torch

from parajoule.torch import library, shards
from parajoule.torch.memory import LARGE, copy_all, storage_of
from parajoule.torch.model import Model
from parajoule.torch.replica import Vectors, is_like, like
from parajoule.torch.telling import warn

# Newer versions of PyTorch warn unless this is said.
_UNCHECKED = {"check_invariants": False} if torch.__version__ >= "2" else {}


class GradientCopies:
    """The program keeps its gradients. The optimizer sees the method's only during an update."""

    may_be_late = True  # a gradient may be applied in a later step

    def __init__(self, vectors: Vectors) -> None:
        self.parameters, self._vectors = vectors.model.parameters, vectors
        address = vectors.running.vector(library.GRADIENT_VECTOR)
        self.whole, self._parts = vectors.vector(address), vectors.parts(address)

    def accumulated(self, i: int) -> None:
        """Called when a backward pass has added to a large gradient."""

    def put(self, numbers: Sequence[int]) -> bool:
        """Gives the method these gradients, with zeros for a parameter that took no part in the
        loss. Returns whether any did."""
        targets, sources = [], []
        for i in numbers:
            gradient = self.parameters[i].grad
            if gradient is None:
                self._parts[i].zero_()
            else:
                targets.append(self._parts[i])
                sources.append(gradient.to_dense() if gradient.is_sparse else gradient)
        copy_all(targets, sources)
        return bool(sources)

    def put_zeros(self, numbers: Sequence[int]) -> None:
        """The same on a rank without samples."""
        for begin, end in self._vectors.ranges(numbers):
            self.whole[begin:end].zero_()

    def complete(self, has_samples: bool) -> None:
        """Called when all gradients of the step have been put."""

    @contextlib.contextmanager
    def applying(self, address: int, begin: int, end: int) -> Iterator[None]:
        """Within it, `grad` is the vector at `address`, for the parameters in the range."""
        parameters, ends, parts = self.parameters, self._vectors.ends, self._vectors.parts(address)
        inside = [i for i, p in enumerate(parameters)
                  if ends[i] < end and begin < ends[i + 1] and p.requires_grad]
        given = dict(zip(inside, like([parameters[i] for i in inside], [parts[i] for i in inside],
                                      is_like)))
        given.update({i: given[i].to_sparse(1) for i in self._vectors.model.sparse if i in given})
        own = [p.grad for p in parameters]
        try:
            for i, p in enumerate(parameters):
                p.grad = given.get(i)
            yield
        finally:
            for p, gradient in zip(parameters, own):
                p.grad = gradient


class GroupGradients(GradientCopies):
    """Those that the ranks of a group have reduced among themselves. They stay where they are,
    and only a method that all-reduces them gets a copy."""

    may_be_late = False

    def __init__(self, vectors: Vectors, copied: bool) -> None:
        self.parameters, self._copied = vectors.model.parameters, copied
        if copied:
            super().__init__(vectors)

    def put(self, numbers: Sequence[int]) -> bool:
        found = False
        for i in numbers:
            p: Any = self.parameters[i]
            found |= p.grad is not None
            if not p.requires_grad:
                p.grad = None
            elif p.grad is None and self._copied:  # another group may have used it
                p.grad = torch.zeros_like(p)
            elif shards.is_distributed(p.grad) and p.grad.placements != p.placements:
                p.grad = p.grad.redistribute(placements=p.placements)
        if self._copied:
            copy_all(*self._pairs())
        return found

    def put_zeros(self, numbers: Sequence[int]) -> None:
        if self._copied:
            self.put(numbers)
            self.whole.zero_()

    def _pairs(self) -> tuple[list[torch.Tensor], list[torch.Tensor]]:
        used = [(part, p.grad) for part, p in zip(self._parts, self.parameters)
                if p.grad is not None]
        return [part for part, _ in used], [shards.local(gradient) for _, gradient in used]

    @contextlib.contextmanager
    def applying(self, address: int, begin: int, end: int) -> Iterator[None]:
        if self._copied:
            copy_all(*reversed(self._pairs()))
        yield


def usage_flags(model: Model) -> int:
    """The number of elements before the first parameter in a vector of MeanGradients."""
    flags = len(model.parameters) + sum(len(model.parameters[i]) for i in model.sparse)
    return -(-flags // 64) * 64  # so that the parameters stay aligned


class MeanGradients(GradientCopies):
    """For a method that only all-reduces gradients: `grad` becomes the mean, as under DDP.

    The vector begins with a flag for each parameter, and for each row of a sparse one, that says
    whether this rank has a gradient for it. What no rank has used stays without one.
    """

    may_be_late = False

    def __init__(self, vectors: Vectors, early: bool) -> None:
        """`early`: gradients may wait in the vector before the step begins."""
        super().__init__(vectors)
        self._flags = self.whole[:vectors.ends[0]]
        self._rows: dict[int, torch.Tensor] = {}
        begin = len(self.parameters)
        for i in vectors.model.sparse:
            self._rows[i] = self._flags[begin:begin + len(self.parameters[i])]
            begin += len(self.parameters[i])
        self._lent = {i: _Lent(name, part)
                      for i, (name, part) in enumerate(zip(vectors.model.names, self._parts))
                      if early and part.numel() >= LARGE and i not in self._rows}
        self._own: list[torch.Tensor] = []  # gradients that get their mean in place
        self._means: list[torch.Tensor] = []
        self._others: list[int] = []  # parameters that get a new gradient
        self._absent: list[int] = []

    def accumulated(self, i: int) -> None:
        p, lent = self.parameters[i], self._lent.get(i)
        gradient = p.grad
        if (lent is None or gradient is None or gradient is lent.view or gradient.is_sparse
                or gradient.requires_grad or not is_like(p, lent.part)):
            return
        if lent.take_back():
            lent.part.copy_(gradient)
            p.grad = lent.lend()

    def _drop(self, i: int) -> torch.Tensor | None:
        """Takes the gradient from a parameter that the program has frozen."""
        if self.parameters[i].grad is not None:
            warn("a frozen parameter still had a gradient; it stays as it is, where DDP would go on "
                 "moving it by momentum and weight decay (use zero_grad(set_to_none=True))")
            self.parameters[i].grad = None
        return None

    def _make_room(self, i: int) -> None:
        if not self._lent[i].take_back():
            warn(f"the program still holds an earlier gradient of {self._lent.pop(i).name}, "
                 "which this step overwrites; if it is needed, keep a clone() of it")

    def put(self, numbers: Sequence[int]) -> bool:
        targets, sources, absent = [], [], len(self._absent)
        for i in numbers:
            p, part = self.parameters[i], self._parts[i]
            gradient = p.grad if p.requires_grad else self._drop(i)
            if i in self._lent:
                if gradient is not None and gradient is self._lent[i].view:
                    continue
                self._make_room(i)
            if gradient is None:
                part.zero_()
                self._absent.append(i)
                continue
            if gradient.is_sparse or i in self._rows or not gradient.is_contiguous():
                self._others.append(i)
                gradient = gradient.to_dense() if gradient.is_sparse else gradient
            else:
                self._own.append(gradient)
                self._means.append(part)
            targets.append(part)
            sources.append(gradient)
        copy_all(targets, sources)
        return len(self._absent) - absent < len(numbers)

    def put_zeros(self, numbers: Sequence[int]) -> None:
        for i in numbers:
            self.parameters[i].grad = None
        self.put(numbers)

    def complete(self, has_samples: bool) -> None:
        self._flags.fill_(int(has_samples))
        if not has_samples:
            return
        for i in self._absent:
            self._flags[i:i + 1].zero_()
        for i, rows in self._rows.items():
            gradient = self.parameters[i].grad
            if gradient is None or gradient.is_sparse:
                rows.zero_()
            if gradient is not None and gradient.is_sparse:
                rows.index_fill_(0, gradient._indices()[0], 1)

    @contextlib.contextmanager
    def applying(self, address: int, begin: int, end: int) -> Iterator[None]:
        copy_all(self._own, self._means)
        if self._absent:  # only then does the host wait for a GPU, as with DDP
            used = self._flags[:len(self.parameters)].cpu().tolist()
            self._others += [i for i in self._absent if used[i]]
        for i in self._others:
            self.parameters[i].grad = self._mean(i)
        self._own, self._means, self._others, self._absent = [], [], [], []
        yield

    def _mean(self, i: int) -> torch.Tensor:
        p, part = self.parameters[i], self._parts[i]
        if i in self._rows:
            rows = self._rows[i].nonzero().flatten()
            values = part[rows].to(p.dtype)
            return torch.sparse_coo_tensor(rows[None], values, p.shape, **_UNCHECKED)
        if i in self._lent and is_like(p, part):
            return self._lent[i].lend()
        return torch.empty_like(p.data).copy_(part)


class _Lent:
    """A part of the vector that serves as `grad`, which saves a copy and its memory."""

    def __init__(self, name: str, part: torch.Tensor) -> None:
        self.name, self.part = name, part
        self.view: torch.Tensor | None = None
        self._alone = _users(part)

    def lend(self) -> torch.Tensor:
        self.view = self.part.detach()
        return self.view

    def take_back(self) -> bool:
        """Returns whether the part may be overwritten. A view that the program has kept gets
        memory of its own; other tensors that share the memory cannot be given any."""
        view, self.view, unshared = self.view, None, object()
        if view is not None and sys.getrefcount(view) > sys.getrefcount(unshared):
            view.data = view.clone()
        del view
        return _users(self.part) <= self._alone


def _users(tensor: torch.Tensor) -> int:
    """How many tensors share its memory, or 0 if PyTorch does not tell: before 2.1, and in some
    later builds without CUDA."""
    count = getattr(torch._C, "_storage_Use_Count", None)
    if count is None:
        return 0
    storage = storage_of(tensor)
    return int(count(storage._cdata))
