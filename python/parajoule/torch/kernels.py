"""The kernels of compression on a device; src/parallel/kernels/kernels.h defines them.

Every operand is a matrix. No kernel makes the host wait, and all ranks get equal bits from equal
operands.
"""

from __future__ import annotations

from typing import Callable, Iterator

import torch
from torch import Tensor

from parajoule.torch import library
from parajoule.torch.memory import ELEMENTS, Memory

_PIECE = 1 << 22  # elements of a temporary tensor
_SIGN_BLOCK = 512
_INDEPENDENT = 1e-6
_CHUNK = 256
_CHUNK_BYTES = 1 + _CHUNK // 2
_LEAST_SCALE, _NOT_FINITE = 8, 255  # as exponents of float32


def _scaled_cast(factor: float, to: Tensor, source: Tensor) -> None:
    if to.element_size() > source.element_size():
        to.copy_(source).mul_(factor)
        return
    for target, piece in zip(to[0].split(_PIECE), source[0].split(_PIECE)):
        target.copy_(piece * factor)


def _select_largest(_: float, x: Tensor, values: Tensor, indices: Tensor) -> None:
    chosen = x[0].abs().topk(values.numel(), sorted=False).indices
    values[0].copy_(x[0].index_select(0, chosen))
    indices[0].view(torch.int32).copy_(chosen)


def _zero_at(_: float, x: Tensor, indices: Tensor) -> None:
    x[0].index_fill_(0, indices[0].view(torch.int32).long(), 0)


def _add_at(factor: float, x: Tensor, values: Tensor, indices: Tensor) -> None:
    """A row has no index twice, so the order of atomic additions does not matter."""
    for row, where in zip(values, indices):
        x[0].index_add_(0, where.view(torch.int32).long(), row * factor)


def _blocks(x: Tensor, means: Tensor, bits: Tensor) -> Iterator[tuple[Tensor, Tensor, Tensor]]:
    """Pieces of three vectors, with a row for each block. A short last block comes by itself."""
    whole = len(x) - len(x) % _SIGN_BLOCK
    ends = sorted({*range(0, whole, _PIECE), whole, len(x)})
    for begin, end in zip(ends, ends[1:]):
        first, rows = begin // _SIGN_BLOCK, -(-(end - begin) // _SIGN_BLOCK)
        yield (x[begin:end].view(rows, -1), means.view(-1, 2)[first:first + rows],
               bits[begin // 8:-(-end // 8)].view(rows, -1))


def _bit_values(device: torch.device) -> Tensor:
    return (torch.full((8,), 2, device=device).cumprod(0) / 2).to(torch.uint8)


def _pack_signs(_: float, x: Tensor, means: Tensor, bits: Tensor) -> None:
    for block, pair, packed in _blocks(x[0], means[0], bits[0]):
        rows, length = block.shape
        signs = packed.new_zeros(rows, 8 * packed.shape[1])
        signs[:, :length].copy_(block > 0)
        positive = signs.sum(1)
        pair[:, 0].copy_(block.clamp(max=0).sum(1) / (length - positive).clamp(min=1))
        pair[:, 1].copy_(block.clamp(min=0).sum(1) / positive.clamp(min=1))
        packed.copy_((signs.view(rows, -1, 8) * _bit_values(x.device)).sum(2, dtype=torch.uint8))


def _add_signs(factor: float, x: Tensor, means: Tensor, bits: Tensor) -> None:
    masks = _bit_values(x.device)
    for row in zip(means * factor, bits):
        for block, pair, packed in _blocks(x[0], *row):
            signs = (packed.unsqueeze(2) & masks).flatten(1)[:, :block.shape[1]] != 0
            block.add_(torch.where(signs, pair[:, 1:], pair[:, :1]))


# With `out`, a product keeps its type within the program's autocast.

def _multiply(_: float, m: Tensor, p: Tensor, q: Tensor) -> None:
    torch.mm(q, m.t(), out=p)


def _multiply_transposed(_: float, m: Tensor, p: Tensor, q: Tensor) -> None:
    torch.mm(p, m, out=q)


def _subtract_product(_: float, m: Tensor, p: Tensor, q: Tensor, product: Tensor) -> None:
    """A matrix product might round differently on different kinds of GPU."""
    product.zero_()
    for left, right in zip(p, q):
        product.addcmul_(left.unsqueeze(1), right)
    m.sub_(product)


def _orthonormalise(_: float, basis: Tensor, source: Tensor) -> None:
    rows = source.double() / source.abs().amax(1, keepdim=True)
    before = rows.square().sum(1, keepdim=True).sqrt()
    for j, row in enumerate(rows):
        length = row.square().sum(0, keepdim=True).sqrt()
        usable = length > _INDEPENDENT * before[j]  # a row of zeros has become NaN
        unit = torch.where(usable, row / length, torch.zeros_like(row))
        basis[j].copy_(torch.where(usable, unit.to(basis.dtype), basis[j]))
        if j + 1 < len(rows):
            later = rows[j + 1:]
            later.sub_((later * unit).sum(1, keepdim=True) * unit)


def _chunks(x: Tensor, packed: Tensor) -> Iterator[tuple[Tensor, Tensor]]:
    """Values and their bytes, with a row for each chunk. A short last chunk comes by itself."""
    whole = len(x) // _CHUNK
    if whole > 0:
        yield x[:whole * _CHUNK].view(whole, -1), packed[:whole * _CHUNK_BYTES].view(whole, -1)
    if len(x) % _CHUNK > 0:
        yield x[whole * _CHUNK:].view(1, -1), packed[whole * _CHUNK_BYTES:].view(1, -1)


def _pack_four_bits(factor: float, x: Tensor, packed: Tensor) -> None:
    """It rounds the bits of each value, as src/parallel/kernels/four_bits.cpp explains."""
    wide, whole, mantissa, bias = ((torch.float64, torch.int64, 52, 1023)
                                   if x.dtype == torch.float64
                                   else (torch.float32, torch.int32, 23, 127))
    for chunk, row in _chunks(x[0], packed[0]):
        values = chunk.to(wide, copy=True).mul_(factor)
        codes = (values < 0).to(torch.uint8).mul_(8)
        bits = values.abs_().view(whole)
        scale = bits.amax(1, keepdim=True).bitwise_right_shift(mantissa) + (128 - bias)
        row[:, :1].copy_(scale.clamp_(_LEAST_SCALE, _NOT_FINITE))
        vanishes = bits.sub_((scale + (bias - 134)).bitwise_left_shift(mantissa)) < 0
        bits.add_(1 << (mantissa - 1)).bitwise_right_shift_(mantissa)
        codes.add_(bits.clamp_(1, 7).masked_fill_(vanishes, 0).to(torch.uint8))
        half = row.shape[1] - 1
        row[:, 1:].copy_(codes[:, :half])
        row[:, 1:1 + chunk.shape[1] - half].add_(codes[:, half:], alpha=16)


def _sum_four_bits(factor: float, x: Tensor, packed: Tensor) -> None:
    narrow = x.element_size() == 2
    total = torch.zeros_like(x[0], dtype=torch.float32) if narrow else x[0].zero_()
    for of_rank in packed:
        for chunk, row in _chunks(total, of_rank):
            scale, pairs = row[:, :1].to(torch.int32), row[:, 1:]
            unit = (scale - 7).bitwise_left_shift(23).view(torch.float32)  # s/128
            unit.masked_fill_(scale == _NOT_FINITE, float("nan"))
            codes = torch.cat([pairs & 15, pairs.bitwise_right_shift(4)], 1)[:, :chunk.shape[1]]
            units = torch.ones_like(codes).bitwise_left_shift(codes & 7).bitwise_and_(254).to(chunk.dtype)
            units.mul_(codes.bitwise_right_shift(3).to(torch.int8).mul_(-2).add_(1))
            chunk.add_(units.mul_(unit))
    x[0].copy_(total.mul_(factor))


_KERNELS: list[Callable[..., None]] = [
    _scaled_cast, _select_largest, _zero_at, _add_at, _pack_signs, _add_signs, _multiply,
    _multiply_transposed, _subtract_product, _orthonormalise, _pack_four_bits, _sum_four_bits]


def run_kernel(request: library.Request, memory: Memory) -> None:
    with torch.no_grad():
        operands = [memory.tensor(each.values, each.count, ELEMENTS[each.element])
                    .view(each.rows, -1)[:, each.begin:each.end]
                    for each in request.operands[:request.count]]
        _KERNELS[request.operation](request.number, *operands)
