"""The stacks of the training thread: at its marks, and as samples that another thread takes."""

from __future__ import annotations

import contextlib
import dis
import gc
import os
import sys
from collections import defaultdict
from time import monotonic
from types import CodeType
from typing import Any, Iterable, NamedTuple

from .table import CALLS, Frame, Mark, Stack, Table

MOST_CACHED = 4096  # functions, places of marks, and lines that wait
NO_SAMPLES = "lines are not named, because Python runs without its lock; PYTHON_GIL=1 turns it on"
_WAITS_FOR_GPU = frozenset(["item", "tolist", "cpu", "synchronize"])
_OWN_FOLDER = os.path.dirname(os.path.abspath(__file__))
_STANDARD_FOLDER = os.path.join(os.path.dirname(dis.__file__), "")
_LIBRARY_FOLDERS = ("/site-packages/", "/dist-packages/", _STANDARD_FOLDER)
_pauses: list[bool] = []  # It has an item while we keep the garbage collector off.


class Sample(NamedTuple):
    at: float  # by the host's clock
    seconds: float  # since the sample before
    stack: Stack


class _Function:
    def __init__(self, code: CodeType, folders: list[str]) -> None:
        self.code = code  # which keeps its id from being reused
        path = code.co_filename
        library = next((each for each in _LIBRARY_FOLDERS if each in path), None)
        self.is_hidden = path.startswith((_OWN_FOLDER, "<frozen "))
        self.is_guard = path == os.path.join(_OWN_FOLDER, "guard.py")  # It only calls our own work.
        self.formats_stack = path.endswith("torch/fx/traceback.py") or (
            library == _STANDARD_FOLDER and code.co_name == "format_stack")
        if library is not None:
            path = path.rpartition(library)[2]
        else:
            path = next((path[len(each):] for each in folders if path.startswith(each)), path)
        # From Python 3.11 on, the class is known.
        self.file, self.name = path, getattr(code, "co_qualname", code.co_name).split(">.")[-1]
        self._is_library = library is not None
        self._is_generator = bool(code.co_flags & 0x20) and not code.co_name.startswith("<")
        self._frames: dict[int, Frame] = {}
        self._lines_that_wait: set[int] | None = None
        self.has_told_loops = False

    def frame(self, line: int) -> Frame:
        return self._frames.get(line) or self._frames.setdefault(
            line, Frame(self.file, self.name, line, self._is_library, self._is_generator))

    def _instructions(self) -> Iterable[tuple[Any, int]]:
        starts, line = dict(dis.findlinestarts(self.code)), 0
        for each in dis.get_instructions(self.code):
            line = starts.get(each.offset) or line
            yield each, line

    def loops(self) -> set[tuple[int, int]]:
        """Returns the first and last line of each loop, which its jumps backward show."""
        lines: dict[int, int] = {}
        loops: dict[int, int] = {}
        for each, line in self._instructions():
            if each.opname == "PUSH_EXC_INFO" and sys.version_info >= (3, 12):
                break  # The handlers come last, and jump back without a loop.
            lines[each.offset] = line
            if each.opcode in dis.hasjrel + dis.hasjabs and each.argval <= each.offset:
                body = [number for offset, number in lines.items() if offset >= each.argval]
                loops[min(body)] = max(loops.get(min(body), 0), *body)
        return set(loops.items())

    def waits_for_gpu(self, line: int) -> bool:
        """Whether the line names a method that copies a result to the host."""
        if self._lines_that_wait is None:
            instructions = () if _WAITS_FOR_GPU.isdisjoint(self.code.co_names) else (
                self._instructions())
            self._lines_that_wait = {number for each, number in instructions if
                                     each.opcode in dis.hasname and each.argval in _WAITS_FOR_GPU}
        return line in self._lines_that_wait


def _resume_collector() -> None:
    if _pauses:
        gc.enable()
        _pauses.clear()


os.register_at_fork(after_in_child=_resume_collector)  # The thread that would do so is gone.


def can_sample() -> bool:
    """Without the interpreter's lock, reading another thread's frames may crash the process."""
    return bool(getattr(sys, "_is_gil_enabled", lambda: True)())


def module_of(frame: Any) -> str:
    """A function that C calls, as at exit, has no frame above it."""
    return "" if frame is None else str(frame.f_globals.get("__name__"))


def _lines_from(frame: Any) -> list[tuple[CodeType, int]]:
    """The innermost comes first. No frame is kept, because it would keep its tensors."""
    lines = []
    while frame is not None:
        lines.append((frame.f_code, frame.f_lineno or 0))
        frame = frame.f_back
    return lines


def _lines_of(thread: int) -> list[tuple[CodeType, int]]:
    if not can_sample():
        return []
    # In Python 3.11, a collection within `_current_frames` can deadlock (CPython's gh-106883).
    if sys.version_info[:2] == (3, 11) and gc.isenabled():
        _pauses.append(True)
        gc.disable()
    try:
        return _lines_from(sys._current_frames().get(thread))
    finally:
        _resume_collector()


def _stack_of(lines: list[tuple[_Function, int]]) -> Stack:
    """A line counts once, so that the depth of a recursion makes no new stack."""
    return tuple(dict.fromkeys([function.frame(line) for function, line in reversed(lines)
                                if not function.is_hidden]))


class Stacks:
    def __init__(self, table: Table) -> None:
        self.waits: defaultdict[Frame, float] = defaultdict(float)  # seconds, for the GPU
        self.formatting = 0.0  # seconds in which PyTorch made tracebacks, as for anomalies
        self.sampled = monotonic()  # when the last sample was taken
        self._table = table
        self._marks: dict[tuple[Any, ...], tuple[Mark, Any]] = {}  # each with its functions
        self._functions: dict[int, _Function] = {}
        self._folders: list[str] = []  # to which the user's files are relative
        with contextlib.suppress(OSError):  # The working directory may have been deleted.
            script = getattr(sys.modules.get("__main__"), "__file__", None) or "-"
            self._folders = [os.path.join(each, "")
                             for each in (os.getcwd(), os.path.dirname(os.path.abspath(script)))]

    def mark(self, kind: str, own_frames: int = 3) -> Mark:
        """Returns the mark of this kind at the calling thread's stack. It skips `own_frames`."""
        key: list[Any] = [kind]
        try:
            frame: Any = sys._getframe(own_frames)
        except ValueError:  # C has called PyTorch.
            return self._table.mark(kind, ())
        while frame is not None:
            key += id(frame.f_code), frame.f_lasti
            frame = frame.f_back
        known = self._marks.get(tuple(key))
        if known is None:
            lines = self._with_functions(_lines_from(sys._getframe(own_frames)))
            for function, _ in lines:
                if not (function.has_told_loops or function.is_hidden):
                    function.has_told_loops = True
                    self._table.add_loops(function.file, function.loops())
            if len(self._marks) > MOST_CACHED:
                self._marks.clear()
            mark = self._table.mark(kind, _stack_of(lines), key[2] if kind in CALLS and lines else 0)
            known = self._marks[tuple(key)] = mark, lines
        return known[0]

    def sample(self, thread: int) -> Sample:
        lines, now = self._with_functions(_lines_of(thread)), monotonic()
        seconds, self.sampled = now - self.sampled, now
        if any(function.formats_stack for function, _ in lines):
            self.formatting += seconds
        elif lines and lines[0][0].waits_for_gpu(lines[0][1]) and len(self.waits) < MOST_CACHED:
            function, line = lines[1 if lines[0][0].name.endswith("synchronize") and lines[1:] else 0]
            self.waits[function.frame(line)] += seconds
        own = next((place for place, (function, _) in enumerate(lines) if function.is_guard), 0)
        return Sample(now, seconds, _stack_of(lines[own:]))

    def stack_of(self, thread: int) -> Stack:
        return _stack_of(self._with_functions(_lines_of(thread)))

    def _with_functions(self, lines: list[tuple[CodeType, int]]) -> list[tuple[_Function, int]]:
        known = self._functions
        if len(known) > MOST_CACHED:
            known.clear()
        return [(known.get(id(code)) or known.setdefault(id(code), _Function(code, self._folders)),
                 line) for code, line in lines]
