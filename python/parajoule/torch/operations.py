"""What a method does with vectors that lie on a device."""

from __future__ import annotations

import functools
import struct
from typing import Callable

import torch

from parajoule.torch import library
from parajoule.torch.memory import ELEMENTS, Memory

_IN_PLACE: dict[int, Callable[[torch.Tensor, torch.Tensor, float], torch.Tensor]] = {
    library.COPY: lambda y, x, _: y.copy_(x),
    library.FILL: lambda y, _, a: y.fill_(a),
    library.SCALE: lambda y, _, a: y.mul_(a),
    library.ADD: lambda y, x, a: y.add_(x, alpha=a),
    library.LERP: lambda y, x, a: y.lerp_(x, a),
    library.MULTIPLY: lambda y, x, _: y.mul_(x)}

_PIECE = 1 << 20  # elements that are converted to float64 at a time

_Reduction = Callable[[torch.Tensor, torch.Tensor], torch.Tensor]


def _in_float64(reduction: _Reduction) -> _Reduction:
    """The sum of its results for pieces: a converted copy of a whole vector might not fit."""
    def total(y: torch.Tensor, x: torch.Tensor) -> torch.Tensor:
        pairs = zip(y.split(_PIECE), x.split(_PIECE))
        return functools.reduce(torch.add, (reduction(a.double(), b) for a, b in pairs))
    return total


def _largest_magnitude(y: torch.Tensor, _: torch.Tensor) -> torch.Tensor:
    """NaN if one element is. Unlike abs() and isfinite(), this makes no vector."""
    return torch.maximum(y.max().abs(), y.min().abs())


# The host waits for each of these.
_RESULTS: dict[int, _Reduction] = {
    library.DOT: _in_float64(lambda y, x: torch.dot(y, x.double())),
    library.TOTAL: _in_float64(lambda y, _: y.sum()),
    library.TOTAL_MAGNITUDE: _in_float64(lambda y, _: y.abs().sum()),
    library.LARGEST_MAGNITUDE: _largest_magnitude,
    library.FINITE: lambda y, x: _largest_magnitude(y, x).isfinite()}


def operated(request: library.Request, memory: Memory) -> int:
    """Its answer."""
    with torch.no_grad():
        y = memory.tensor(request.values, request.count, ELEMENTS[request.element])
        x = y
        if request.others:
            x = memory.tensor(request.others, request.count, ELEMENTS[request.other_element])
        if request.operation in _IN_PLACE:
            _IN_PLACE[request.operation](y, x, request.number)
            return 0
        result = float(_RESULTS[request.operation](y, x))
    return int(struct.unpack("q", struct.pack("d", result))[0])
