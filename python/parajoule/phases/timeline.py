"""Cuts the training thread's time at the marks, files it in the `Table`, and writes its phases.

    P <begin> <end> <phase>
    X <begin>                   takes back the phases since then; new ones follow

A row's phase follows from all that is known so far. When it changes, as after a second evaluation
or when a rollout's inputs return, the last minutes are written again.
"""

from __future__ import annotations

import bisect
import math
from collections import defaultdict
from typing import Any, Callable

from . import table as kinds
from .naming import Naming
from .spans import PAUSE, PhaseLines
from .stacks import Sample
from .table import CALLS, COMPILATION, LOADER, SAVE, STEPS, WAIT, Mark, Row, Span, Stack, Table
from .ticker import LONGEST_INTERVAL

KEPT_SECONDS = 130.0  # `measure` closes its rows after that time.
MOST_KEPT = 50_000  # pieces of time
MOST_PENDING = 1000  # pieces that wait for their next neighbour
PATIENCE = 2.0  # seconds for which they wait
SHORTEST_CLASS = 1 / 128  # seconds; each further class of lengths is four times as long
UNSAMPLED = 0.25  # seconds of a piece that its samples may leave out
GROWTH = 1.5  # of the steps, after which the rows are named again
_NO_NEIGHBOURS = frozenset([LOADER, WAIT, COMPILATION, kinds.RECOMPUTATION])
_WAITS = frozenset([WAIT, kinds.EXCHANGE])


class Timeline:
    def __init__(self, begin: float) -> None:
        self.table = Table()
        self.last = begin  # the moment of the last mark
        self.ends_saved = False  # A checkpoint follows the loop.
        self.layers: list[defaultdict[str, float]] = []  # seconds by class, in each open layer
        self.kinds: list[str] = []  # of the marks that are open
        self._open: list[Mark] = []  # A mark that does not count repeats the one around it.
        self._before: Mark | None = None
        self._samples: dict[Stack, float] | None = None  # seconds, since the last mark
        self._pending: list[Any] = []  # the end, the mark and the samples of each piece
        self._loaded = begin  # when the last batch came
        self._rows: list[Row] = []  # of the pieces that are kept
        self._times = [begin]  # where each of these begins, and where the last one ends
        self._cuts = [0]  # the pieces at which writing has begun; the last one is next
        self._has_begun = False  # The loop began before all pieces that are kept.
        self._waits: defaultdict[Row, float] = defaultdict(float)  # seconds, in this step
        self._naming: Naming | None = None
        self._named: tuple[float, ...] = ()  # the state of the table that it knows
        self._renamed: set[Row] = set()

    def is_free(self) -> bool:
        """Whether the program is outside all marks, or in an optimizer's closure."""
        return not self._open or self._open[-1].kind in STEPS

    def begin(self, at: float, kind: str, mark: Mark | None = None) -> None:
        """Without a `mark`, the stack is that of the one around it."""
        self.cut(at)
        if self._open:
            if mark in self._open and mark.stack:  # An interrupt has skipped its end.
                place = self._open.index(mark)
                del self._open[place:], self.kinds[place:]
            around = self._open[-1] if self._open else None
            if around and (around.kind in (SAVE, COMPILATION, kind) or around.kind not in STEPS
                           and kind in (*CALLS, SAVE, kinds.REPLAY)):
                self.kinds.append(kind)
                self._open.append(around)
                return
            if around and not mark:
                mark = around.within.get(kind) or around.within.setdefault(
                    kind, self.table.mark(kind, around.stack))
        mark = mark or self.table.mark(kind, ())
        if kind not in _NO_NEIGHBOURS:
            self._file(mark)
            self._before = mark
        self.kinds.append(kind)
        self._open.append(mark)
        mark.runs += 1
        if mark.last_step != self.table.steps:
            mark.last_step = self.table.steps
            mark.steps += 1

    def end(self, at: float, kind: str) -> None:
        self.cut(at)
        while kind in self.kinds:
            mark = self._open.pop()
            if self.kinds.pop() == kind:
                if kind == LOADER:
                    self._loaded = at
                elif kind not in _NO_NEIGHBOURS and mark.kind == kind:
                    self._file(None)
                    self._before = mark
                return

    def abandon(self) -> None:
        """The open marks will not end."""
        del self.kinds[:], self._open[:], self.layers[:]

    def sample(self, sample: Sample) -> None:
        """A line that the host runs while the GPU is still before the last mark delays nothing."""
        is_due = sample.seconds > 0 and sample.at > self.last
        if is_due and (self.is_free() or self.kinds[-1] == LOADER):
            samples = self._samples = self._samples or {}
            stack = sample.stack if len(samples) < kinds.MOST_ROWS or sample.stack in samples else ()
            # A late sample counts only since the mark. To cut usual ones too would shrink the share
            # of whatever follows a mark.
            seconds = min(sample.seconds, max(sample.at - self.last, LONGEST_INTERVAL))
            samples[stack] = samples.get(stack, 0.0) + seconds

    def cut(self, at: float) -> None:
        if at > self.last:
            mark = self._open[-1] if self._open else None
            if self.layers and mark and mark.kind in CALLS:
                self.layers[-1][""] += at - self.last
            self._pending.append((at, mark, self._samples))
            self.last, self._samples = at, None

    def trim(self) -> None:
        """Bounds what waits in a long call, the start and the end, and in a process that trains
        nothing."""
        if len(self._pending) > MOST_PENDING:
            self._file(None)
        if len(self._rows) - self._cuts[-1] > MOST_KEPT:
            self._add_up_unwritten()

    def latest_marks(self) -> list[Mark]:
        """Returns the marks of the last pieces of time, and then the innermost open one."""
        marks = [row.span.within for row in self._rows[-MOST_PENDING:]]
        marks += [mark for _, mark, _ in self._pending] + self._open[-1:]
        return [mark for mark in marks if mark]

    def waited(self) -> float:
        """Returns the seconds of waiting for other ranks since the last call."""
        if not self._waits:
            return 0.0
        waits, self._waits = self._waits, defaultdict(float)
        for row in waits:
            if not row.phase:
                self._name(row, self.naming())
        return sum(seconds for row, seconds in waits.items() if row.phase == WAIT)

    def forget_waits(self) -> None:
        self._waits.clear()

    def naming(self) -> Naming:
        """Names all rows again if the table has new marks or facts, or has grown enough."""
        table, marks = self.table, [mark for mark in self.table.marks.copy().values() if mark.runs]
        state = (len(marks), table.has_environments, int(math.log(1 + table.steps, GROWTH)),
                 sum(mark.is_trained + mark.is_differentiated + mark.follows_graph
                     + mark.returned.bit_length() + bool(mark.repeats) for mark in marks))
        if self._naming is None or state != self._named:
            self._naming, self._named = Naming(table), state
            for row in table.rows():
                self._name(row, self._naming)
        return self._naming

    def lines(self, now: float, has_room: Callable[[int], bool], is_last: bool = False) -> str:
        """Returns the lines up to the last piece of the loop. `has_room` gets a revision's size."""
        if is_last or self._pending and self._pending[0][0] < now - PATIENCE:
            self._file(None)
        if is_last:
            self._named = ()
        naming, rows, cuts, text = self.naming(), self._rows, self._cuts, ""
        for row in set(rows[cuts[-1]:]):
            if not row.phase:
                self._name(row, naming)
        first = 0 if self._has_begun else next(
            (place for place, row in enumerate(rows) if row.is_in_loop), len(rows))
        if self._renamed and not self._renamed.isdisjoint(rows[:cuts[-1]]):
            changed = next(place for place, row in enumerate(rows) if row in self._renamed)
            again = cuts[bisect.bisect(cuts, changed) - 1:]
            text = f"X {self._times[again[0]]:.6f}\n" + "".join(
                self._lines_of(max(begin, first), end, first) for begin, end in zip(again, again[1:]))
            text = text if has_room(len(text)) else ""
        self._renamed.clear()
        end = len(rows)
        while end > cuts[-1] and not rows[end - 1].is_in_loop:
            end -= 1
        self.ends_saved = end > first and any(row.phase == SAVE for row in rows[end:])
        if end > cuts[-1]:
            text += self._lines_of(max(cuts[-1], first), end, first, end if is_last else -1)
            cuts.append(end)
            self._forget(first)
        return text

    def _name(self, row: Row, naming: Naming) -> None:
        names = naming.phase(row), naming.is_in_loop(row)
        if row.phase and names != (row.phase, row.is_in_loop):
            self._renamed.add(row)
        row.phase, row.is_in_loop = names

    def _file(self, after: Mark | None) -> None:
        table, rows, times, before = self.table, self._rows, self._times, self._before
        for end, mark, samples in self._pending:
            seconds = end - times[-1]
            key = (mark, before, after, end > self._loaded,
                   0 if seconds < SHORTEST_CLASS else (math.frexp(seconds)[1] + 8) // 2)
            span = table.spans.get(key) or table.add_span(key)
            span.runs += 1
            if not span.step:
                span.step = table.steps
            if mark and mark.kind in _WAITS:
                self._waits[span.rows[()]] += seconds
            if samples:
                self._divide(span, samples, seconds)
                seconds = end - times[-1]
            span.usual.seconds += seconds
            rows.append(span.usual)
            times.append(end)
        self._pending.clear()

    def _divide(self, span: Span, samples: dict[Stack, float], seconds: float) -> None:
        """Files all parts of a piece but the last one, whose row becomes the span's usual one.
        Pieces that are too short for a sample of their own follow it."""
        if seconds - sum(samples.values()) > UNSAMPLED:
            samples[()] = samples.get((), 0.0) + seconds - sum(samples.values())
        scale = seconds / sum(samples.values())
        *others, (last, _) = samples.items()
        for stack, part in others:
            self._rows.append(self.table.row(span, stack))
            self._rows[-1].seconds += scale * part
            self._times.append(self._times[-1] + scale * part)
        span.usual = self.table.row(span, last)

    def _lines_of(self, begin: int, end: int, first: int, last: int = -1) -> str:
        """The time between steps is written only where it begins or ends the loop."""
        if begin >= end:
            return ""
        rows, times = self._rows, self._times
        phase, since = rows[begin].phase, times[begin]
        lines = PhaseLines(since)
        for row, at in zip(rows[begin:end], times[begin:end]):
            if row.phase != phase:
                if at - since < PAUSE:
                    lines.short.times[phase] += at - since
                else:
                    lines.add(phase, since, at, since == times[first])
                phase, since = row.phase, at
        lines.add(phase, since, times[end], end == last or since == times[first])
        return lines.text()

    def _forget(self, first: int) -> None:
        rows, times, cuts = self._rows, self._times, self._cuts
        if len(rows) > 2 * MOST_KEPT or times[-1] - times[first] > 2 * KEPT_SECONDS:
            oldest = max(len(rows) - MOST_KEPT, bisect.bisect(times, times[-1] - KEPT_SECONDS))
            count = cuts[bisect.bisect(cuts, oldest) - 1]
            del rows[:count], times[:count]
            cuts[:] = [cut - count for cut in cuts if cut >= count]
            self._has_begun |= count > first

    def _add_up_unwritten(self) -> None:
        sums: defaultdict[Row, float] = defaultdict(float)
        begin, times = self._cuts[-1], self._times[self._cuts[-1]:]
        for row, earlier, later in zip(self._rows[begin:], times, times[1:]):
            sums[row] += later - earlier
        del self._rows[begin:], self._times[begin + 1:]
        for row, seconds in sums.items():
            self._rows.append(row)
            self._times.append(self._times[-1] + seconds)
