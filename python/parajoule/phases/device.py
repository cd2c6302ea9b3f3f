"""The moments at which a GPU passes a mark, which may be long after the program has.

Events are recorded on the stream of the model, and read once the GPU has passed them: the program
waits for nothing that it did not wait for before. Not yet run on a GPU. What is relied on is in the
documentation of torch.cuda.Event and, in CUDA's, of cudaEventRecord, cudaEventQuery and
cudaEventElapsedTime.
"""

from __future__ import annotations

from time import monotonic
from typing import Any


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
        self.follow()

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

    def moments(self, marks: list[Any], last: bool) -> tuple[list[Any], list[Any]]:
        """Of marks with the program's time first and their event last: those that the GPU has
        passed, with its time and without the event, and the others. `last`: there will be no
        more, so the others are passed too, at the program's time."""
        passed: list[Any] = []
        capturing = self._cuda.is_current_stream_capturing()
        for at, thread, call, about, event in marks:
            if event is not None:
                if capturing or not event.query():
                    break
                at = self._pass(at, event)
            if at > self._passed:  # noqa: PLR1730 - a call of max is slower
                self._passed = at
            passed.append((self._passed, thread, call, about))
        left = marks[len(passed):]
        if last:
            passed += [(max(self._passed, at), *what) for at, *what, _ in left]
            left = []
        return passed, left

    def _pass(self, at: float, event: Any) -> float:
        """Between two events the GPU's own clock counts. It passes none before it is recorded and
        none after it is seen to have been passed, which keeps its clock with the program's."""
        if self._last is not None:
            at = max(at, self._last_passed + self._last.elapsed_time(event) / 1000)
            self._spare.append(self._last)
        self._last, self._last_passed = event, min(at, monotonic())
        return self._last_passed
