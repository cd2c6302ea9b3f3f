"""Tells Python's logger `parajoule` of the failures of meters, counts and loggers."""

from __future__ import annotations

import logging

from parajoule.phases.guard import Guard, reason, say, tolerated

_said: set[str] = set()


def warn(text: str, topic: str | None = None) -> None:
    """Warns once about each topic. `warnings.warn` would raise under `python -W error`."""
    if (topic or text) not in _said:
        _said.add(topic or text)
        with tolerated:
            logger = logging.getLogger("parajoule")
            if logger.hasHandlers() or logger.filters:
                logger.warning("parajoule: %s", text)
            elif logger.isEnabledFor(logging.WARNING):
                say(text)


def warn_of(error: Exception, what: str) -> None:
    warn(f"{what} failed, and the training goes on: {reason(error)}", what)


def guarded(what: str) -> Guard:
    """Each call gives a new guard, so a disk or a logger that recovers is used again."""
    return Guard(lambda error: warn_of(error, what))
