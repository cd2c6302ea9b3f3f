"""The lines for `parajoule measure` of phases that follow each other."""

from __future__ import annotations

from collections import defaultdict
from typing import Iterator

from .naming import EVALUATION, OTHER
from .table import SAVE

SHORT = 0.05  # seconds; half of the time between two readings of the meters
TOGETHER = 0.25  # seconds of short spans that become one span of each phase
PAUSE = 0.001  # seconds from which an evaluation or a checkpoint keeps its place between the steps


class Spans:
    """Spans that follow each other, put together into one of each phase."""

    __slots__ = ("begin", "times")

    def __init__(self, begin: float) -> None:
        self.begin = begin
        self.times: defaultdict[str, float] = defaultdict(float)

    def __iter__(self) -> Iterator[tuple[str, float]]:
        """Each phase and its end. What is not written lies between the others, or it would be taken
        for the time after the training."""
        end, times = self.begin, [*self.times.items()]
        if len(times) > 2 and times[-1][0] == OTHER:
            times.insert(1, times.pop())
        for phase, time in times:
            end += time
            yield phase, end


class PhaseLines:
    """Makes the lines `P <begin> <end> <phase>`. The time between steps usually gets none."""

    def __init__(self, begin: float) -> None:
        self.short = Spans(begin)  # that are not written yet
        self._lines: list[str] = []

    def add(self, phase: str, begin: float, end: float, needs_line: bool) -> None:
        if end - begin < (PAUSE if phase in (EVALUATION, SAVE) else SHORT):
            self.short.times[phase] += end - begin
            return
        self._end_short(end)
        if phase != OTHER or needs_line:
            self._lines.append(f"P {begin:.6f} {end:.6f} {phase}\n")

    def text(self) -> str:
        self._end_short(0.0)
        return "".join(self._lines)

    def _end_short(self, next_begin: float) -> None:
        begin = self.short.begin
        for phase, end in self.short:
            if phase != OTHER:
                self._lines.append(f"P {begin:.6f} {end:.6f} {phase}\n")
            begin = end
        self.short = Spans(next_begin)
