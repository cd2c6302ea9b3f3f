"""The facts about a training's lines and layers, from its `Table` (docs/inside-record.md).

A stack begins at the line of its site. The user's further frames follow, and then the function of
a library that the last one has called.
"""

from __future__ import annotations

import functools
import heapq
import re
from collections import defaultdict
from typing import Any
from urllib.parse import quote

from . import table as kinds
from .naming import EVALUATION, OTHER, Naming, is_decorator
from .table import FORWARD, Frame, Mark, Row, Span, Stack, Table

MOST_FRAMES = 8  # of a stack; of a deeper one, those in the middle are left out
TOLD = {"stack": 64, "site": 24, "module": 6}  # the heaviest
LONGEST_NAME = 80  # characters


def text(name: str) -> str:
    """Returns a name as one word without colons."""
    return quote(name[-LONGEST_NAME:], safe="/<>", errors="replace") or "?"


@functools.lru_cache(maxsize=1024)
def frame_text(frame: Frame) -> str:
    """A method keeps its class only if its own name says nothing, as with `__call__`."""
    method = frame.function.rpartition(".")[2]
    name = frame.function if method.startswith("__") or method == "forward" else method
    if name == "<module>" and frame.is_library:
        name = "import " + re.sub(r"(/__init__)?\.py$", "", frame.file).replace("/", ".")
    return f"{text(frame.file)}:{frame.line}:{text(name)}"


def _only_passes_on(frame: Frame) -> bool:
    return is_decorator(frame) or frame.file == "contextlib.py" or frame.function.endswith("call_impl")


def _shown(stack: Stack, depth: int) -> Stack:
    """Where a library runs the loop and calls no code of the user, its own frames stand for that."""
    is_all_library = all(frame.is_library for frame in stack[depth:])
    shown, callee = [*stack[depth:depth + 1]], None
    for frame in stack[depth + 1:]:
        if not frame.is_library or is_all_library and (
                frame.file.split("/")[0] == shown[0].file.split("/")[0]):
            shown, callee = [*shown, frame], None
        elif callee is None or _only_passes_on(callee):
            callee = frame._replace(line=0)
    shown += [callee] if callee and not _only_passes_on(callee) else []
    del shown[MOST_FRAMES - 2:-2]
    return tuple(shown)


def _stack_of(row: Row, phase: str, naming: Naming) -> Stack:
    """Without samples, as while a GPU runs its kernels, a gap has the line of a neighbour."""
    mark, stack, span = naming.mark_of(row), naming.stack_of(row), row.span
    if not stack:
        neighbour = span.before if phase == FORWARD and span.before and (
            span.before.kind in kinds.CALLS) else span.after
        if not (span.step and neighbour and neighbour.stack):
            return ()
        line = _shown(neighbour.stack, naming.path.line_of(neighbour.stack))[0]
        return (line, Frame("?", "(just before)", 0)) if phase == OTHER else (line,)
    shown = _shown(stack, naming.path.line_of(stack))
    callee = mark and not row.stack and (mark.callee or mark.kind == kinds.RECOMPUTATION and mark.kind)
    if not callee:
        return shown
    return (*(frame for frame in shown if frame.line), Frame("torch", callee, 0))


def _evidence(phase: str, row: Row, naming: Naming) -> str:
    stack = naming.stack_of(row)
    if phase == kinds.LOADER and not naming.mark_of(row):
        return "own_loader"
    if phase == FORWARD and not (naming.mark_of(row) or naming.is_in_graph(row)):
        return "preprocesses"
    if phase == EVALUATION:
        return "monitors" if naming.only_monitors(stack) else "unproven"
    return "monitors" if phase == OTHER and naming.logs(stack) else "-"


def _runs_of_marks(marks: set[Mark], phase: str, naming: Naming) -> int:
    """A rare line counts once in a step, however many models or collectives it calls."""
    return max(mark.runs if phase != EVALUATION and naming.is_usual(mark.steps) else mark.steps
               for mark in marks)


def _runs_of_gaps(spans: set[Span], naming: Naming) -> int:
    """Returns 0 for few short gaps: the line may also have run in those that got no sample."""
    runs = sum(span.runs for span in spans)
    return runs if naming.is_usual(runs) or any(span.is_long for span in spans) else 0


def facts_of(table: Table, naming: Naming) -> dict[str, str]:
    seconds: dict[str, dict[Any, float]] = {key: defaultdict(float) for key in TOLD}
    marks: dict[tuple[str, Frame], set[Mark]] = defaultdict(set)
    gaps: dict[tuple[str, Frame], set[Span]] = defaultdict(set)
    divided_lines = set()  # Several waits divide each of their gaps, so these cannot be counted.
    evidence: dict[tuple[str, Frame], dict[str, float]] = {}
    recomputation = 0.0
    for row in table.rows():
        phase = row.phase or naming.phase(row)
        stack, mark = naming.stack_of(row), naming.mark_of(row)
        shown = _stack_of(row, phase, naming) if row.seconds else ()
        if not shown:
            continue
        if stack and not (naming.is_in_loop(row) or naming.site(stack).recurs):
            phase = "end" if row.span.step else "start"
        site = phase, shown[0]
        seconds["stack"][phase, " ".join(map(frame_text, shown))] += row.seconds
        seconds["site"][site] += row.seconds
        evidence.setdefault(site, defaultdict(float))[_evidence(phase, row, naming)] += row.seconds
        if not mark:
            if stack or row.span.follows_loader:
                gaps[site].add(row.span)
        elif mark.kind == kinds.RECOMPUTATION:
            recomputation += row.seconds
        else:
            marks[site].add(mark)
            if mark.kind == kinds.WAIT and mark.runs > mark.steps:
                divided_lines.add(shown[0])
            for name, time in mark.layers.items() if phase == FORWARD else ():
                seconds["module"][name] += row.seconds * time / sum(mark.layers.values())

    def heaviest(key: str) -> Any:
        return enumerate(heapq.nlargest(TOLD[key], seconds[key].items(), key=lambda each: each[1]))

    facts = {f"stack.{place}": f"{time:.3f} {phase} {frames}"
             for place, ((phase, frames), time) in heaviest("stack")}
    for place, (site, _) in heaviest("site"):
        if marks[site]:
            runs = _runs_of_marks(marks[site], site[0], naming)
        else:
            runs = 0 if site[1] in divided_lines else _runs_of_gaps(gaps[site], naming)
        facts[f"site.{place}"] = (f"{site[0]} {frame_text(site[1])} {runs} "
                                  f"{max(evidence[site], key=evidence[site].__getitem__)}")
    for place, (name, time) in heaviest("module"):
        facts[f"module.{place}"] = f"{time:.3f} {name}"
    return {**facts, "recomputation_seconds": f"{recomputation:.3f}"} if recomputation else facts
