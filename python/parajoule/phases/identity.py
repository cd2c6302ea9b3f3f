"""Numbers that tell the program's objects apart, also after those have been freed."""

from __future__ import annotations

import itertools
import weakref
from typing import Any

_numbers = itertools.count(1)
_known: dict[int, tuple[int, weakref.ref[Any]]] = {}  # by id


def serial_number(thing: Any) -> int:
    """Returns a number that no later object gets, as it may get the `id`. An object without weak
    references, such as a list, has only its `id`, because keeping it would keep its memory."""
    key = id(thing)
    known = _known.get(key)
    if known is None:
        try:
            reference = weakref.ref(thing, lambda _: _known.pop(key, None))
        except TypeError:
            return key
        known = _known[key] = next(_numbers), reference
    return known[0]
