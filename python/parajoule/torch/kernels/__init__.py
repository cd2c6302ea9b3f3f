"""The kernels of compression on a device; kernels.h and batched.h in src/parallel/kernels define
them.

A kernel takes all parameters at once, so that a GPU needs few launches. None makes the host wait,
and all ranks get equal bits from equal operands.
"""

from __future__ import annotations

from typing import Callable

import torch
from torch import Tensor

from parajoule.torch import library
from parajoule.torch.kernels import four_bits, low_rank, selection, signs
from parajoule.torch.kernels.parts import Call, Part
from parajoule.torch.memory import ELEMENTS, Memory


def scaled_cast(call: Call, to: Tensor, source: Tensor) -> None:
    """The product is computed in the wider type."""
    if to.element_size() > source.element_size():
        to.copy_(source).mul_(call.number)
    else:
        torch.mul(source, call.number, out=to)


_ALL: list[Callable[..., None]] = [
    scaled_cast, four_bits.pack_four_bits, four_bits.sum_four_bits, selection.take_largest,
    selection.add_at, signs.take_signs, signs.add_signs, low_rank.project,
    low_rank.project_transposed, low_rank.subtract_product, low_rank.take, low_rank.put]
_KERNELS = {kernel.__name__.encode(): kernel for kernel in _ALL}


def run_kernel(request: library.Request, memory: Memory) -> None:
    """An operand with one row has one dimension."""
    ends = request.parts[:6 * request.part_count]
    ranges = list(map(range, ends[::2], ends[1::2]))
    parts = list(map(Part, ranges[::3], ranges[1::3], ranges[2::3]))
    with torch.no_grad():
        operands = [memory.tensor(each.values, each.count, ELEMENTS[each.element])
                    .view(each.rows, -1)[:, each.begin:each.end].squeeze(0)
                    for each in request.operands[:request.count]]
        _KERNELS[request.text](Call(request.number, parts), *operands)
