"""Says where the training thread is when no step has ended for a while.

The fact is `<state> <operation> <frames> <counts> <trail>`, as in docs/inside-record.md. Only
run/load_standstill.cpp compares the ranks.
"""

from __future__ import annotations

import itertools
import sys
import zlib
from time import monotonic

from .course import Course
from .guard import tolerated
from .naming import EVALUATION
from .sites import frame_text, text
from .stacks import Stacks
from .table import BACKWARD, COMPILATION, EXCHANGE, LOADER, SAVE, UPDATE, WAIT, Row, Span, Stack

PERIOD = 1.0  # seconds between two looks
LONGEST_BATCH = 30.0  # seconds without a mark in which an evaluation may still be running
MOST_FRAMES, MOST_COLLECTIVES, MOST_GROUPS = 4, 32, 64


def _own_frames(stack: Stack) -> Stack:
    """Without code of the user, those of the library that trains stand for it."""
    return (tuple(frame for frame in stack if not frame.is_library)
            or tuple(frame for frame in stack if not frame.file.startswith("torch/")))


def _counts() -> str:
    """PyTorch counts each group's collectives, also those that DDP begins in C++. Reading a count
    touches neither a GPU nor the network."""
    c10d, counts = sys.modules.get("torch.distributed.distributed_c10d"), []
    for group, ranks in [*getattr(c10d, "_pg_group_ranks", {}).items()][:MOST_GROUPS]:
        with tolerated:  # Some backends do not count.
            if c10d and len(ranks) > 1:
                counts.append(f"{text(c10d._pg_names[group])}/{min(ranks)}="
                              f"{group._get_sequence_number_for_group()}")
    return ",".join(counts)


class Standstill:
    def __init__(self, course: Course, stacks: Stacks) -> None:
        self.fact: str | None = None
        self.waits_for_gpu = False
        self._course, self._stacks = course, stacks
        self._steps = self._moves = 0  # and the looks that found new marks, since it last stood
        self._began = self._stepped = self._last_mark = 0.0
        self._due = float("inf")

    def look(self, thread: int, gpu_is_behind: bool, reads_gpu: bool) -> None:
        """A rank that leaves a collective with an error keeps its fact, for the job's summary."""
        now, timeline = monotonic(), self._course.timeline
        if timeline.table.steps != self._steps:
            self._steps, self._stepped, self._began = timeline.table.steps, now, self._began or now
            self._due = now + 2 * max(PERIOD, (now - self._began) / max(1, self._steps - 1))
            self.fact, self._moves, self.waits_for_gpu = self.fact and "-", 0, False
        if now < self._due:
            return
        self._due, self._moves = now + PERIOD, self._moves + (timeline.last != self._last_mark)
        self._last_mark, self.waits_for_gpu = timeline.last, False
        waits = self._course.waits() and (reads_gpu or not gpu_is_behind)
        patience = PERIOD if waits else min(LONGEST_BATCH, (now - self._stepped) / 2)
        if now - timeline.last > patience:
            self._moves, self.waits_for_gpu = 0, gpu_is_behind
            (self._report_wait if waits else self._report_line)(thread)
        elif self._moves > 1:
            self._report("runs", "", self._stacks.stack_of(thread))

    def end(self) -> None:
        self._steps, self._due = self._course.table.steps, float("inf")

    def _report_wait(self, thread: int) -> None:
        """The host may have gone on from the collective in which its GPU waits."""
        timeline = self._course.timeline
        marks = timeline.latest_marks()
        marked = marks[-1].stack
        stack = marked if self.waits_for_gpu else self._stacks.stack_of(thread) or marked
        operation = next((frame.function for frame in stack
                          if frame.file.endswith("/distributed_c10d.py")),
                         BACKWARD if BACKWARD in timeline.kinds else "")
        # A call and its wait are one collective, and so are all waits in one pass.
        sites = [() if mark.kind == UPDATE else _own_frames(mark.stack) for mark in marks
                 if mark.kind in (WAIT, EXCHANGE, UPDATE)]
        trail = [f"{text(site[-1].file)}:{site[-1].line}:{zlib.crc32(repr(site).encode()):x}"
                 for site, _ in itertools.groupby([*sites, _own_frames(marked)]) if site]
        self._report("waits", operation, stack, ",".join(trail[-MOST_COLLECTIVES:]))

    def _report_line(self, thread: int) -> None:
        timeline, stack = self._course.timeline, self._stacks.stack_of(thread)
        mark = None if timeline.is_free() else timeline.latest_marks()[-1]
        row = Row(Span(mark, None, None, False, 0), () if mark else stack)
        phase = LOADER if LOADER in timeline.kinds else timeline.naming().phase(row)
        if self.waits_for_gpu:
            self._report("gpu", "", stack)
        elif phase in (EVALUATION, SAVE, COMPILATION):
            self._report("pauses", phase, stack)
        else:
            self._report("loads" if phase == LOADER else "stands", "", stack)

    def _report(self, state: str, operation: str, stack: Stack, trail: str = "") -> None:
        frames = ",".join(map(frame_text, _own_frames(stack)[-MOST_FRAMES:]))
        self.fact = " ".join(word or "-" for word in (state, operation, frames, _counts(), trail))
