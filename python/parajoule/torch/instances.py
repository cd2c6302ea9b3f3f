"""Finds objects of the program that it has not given to its method."""

from __future__ import annotations

import gc
from typing import Any


def instances(base: type) -> list[Any]:
    """Those of this class and its subclasses, also dropped ones that are not collected yet. It
    reads the whole heap, so it is not for every step."""
    kinds = [base]
    for kind in kinds:
        kinds += kind.__subclasses__()
    return [each for each in gc.get_referrers(*kinds) if issubclass(type(each), base)]
