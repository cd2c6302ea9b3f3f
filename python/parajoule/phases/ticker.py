"""A thread that samples the training, and keeps the file current while that computes or hangs."""

from __future__ import annotations

import _thread
import contextlib
import os
import signal
import sys
import time
from typing import Any, Callable

PERIOD = 0.05  # seconds, on average
LONGEST_INTERVAL = 1.5 * PERIOD  # unless the program holds the interpreter's lock
GOLDEN_RATIO = 0.618033988749895
FORK_WARNS = sys.version_info >= (3, 12)  # in a process with several threads


class Ticker:
    """Calls `tick` at irregular intervals, which share no period with the steps. The module
    `threading` does not list the thread, so a program that joins all its threads does not wait for
    it."""

    def __init__(self, tick: Callable[[], None]) -> None:
        self.period = PERIOD
        self._tick = tick
        self._running: Any = None  # a lock that is held for as long as the thread is to run

    def start(self) -> None:
        if self._running is None:
            running = _thread.allocate_lock()
            running.acquire()
            with contextlib.suppress(RuntimeError):  # The process may have no thread to spare.
                _thread.start_new_thread(self._run, (running,))
                self._running = running

    def stop(self) -> None:
        running, self._running = self._running, None
        if running is not None:
            running.release()

    def stop_for_fork(self) -> bool:
        """Ends the thread if it alone would make Python warn of the fork, and returns whether."""
        if not FORK_WARNS or self._running is None or _thread_count() != 2:
            return False
        self.stop()
        deadline = time.monotonic() + 1
        while _thread_count() == 2 and time.monotonic() < deadline:
            time.sleep(0.0001)
        return True

    def _run(self, running: Any) -> None:
        # Signals have to interrupt the program's own threads.
        signal.pthread_sigmask(signal.SIG_BLOCK, signal.Signals)
        offset = 0.0
        while not running.acquire(timeout=self.period * (0.5 + offset)):
            offset = (offset + GOLDEN_RATIO) % 1
            self._tick()


def _thread_count() -> int | None:
    try:
        return len(os.listdir("/proc/self/task"))
    except OSError:
        return None
