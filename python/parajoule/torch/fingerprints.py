"""One number for each tensor, to compare ranks without sending their weights."""

from __future__ import annotations

import collections
from typing import Sequence

import torch

from parajoule.torch.shards import local

_INTEGERS = {1: torch.uint8, 2: torch.int16, 4: torch.int32, 8: torch.int64}
_ROW = 4096  # elements
_BASE = 0x2545F4914F6CDD1D  # odd, so that no power of it wraps around to 0


def has_values(tensor: torch.Tensor) -> bool:
    """Whether it is a plain dense tensor, which can be compared and sent."""
    return (tensor.layout == torch.strided and not tensor.is_quantized
            and tensor.device.type != "meta" and type(tensor.data) is torch.Tensor)


def start(tensor: torch.Tensor) -> torch.Tensor:
    """A polynomial hash of its bits as integers: exact in any order, without a wait for a GPU.

    A plain sum would be equal for histograms of equally many samples. Large tensors are first
    summed by rows and by columns, which needs no copy.
    """
    values = local(tensor).detach()
    if values.is_sparse:
        return start(values._values()) + start(values._indices())
    if values.is_complex():
        values = torch.view_as_real(values)
    integers = _INTEGERS[values.element_size()]
    terms = values.view(integers).reshape(-1)
    if len(terms) > _ROW:
        rows = terms[:len(terms) // _ROW * _ROW].view(-1, _ROW)
        terms = torch.cat([rows.sum(0, dtype=integers), rows.sum(1, dtype=integers),
                           terms[rows.numel():]])
    powers = torch.full_like(terms, _BASE, dtype=torch.int64).cumprod(0)
    return (terms * powers).sum()


def read(started: Sequence[torch.Tensor]) -> list[int]:
    """Waits once for each device."""
    by_device = collections.defaultdict(list)
    for each in started:
        by_device[each.device].append(each)
    values = {device: iter(torch.stack(own).cpu().tolist()) for device, own in by_device.items()}
    return [next(values[each.device]) for each in started]


def checksums(tensors: Sequence[torch.Tensor]) -> list[int]:
    """The sum of each one's bits as integers: a weaker hash, for use in every step."""
    return read([each.data.view(kind).sum(dtype=kind)
                 for each in tensors for kind in [_INTEGERS[each.element_size()]]])


Fingerprint = tuple[tuple[int, ...], int]


def of(tensors: dict[str, torch.Tensor]) -> dict[str, Fingerprint]:
    """Their shapes and hashes. Tensors without plain values are left out."""
    plain = {name: local(tensor) for name, tensor in tensors.items() if has_values(local(tensor))}
    sums = read([start(tensor) for tensor in plain.values()])
    return {name: (tuple(tensor.shape), sum_) for (name, tensor), sum_ in zip(plain.items(), sums)}


def differing(of_ranks: Sequence[dict[str, Fingerprint]]) -> list[str]:
    """The names that all ranks have, with values that are not all equal."""
    return [name for name, first in of_ranks[0].items()
            if all(name in each for each in of_ranks)
            and any(each[name] != first for each in of_ranks)]


def same_shape(of_ranks: Sequence[dict[str, Fingerprint]], name: str) -> bool:
    return len({each[name][0] for each in of_ranks}) == 1
