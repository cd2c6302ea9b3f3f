"""The base of our callbacks. Lightning comes under two names, and the Trainer of its older
versions refuses a callback of the other one."""

from __future__ import annotations

import importlib
import sys
from typing import Any

_MODULES = ("lightning.pytorch", "pytorch_lightning")


def _bases() -> tuple[type, ...]:
    """Returns the `Callback` of each package that the program has imported, or else could import."""
    bases, failures = [], []
    for module in [each for each in _MODULES if each in sys.modules] or _MODULES:
        try:
            bases.append(importlib.import_module(module).Callback)
        except ImportError as error:
            failures.append(error)
    if not bases:
        raise failures[0]
    return tuple(dict.fromkeys(bases))


Callback: Any = type("Callback", _bases(), {})
