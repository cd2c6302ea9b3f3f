"""The kernels of PowerSGD. A part gives M, then P and Q, which are stored transposed.

With `out`, a product keeps its type within the program's autocast.
"""

from __future__ import annotations

from typing import Iterator

import torch
from torch import Tensor

from parajoule.torch.kernels.parts import Call, Items, PaddedRows, Part, uploaded

_INDEPENDENT = 1e-6  # the least part of a row's length that has to remain


def _distances(before: Part, after: Part) -> list[int]:
    return [second.start - first.start for first, second in zip(before, after)]


def _batches(parts: list[Part]) -> list[list[Part]]:
    """Matrices of one shape at equal distances, such as the same layer of repeated blocks. They
    make a batch without a copy."""
    batches: list[list[Part]] = []
    latest: dict[tuple[int, int], list[Part]] = {}
    for part in parts:
        shape = len(part.first), len(part.second)
        batch = latest.get(shape, [])
        if not batch or (len(batch) > 1 and _distances(*batch[:2]) != _distances(batch[-1], part)):
            batch = latest[shape] = []
            batches.append(batch)
        batch.append(part)
    return batches


def _views(batch: list[Part], rank: int, *vectors: Tensor) -> list[Tensor]:
    """M, P and Q, each as (matrices, rows, columns)."""
    first = batch[0]
    strides = _distances(*batch[:2]) if len(batch) > 1 else list(map(len, first))
    heights = len(first.first) // rank, rank, rank
    return [vector[own.start:].as_strided((len(batch), rows, len(own) // rows),
                                          (stride, len(own) // rows, 1))
            for vector, own, rows, stride in zip(vectors, first, heights, strides)]


def _gram_schmidt(basis: Tensor, source: Tensor) -> Tensor:
    """Both tensors are (rank, matrices, length)."""
    # Squares might overflow or vanish without the division. A row of zeros becomes NaN.
    rows = source.double() / source.abs().amax(2, keepdim=True)
    least = torch.linalg.vector_norm(rows, dim=2, keepdim=True) * _INDEPENDENT
    unusable = []
    for j, row in enumerate(rows):
        length = torch.linalg.vector_norm(row, dim=1, keepdim=True)
        unusable.append((length > least[j]).logical_not())
        row.div_(length).masked_fill_(unusable[-1], 0)
        if j + 1 < len(rows):
            later = rows[j + 1:]
            later.addcmul_((later * row).sum(2, keepdim=True), row, value=-1)
    return torch.where(torch.stack(unusable), basis, rows.to(basis.dtype))


def _of_like_length(factors: list[range]) -> Iterator[list[range]]:
    """Factors go together as long as padding them to the first one's length at most quadruples
    them."""
    some: list[range] = []
    used = 0
    for factor in sorted(factors, key=len, reverse=True):
        used += len(factor)
        if some and (len(some) + 1) * len(some[0]) > 4 * used:
            yield some
            some, used = [], len(factor)
        some.append(factor)
    yield some


def _orthonormalise(factors: list[range], rank: int, basis: Tensor, source: Tensor) -> None:
    for some in _of_like_length(factors):
        edges = uploaded([[each.start + j * len(each) // rank for each in some]
                          for j in range(rank + 1)], basis)
        rows = PaddedRows(edges[:-1].flatten(), edges[1:].flatten(), len(some[0]) // rank)
        padded = (rows.read(each).view(rank, len(some), -1) for each in (basis, source))
        rows.write(basis, _gram_schmidt(*padded).flatten(0, 1))


def project(call: Call, x: Tensor, all_p: Tensor, all_q: Tensor, source: Tensor) -> None:
    rank = int(call.number)
    _orthonormalise([part.second for part in call.parts], rank, all_q, source)
    for batch in _batches(call.parts):
        m, p, q = _views(batch, rank, x, all_p, all_q)
        torch.bmm(q, m.transpose(1, 2), out=p)


def project_transposed(call: Call, x: Tensor, all_p: Tensor, all_q: Tensor, source: Tensor) -> None:
    rank = int(call.number)
    _orthonormalise([part.first for part in call.parts], rank, all_p, source)
    for batch in _batches(call.parts):
        m, p, q = _views(batch, rank, x, all_p, all_q)
        torch.bmm(p, m, out=q)


def subtract_product(call: Call, x: Tensor, all_p: Tensor, all_q: Tensor, product: Tensor) -> None:
    """A matrix product might round differently on different kinds of GPU."""
    rank = int(call.number)
    for batch in _batches(call.parts):
        total, p, q = _views(batch, rank, product, all_p, all_q)
        first, *others = zip(p.unsqueeze(3).unbind(1), q.unsqueeze(2).unbind(1))
        torch.mul(*first, out=total)
        for left, right in others:
            total.addcmul_(left, right)
        _views(batch, rank, x)[0].sub_(total)


def _places(parts: list[Part], like: Tensor) -> tuple[Tensor, Tensor]:
    """The indices of the parts' elements in `x`, and in the packed vector."""
    items = Items([len(part.first) for part in parts], like)
    return (items.positions([part.x.start for part in parts], 1),
            items.positions([part.first.start for part in parts], 1))


def take(call: Call, x: Tensor, packed: Tensor) -> None:
    in_x, in_packed = _places(call.parts, x)
    packed.index_copy_(0, in_packed, x.index_select(0, in_x))
    x.index_fill_(0, in_x, 0)


def put(call: Call, x: Tensor, packed: Tensor) -> None:
    in_x, in_packed = _places(call.parts, x)
    x.index_copy_(0, in_x, packed.index_select(0, in_packed))
