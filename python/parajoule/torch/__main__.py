"""`python3 -m parajoule.torch` prints which methods run, as listed in docs/pytorch.md."""

from __future__ import annotations

import re
import textwrap
from typing import Iterator

from parajoule.torch import library

_OPTIMIZERS = {None: "any optimizer", 0.9: "SGD", 0.0: "SGD without momentum"}  # by their momentum


def refusal(method: str, momentum: float | None, on_device: bool = False) -> str | None:
    return library.refusal(library.usual_setup(method, momentum, on_device))


def _optimizers(method: str, on_device: bool) -> str | None:
    """With which it runs."""
    return next((name for momentum, name in _OPTIMIZERS.items()
                 if refusal(method, momentum, on_device) is None), None)


def _reason(method: str) -> str:
    """Its refusal without the advice, and for any number of ranks."""
    why = str(refusal(method, None)).partition(": ")[2].partition(";")[0]
    return re.sub(r"rank \d+", "a rank", why)


def _support(method: str) -> str:
    optimizers = _optimizers(method, on_device=False)
    if optimizers is None:
        return f"Not supported, because {_reason(method)}"
    return f"With {optimizers}" + ("" if _optimizers(method, on_device=True) else ", only on CPUs")


def listing() -> Iterator[str]:
    """The lines of a list with an item for each kind of support; refusals come last."""
    groups: dict[str, list[str]] = {}
    for method in library.names():
        groups.setdefault(_support(method), []).append(f"`{method}`")
    for support in sorted(groups, key=lambda words: words.startswith("Not")):
        item = f"- {support}: {', '.join(groups[support])}."
        yield from textwrap.wrap(item, 120, subsequent_indent="  ")


if __name__ == "__main__":
    print("\n".join(listing()))
