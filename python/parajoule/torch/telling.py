"""Notes, and warnings that name the program's line and not one of this package."""

from __future__ import annotations

import functools
import sys
import warnings
from typing import Any

_NOT_THE_PROGRAM = ("parajoule.", "parajoule_phases.", "torch.", "contextlib")
_told: dict[Any, Any] = {}  # so that a line in a loop tells it once, as Python's own warnings do


@functools.lru_cache  # so each is told once
def tell(line: str) -> None:
    print(f"parajoule: {line}", file=sys.stderr)


def place_of_caller() -> tuple[str, int]:
    """Where the program calls what is PyTorch's or ours."""
    frame = sys._getframe(1)
    while frame.f_back and frame.f_globals.get("__name__", "").startswith(_NOT_THE_PROGRAM):
        frame = frame.f_back
    return frame.f_code.co_filename, frame.f_lineno


def warn(message: str, place: tuple[str, int] | None = None) -> None:
    file, line = place or place_of_caller()
    warnings.warn_explicit(message, UserWarning, file, line, registry=_told)
