"""The replacement for `torch.nn.Module.__call__`.

It is the only code of this package that torch.compile may trace, as it does where a layer calls
`super().__call__`. The compiler then sees nothing but the original call.
"""

from __future__ import annotations

import functools
from threading import get_ident
from typing import Any, Callable


def wrap(inner: Callable[..., Any], compiling: Callable[[], bool], inside: set[int],
         outermost: Callable[[Any, Any, Any], Any],
         observers: list[Callable[[Any, Any], None]]) -> Callable[..., Any]:
    """Calls of threads that are not `inside` a model go to `outermost`, all others to `inner`.
    The `observers` see the latter."""

    @functools.wraps(inner)
    def __call__(self: Any, *arguments: Any, **named: Any) -> Any:
        if not compiling():
            if get_ident() not in inside:
                return outermost(self, arguments, named)
            for observe in observers:
                observe(self, arguments)
        return inner(self, *arguments, **named)

    return __call__


CODE = wrap(bool, bool, set(), max, []).__code__  # which all such replacements share
