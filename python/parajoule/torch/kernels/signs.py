"""The kernels of one bit. The parts lie end to end."""

from __future__ import annotations

from typing import Iterator

import torch
from torch import Tensor

from parajoule.torch.kernels.parts import Call, Items, PaddedRows, Part, piece_length

_BLOCK = 512
_WORDS = _BLOCK // 32


def _ends(begins: Tensor, end: int) -> Tensor:
    return torch.constant_pad_nd(begins[1:], (0, 1), end)


class _Blocks:
    """Where the blocks lie: their elements, and the 32-bit words of their signs."""

    def __init__(self, parts: list[Part], x: Tensor) -> None:
        items = Items([len(part.first) // 2 for part in parts], x)
        self.begins = items.positions([part.x.start for part in parts], _BLOCK)
        self.ends = _ends(self.begins, len(x))
        firsts = items.positions([part.second.start // 4 for part in parts], _WORDS)
        self.words = PaddedRows(firsts, _ends(firsts, parts[-1].second.stop // 4), _WORDS)
        self.shifts = torch.arange(8, dtype=torch.uint8, device=x.device)

    def pieces(self, count: int, bytes_each: int) -> Iterator[slice]:
        step = piece_length(len(self.begins), count, bytes_each * _BLOCK)
        return (slice(first, first + step) for first in range(0, len(self.begins), step))

    def rows(self, piece: slice) -> PaddedRows:
        return PaddedRows(self.begins[piece], self.ends[piece], _BLOCK)


def take_signs(call: Call, x: Tensor, means: Tensor, bits: Tensor) -> None:
    blocks = _Blocks(call.parts, x)
    lengths, pairs = blocks.ends - blocks.begins, means.view(-1, 2)
    packed = bits.new_empty(len(lengths), 4 * _WORDS)

    def take(piece: slice) -> None:
        rows, (low, high) = blocks.rows(piece), pairs[piece].unbind(1)
        values = rows.read(x)
        signs = values > 0
        positive = signs.sum(1, dtype=torch.int16)
        torch.div(values.clamp(max=0).sum(1), (lengths[piece] - positive).clamp_(min=1), out=low)
        torch.div(values.clamp_(min=0).sum(1), positive.clamp_(min=1), out=high)
        shifted = signs.view(torch.uint8).view(len(signs), -1, 8).bitwise_left_shift(blocks.shifts)
        torch.sum(shifted, 2, dtype=torch.uint8, out=packed[piece])
        rows.add(x, torch.where(signs, high.unsqueeze(1), low.unsqueeze(1), out=values), -1)

    for piece in blocks.pieces(4, 10 + 2 * x.element_size()):
        take(piece)
    blocks.words.write(bits.view(torch.int32), packed.view(torch.int32))


def add_signs(call: Call, x: Tensor, means: Tensor, bits: Tensor) -> None:
    blocks = _Blocks(call.parts, x)
    packed = blocks.words.read(torch.atleast_2d(bits).view(torch.int32)).view(torch.uint8)
    pairs = (means * call.number).view(len(packed), -1, 2)

    def total(piece: slice) -> Tensor:
        signs = packed[:, piece].unsqueeze(3).bitwise_right_shift(blocks.shifts).bitwise_and_(1)
        pair = pairs[:, piece]
        return torch.where(signs.flatten(2).view(torch.bool), pair[..., 1:], pair[..., :1]).sum(0)

    size = x.element_size()
    for piece in blocks.pieces(12, 9 + size + len(packed) * (1 + size)):
        blocks.rows(piece).add(x, total(piece))
