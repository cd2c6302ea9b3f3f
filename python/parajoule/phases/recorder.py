"""Takes the marks of this process and writes them where `parajoule measure` looks for them."""

from __future__ import annotations

import atexit
import os
import sys
import tempfile
from threading import Lock, get_ident
from time import monotonic
from typing import Any, Callable, Iterable

from .course import TOGETHER, Course
from .device import Device

FIELDS = 4  # of a mark: the moment, the thread, a function of `Course`, and what it is about; where
# there may be a GPU, also its event
ANY_THREAD = 0  # in place of the thread: one of autograd's, while that of the training waits


class Recorder:
    """One for each process; one that is forked begins anew.

    `add` takes the four fields of a mark, which wait in a flat list. A training step leaves the
    processor's caches full of other things, so work on the marks of many steps at once takes half
    the time, and each tuple in the list would bring Python's next garbage collection nearer.

    The file begins with

        R <rank> <GPU> <ranks>       GPU: its UUID; -: none

    and goes on with the lines of `Course`.
    """

    def __init__(self, torch: Any, folder: str) -> None:
        self._torch, self._cuda, self._folder = torch, torch.cuda, folder
        self._marks: list[Any] = []
        self._has_devices = bool(torch.version.cuda or torch.version.hip)
        self.add: Callable[[Any], None] = (
            self._add_with_event if self._has_devices else self._marks.extend)
        self._begin()
        os.register_at_fork(after_in_child=self._begin)
        atexit.register(self.finish)

    def _begin(self) -> None:
        self.peers = False  # there are other ranks
        self._file = -1
        self._works = True
        self._lock = Lock()
        self._thread = get_ident()
        self._marks.clear()
        self._device = Device(self._cuda) if self._has_devices else None
        now = monotonic()
        self.due = now + TOGETHER
        self._course = Course(now, self._write)

    def finish(self) -> None:
        """What is told after it is lost."""
        self.hand_on(last=True)
        self._works = False

    def hook(self, tensors: Any) -> Any:
        """Has the backward pass from there say when it has nothing more to compute: what is left
        to do then is to wait for sums over the ranks. Gives the hook, to be removed afterwards.

        Autograd calls back in the order in which it was asked to, and DistributedDataParallel asks
        when its last gradient is there, to wait for its sums.
        """
        root = tensors[0] if isinstance(tensors, (list, tuple)) and tensors else tensors
        if not isinstance(root, self._torch.Tensor) or not root.requires_grad:
            return None
        engine = self._torch.autograd.Variable._execution_engine
        try:
            return root.register_hook(lambda _: engine.queue_callback(
                lambda: self.add((monotonic(), ANY_THREAD, Course.computed, None))))
        except RuntimeError:  # some tensors take no hooks
            return None

    def _add_with_event(self, mark: Any) -> None:
        event = None
        try:
            if self._cuda.is_initialized() and self._works and self._device is not None:
                event = self._device.event()
        except Exception as error:  # noqa: BLE001 - the program must not suffer
            self._give_up(error)
        self._marks.extend(mark + (event,))

    def hand_on(self, last: bool = False) -> None:
        """Works on the marks that wait; to be called when the time is `due`."""
        if not self._lock.acquire(blocking=False):
            return  # another thread is at it
        try:
            fields = self._marks[:]
            del self._marks[:len(fields)]
            if self._works:
                self._tell(fields, last)
        except Exception as error:  # noqa: BLE001 - the program must not suffer
            self._give_up(error)
        finally:
            self._lock.release()

    def _tell(self, fields: list[Any], last: bool) -> None:
        course = self._course
        for at, thread, call, about in self._passed(fields, last):
            # Threads that load data or keep logs tell nothing.
            if thread != self._thread and thread != ANY_THREAD:
                if call is not Course.backward or course.trained:
                    continue
                self._thread = thread  # the program does not train where it imported PyTorch
            call(course, at, about)
        now = monotonic()
        self.due = now + TOGETHER
        self.peers = self.has_peers()
        if last:
            course.finish(now)

    def _passed(self, fields: list[Any], last: bool) -> Iterable[Any]:
        """The marks without their events. Those that a GPU has yet to pass wait again."""
        if self._device is not None and self._cuda.is_initialized():
            marks, left = self._device.moments(list(zip(*[iter(fields)] * (FIELDS + 1))), last)
            self._marks[:0] = [field for mark in left for field in mark]
            return marks
        if self._has_devices:
            del fields[FIELDS::FIELDS + 1]
        return zip(*[iter(fields)] * FIELDS)

    def _give_up(self, error: Exception) -> None:
        if self._works:
            print(f"parajoule: the phases of this training are not recorded any more: {error!r}",
                  file=sys.stderr)
        self._works = False

    def has_peers(self) -> bool:
        distributed = self._torch.distributed
        return bool(distributed.is_available() and distributed.is_initialized()
                    and distributed.get_world_size() > 1)

    # ---- the file ----

    def _write(self, lines: str) -> None:
        if self._file < 0:
            self._file, _ = tempfile.mkstemp(prefix=f"{os.getpid()}-torch-", dir=self._folder)
            lines = f"R {self._rank()} {self._gpu()} {self._ranks()}\n{lines}"
            # A process of multiprocessing ends without what atexit knows.
            if "multiprocessing.util" in sys.modules:
                sys.modules["multiprocessing.util"].Finalize(None, self.finish, exitpriority=100)
        os.write(self._file, lines.encode())

    def _rank(self) -> int:
        if self.has_peers():
            return int(self._torch.distributed.get_rank())
        return int(os.environ.get("RANK", "0"))

    def _ranks(self) -> int:
        if self.has_peers():
            return int(self._torch.distributed.get_world_size())
        return int(os.environ.get("WORLD_SIZE", "1"))

    def _gpu(self) -> str:
        cuda = self._cuda
        if self._device is None or not cuda.is_initialized():
            return "-"
        return str(getattr(cuda.get_device_properties(cuda.current_device()), "uuid", "-"))
