"""Where the parameters lie, and index tensors with which one kernel reaches all of them."""

from __future__ import annotations

import itertools
from typing import Any, NamedTuple, Sequence

import torch
from torch import Tensor

_LEAST_BYTES, _MOST_BYTES = 160 << 20, 768 << 20  # of the temporary tensors for a piece


class Part(NamedTuple):
    """A parameter in the flat vector `x`, and in the next two operands of a kernel."""

    x: range
    first: range
    second: range


class Call(NamedTuple):
    number: float  # a factor, or the rank of PowerSGD
    parts: list[Part]


def piece_length(count: int, pieces: int, bytes_each: int) -> int:
    """The elements to take at a time, if each needs so many temporary bytes. A small vector has
    fewer pieces, and a very large one more."""
    return min(max(count // pieces + 1, _LEAST_BYTES // bytes_each), _MOST_BYTES // bytes_each)


def uploaded(numbers: Sequence[Any], like: Tensor, dtype: torch.dtype = torch.int64) -> Tensor:
    """The host does not wait for a GPU: PyTorch reuses its pinned memory only after the copy."""
    host = torch.tensor(numbers, dtype=dtype, device="cpu", pin_memory=like.is_cuda)
    return host.to(like.device, non_blocking=like.is_cuda)


class Items:
    """A numbering of the items of all parts, of which each has its number in `counts`."""

    def __init__(self, counts: Sequence[int], like: Tensor) -> None:
        self._ends = list(itertools.accumulate(counts))
        self._numbers = torch.arange(self._ends[-1], device=like.device)
        self._owners = torch.bucketize(self._numbers, uploaded(self._ends, like), out_int32=True,
                                       right=True)

    def positions(self, begins: Sequence[int], stride: int) -> Tensor:
        """For item i of each part: that part's begin, plus i times `stride`."""
        offsets = [begin - stride * before for begin, before in zip(begins, [0, *self._ends])]
        of_owners = uploaded(offsets, self._numbers).index_select(0, self._owners)
        return of_owners.add_(self._numbers, alpha=stride) if stride else of_owners


class PaddedRows:
    """Ranges of a vector as the rows of a matrix. No range is empty or longer than `width`."""

    def __init__(self, begins: Tensor, ends: Tensor, width: int) -> None:
        index = begins.unsqueeze(1) + torch.arange(width, device=begins.device)
        self._padding = index >= ends.unsqueeze(1)
        self._index = torch.where(self._padding, begins.unsqueeze(1), index, out=index).flatten()

    def read(self, x: Tensor) -> Tensor:
        """(..., N) -> (..., rows, width), padded with zeros."""
        rows = x.index_select(-1, self._index).view(*x.shape[:-1], *self._padding.shape)
        return rows.masked_fill_(self._padding, 0)

    def write(self, x: Tensor, rows: Tensor) -> None:
        """The padding repeats a row's first element, so the order of the writes does not matter."""
        x.index_copy_(0, self._index, torch.where(self._padding, rows[:, :1], rows).flatten())

    def add(self, x: Tensor, rows: Tensor, factor: float = 1) -> None:
        """The padding of `rows` becomes zero, so the order of the additions does not matter."""
        x.index_add_(0, self._index, rows.masked_fill_(self._padding, 0).flatten(), alpha=factor)
