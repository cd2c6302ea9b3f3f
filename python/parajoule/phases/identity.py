"""Tells the program's objects apart, although a new one may get the `id` of a freed one."""

from __future__ import annotations

import functools
import itertools
import weakref
from typing import Any

_numbers = itertools.count(1)
_known: dict[int, tuple[int, weakref.ref[Any]]] = {}  # by id


def forgetting_reference(thing: Any, by_id: dict[int, Any]) -> weakref.ref[Any]:
    """Returns a weak reference that removes the object's entry when the object is freed. Its
    callback runs no Python code, in which the exception of a signal's handler would be lost."""
    return weakref.ref(thing, functools.partial(by_id.pop, id(thing)))


def serial_number(thing: Any) -> int:
    """Returns a number that no later object gets, as it may get the `id`. An object without weak
    references, such as a list, has only its `id`, because keeping it would keep its memory."""
    key = id(thing)
    known = _known.get(key)
    if known is None:
        try:
            reference = forgetting_reference(thing, _known)
        except TypeError:
            return key
        known = _known[key] = next(_numbers), reference
    return known[0]
