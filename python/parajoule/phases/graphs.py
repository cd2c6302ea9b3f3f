"""What a CUDA graph contains."""

from __future__ import annotations

from typing import Any

from .table import CALL_WITHOUT_GRADIENTS, CALLS, GRADIENT, REPLAY, WAIT, Mark

MOST_MARKS = 10_000
_COUNTED = frozenset(["call", "differentiate", "backward", "passed", "update", "updated"])


class Graph:
    """Has the marks of its capture, during which nothing is computed. Each replay repeats them."""

    __slots__ = ("communicates", "infers", "mark", "marks")

    def __init__(self, mark: Mark | None = None) -> None:
        self.mark = mark  # of its compilation or capture
        self.marks: list[tuple[Any, Any]] = []  # functions of `Course`, and what each is about
        self.infers = self.communicates = False  # It calls a model without gradients; a collective.

    def note(self, mark: Any, about: Any) -> None:
        name = mark.__name__
        self.infers |= name == "infer"
        self.communicates |= name == "leave" and about == WAIT
        is_counted = name in _COUNTED or name == "leave" and about in (*CALLS[:2], GRADIENT)
        if is_counted and len(self.marks) < MOST_MARKS:
            self.marks.append((mark, about))

    def kind(self) -> str:
        """Returns the kind of its replays' marks."""
        return CALL_WITHOUT_GRADIENTS if self.infers and not self.marks else REPLAY
