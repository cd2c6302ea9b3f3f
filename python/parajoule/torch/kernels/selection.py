"""The kernels of top-k. The parts lie end to end."""

from __future__ import annotations

from typing import Iterator

import torch
from torch import Tensor

from parajoule.torch.kernels.parts import Call, Items, Part, piece_length, uploaded


def _pieces(parts: list[Part], length: int) -> Iterator[list[Part]]:
    """Neighbours with at most `length` elements together. A longer part is alone."""
    first = 0
    for end in range(1, len(parts) + 1):
        if end == len(parts) or parts[end].x.stop - parts[first].x.start > length:
            yield parts[first:end]
            first = end


def _largest(parts: list[Part], magnitudes: Tensor, places: Tensor) -> Tensor:
    """Indices into `magnitudes`, which are those of `parts`. A sort by part, and within each by
    falling magnitude, leaves the wanted ones at `places` of the whole vector."""
    if len(parts) == 1:
        return magnitudes.topk(len(places), sorted=False).indices
    offset = parts[0].x.start
    order = magnitudes.sort(stable=True, descending=True).indices
    ends = uploaded([part.x.stop - offset for part in parts], order)
    # A radix sort takes a pass for each byte of its keys.
    owners = torch.bucketize(order, ends, out_int32=True, right=True).to(
        torch.uint8 if len(parts) <= 256 else torch.int32)
    by_part = owners.sort(stable=True).indices
    return order.index_select(0, by_part.index_select(0, places - offset))


def take_largest(call: Call, x: Tensor, values: Tensor, indices: Tensor,
                 masked: Tensor | None = None) -> None:
    """Ties are broken in any way."""
    items = Items([len(part.first) for part in call.parts], x)
    begins = [part.x.start for part in call.parts]
    chosen = items.positions(begins, 1)
    for some in _pieces(call.parts, piece_length(len(x), 6, 3 * x.element_size() + 28)):
        offset, own = some[0].x.start, chosen[some[0].first.start:some[-1].first.stop]
        torch.add(_largest(some, x[offset:some[-1].x.stop].abs(), own), offset, out=own)
    torch.index_select(x, 0, chosen, out=values)
    torch.sub(chosen, items.positions(begins, 0), out=indices.view(torch.int32))
    x.index_fill_(0, chosen, 0)
    if masked is not None:
        masked.index_fill_(0, chosen, 0)


def add_at(call: Call, x: Tensor, values: Tensor, indices: Tensor) -> None:
    """A row has no index twice, so the order of atomic additions does not matter."""
    items = Items([len(part.first) for part in call.parts], x)
    places = indices.view(torch.int32) + items.positions([part.x.start for part in call.parts], 0)
    for where, row in zip(torch.atleast_2d(places), torch.atleast_2d(values)):
        x.index_add_(0, where, row, alpha=call.number)
