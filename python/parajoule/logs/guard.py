"""Keeps failures of meters and loggers away from the training."""

from __future__ import annotations

import contextlib
import logging
from typing import Iterator

_said: set[str] = set()


def warn(text: str, topic: str | None = None) -> None:
    """Warns once about each topic. `warnings.warn` would raise under `python -W error`."""
    if (topic or text) not in _said:
        _said.add(topic or text)
        logging.getLogger("parajoule").warning("parajoule: %s", text)


def warn_of(error: Exception, what: str) -> None:
    why = (str(error) or repr(error)).splitlines()[0]
    warn(f"{what} failed, and the training goes on: {why}", what)


@contextlib.contextmanager
def guarded(what: str) -> Iterator[None]:
    """Turns an exception into a warning."""
    try:
        yield
    except Exception as error:  # noqa: BLE001 - no failure here is worth a training
        warn_of(error, what)
