"""Takes the marks of this process and writes them where `parajoule measure` looks for them."""

from __future__ import annotations

import atexit
import ctypes
import os
import sys
import threading
from collections import deque
from threading import Lock, get_ident
from time import monotonic
from typing import Any, Callable, Iterable

from . import flops, layers, sites
from .conditions import TRAININGS, Conditions, has_environments
from .course import Course
from .device import Device, unreadable
from .gpus import Gpus
from .gradients import Gradients
from .guard import Guard, say, tolerated
from .launch import launch_id
from .output import Output
from .recompilations import Compilations
from .returns import Returns
from .sharing import Sharing
from .spans import TOGETHER
from .stacks import NO_SAMPLES, Sample, Stacks, can_sample
from .standstill import Standstill
from .table import Frame
from .ticker import PERIOD, Ticker

FIELDS = 4  # of a mark: the moment, the thread, a function of `Course`, and what it is about
MODELS = 16  # that are examined, if a program trains one after another
MOST_MARKS = 20_000  # that wait; beyond it, they get the program's time instead of the GPU's
MOST_FOREIGN = 4096  # marks of other threads that are kept, because one of those may train next
LATE = 0.1  # seconds after `due` from which the ticker works on the marks
ANY_THREAD = 0  # in place of the thread: one of autograd's, while that of the training waits
# Of other threads only the sizes of batches count, and graphs that train.
IN_BACKGROUND: dict[Any, Any] = {Course.taken: Course.loaded, Course.replayed: Course.train_elsewhere}
PREPARING = (Course.prepare, Course.prepared)
PROFILE_PERIOD = 2.0  # seconds between two reports of the facts that keep changing, at least
PROFILE_GROWTH = 0.02  # of the training's time, which keeps the reports of a long one few
SET_UP = 1.0  # seconds between two trainings from which they get a warning
START_SAMPLES = 200  # Before the training, the period of samples is this part of the time so far.


def _this_thread() -> threading.Thread | None:
    """`current_thread` would add one that C has started to the program's list."""
    return next((each for each in threading.enumerate() if each.ident == get_ident()), None)


class _OwnThread(threading.local):
    has_trained = False


class Recorder:
    """One for each process; one that is forked begins anew.

    `add` takes the four fields of a mark, which wait in a flat list. A training step leaves the
    processor's caches full of other things, so work on the marks of many steps at once takes half
    the time, and each tuple in the list would bring Python's next garbage collection nearer.
    On a GPU, `add` becomes another function, which pairs the moment with an event.

    The file begins with

        R <rank> <GPUs> <ranks> <stage>      UUIDs with commas, the stage of a pipeline; -: none

    and goes on with the lines of `Course`, and with

        F <key> <value>                      a fact; docs/inside-record.md lists them
    """

    def __init__(self, torch: Any, folder: str, import_seconds: float = 0.0) -> None:
        self._torch, self._cuda, self._folder = torch, torch.cuda, folder
        self._marks: list[Any] = []
        self.inside: set[int] = set()  # threads that are within a model
        self._task = getattr(torch._C, "_current_graph_task_id", lambda: -1)
        self.has_optimizer = False
        self.guard = Guard(self._give_up)
        self.safely = self.guard.call
        self._begin(import_seconds)
        if import_seconds:
            stack = (*self.stacks.sample(self.thread).stack, Frame("torch", "<module>", 0, True))
            self._add_sample(Sample(monotonic(), import_seconds, stack))
            self.ticker.start()
        os.register_at_fork(before=self._before_fork, after_in_child=self._forked)
        atexit.register(self.finish)

    def _begin(self, since: float = 0.0) -> None:
        """`since`: the seconds of the past for which there is a sample."""
        self.peers = False  # there are other ranks
        self.trains = False  # there was a backward pass, so its thread and GPU are known
        self.follows = True  # `follow` has something to do
        self.differentiated = False  # autograd.grad was called, which may stand for one
        self.recomputes = False  # A backward pass has called a module.
        self._place: tuple[Any, Any] = (0, 1)  # the rank, and the number of ranks
        self._output: Output | None = None
        self.ticker = Ticker(self._tick)
        self._in_background = False  # The thread that holds the lock must not call PyTorch.
        self._uuids = "-"
        self._head = ""
        self.gpus = Gpus(self._torch)
        self.models: dict[int, Any] = {}  # of this step, by id: a weak reference, and the `Uses`
        self.sharing = Sharing(self._torch, self._weights)
        self.conditions = Conditions(self._torch)
        self.compilations = Compilations()
        self.gradients = Gradients(self._torch)
        self.returns = Returns()
        self._began = self._updated = monotonic()
        self._profile_due = 0.0
        self.facts: dict[str, Any] = {}
        self._written: dict[str, Any] = {}  # of the facts
        self._described: list[dict[int, Any]] = []  # such models, each time that they changed
        self._works = self.guard.works = True
        self._failure = ""  # the line that says why not, until it is written
        self._lock = Lock()
        self.thread = get_ident()  # the one that trains
        self._trainer: threading.Thread | None = None  # A later one may get its identifier.
        self._own = _OwnThread()
        self._foreign: deque[Any] = deque(maxlen=MOST_FOREIGN)
        self._device: Device | None = None  # the model's GPU
        self.add: Callable[[Any], None] = self._marks.extend
        self._marks.clear()
        self._unread: Iterable[Any] = ()  # marks whose work an interrupt has cut short
        now = monotonic()
        self.due = now + TOGETHER
        self._course = Course(now - since, self._write, self._has_room, lambda: self.has_optimizer)
        self.stacks = Stacks(self._course.table)
        self._standstill = Standstill(self._course, self.stacks)
        self._gpu_is_behind = False  # It has yet to pass a mark.

    def _before_fork(self) -> None:
        if self.ticker.stop_for_fork():
            self._work_in_background(unreadable, self._course.publish)
            self.due = 0.0  # The next `hand_on` starts the ticker again.

    def _forked(self) -> None:
        if self._output is not None:
            self._output.close()
        # CUDA does not work after a fork, and destroying an event would abort the process.
        ctypes.pythonapi.Py_IncRef(ctypes.py_object((self._device, self.sharing, self.returns)))
        self._begin()

    def begin_again(self) -> None:
        """The process goes on after `finish`, because its exec has failed."""
        if self._output is not None:
            self._output.close()
        self._begin()

    def follow(self, tensor: Any) -> None:
        """A forward or backward pass begins. Until the program `trains`, it shows which thread
        does, and `tensor` on which GPU: that need not be the thread's current one."""
        if not self.trains:
            self._adopt(tensor)
        if self._device is not None and get_ident() == self.thread:
            self._device.follow()

    def _adopt(self, tensor: Any) -> None:
        moved = getattr(tensor, "is_cuda", False) and self._cuda.is_initialized() and (
            self._device is None or self._device.index != tensor.device.index)
        if moved or get_ident() != self.thread:
            with self._lock:
                self._tell(passed=True)
                if get_ident() != self.thread:
                    self._change_thread()
                if moved:
                    self._device = Device(self._cuda, tensor.device.index)
                    self.conditions.gpu, self.add = tensor.device.index, self._add_with_event

    def _change_thread(self) -> None:
        """What this thread has done since the last backward pass, such as taking its first batches,
        belongs to the training. Earlier marks may be those of a thread that had its identifier."""
        self.thread, course = get_ident(), self._course
        since, earliest = course.change_thread()
        marks = [(max(at, earliest), thread, call, about)
                 for at, thread, call, about in self._foreign
                 if thread == self.thread and at > since]
        self._foreign.clear()
        self._give(marks)

    def marking_thread(self) -> int:
        """On a GPU, a thread of autograd runs the backward pass for the one that trains."""
        return get_ident() if self._task() < 0 else ANY_THREAD

    def succeeds(self) -> bool:
        """Makes this thread the one that trains, if the last one has ended."""
        if self._trainer is None or self._trainer.is_alive():
            return False
        self._trainer = _this_thread()
        self._adopt(None)
        return True

    def begin_training(self) -> None:
        """The first backward pass begins. A short training may have left its process group before
        anything is written."""
        self.trains, self.follows = True, self._device is not None
        self._trainer = _this_thread()
        self.peers = self.has_peers()
        if self.peers:
            distributed = self._torch.distributed
            self._place = (distributed.get_rank(), distributed.get_world_size())
            self._course.steps.ranks = self._place[1]
            self.facts["backend"] = distributed.get_backend()
        else:
            self._place = (os.environ.get("RANK", "0"), os.environ.get("WORLD_SIZE", "1"))
        # With --save-energy, the nodes of one torchrun find each other by this.
        if os.environ.get("LOCAL_WORLD_SIZE") not in (None, str(self._place[1])):
            self.facts["job"] = f"{os.environ.get('MASTER_ADDR')}:{os.environ.get('MASTER_PORT')}"
        self.facts["launch"] = launch_id()
        self._find_gpus()
        self._began = monotonic()
        self._profile_due = self._began + PROFILE_PERIOD
        self.ticker.period, self._course.table.has_environments = PERIOD, has_environments()
        if not can_sample():
            self._course.steps.warn(NO_SAMPLES)
        self.ticker.start()
        # A process of multiprocessing ends without what atexit knows.
        if "multiprocessing.util" in sys.modules:
            sys.modules["multiprocessing.util"].Finalize(None, self.finish, exitpriority=100)

    def count_backward(self) -> None:
        """A backward pass begins that is within no other one."""
        if (self._own.has_trained and get_ident() == self.thread or self.succeeds()
                or get_ident() == self.thread):
            self._own.has_trained = True
            self.conditions.backward()
        else:
            self.add((monotonic(), ANY_THREAD, Course.train_elsewhere, None))

    def enter(self, kind: str) -> None:
        self.add((monotonic(), self.marking_thread(), Course.enter, (kind, self.stacks.mark(kind))))

    def begin_backward(self) -> None:
        """The caller raises `sharing.depth` during the pass."""
        sharing = self.sharing
        if sharing.active and not sharing.depth:
            sharing.backward()
            self._course.in_microbatches = sharing.sends

    def updated(self, optimizer: Any) -> None:
        """An optimizer has taken its step, so FSDP has no gathered weights in the model."""
        if self.sharing.active:
            self.sharing.updated()
        if get_ident() == self.thread:
            before, self._updated = self._updated, monotonic()
            if self.conditions.begins_training(optimizer) and self._updated - before > SET_UP:
                self._course.steps.warn(TRAININGS)
            self.conditions.updated()
        if self.models:
            if self.models not in self._described and len(self._described) < MODELS:
                self._describe()
            self.models = {}

    def _layers(self) -> list[tuple[Any, flops.Uses]]:
        found: dict[int, Any] = {}
        for reference, uses in [*self.models.values()]:
            model = reference()
            for each in () if model is None else self._torch.nn.Module.modules(model):
                found.setdefault(id(each), (each, uses))
        return [*found.values()]

    def _weights(self) -> list[Any]:
        return [each for layer, _ in self._layers() for each in layer._parameters.values()
                if each is not None and not self._torch.nn.parameter.is_lazy(each)]

    def _describe(self) -> None:
        self._described.append(self.models)
        parts, counted = self._layers(), None
        self.facts.setdefault("library", layers.library_of([layer for layer, _ in parts]))
        with tolerated:  # the utilisation of an odd model is unknown
            counted = flops.flops_of(parts, self.sharing.links.get("sums", ()), self.sharing.sends)
        for key, value in zip(("flops", "attention_flops"), counted or "??"):
            if self.facts.setdefault(key, value) != value:  # the program trains another model now
                self.facts[key] = "?"

    def trains_on(self, stream: Any) -> bool:
        return self._device is not None and stream == self._device.stream

    def finish(self) -> None:
        """What is told after it is lost."""
        self.hand_on(last=True)
        self._works = False
        with self.guard:
            self.ticker.stop()

    def hook(self, root: Any) -> Any:
        """Has the backward pass from there say when it has nothing more to compute: what is left
        to do then is to wait for sums over the ranks. Gives the hook, to be removed afterwards.

        Autograd calls back in the order in which it was asked to, and DistributedDataParallel asks
        when its last gradient is there, to wait for its sums.
        """
        if not isinstance(root, self._torch.Tensor) or not root.requires_grad:
            return None
        if self._compiles_autograd():  # which would trace the hook
            return None
        engine = self._torch.autograd.Variable._execution_engine
        try:
            return root.register_hook(lambda _: self.safely(
                engine.queue_callback,
                lambda: self.add((monotonic(), ANY_THREAD, Course.computed, None))))
        except RuntimeError:  # some tensors take no hooks
            return None

    def _compiles_autograd(self) -> bool:
        module = sys.modules.get("torch._dynamo.compiled_autograd")
        if module is None or hasattr(module, "compiled_autograd_enabled"):
            return bool(module and module.compiled_autograd_enabled)
        exchange = self._torch._C._dynamo.compiled_autograd.set_autograd_compiler  # PyTorch 2.1
        compiler = exchange(None)
        exchange(compiler)
        return compiler is not None

    def _add_with_event(self, mark: Any) -> None:
        at, thread, call, about = mark
        if self._device is not None and self._works and thread in (self.thread, ANY_THREAD):
            at = at, self.safely(self._device.event)
        self._marks.extend((at, thread, call, about))

    def hand_on(self, last: bool = False) -> None:
        """Works on the marks that wait; to be called when the time is `due`."""
        if self._device is not None and get_ident() != self.thread and not last:
            self.trim()
            return  # another thread's current GPU would get a context
        # The wait has a limit, because a signal handler may have interrupted the lock's holder.
        if last and self._lock.acquire(timeout=1):
            self._lock.release()
        if self._lock.locked():
            return  # another thread is at it
        with self._lock:  # After `acquire`, an interrupt could leave it locked.
            self.due = monotonic() + TOGETHER
            with self.guard:
                self._work(last)
            with self.guard:
                self._write_rest(last)

    def _work(self, last: bool) -> None:
        self._tell(passed=last)
        if self._works and last:
            self._profile_due = 0.0
            self._standstill.end()
            if not hasattr(sys, "last_value"):  # Python sets it for an uncaught exception.
                self.facts["exited"] = 1
            self._course.finish(monotonic())
        elif self._works:
            self.peers = self.has_peers()
            self._course.catch_up(monotonic())
            if self.trains:
                self.ticker.start()

    def trim(self) -> None:
        """Bounds the marks of a process that never comes to `hand_on`. Any thread may call it."""
        if len(self._marks) > FIELDS * 2 * MOST_MARKS:
            self._work_in_background(unreadable, self._course.catch_up)

    def _add_sample(self, sample: Sample) -> None:
        self._marks.extend((sample.at, ANY_THREAD, Course.sample, sample))

    def _tick(self) -> None:
        """Within a pass, a sample can only show a wait for the GPU, or a search for anomalies.
        Samples behind a GPU that hangs would pile up."""
        if self._standstill.waits_for_gpu or self.trains and self._device is None and (
                not self.conditions.anomaly_passes) and (
                self.sharing.depth or self.thread in self.inside):
            self.stacks.sampled = monotonic()
        elif self._works:
            self.safely(lambda: self._add_sample(self.stacks.sample(self.thread)))
        if not self.trains:
            self.ticker.period = max(PERIOD, (monotonic() - self._began) / START_SAMPLES)
        if monotonic() > self.due + LATE:
            device = None if self._torch.version.hip else self._device
            elapsed = unreadable if device is None else device.driver.elapsed
            self._work_in_background(elapsed, self._course.catch_up)

    def _work_in_background(self, elapsed: Any, write: Callable[[float], None]) -> None:
        """Does the work of `hand_on` without calling PyTorch. `elapsed` reads the GPU's events."""
        if self._lock.locked():
            return
        with self._lock, self.guard:
            try:
                self._in_background = True
                self._tell(False, elapsed)
                if self._works:
                    write(monotonic())
                self._write_rest(last=False)
            finally:
                self._in_background = False

    def _tell(self, passed: bool, elapsed: Any = None) -> None:
        """`passed`: also the marks that the GPU has not reached."""
        if self._works:
            self._give(self._unread)
        fields = self._marks[:]
        del self._marks[:len(fields)]
        if self._works:
            self._unread = iter(self._passed(fields, passed, elapsed))
            self._give(self._unread)

    def _give(self, marks: Iterable[Any]) -> None:
        course, own, preparing = self._course, self.thread, self._course.preparing
        for at, thread, call, about in marks:
            if thread != own and thread != ANY_THREAD:
                self._foreign.append((at, thread, call, about))
                if call in IN_BACKGROUND:
                    IN_BACKGROUND[call](course, at, about)
            elif preparing and call not in PREPARING:
                preparing[-1].note(call, about)
            else:
                call(course, at, about)

    def _passed(self, fields: list[Any], last: bool, elapsed: Any) -> Iterable[Any]:
        """The marks without their events. Those that a GPU has yet to pass wait again."""
        marks: Iterable[Any] = zip(*[iter(fields)] * FIELDS)
        if self._device is not None:
            marks, left = self._device.moments(list(marks), last, elapsed)
            if len(left) > MOST_MARKS:
                marks, left = marks + self._device.moments(left, True, unreadable)[0], []
            self._gpu_is_behind = bool(left)
            self._marks[:0] = [field for mark in left for field in mark]
        return marks

    def _give_up(self, error: Exception) -> None:
        if self._works:
            text = f"the phases of this training are not recorded any more: {error!r}"
            say(text.splitlines()[0])
            self._failure = f"W {text.splitlines()[0][:1000]}\n"
        self._works = False

    def has_peers(self) -> bool:
        distributed = self._torch.distributed
        return bool(distributed.is_available() and distributed.is_initialized()
                    and distributed.get_world_size() > 1)

    # ---- the file ----

    def _write_rest(self, last: bool) -> None:
        """Lines that wait for room are written even after a failure."""
        if not self._works and self._output is not None:
            line, self._failure = self._failure, ""
            self._output.write(line)
        if last and self._output is not None:
            self._output.finish()

    def _find_gpus(self) -> None:
        self._uuids, facts = self.gpus.describe(self._device.index if self._device else None)
        self.facts.update(facts)

    def _add_profile(self, now: float) -> None:
        self._profile_due = now + max(PROFILE_PERIOD, PROFILE_GROWTH * (now - self._began))
        course, stacks, waits = self._course, self.stacks, self.stacks.waits.copy()
        for part in (self.conditions, self.compilations, course.loading):
            self.facts.update(part.facts())
        self.facts.update(dict.fromkeys([key for key in self.facts.copy() if "." in key], "-"),
                          **sites.facts_of(course.table, course.timeline.naming()))
        if waits:
            longest = sites.frame_text(max(waits, key=waits.__getitem__))
            self.facts["gpu_waits"] = f"{sum(waits.values()):.3f} {longest}"
        if stacks.formatting:
            self.facts["traceback_seconds"] = f"{stacks.formatting:.3f}"
        if course.waits_in_graphs:
            self.facts["waits_in_graphs"] = 1

    def _has_room(self, size: int) -> bool:
        return self._output is not None and self._output.has_room(size)

    def _write(self, lines: str) -> None:
        if monotonic() >= self._profile_due:
            self._add_profile(monotonic())
        if not self._in_background:
            self._find_gpus()
            self.facts.update(self.sharing.facts(self._course.steps.as_loaded))
        if self._output is None:
            if not lines:
                return
            self._output = Output(self._folder)
        (rank, ranks), stage = self._place, self._course.steps.stage
        head = f"R {rank} {self._uuids} {ranks} {'-' if stage is None else stage}\n"
        # A pipeline may try its model before it begins, or a GPU is added.
        notes, self._head = head if head != self._head else "", head
        self.facts["views"] = self._course.steps.views
        self._standstill.look(self.thread, self._gpu_is_behind, not self._torch.version.hip)
        self.facts["standstill"] = self._standstill.fact
        if self._course.timeline.ends_saved or "ends_saved" in self.facts:
            self.facts["ends_saved"] = int(self._course.timeline.ends_saved)
        for key, value in self.facts.copy().items():
            if value != self._written.get(key):
                self._written[key] = value
                notes += f"F {key} {value}\n"
        self._output.write(notes + lines, is_whole=lines.startswith("X"))
