"""The moments at which a GPU passes a mark, which may be long after the program has.

Events are recorded on the stream of the model, and read once the GPU has passed them: the program
waits for nothing that it did not wait for before. Not yet run on a GPU. What is relied on is in the
documentation of torch.cuda.Event and, in CUDA's, of cudaEventRecord, cudaEventQuery and
cudaEventElapsedTime.
"""

from __future__ import annotations

import ctypes
import os
from time import monotonic
from typing import Any, Callable

RELAXED = 2  # CU_STREAM_CAPTURE_MODE_RELAXED
SHORTEST_BASELINE = 0.5  # seconds over which the clocks are compared
MOST_DRIFT = 0.15


class Driver:
    """Reads events in the ticker's thread, where PyTorch's functions could create a context or
    invalidate another thread's graph capture.

    The driver's functions never create a context, and a thread in the relaxed mode does not affect
    the captures of others (see cuThreadExchangeStreamCaptureMode). No event of ours is captured.
    """

    def __init__(self) -> None:
        """The training thread calls this. Without NVIDIA's driver, no event can be read."""
        self._context = ctypes.c_void_p()
        try:
            self._library: Any = ctypes.CDLL("libcuda.so.1", mode=os.RTLD_NOLOAD)
            self._library.cuCtxGetCurrent(ctypes.byref(self._context))
        except (OSError, AttributeError):
            self._library = None

    def elapsed(self, earlier: Any, event: Any) -> float | None:
        """Returns milliseconds, or None if the GPU has not passed the event or cannot be asked."""
        library, mode, time = self._library, ctypes.c_int(RELAXED), ctypes.c_float()
        try:
            handles = [ctypes.c_void_p(each.cuda_event) for each in (earlier or event, event)]
            failed = (library.cuCtxSetCurrent(self._context)
                      or library.cuThreadExchangeStreamCaptureMode(ctypes.byref(mode))
                      or library.cuEventElapsedTime(ctypes.byref(time), *handles))
        except AttributeError:
            return None
        return None if failed else time.value


def unreadable(earlier: Any, event: Any) -> None:
    """Stands for `Driver.elapsed` where CUDA must not be called."""


def _elapsed(earlier: Any, event: Any) -> float | None:
    if not event.query():
        return None
    time: float = 0.0 if earlier is None else earlier.elapsed_time(event)
    return time


class Device:
    """Gives events on one GPU to marks, and later the moments at which the GPU has passed them.

    Each mark has an event of its own. However close two marks are on the host, a kernel or a wait
    for NCCL may lie between them on the GPU.
    """

    def __init__(self, cuda: Any, index: int) -> None:
        self._cuda, self.index = cuda, index
        self._events: list[Any] = []  # all that were made: none is destroyed before this object
        self._spare: list[Any] = []
        self._last: Any = None  # the last event that was passed, and when
        self._last_passed = 0.0
        self._passed = 0.0  # when the last mark was
        # The seconds of the program's clock in one of the GPU's, which differ by 7 % under WSL2. They
        # are measured since a moment at which the GPU was idle.
        self._rate, self._origin, self._since_origin = 1.0, 0.0, 0.0
        self.follow()
        self.driver = Driver()

    def follow(self) -> None:
        """The current stream is the one on which the program trains. What it does on other streams
        takes time only where this one waits for them."""
        self.stream = self._cuda.current_stream(self.index)

    def event(self) -> Any:
        """Of what the program does now. None: its own time will do."""
        # While a CUDA graph is captured, an event would become a part of it.
        if self._cuda.is_current_stream_capturing():
            return None
        if self._spare:
            event = self._spare.pop()
        else:
            event = self._cuda.Event(enable_timing=True)
            self._events.append(event)
        event.record(self.stream)
        return event

    def moments(self, marks: list[Any], last: bool,
                elapsed: Callable[[Any, Any], float | None] | None = None,
                ) -> tuple[list[Any], list[Any]]:
        """Of marks that begin with the program's time, or a pair of that and an event: those that
        the GPU has passed, with its time, and the others. `last`: there will be no more, so the
        others are passed too, at the program's time. `elapsed` replaces PyTorch's functions in a
        thread that does not train."""
        passed: list[Any] = []
        if elapsed is None:
            elapsed = unreadable if self._cuda.is_current_stream_capturing() else _elapsed
        for moment, thread, call, about in marks:
            at, event = moment if type(moment) is tuple else (moment, None)
            if event is not None:
                milliseconds = elapsed(self._last, event)
                if milliseconds is None:
                    break
                at = self._pass(at, event, milliseconds)
            if at > self._passed:  # noqa: PLR1730 - a call of max is slower
                self._passed = at
            passed.append((self._passed, thread, call, about))
        left = marks[len(passed):]
        if last:
            passed += [(max(self._passed, at[0] if type(at) is tuple else at), *what)
                       for at, *what in left]
            left = []
        return passed, left

    def _pass(self, at: float, event: Any, milliseconds: float) -> float:
        """Between two events the GPU's own clock counts. It passes none before it is recorded and
        none after it is seen to have been passed, which keeps its clock with the program's."""
        expected = self._last_passed + self._rate * milliseconds / 1000
        passed = min(max(at, expected), monotonic())
        self._since_origin += milliseconds / 1000
        if passed != expected and not self._origin:
            self._origin, self._since_origin = passed, 0.0
        elif passed != expected and self._since_origin > SHORTEST_BASELINE:
            rate = (passed - self._origin) / self._since_origin
            self._rate = min(max(rate, 1 - MOST_DRIFT), 1 + MOST_DRIFT)
        if self._last is not None:
            self._spare.append(self._last)
        self._last, self._last_passed = event, passed
        return passed
