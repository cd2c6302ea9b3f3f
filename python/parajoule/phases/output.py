"""The file that `parajoule measure` reads, and what waits in memory while that file is full.

The file is usually in shared memory, which the job's loaders need too. Its lines are described in
src/metering/lines/region_lines.h, and its limits equal those of regions/region_file.cpp.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import tempfile
from collections import deque

from .naming import OTHER
from .spans import Spans

KIB, MIB = 1 << 10, 1 << 20
HEADROOM = 16 * KIB  # of the file's bound, kept for facts, warnings and the sums at exit
MOST_LINES = 40_000  # in memory, which take 4 MB
MOST_SUMS = 256
SUMMED = 10.0  # seconds in one sum, until there are too many sums


class Sum:
    """The totals of consecutive lines P and S."""

    def __init__(self, begin: float) -> None:
        self.begin = begin
        self._phases = Spans(begin)
        self._phases_end = self._steps_end = self._waited = 0.0
        self._steps = self._samples = self._tokens = 0
        self._lacks_samples = self._lacks_tokens = False

    def add(self, words: list[str]) -> None:
        if words[0] == "P":
            begin, self._phases_end = float(words[1]), float(words[2])
            self._add_phase(words[3], begin, self._phases_end - begin)
            return
        _, end, samples, waited, tokens = words
        self._steps_end = float(end)
        self._steps += 1
        self._samples += 0 if samples == "?" else int(samples)
        self._waited += float(waited)
        self._tokens += int(tokens)
        self._lacks_samples |= samples == "?"
        self._lacks_tokens |= tokens == "0" and samples != "0"

    def merge(self, later: Sum) -> None:
        for phase, seconds in later._phases.times.items():
            self._add_phase(phase, later._phases.begin, seconds)
        self._phases_end = max(self._phases_end, later._phases_end)
        self._steps_end = max(self._steps_end, later._steps_end)
        self._steps += later._steps
        self._samples += later._samples
        self._waited += later._waited
        self._tokens += later._tokens
        self._lacks_samples |= later._lacks_samples
        self._lacks_tokens |= later._lacks_tokens

    def _add_phase(self, phase: str, begin: float, seconds: float) -> None:
        if not self._phases.times:
            self._phases.begin = begin
        self._phases.times[phase] += seconds

    def text(self, last_step: float | None) -> str:
        """`last_step` is the end of the step before these, if there was one."""
        begin, times, text = self._phases.begin, self._phases.times, ""
        spans = Spans(begin)
        spans.times.update(times)
        spans.times[OTHER] = max(0.0, self._phases_end - begin - sum(times.values()))
        for phase, end in spans:
            text += "" if phase == OTHER else f"P {begin:.6f} {end:.6f} {phase}\n"
            begin = end
        if not self._steps:
            return text
        begin = min(self.begin, self._phases.begin) if last_step is None else last_step
        return text + (f"M {min(begin, self._steps_end):.6f} {self._steps_end:.6f} {self._steps} "
                       f"{'?' if self._lacks_samples else self._samples} {self._waited:.6f} "
                       f"{0 if self._lacks_tokens else self._tokens}\n")


class Output:
    """Appends lines, of which the first is R. It never blocks, and raises no OSError."""

    def __init__(self, folder: str) -> None:
        self._folder = folder
        self._file, self._path = -1, ""
        self._opened: os.stat_result | None = None
        self._lock_line = ""  # follows the first line
        self._last_step: float | None = None  # the end of the last one in the file
        self._summed = SUMMED
        # These four wait for room, and are written in this order.
        self._rest = b""  # of a write that failed or was cut short
        self._notes: dict[str, str] = {}  # the lines U and W, the last R, and each key's last F
        self._lines: deque[str] = deque()
        self._sums: list[Sum] = []

    def write(self, text: str, is_whole: bool = False) -> None:
        """Also writes what has waited, as far as there is room. A text that `is_whole` is neither
        reordered nor summed; see `has_room`."""
        waits = self._rest or self._notes or self._lines or self._sums
        if not waits and not text:
            return
        room = self._room()
        if not waits and (len(text) <= room - HEADROOM or is_whole):
            self._append(text)
            return
        for line in text.splitlines(keepends=True):
            self._keep(line)
        self._drain(room)

    def has_room(self, size: int) -> bool:
        """Whether so many bytes and the next lines would be written at once, and so in order."""
        waits = self._rest or self._notes or self._lines or self._sums
        return not waits and size <= self._room() - 4 * HEADROOM

    def finish(self) -> None:
        """Writes all that waits, in as few sums as it takes."""
        self.write("")
        later, self._sums = self._sums, []
        while self._lines:
            self._add_to_sums(self._lines.popleft())
        self._sums += later
        notes = "".join(self._notes.values())
        self._notes.clear()
        room = self._room() - len(notes)
        while len(self._sums) > 1 and sum(len(each.text(None)) for each in self._sums) > room:
            self._halve()
        self._append(notes)
        while self._sums:
            self._append(self._sums.pop(0).text(self._last_step))

    def close(self) -> None:
        """A forked child must call this, because the file's lock shows that its writer lives."""
        with contextlib.suppress(OSError):
            if self._status():
                os.close(self._file)
        self._file, self._path = -1, ""

    def _status(self) -> os.stat_result | None:
        """The program may have closed all descriptors, and got this number for a file of its own."""
        try:
            status = os.fstat(self._file)
        except OSError:
            return None
        return status if self._opened and os.path.samestat(status, self._opened) else None

    def _open(self) -> os.stat_result:
        self._file = -1
        if self._path:
            self._file = os.open(self._path, os.O_WRONLY | os.O_APPEND)
        else:
            self._file, self._path = tempfile.mkstemp(prefix=f"{os.getpid()}-torch-", dir=self._folder)
        with contextlib.suppress(OSError):  # Some file systems have no locks.
            fcntl.flock(self._file, fcntl.LOCK_SH | fcntl.LOCK_NB)
            self._lock_line = "F locked 1\n"
        self._opened = os.fstat(self._file)
        return self._opened

    def _keep(self, line: str) -> None:
        if line[0] not in "PS":
            key = "R" if line[0] == "R" else line.split()[1] if line[0] == "F" else line
            self._notes[key] = line
        elif self._sums or len(self._lines) >= MOST_LINES:
            self._add_to_sums(line)
        else:
            self._lines.append(line)

    def _add_to_sums(self, line: str) -> None:
        words = line.split()
        at = float(words[1])
        if not self._sums:
            self._summed = SUMMED
        if not self._sums or at - self._sums[-1].begin >= self._summed:
            if len(self._sums) >= MOST_SUMS:
                self._halve()
            self._sums.append(Sum(at))
        self._sums[-1].add(words)

    def _halve(self) -> None:
        for earlier, later in zip(self._sums[::2], self._sums[1::2]):
            earlier.merge(later)
        del self._sums[1::2]
        self._summed *= 2

    def _drain(self, room: int) -> None:
        parts = [*self._notes.values()]
        room -= len(self._rest) + sum(map(len, parts))
        if room < HEADROOM // 2 or not self._append(""):
            return
        self._notes.clear()
        room -= HEADROOM
        while self._lines and len(self._lines[0]) <= room:
            parts.append(self._lines.popleft())
            room -= len(parts[-1])
        text = "".join(parts)
        while self._append(text) and self._sums and not self._lines and room > KIB:
            text = self._sums.pop(0).text(self._last_step)
            room -= len(text)

    def _room(self) -> int:
        """Returns the bytes that the file may still take, and creates it if there is none."""
        try:
            file, system = self._status() or self._open(), os.fstatvfs(self._file)
        except OSError:
            return 0
        if not file.st_nlink and not os.access(f"{self._folder}/restored", os.F_OK):
            return 0
        total = system.f_blocks * system.f_frsize
        # A tmpfs without a size limit reports no blocks at all.
        free = system.f_bavail * system.f_frsize if total else KIB * MIB
        if os.access(f"{self._folder}/freed", os.F_OK):
            bound, left_to_job = min(16 * MIB, max(128 * KIB, free // 64)), 256 * KIB
        else:
            bound, left_to_job = 256 * MIB, min(total // 2, 64 * MIB)
        return min(bound - 512 * file.st_blocks, free - left_to_job)

    def _append(self, text: str) -> bool:
        """Returns whether all of it was written."""
        if text and self._lock_line:
            text, self._lock_line = text.replace("\n", "\n" + self._lock_line, 1), ""
        start = max(text.rfind("\nS "), text.rfind("\nM ")) + 1
        if text.startswith(("S ", "M "), start):
            self._last_step = float(text[start:].split(" ", 3)[1 if text[start] == "S" else 2])
        self._rest += text.encode(errors="replace")
        if self._rest:
            with contextlib.suppress(OSError):
                self._rest = self._rest[os.write(self._file, self._rest):]
        return not self._rest
