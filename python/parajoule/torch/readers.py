"""The loops that read a Sampler's loader, and the batches that they hold."""

from __future__ import annotations

import dis
import inspect
import itertools
import threading
from collections import deque
from types import CodeType, FrameType
from typing import Any, ClassVar

from parajoule.torch.shares import Batch, Position

_FOR_ITER = dis.opmap["FOR_ITER"]
_clock = itertools.count(1)  # orders the events of all readers in this process


class Reader:
    """One iteration over a loader, or several that an endless generator joins.

    It may be the training loop, a prefetcher, an evaluation or a peek. Only steps show which.
    """

    _latest: ClassVar[tuple[int, int]] = (0, 0)  # when the last reader to end began, and ended

    def __init__(self, start: Position) -> None:
        self.start = start  # of its latest iteration
        self.held: deque[Batch] = deque()  # handed out, and not trained on
        self.open = True  # it may ask for more
        self.ended = False  # it has been told that the epoch is over
        self.stale = False  # a state was loaded after it began
        self.thread = threading.get_ident()
        self._began = self._served = self._claimed = next(_clock)
        self.code: CodeType | None = None  # of the function that reads
        self._in_for = False  # it does so by a `for` statement
        self._caller: FrameType | None = None  # which saw the end, and may begin again

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "code": None, "_caller": None, "open": False}

    def serve(self, batch: Batch, caller: FrameType) -> None:
        self.held.append(batch)
        self.thread, self._served = threading.get_ident(), next(_clock)
        self.code = caller.f_code
        self._in_for = self.code.co_code[caller.f_lasti] == _FOR_ITER

    def end(self, caller: FrameType | None, trainer: int) -> None:
        """`trainer` is the thread that takes the steps."""
        self.open, self.ended = False, True
        Reader._latest = (self._began, next(_clock))
        if caller and (caller.f_code.co_flags & inspect.CO_GENERATOR or self.thread != trainer):
            self._caller = caller

    def goes_on(self, caller: FrameType) -> bool:
        """Whether `caller` saw this reader's end; if so, the reader goes on in the next epoch."""
        same, self._caller = self._caller is caller, None
        if same:
            self.start, self.open, self.ended = Position(self.start.epoch + 1, 0), True, False
        return same

    def is_zipped(self) -> bool:
        """Whether a reader beside this one has just ended. zip() then asks no other for its end."""
        began, ended = Reader._latest
        return began < self._served < ended

    def is_training_loop(self) -> bool:
        """Whether the current call comes from the function whose `for` reads the loader.

        No prefetcher lies between them then.
        """
        frame = inspect.currentframe()
        while frame is not None and frame.f_code is not self.code:
            frame = frame.f_back
        return self._in_for and frame is not None

    def claim(self) -> Batch:
        self._claimed = next(_clock)
        return self.held.popleft()

    def succeeds(self, other: Reader) -> bool:
        """Whether this reader was served after the last claim on `other`."""
        return self._served > other._claimed

    def forget_before(self, position: Position) -> None:
        while self.held and self.held[0].start < position:
            self.held.popleft()
