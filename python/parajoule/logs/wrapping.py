"""Frameworks have no hook for some of what a log needs, so their methods are wrapped."""

from __future__ import annotations

import functools
from typing import Any, Callable

from parajoule.logs.guard import guarded


def wrap(owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Calls of `owner.name(...)` become `wrapper(original, ...)`."""
    original = getattr(owner, name)
    setattr(owner, name, functools.wraps(original)(functools.partial(wrapper, original)))


def log_with(log: Callable[[dict[str, Any]], Any], values: dict[str, Any],
             energy: dict[str, float]) -> Any:
    """Logs both. If a logger fails, the program's own values are logged as they would have been."""
    if energy:
        with guarded("logging the energy"):
            return log({**values, **energy})
    return log(values)
