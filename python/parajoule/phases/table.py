"""All that is recorded of a training's time: a bounded table of call sites and facts.

naming.py gives its rows their phases.
"""

from __future__ import annotations

import heapq
from typing import Any, NamedTuple, Tuple

# The kinds of marks. Most have the name of the phase that their time usually gets.
CALL = "call"  # of a model
CALL_IN_EVAL_MODE = "call_in_eval_mode"
CALL_WITHOUT_GRADIENTS = "call_without_gradients"
CALLS = (CALL, CALL_IN_EVAL_MODE, CALL_WITHOUT_GRADIENTS)
LOADER = "data_wait"
BACKWARD = "backward"
GRADIENT = "gradient"  # a pass of autograd.grad
RECOMPUTATION = "recomputation"  # the call of a module within a backward pass
UPDATE = "update"
EXCHANGE = "exchange"  # the step of a `Method`, which waits for the other ranks and updates
STEPS = (UPDATE, EXCHANGE)  # They may contain a closure.
SAVE = "checkpoint"
WAIT = "exposed_communication"
REPLAY = "graph_replay"
COMPILATION = "compilation"
FORWARD = "forward"
_PHASES = {**dict.fromkeys(CALLS, FORWARD), GRADIENT: BACKWARD, RECOMPUTATION: BACKWARD,
           EXCHANGE: WAIT}

MOST_MARKS = 2000  # Further ones have no stack.
MOST_SPANS = 8000  # Further ones have no neighbours.
MOST_ROWS = 4000  # with a stack; beyond it, the lighter half loses its stacks


class Frame(NamedTuple):
    file: str
    function: str
    line: int
    is_library: bool = False
    is_generator: bool = False


Stack = Tuple[Frame, ...]  # from the outermost frame


class Mark:
    """A function of PyTorch, as the program calls it from one stack, and the facts about it."""

    def __init__(self, kind: str, stack: Stack) -> None:
        self.kind, self.stack = kind, stack
        self.runs = self.steps = 0  # how often it ran, and in how many steps
        self.last_step = -1
        self.callee = ""  # the class of the model
        self.is_trained = False  # Its result got a gradient, or its batches led to one.
        self.is_differentiated = False  # The same holds for a pass of autograd.grad.
        self.follows_graph = False  # What the program computed just before it got a gradient.
        self.inputs = self.returned = 0  # rows that were kept, and those seen again in training
        self.repeats: bool | None = None  # Later steps give it the inputs of its first one.
        self.datasets: set[int] = set()  # a few serial numbers of those that the loader read
        self.layers: dict[str, float] = {}  # seconds in the calls that were timed, by class
        self.within: dict[str, Mark] = {}  # by kind: the marks that have no stack of their own

    def phase(self) -> str:
        """Returns the phase of its time, if it is a part of the training."""
        return _PHASES.get(self.kind, self.kind)


class Span:
    """Time of one kind: `within` a mark or else in a gap, between the same two neighbours, and of
    a similar length. Loaders and waits are no neighbours."""

    __slots__ = ("after", "before", "follows_loader", "is_long", "rows", "runs", "step", "usual",
                 "within")

    def __init__(self, within: Mark | None, before: Mark | None, after: Mark | None,
                 follows_loader: bool, length_class: int) -> None:
        self.within, self.before, self.after = within, before, after
        self.follows_loader = follows_loader  # No further batch is taken until `after`.
        self.is_long = length_class > 2  # Samples cannot tell how often a shorter one runs.
        self.runs = 0
        self.step = 0  # the fewest steps that had ended when it ran, apart from 0
        self.usual = Row(self, ())  # It gets the time that has no samples of its own.
        self.rows = {self.usual.stack: self.usual}


class Row:
    """The part of a span that samples give to one stack. The empty stack has the rest."""

    __slots__ = ("is_in_loop", "phase", "seconds", "span", "stack")

    def __init__(self, span: Span, stack: Stack) -> None:
        self.span, self.stack, self.seconds = span, stack, 0.0
        self.phase, self.is_in_loop = "", False  # as they were written


class Table:
    def __init__(self) -> None:
        self.steps = 0
        self.has_environments = False  # A library for reinforcement learning is imported.
        self.marks: dict[tuple[str, Stack, int], Mark] = {}
        self.spans: dict[tuple[Any, ...], Span] = {}
        self.loops: dict[str, frozenset[tuple[int, int]]] = {}  # first and last lines, by file
        self._sampled_rows = 0

    def mark(self, kind: str, stack: Stack, place: int = 0) -> Mark:
        """`place` tells apart the models that one line calls."""
        key = kind, stack, place
        if key not in self.marks and len(self.marks) >= MOST_MARKS:
            key = kind, (), 0
        return self.marks.get(key) or self.marks.setdefault(key, Mark(*key[:2]))

    def add_loops(self, file: str, loops: set[tuple[int, int]]) -> None:
        if loops and len(self.marks) < MOST_MARKS:
            self.loops[file] = self.loops.get(file, frozenset()) | loops

    def add_span(self, key: tuple[Any, ...]) -> Span:
        """`key` has the arguments of `Span`."""
        if len(self.spans) >= MOST_SPANS:
            key = key[0], None, None, False, 0
        return self.spans.setdefault(key, Span(*key))

    def row(self, span: Span, stack: Stack) -> Row:
        if stack not in span.rows:
            if self._sampled_rows >= MOST_ROWS:
                self._forget_light_stacks()
            self._sampled_rows += 1
            span.rows[stack] = Row(span, stack)
        return span.rows[stack]

    def rows(self) -> list[Row]:
        return [row for span in self.spans.values() for row in span.rows.values()]

    def restart_steps(self) -> None:
        """What was counted as steps so far were the passes of the first one."""
        self.steps = 0
        for mark in self.marks.copy().values():
            mark.steps, mark.last_step = min(mark.steps, 1), min(mark.last_step, 0)
        for span in self.spans.values():
            span.step = 0

    def _forget_light_stacks(self) -> None:
        sampled = [row for row in self.rows() if row.stack]
        for row in heapq.nsmallest(MOST_ROWS // 2, sampled, key=lambda row: row.seconds):
            rest = row.span.rows[()]
            rest.seconds += row.span.rows.pop(row.stack).seconds
            row.span.usual = rest if row.span.usual is row else row.span.usual
            self._sampled_rows -= 1
