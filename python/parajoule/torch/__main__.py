"""`python3 -m parajoule.torch` prints which methods run, as the table of docs/pytorch.md."""

from __future__ import annotations

import re
import textwrap
from typing import Iterator

from parajoule.torch import library

_OPTIMIZERS = {None: "any", 0.9: "SGD", 0.0: "SGD without momentum"}  # by their momentum


def usual_setup(method: str, momentum: float | None = None,
                on_device: bool = False) -> library.Setup:
    """On four ranks of two nodes, with the method's usual options."""
    return library.Setup(
        method=method, options={}, rank=0, node=[0, 0, 1, 1], machine=[0, 0, 1, 1], shared=None,
        on_device=on_device, knows_epochs=True, momentum=momentum, element=0, names=["weight"],
        ends=[8], buffers=0, timeout=1)


def refusal(method: str, momentum: float | None, on_device: bool = False) -> str | None:
    return library.refusal(usual_setup(method, momentum, on_device))


def _optimizers(method: str, on_device: bool) -> str | None:
    """With which it runs."""
    return next((name for momentum, name in _OPTIMIZERS.items()
                 if refusal(method, momentum, on_device) is None), None)


def _reason(method: str) -> str:
    """Its refusal without the advice, and for any number of ranks."""
    why = str(refusal(method, None)).partition(": ")[2].partition(";")[0]
    return re.sub(r"rank \d+", "a rank", why)


def table() -> Iterator[str]:
    """The methods that run, then a paragraph for each reason why others do not."""
    yield "| method | on CPUs | optimizers | on GPUs |"
    yield "|---|---|---|---|"
    refused: dict[str, list[str]] = {}
    for method in library.names():
        optimizers = _optimizers(method, on_device=False)
        if optimizers is None:
            refused.setdefault(_reason(method), []).append(f"`{method}`")
            continue
        there = "not yet run" if _optimizers(method, on_device=True) else "no"
        yield f"| `{method}` | yes | {optimizers} | {there} |"
    for reason, methods in refused.items():
        yield ""
        yield from textwrap.wrap(
            f"Not supported: {', '.join(methods)}. {reason[0].upper()}{reason[1:]}.", 120)


if __name__ == "__main__":
    print("\n".join(table()))
