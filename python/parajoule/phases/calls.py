"""The replacement for `torch.nn.Module.__call__`.

It is the only code of this package that torch.compile may trace, as it does where a layer calls
`super().__call__`. The compiler then sees nothing but the original call.
"""

from __future__ import annotations

import functools
from threading import get_ident
from typing import Any, Callable


def wrap(inner: Callable[..., Any], compiling: Callable[[], bool], inside: set[int],
         outermost: Callable[[Any, Any, Any], Any]) -> Callable[..., Any]:
    """Calls of threads that are not `inside` a model go to `outermost`, all others to `inner`."""

    @functools.wraps(inner)
    def __call__(self: Any, *arguments: Any, **named: Any) -> Any:
        if compiling() or get_ident() in inside:
            return inner(self, *arguments, **named)
        return outermost(self, arguments, named)

    return __call__


CODE = wrap(bool, bool, set(), max).__code__  # which all such replacements share
