"""The replacements for those functions of PyTorch that a compiled function may call.

They are the only code of this package that torch.compile may trace. The compiler then sees nothing
but the original call, so it makes the same graphs as without them.
"""

from __future__ import annotations

import functools
from threading import get_ident
from typing import Any, Callable

_Function = Callable[..., Any]


def wrap(inner: _Function, compiling: Callable[[], bool], inside: set[int],
         outermost: Callable[[Any, Any, Any], Any],
         observers: list[Any], observed: Callable[[Any, Any, Any], Any]) -> _Function:
    """Calls of threads that are not `inside` a model go to `outermost`. The others go to `observed`
    while there are `observers`, and else to `inner`."""

    @functools.wraps(inner)
    def __call__(self: Any, *arguments: Any, **named: Any) -> Any:
        if not compiling():
            if get_ident() not in inside:
                return outermost(self, arguments, named)
            if observers:
                return observed(self, arguments, named)
        return inner(self, *arguments, **named)

    return __call__


def outside_graphs(marked: _Function, inner: _Function, compiling: Callable[[], bool]) -> _Function:
    """Returns a function that is `inner` to the compiler, and `marked` to everybody else."""

    @functools.wraps(inner)
    def replacement(*arguments: Any, **named: Any) -> Any:
        if compiling():
            return inner(*arguments, **named)
        return marked(*arguments, **named)

    return replacement


# All replacements of one kind share their code.
CODES = (wrap(bool, bool, set(), max, [], max).__code__,
         outside_graphs(bool, bool, bool).__code__)
