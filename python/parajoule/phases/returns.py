"""Whether the inputs of a call that trains nothing return in the batches of the training.

Those of a rollout or a generation do, and those of a validation do not. Rows of the first calls at
each mark are kept as bytes, and looked for in the next batches, where they may be parts of longer
rows. A GPU copies both without a wait.
"""

from __future__ import annotations

import ctypes
import re
from collections import deque
from threading import Lock
from time import monotonic
from typing import Any

from .copies import Copy, copy_of, unobserved
from .table import Mark

CALLS = 64  # of a mark whose inputs are kept; so many rows are kept, and batches searched
LATER_CALLS = 32
MOST_MARKS = 256
ROWS_OF_A_CALL = 8
MOST_BYTES = 1 << 18  # of an input, from its beginning
LONGEST_ROW = 4096  # bytes, from its middle
SHORTEST_ROW = 3  # elements
SHARE_OF_TIME = 0.01  # that the searches may take, beyond the first 50 ms


class Returns:
    def __init__(self) -> None:
        self.searches = 0  # that are left
        self._calls: dict[Mark, tuple[int, int, int]] = {}
        self._is_later = False
        self._first: dict[Mark, set[int]] = {}  # the hashes of the inputs in each mark's first step
        self._rows: dict[Mark, dict[bytes, bool]] = {}  # with whether each has returned
        self._copies: deque[tuple[Mark | None, Copy, int, bool]] = deque(maxlen=CALLS)
        self._lock = Lock()
        self._due = monotonic()  # before which the searches have no time left

    def wants(self, mark: Mark, updates: int) -> bool:
        """The first calls after some further `updates` show whether the mark repeats its inputs."""
        if len(self._calls) >= MOST_MARKS and mark not in self._calls:
            return False
        first, calls, later_calls = self._calls.get(mark, (updates, 0, 0))
        if updates > first and later_calls < min(calls, LATER_CALLS):
            self._calls[mark] = first, calls, later_calls + 1
        elif calls < CALLS and mark.inputs < CALLS:
            self._calls[mark], self.searches = (first, calls + 1, later_calls), CALLS
        else:
            return False
        self._is_later = updates > first
        return True

    def add(self, mark: Mark | None, tensor: Any) -> None:
        """`tensor` is the input that this `wants`, or without a mark a batch of the training."""
        if mark is None and monotonic() < self._due - 0.05 / SHARE_OF_TIME:
            return
        self.searches -= mark is None
        copy = _beginning_of(tensor)
        if copy is not None:
            length = tensor.shape[-3:].numel() if tensor.dim() > 4 else (
                tensor.numel() // len(tensor) if tensor.dim() > 1 else tensor.numel())
            self._copies.append((mark, copy, length, self._is_later))
        if not self._lock.locked():  # Until the first backward pass, any thread may be training.
            with self._lock:
                self._read_copies()

    def _read_copies(self) -> None:
        while self._copies and self._copies[0][1].has_arrived():
            mark, (values, _), length, is_later = self._copies.popleft()
            data = ctypes.string_at(values.data_ptr(),
                                    min(MOST_BYTES, values.numel() * values.element_size()))
            if mark is None:
                self._search(data)
            else:
                self._keep(mark, data, length, values.element_size())
                if not is_later:
                    self._first.setdefault(mark, set()).add(hash(data))
                elif mark.repeats is not False:
                    mark.repeats = hash(data) in self._first.get(mark, ())

    def _keep(self, mark: Mark, data: bytes, length: int, width: int) -> None:
        """Padding and plain borders are stripped, because they would match anything."""
        rows = self._rows.setdefault(mark, {})
        repeats = re.compile(b"(.{%d})\\1*" % width, re.DOTALL)
        for begin in range(0, len(data), length * width)[:ROWS_OF_A_CALL]:
            begin += max(0, length - LONGEST_ROW // width) // 2 * width
            row = data[begin:begin + min(length * width, LONGEST_ROW)]
            for _ in range(2):
                border = repeats.match(row)
                row = row[border.end() if border and border.end() > width else 0:][::-1]
            if len(row) >= SHORTEST_ROW * width:
                rows.setdefault(row, False)
        mark.inputs = len(rows)

    def _search(self, data: bytes) -> None:
        begin = monotonic()
        for mark, rows in self._rows.items():
            if not mark.is_trained:
                rows.update([(row, True) for row, has_returned in rows.items()
                             if not has_returned and row in data])
                mark.returned = sum(rows.values())
        self._due = max(self._due, begin) + (monotonic() - begin) / SHARE_OF_TIME


def _beginning_of(tensor: Any) -> Copy | None:
    """On a GPU, putting the elements in order would need a kernel."""
    if type(tensor).__name__ != "Tensor" or str(tensor.layout) != "torch.strided" or (
            not tensor.numel() or tensor.device.type not in ("cpu", "cuda")):
        return None
    copy = copy_of(tensor) if not tensor.is_cuda else None  # It may have no values, as under vmap.
    with unobserved():
        most = MOST_BYTES // tensor.element_size()
        if tensor.is_cuda:
            return copy_of(tensor.detach().view(-1)[:most]) if tensor.is_contiguous() else None
        return copy and Copy(tensor.detach()[:1 + most * len(tensor) // tensor.numel()].contiguous())
