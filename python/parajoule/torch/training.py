"""A method at work on the replica of this rank."""

from __future__ import annotations

import weakref
from typing import Any, Callable

from parajoule.torch import library
from parajoule.torch.background import Background
from parajoule.torch.gradients import Gradients
from parajoule.torch.memory import ELEMENTS
from parajoule.torch.operations import operated
from parajoule.torch.ranks import Ranks
from parajoule.torch.relay import Relay
from parajoule.torch.replica import Replica
from parajoule.torch.same_data import SameData
from parajoule.torch.server import Server
from parajoule.torch.staged import StagedReplica
from parajoule.torch.start import Start
from parajoule.torch.telling import warn
from parajoule.torch.update import Updates

Closure = Callable[[], Any]
_TOGETHER = (library.EVALUATE, library.SAVE, library.LOAD, library.FINISH)


class Training:
    """Runs its tasks and does what it asks for meanwhile."""

    def __init__(self, ranks: Ranks, start: Start, optimizer: Any, scaler: Any,
                 passes: int) -> None:
        self.barred = ""  # why nothing more can be done
        self.running = library.Running(start.setup)
        self.traits = library.traits(start.setup)
        staged = self.traits.answers and start.model.device.type != "cpu"
        self.replica = (StagedReplica(start.model, self.running) if staged
                        else Replica(start.model, self.running, start.model.device))
        self.updates = Updates(self.replica, optimizer, scaler)
        self._ranks = ranks
        self._closure: Closure | None = None
        self._loss: Any = None
        self._samples = 0
        self._changed = False  # gradients, by the program, before they are summed
        self._entered = False
        self.background = Background(self.running)
        self._close = weakref.finalize(self, self.background.close) if self.traits.answers else None
        self.run(library.MAKE)
        self.replica.take_up()
        if self.traits.server >= 0:
            self.background.server = Server(self.running, self.replica, optimizer, self.updates)
        self._same_data = SameData(ranks)
        self._gradients = Gradients(start.model, passes, self._ready)

    def settle(self) -> None:
        """Before each task. The model must not show what is being evaluated, which would be taken
        for its weights."""
        if self.barred:
            raise RuntimeError(self.barred)
        self.replica.settle()

    def enter(self) -> None:
        """Before this rank waits for others, who may need its answers to get there."""
        if not self.traits.answers:
            return
        if self.background.server is not None and not self._entered:
            self.background.server.begin(updates=bool(self.traits.servers_update))
        self._entered = True
        self.run(library.ENTER)

    def step(self, progress: library.Progress, closure: Closure | None) -> Any:
        """Returns the loss of the closure."""
        self._closure, self._loss, self._samples = closure, None, progress.samples
        self._changed = self._gradients.changed()
        if not self._entered:
            self.enter()
        self.run(library.STEP, progress)
        if self.traits.servers_update:
            self.updates.count_step()
        self._same_data.compare()
        loss, self._loss, self._closure = self._loss, None, None  # which hold on to the batch
        return loss

    def finish(self) -> None:
        self.run(library.FINISH)
        if self._close is not None:
            self._close()
        self.replica.leave()
        self.updates.give_back()
        self._gradients.stop()
        self.barred = "the method has finished; make a new Method to train on"

    def run(self, task: int, progress: library.Progress | None = None) -> None:
        if self.barred:
            raise RuntimeError(self.barred)
        self.barred = ("this rank was interrupted within a step, and the others may have gone on; "
                       "make a new Method on all ranks")
        self.updates.begin()
        if self.traits.fences and task in (library.EVALUATE, library.FINISH):
            self._tell_fence()
        self.replica.before(task)
        server = self.background.server if task in _TOGETHER else None
        if server is not None:
            server.announce(task)
        request = self.running.begin(task, progress)
        while request.kind != library.OVER:
            request = self._served(request)
        self._tell_changes(request)
        if server is not None:
            server.wait()
        self.replica.after(task)
        if self.traits.answers and task in _TOGETHER:
            self._ranks.told(None)  # a rank that ends now would fail those that are still at it
        self.barred = ""

    def _served(self, request: library.Request) -> library.Request:
        """The next request."""
        if request.kind == library.FAILED:
            raise RuntimeError(request.text.decode("utf-8", "replace"))
        return self.running.answer(self._answer(request))

    def _answer(self, request: library.Request) -> int:
        if request.kind == library.ALLOCATE:
            return self.replica.memory.allocate(request.element, request.count)
        if request.kind == library.OPERATE:
            return operated(request, self.replica.memory)
        if request.kind == library.DONE:
            return int(self._ranks.done(request.transfer))
        if request.kind == library.GROUP:
            return self._ranks.group(request.ranks[:request.count])
        if request.kind == library.GRADIENTS:
            self._compute()
        elif request.kind == library.UPDATE:
            self._tell_changes(request)
            self.updates.apply(request)
        elif request.kind == library.WAIT:
            self._ranks.wait(request.transfer)
        elif request.kind == library.SETTLE:
            self.replica.memory.settle()
        elif request.kind == library.RELAY:
            self.background.relay = Relay(self.running, request.ranks[:request.count])
        elif request.kind == library.PAUSE:
            self._ranks.overdue()
        else:
            return self._start(request)
        return 0

    def _tell_fence(self) -> None:
        """The mean of the others would hide it."""
        weights = self.replica.model.parameters
        if self._ranks.count > 1 and not all(p.detach().cpu().isfinite().all() for p in weights):
            warn(f"the weights of rank {self._ranks.rank} are not finite, so they are left out of "
                 "every average, and its samples are not trained on; look for a loss that is not "
                 "a number, or lower the learning rate")

    def _tell_changes(self, request: library.Request) -> None:
        """Clipped gradients that are summed first would not be what the program means."""
        if self._changed and request.sums > 0:
            warn("gradients were changed between backward() and method.step(), where they are this "
                 "rank's own; to change or clip what is applied, use method.before_update() or "
                 "method.clip()")
        self._changed = False

    def _start(self, request: library.Request) -> int:
        values = self.replica.memory.tensor(request.values, request.count,
                                            ELEMENTS[request.element])
        return self._ranks.start(request, values)

    def _compute(self) -> None:
        """Leaves the gradients of this step in the method's vector."""
        self._ranks.send_queued()
        parameters = range(len(self.replica.model.parameters))
        left = list(parameters)
        if self._closure is not None:
            self._gradients.begin_pass()
            try:
                self._loss = self._closure()
            finally:  # or this method would watch the passes of the next
                left = self._gradients.end_pass()
            if self._gradients.changed():
                raise RuntimeError("the closure changed gradients after backward(), when they may "
                                   "be summed already; use method.clip() or "
                                   "method.before_update()")
        found = self._copy(left)
        if len(left) == len(parameters) and not found:
            raise RuntimeError("no parameter has a gradient; call loss.backward() before "
                               "method.step(), or within its closure")

    def _copy(self, numbers: list[int]) -> bool:
        gradients = self.replica.gradients(numbers)
        if self._samples == 0:  # at most one that another rank has too
            for gradient in gradients:
                gradient.zero_()
            return True
        found = self._gradients.copy(numbers, gradients)
        self._same_data.see(numbers, gradients)
        self.updates.unscale(gradients)
        return found

    def _ready(self, numbers: list[int]) -> None:
        """Within the closure's backward pass: the method may begin to sum these."""
        self._copy(numbers)
        for begin, end in self.replica.ranges(numbers):
            request = self.running.ready(begin, end)
            while request.kind != library.GRADIENTS:
                request = self._served(request)
