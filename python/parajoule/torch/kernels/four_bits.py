"""The kernels of four bits."""

from __future__ import annotations

import math
from typing import Iterator

import torch
from torch import Tensor

from parajoule.torch.kernels.parts import Call, uploaded

_CHUNK = 256
_CHUNK_BYTES = 1 + _CHUNK // 2
_LEAST_SCALE, _NOT_FINITE = 8, 255  # as exponents of float32
_UNITS = [sign * ((1 << level) & 254) for sign in (1, -1) for level in range(8)]
# Row b has the two values of the byte b, in units of s/128, and then that unit for the scale b.
_TABLE = [(_UNITS[byte & 15], _UNITS[byte >> 4],
           math.nan if byte == _NOT_FINITE else 2.0 ** (byte - 134)) for byte in range(256)]


def _chunks(x: Tensor, packed: Tensor) -> Iterator[tuple[Tensor, Tensor]]:
    """Values and their bytes, with a row for each chunk. A short last chunk comes by itself."""
    whole = len(x) // _CHUNK
    values, size = whole * _CHUNK, whole * _CHUNK_BYTES
    if whole > 0:
        yield x[:values].view(whole, -1), packed[..., :size].view(*packed.shape[:-1], whole, -1)
    if len(x) > values:
        yield x[values:].view(1, -1), packed[..., size:].unsqueeze(-2)


def pack_four_bits(call: Call, x: Tensor, packed: Tensor) -> None:
    """It rounds the bits of each value, as src/parallel/kernels/four_bits.cpp explains."""
    whole, mantissa, bias = ((torch.int64, 52, 1023) if x.dtype == torch.float64
                             else (torch.int32, 23, 127))
    for chunk, row in _chunks(x, packed):
        values = chunk * call.number if x.element_size() > 2 else chunk.float().mul_(call.number)
        negative = values < 0
        bits = values.abs_().view(whole)
        scale = bits.amax(1, keepdim=True).bitwise_right_shift(mantissa) + (128 - bias)
        row[:, :1].copy_(scale.clamp_(_LEAST_SCALE, _NOT_FINITE))
        vanishes = bits.sub_((scale + (bias - 134)).bitwise_left_shift(mantissa)) < 0
        bits.add_(1 << (mantissa - 1)).bitwise_right_shift_(mantissa)
        codes = bits.clamp_(1, 7).masked_fill_(vanishes, 0).add_(negative, alpha=8)
        half = row.shape[1] - 1
        row[:, 1:].copy_(codes[:, :half])
        row[:, 1:1 + chunk.shape[1] - half].add_(codes[:, half:], alpha=16)


def _looked_up(table: Tensor, numbers: Tensor) -> Tensor:
    """(...) -> (..., columns of the table)"""
    return table.index_select(0, numbers.int().flatten()).view(*numbers.shape, -1)


def sum_four_bits(call: Call, x: Tensor, packed: Tensor) -> None:
    """One row at a time is expanded, so the temporaries do not grow with the ranks. Products of
    powers of two are exact, so a fused multiply-add gives the same bits."""
    table = uploaded(_TABLE, x, torch.promote_types(x.dtype, torch.float32))
    for chunk, rows in _chunks(x, torch.atleast_2d(packed)):
        half = rows.shape[2] - 1
        in_place = x.dtype == table.dtype and chunk.shape[1] == 2 * half
        total = chunk.zero_() if in_place else table.new_zeros(len(chunk), 2 * half)
        for row, unit in zip(rows, _looked_up(table[:, 2:], rows[..., :1])):
            total.view(-1, 2, half).addcmul_(
                _looked_up(table[:, :2], row[:, 1:]).transpose(1, 2), unit)
        torch.mul(total[:, :chunk.shape[1]], call.number, out=chunk)
