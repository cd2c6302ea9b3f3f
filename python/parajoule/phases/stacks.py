"""Samples of the training thread's stack, and the time that they give to each line.

A stack begins at the line of the training loop: the innermost frame of the user's code that also
leads to the backward pass. The user's further frames follow, and then the function of a library
that the last one has called.
"""

from __future__ import annotations

import contextlib
import dis
import gc
import heapq
import os
import re
import sys
from collections import defaultdict
from time import monotonic, process_time
from types import CodeType
from typing import Any, NamedTuple, Tuple
from urllib.parse import quote

from .spans import EVALUATION, INFERENCE, OTHER

# Of the forward pass, only the lines outside the calls of models are sampled.
NAMED_PHASES = frozenset([OTHER, "data_wait", "forward", "update", INFERENCE, EVALUATION,
                          "checkpoint"])
COMPILED = "compiled"  # the work of a compiled function, which may hold a whole forward pass
MOST_OWED = 1.0  # seconds
MOST_FRAMES = 8  # of a stack; of a deeper one, those in the middle are left out
MOST_STACKS = 2000  # in memory; beyond it, the lighter half is forgotten
TOLD_STACKS = 64  # the heaviest
MOST_CODES = 4096
LONGEST_NAME = 80  # characters
NO_SAMPLES = "lines are not named, because Python runs without its lock; PYTHON_GIL=1 turns it on"
IDLE = 0.1  # of one processor, below which the process rests
_WAITS_FOR_GPU = frozenset(["item", "tolist", "cpu", "synchronize"])
_LOADS = re.compile(r"_?(get|next|load|fetch|read|sample)_(\w+_)?batch$")
_WRAPS = re.compile(r"wrap|decorate|call_impl$|^(inner|_fn|_use_grad)$")
_LOGGERS = ("torch/utils/tensorboard/", "tensorboardX/", "wandb/", "mlflow/", "matplotlib/", "tqdm/")
_ENVIRONMENTS = tuple(f"{name}/" for name in ("dm_control", "envpool", "gym", "gymnasium"))
_OWN_FOLDER = os.path.dirname(os.path.abspath(__file__))
_STANDARD_FOLDER = os.path.join(os.path.dirname(dis.__file__), "")
_LIBRARY_FOLDERS = ("/site-packages/", "/dist-packages/", _STANDARD_FOLDER)
_pauses: list[bool] = []  # It has an item while we keep the garbage collector off.

Stack = Tuple[str, ...]  # of frames as `file:line:function`; a library's has the line 0


class Sample(NamedTuple):
    at: float  # by the host's clock
    seconds: float  # since the sample before
    stack: Stack
    rests_since: float  # the process has hardly computed
    work: str = ""  # OTHER, INFERENCE or COMPILED, if the functions' names show that


def text(name: str) -> str:
    """Returns a name as one word without colons."""
    return quote(name[-LONGEST_NAME:], safe="/<>", errors="replace") or "?"


def _work_of(library_file: str, name: str) -> str:
    if library_file == "torch/_dynamo/eval_frame.py":
        return COMPILED
    if library_file.startswith(_ENVIRONMENTS):
        return INFERENCE
    return OTHER if library_file.startswith(_LOGGERS) or _LOADS.match(name) else ""


class _Function:
    def __init__(self, code: CodeType, folders: list[str]) -> None:
        self.code = code  # which keeps its id from being reused
        path = code.co_filename
        library = next((each for each in _LIBRARY_FOLDERS if each in path), None)
        self.is_hidden = path.startswith((_OWN_FOLDER, "<frozen "))
        self.is_guard = path == os.path.join(_OWN_FOLDER, "guard.py")  # It only calls our own work.
        self.is_users = library is None and not self.is_hidden
        self.formats_stack = path.endswith("torch/fx/traceback.py") or (
            library == _STANDARD_FOLDER and code.co_name == "format_stack")
        if library is not None:
            path = path.rpartition(library)[2]
        else:
            path = next((path[len(each):] for each in folders if path.startswith(each)), path)
        name = code.co_name
        if name.startswith("__"):  # From Python 3.11 on, the class is known.
            name = ".".join(getattr(code, "co_qualname", name).split(".")[-2:])
        self.file, self.name = text(path), text(name)
        self.wraps = bool(_WRAPS.search(code.co_name))
        self.work = _work_of(path if library else "", code.co_name)
        self._waiting_lines: set[int | None] | None = None

    def waits_for_gpu(self, line: int) -> bool:
        """Whether the line names a method that copies a result to the host."""
        if self._waiting_lines is None:
            self._waiting_lines, now = set(), None
            if not _WAITS_FOR_GPU.isdisjoint(self.code.co_names):
                starts = dict(dis.findlinestarts(self.code))
                for each in dis.get_instructions(self.code):
                    now = starts.get(each.offset, now)
                    if each.opcode in dis.hasname and each.argval in _WAITS_FOR_GPU:
                        self._waiting_lines.add(now)
        return line in self._waiting_lines


def _resume_collector() -> None:
    if _pauses:
        gc.enable()
        _pauses.clear()


os.register_at_fork(after_in_child=_resume_collector)  # The thread that would do so is gone.


def can_sample() -> bool:
    """Without the interpreter's lock, reading another thread's frames may crash the process."""
    return bool(getattr(sys, "_is_gil_enabled", lambda: True)())


def _frames_of(thread: int) -> list[tuple[CodeType, int]]:
    """The innermost comes first. No frame is kept, because it would keep its tensors."""
    if not can_sample():
        return []
    # In Python 3.11, a collection within `_current_frames` can deadlock (CPython's gh-106883).
    if sys.version_info[:2] == (3, 11) and gc.isenabled():
        _pauses.append(True)
        gc.disable()
    try:
        frames = []
        frame: Any = sys._current_frames().get(thread)
        while frame is not None:
            frames.append((frame.f_code, frame.f_lineno or 0))
            frame = frame.f_back
        return frames
    finally:
        _resume_collector()


class Sampler:
    """Looks at the training thread from another one."""

    def __init__(self, training_codes: dict[int, CodeType]) -> None:
        self._waits: defaultdict[str, float] = defaultdict(float)  # for the GPU, by frame
        self._formatting = 0.0  # seconds in which PyTorch made tracebacks, as for anomalies
        self._training_codes = training_codes
        self._functions: dict[int, _Function] = {}
        self._folders: list[str] = []  # to which the user's files are relative
        self.resume()

    def resume(self) -> None:
        """The time since the last sample belongs to none."""
        self._last = self._rests_since = monotonic()
        self._computed = process_time()
        with contextlib.suppress(OSError):  # The working directory may have been deleted.
            script = getattr(sys.modules.get("__main__"), "__file__", None) or "-"
            self._folders = [os.path.join(each, "")
                             for each in (os.getcwd(), os.path.dirname(os.path.abspath(script)))]

    def sample(self, thread: int) -> Sample:
        frames = _frames_of(thread)
        now, computed = monotonic(), process_time()
        seconds = now - self._last
        if computed - self._computed > IDLE * seconds:
            self._rests_since = now
        self._last, self._computed = now, computed
        if len(self._functions) > MOST_CODES:
            self._functions.clear()
        known = self._functions
        lines = [(known.get(id(code)) or known.setdefault(id(code), _Function(code, self._folders)),
                  line) for code, line in frames]
        if any(function.formats_stack for function, _ in lines):
            self._formatting += seconds
        elif lines and lines[0][0].waits_for_gpu(lines[0][1]) and len(self._waits) < MOST_STACKS:
            self._waits[_frame(*self._caller_of_wait(lines))] += seconds
        work = next((function.work for function, _ in reversed(lines)
                     if function.work and id(function.code) not in self._training_codes), "")
        return Sample(now, seconds, self._stack(lines), self._rests_since, work)

    def facts(self) -> dict[str, str]:
        facts, waits = {}, self._waits.copy()
        if waits:
            longest = max(waits, key=waits.__getitem__)
            facts["gpu_waits"] = f"{sum(waits.values()):.3f} {longest}"
        if self._formatting:
            facts["traceback_seconds"] = f"{self._formatting:.3f}"
        return facts

    @staticmethod
    def _caller_of_wait(lines: list[tuple[_Function, int]]) -> tuple[_Function, int]:
        return lines[1] if lines[0][0].name == "synchronize" and lines[1:] else lines[0]

    def _stack(self, lines: list[tuple[_Function, int]]) -> Stack:
        stack: list[str] = []
        for function, line in lines:
            trains = id(function.code) in self._training_codes
            if function.is_guard:
                stack.clear()
            elif function.is_users:
                stack.append(_frame(function, line))
                if trains:
                    break
            elif not (trains or function.is_hidden) and (
                    not stack or _is_of_library(stack[-1]) and not function.wraps):
                stack[:] = [_frame(function, 0)]
        if len(stack) > MOST_FRAMES:
            del stack[MOST_FRAMES - 2:-2]
        return tuple(reversed(stack))


def _frame(function: _Function, line: int) -> str:
    return f"{function.file}:{line}:{function.name}"


def _is_of_library(frame: str) -> bool:
    return ":0:" in frame


class StackTimes:
    """Sums the samples by phase and stack. A sample's phase is known only at a later mark."""

    def __init__(self) -> None:
        self.unnamed: dict[Stack, float] = {}  # since the last mark
        self.owed: dict[str, float] = {}  # seconds of the forward pass that belong to other phases
        self._held: dict[tuple[str, Stack], float] = {}  # that may turn out to be an evaluation
        self._times: dict[tuple[str, Stack], float] = {}

    def add(self, sample: Sample, phase: str) -> None:
        """`phase`: the one that it would have by the marks so far."""
        if phase != "forward" or not sample.work:
            if sample.stack:
                _add(self.unnamed, sample.stack, sample.seconds)
        elif sample.work != COMPILED:
            owed = self.owed.get(sample.work, 0.0)
            self.owed[sample.work] = min(owed, MOST_OWED) + sample.seconds
            if sample.stack:
                _add(self._times, (sample.work, sample.stack), sample.seconds)

    def repaid(self, seconds: float) -> list[tuple[str, float]]:
        """Returns the phases that get parts of so many seconds. A sample stands for more time than
        has passed since the last mark, so later steps repay the rest."""
        parts = []
        for phase, owed in [*self.owed.items()]:
            part = max(0.0, min(owed, seconds))
            parts.append((phase, part))
            seconds -= part
            self.owed[phase] -= part
            if part == owed:
                del self.owed[phase]
        return parts

    def name(self, phase: str, is_held: bool) -> None:
        if is_held or phase in NAMED_PHASES:
            for stack, seconds in self.unnamed.items():
                _add(self._held if is_held else self._times, (phase, stack), seconds)
        self.unnamed.clear()

    def settle(self, evaluated: bool) -> None:
        for (phase, stack), seconds in self._held.items():
            if evaluated or phase in NAMED_PHASES:
                _add(self._times, (EVALUATION if evaluated else phase, stack), seconds)
        self._held.clear()

    def facts(self) -> dict[str, str]:
        """Returns `stack.N`: `<seconds> <phase> <frame>...`, of the heaviest stacks."""
        heaviest = heapq.nlargest(TOLD_STACKS, self._times.items(), key=lambda each: each[1])
        return {f"stack.{place}": f"{seconds:.3f} {phase} {' '.join(stack)}"
                for place, ((phase, stack), seconds) in enumerate(heaviest)}


def _add(times: dict[Any, float], key: Any, seconds: float) -> None:
    times[key] = times.get(key, 0.0) + seconds
    if len(times) > MOST_STACKS:
        for light in heapq.nsmallest(MOST_STACKS // 2, times, key=times.__getitem__):
            del times[light]
