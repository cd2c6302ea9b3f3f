"""Takes the marks of a training in the order of time, and counts its steps.

The `Timeline` gets their times. What is left here is which batches and which calls of a model
belong to a step; `Steps` makes its samples and tokens of them.
"""

from __future__ import annotations

from collections import defaultdict
from typing import Any, Callable

from . import table as kinds
from .graphs import Graph
from .loading import Loading
from .spans import TOGETHER
from .stacks import Sample
from .steps import Input, Pass, Step, Steps, calls_of_pass, summed
from .table import BACKWARD, COMPILATION, LOADER, WAIT, Mark
from .timeline import Timeline
from .updates import ACCUMULATED, Updates

MOST_KEPT = 10_000  # batches of a way, or passes of a step; older ones are added up
MOST_WAYS = 16  # that train, before those without batches are set aside

NO_MODEL = "neither a model call nor a DataLoader was seen, so forward includes loading the data"
REPLAYED = "a CUDA graph was captured without a visible pass or update, so steps may be missing"
THREADS = ("several threads train at once, but only one is followed: steps are missing, and samples "
           "are unknown; measure each training in a process of its own")


class Course:
    """Each mark has the moment, in seconds of CLOCK_MONOTONIC, and what it is about. Nothing is
    written before the first backward pass: most processes that import PyTorch train nothing."""

    def __init__(self, begin: float, write: Callable[[str], Any],
                 has_room: Callable[[int], bool] = bool,
                 has_optimizer: Callable[[], bool] = lambda: True) -> None:
        self._write, self._has_room = write, has_room
        self._written = self._passed = begin  # the last write, and the last backward pass's end
        self._lines: list[str] = []
        self.steps = Steps(self._lines)
        self.timeline = Timeline(begin)
        self.table = self.timeline.table
        self.loading = Loading()
        self.preparing: list[Graph] = []
        self.trained = False  # There was a backward pass.
        self.in_microbatches = False  # As in a pipeline, calls may be ahead of backward passes.
        self.waits_in_graphs = False  # A graph that was replayed has collectives.
        self._updates = Updates(self.steps, has_optimizer)
        self._way = Pass()  # the last one through a loader
        self._passes: list[Pass] = []  # that train
        self._undecided: list[Pass] = []  # that have yet to lead to a backward pass
        self._used_batches = 0  # of the former, in this step
        self._inferences = 0  # calls without gradients since the last batch or pass
        self._calls: list[Input] = []  # with gradients, since the last backward pass
        self._inputs: list[list[Input]] = []  # those that count, for each pass of this step
        self._microbatches: list[Input] = []  # all calls of the first model in this step
        self._has_inputs = self._has_passed = False  # ever; and since the last batch or call
        self._computed = 0.0  # when the backward pass had nothing more to compute
        self._updating: list[Mark] = []
        self._differentiated = False  # by autograd.grad, in this step
        self._searched: int | None = None  # samples of the first closure, once that has returned

    # ---- loaders ----

    def take(self, at: float, about: tuple[Pass, Mark]) -> None:
        """A loader is asked for its next batch, or for a way through it."""
        way, mark = about
        self.timeline.begin(at, LOADER, mark)
        if self._has_passed:
            self._end_lone_pass(at, way.trains or way.gradients)
        way.has_inferred |= self._inferences > 0 and bool(way.batches)
        if not (way.trains or way.marks):
            way.serves_module = any(frame.function.endswith("forward") for frame in mark.stack)
        if way.trains or way.serves_module:
            mark.is_trained = True
            if way.idle:
                way.idle = False
                self._passes.append(way)
            if self._undecided and way.trains and (
                    self._inferences or self._calls or len(self._undecided[-1].batches) > 1):
                self._dismiss()
        elif way not in self._undecided:
            # Two loaders that are read side by side belong together.
            last = self._undecided[-1] if self._undecided else None
            if last and (self._inferences > 1 or len(last.batches) > 1
                         or way.gradients > last.gradients or len(self._undecided) >= ACCUMULATED):
                self._dismiss()
            self._undecided.append(way)
            if len(mark.datasets) < MOST_WAYS:
                mark.datasets.add(way.dataset)
        if not way.trains:
            way.marks.add(mark)
        self._way, self._inferences = way, 0

    def opened(self, at: float, _: Any) -> None:
        """The way through the loader is there."""
        self._way.start += at - self.timeline.last
        self.timeline.end(at, LOADER)

    def taken(self, at: float, samples: int | None) -> None:
        """The batch is there, with so many samples; None: there is none left."""
        way = self._way
        self.loading.add_wait(way, at - self.timeline.last, samples)
        self.timeline.end(at, LOADER)
        if samples is None:
            way.over = True
            if way in self._undecided:
                self._dismiss()
            return
        way.batches.append(samples)
        if len(way.batches) > MOST_KEPT:
            way.batches.appendleft(way.batches.popleft() + way.batches.popleft())
        self.steps.sizes.add(samples)
        self._updates.batches += 1

    def loaded(self, at: float, samples: int | None) -> None:
        """`taken` in another thread."""
        if samples:
            self.steps.sizes.add(samples)
            self.steps.in_background = True

    # ---- models ----

    def call(self, at: float, given: Input) -> None:
        """A model is called with gradients enabled, until `leave`."""
        is_free = self.timeline.is_free() and self.steps.stage is None
        self.timeline.begin(at, given.mark.kind, given.mark)
        if not is_free:  # A loader or a stage calls it.
            return
        if self._undecided and (self._undecided[-1].has_inferred or self._inferences and not any(
                way.may_lead_to(given) for way in self._undecided)):
            self._dismiss()
        if self._has_passed and not self._updating:
            self._end_lone_pass(at, False)
        if not (self.trained or self._calls):
            self.timeline.forget_waits()
        self._inferences, self._has_passed, all_calls = 0, False, self._microbatches
        if not all_calls or all_calls[0].model == given.model and len(all_calls) <= ACCUMULATED:
            all_calls.append(given)
        self._calls.append(given)
        if len(self._calls) > MOST_KEPT:  # A program that only infers may go on for ever.
            self._calls[:-1] = [calls[0] for calls in summed([[each] for each in self._calls[:-1]])]

    def infer(self, at: float, mark: Mark) -> None:
        """A model is called without gradients, until `leave`."""
        self._updates.went_on = True
        self._inferences += self.timeline.is_free()
        self.timeline.begin(at, mark.kind, mark)

    def microbatch(self, at: float, about: tuple[int, int, Input]) -> None:
        """A stage of a pipeline begins a forward pass, until `leave`."""
        stage, number, given = about
        first = self.steps.stage
        if (stage, number) == (first, 0):
            self._end_lone_pass(at, False)
        self.steps.stage = stage if first is None else min(first, stage)
        self.timeline.begin(at, given.mark.kind, given.mark)
        self._calls, self._has_passed, self._has_inputs = [], False, True
        if stage == 0:
            self._inputs.append([given])

    def enter_layer(self, at: float, _: Any) -> None:
        self.timeline.cut(at)
        self.timeline.layers.append(defaultdict(float))

    def leave_layer(self, at: float, about: tuple[str, bool, Mark]) -> None:
        """A layer whose result needs no gradient, such as a preprocessing, counts as a whole."""
        name, has_gradients, mark = about
        self.timeline.cut(at)
        layers = self.timeline.layers
        own = layers.pop() if layers else defaultdict(float)
        own[name] += own.pop("", 0.0)
        around = layers[-1] if layers else mark.layers
        for each, seconds in own.items():
            key = each if has_gradients else f"{name} without_gradients"
            if seconds > 0:
                around[key] = around.get(key, 0.0) + seconds

    # ---- graphs ----

    def prepare(self, at: float, graph: Graph) -> None:
        """A compilation or a capture begins. Until `prepared`, the caller gives other marks to the
        last of `preparing`, because they stand for no work."""
        self.timeline.begin(at, COMPILATION, graph.mark)
        self.preparing.append(graph)

    def prepared(self, at: float, _: Any) -> None:
        if self.preparing:
            self.preparing.pop()
            self.timeline.end(at, COMPILATION)

    def replay(self, at: float, about: tuple[Graph, Mark]) -> None:
        """A CUDA graph is replayed outside a model, until `replayed`."""
        graph, mark = about
        if graph.kind() != kinds.REPLAY:
            self.infer(at, self.table.mark(graph.kind(), mark.stack))
            return
        self._updates.went_on, self._inferences = True, 0
        self.timeline.begin(at, kinds.REPLAY, mark)

    def replayed(self, at: float, graph: Graph) -> None:
        self.timeline.end(at, graph.kind())
        if not self.timeline.is_free() or graph.kind() != kinds.REPLAY:
            return
        self.waits_in_graphs |= graph.communicates
        for mark, about in graph.marks:
            mark(self, at, about)
        if not graph.marks:
            self.steps.warn(REPLAYED)
            if self._updates.alone is None and not self._inputs:
                self._inputs.append([])  # a pass of unknown size

    # ---- passes and updates ----

    def differentiate(self, at: float, mark: Mark) -> None:
        """`autograd.grad`, until `leave`. It trains only if an update follows."""
        self._differentiated = True
        self.timeline.begin(at, mark.kind, mark)

    def backward(self, at: float, mark: Mark | None) -> None:
        """A pass within another one has no mark."""
        self.timeline.begin(at, BACKWARD, mark)
        if self.timeline.kinds.count(BACKWARD) == 1:
            self._count_pass()
        self._computed, self._inferences = 0.0, 0

    def computed(self, at: float, _: Any) -> None:
        """All gradients of this rank are there; what follows waits for sums over the ranks."""
        self._computed = at

    def passed(self, at: float, _: Any) -> None:
        if self.timeline.last <= self._computed < at:
            self.timeline.begin(self._computed, WAIT)
        self.timeline.end(at, BACKWARD)
        self._has_passed = BACKWARD not in self.timeline.kinds
        self._computed, self._passed = 0.0, at

    def update(self, at: float, mark: Mark) -> None:
        """An optimizer's step begins, or that of a `Method`, which makes the optimizer's."""
        self.timeline.begin(at, mark.kind, mark)
        self._inferences, self._has_passed = 0, False
        self._updates.went_on |= mark.kind == kinds.EXCHANGE
        if mark in self._updating and mark.stack:  # An interrupt has skipped its end.
            del self._updating[self._updating.index(mark):]
        if self._differentiated and not self._inputs:
            self._count_pass()
        self._updating.append(mark)

    def search(self, at: float, _: Any) -> None:
        """The optimizer's closure has returned. Its further calls get the same samples again."""
        if self._searched is None and self._updating and self.trained:
            self._searched = sum(self._used())

    def updated(self, at: float, optimizer: int) -> None:
        if self._updating:
            self.timeline.end(at, self._updating.pop().kind)
        self._has_passed = False
        if self._updating or not self.trained:
            return
        searched, step = self._searched, self._ended(at)
        if self._updates.alone is not None and self._updates.include_alone(step):
            self.table.restart_steps()
        by_hand = self.in_microbatches and self.steps.stage is None
        if by_hand and 0 < len(self._microbatches) <= len(step.passes):
            step.passes = [[given] for given in self._microbatches]
        self._microbatches.clear()
        if self._updates.add(step, optimizer):
            self.table.steps += 1
            used = self._used()
            step.loaded += sum(used) if searched is None else searched
            step.most_loaded = max(used, default=0)
            step.batches, self._used_batches = self._used_batches, 0
        if at - self._written >= TOGETHER:
            self._flush(at)

    # ---- other marks ----

    def enter(self, at: float, about: tuple[str, Mark | None]) -> None:
        """A wait, a recomputation or the saving of a file begins."""
        self.timeline.begin(at, *about)
        if about[0] == kinds.SAVE and self._has_passed:
            self._end_lone_pass(at, True)

    def leave(self, at: float, kind: str) -> None:
        self.timeline.end(at, kind)

    def waits(self) -> bool:
        """Whether the last mark has begun a wait for other ranks."""
        return self.timeline.kinds[-1:] in ([WAIT], [kinds.EXCHANGE]) or (
            BACKWARD in self.timeline.kinds and self.timeline.last <= self._computed)

    def sample(self, at: float, sample: Sample) -> None:
        self.timeline.sample(sample)

    def change_thread(self) -> tuple[float, float]:
        """The marks come from another thread from now on, so open ones will not end. Returns when
        the last backward pass has ended, and when the last mark was."""
        self.timeline.abandon()
        del self._updating[:], self.preparing[:]
        return self._passed, self.timeline.last

    def train_elsewhere(self, at: float, graph: Graph | None) -> None:
        """Another thread runs a backward pass or replays a graph, so its steps are missing."""
        if graph is None or graph.marks:
            self.steps.is_incomplete = True
            self.steps.warn(THREADS)

    # ---- writing ----

    def catch_up(self, now: float) -> None:
        """Writes what is finished, unless the steps have done so lately."""
        self.timeline.trim()
        if len(self._inputs) > MOST_KEPT:
            self._inputs[1:] = summed(self._inputs[1:])
        step = self._updates.unwritten()
        if now - (self._written if step is None else min(self._written, step.end)) >= 2 * TOGETHER:
            self.publish(now)

    def publish(self, now: float) -> None:
        """Writes what is finished."""
        self._updates.publish()
        self._flush(now)

    def finish(self, at: float) -> None:
        """The process ends."""
        if self._updates.alone is not None and self._inputs:
            self._updates.add_alone(self._ended(self._passed, sum(self._used())))
        self._dismiss()
        self._updates.finish()
        self.timeline.cut(at)
        self._flush(at, is_last=True)

    def _flush(self, at: float, is_last: bool = False) -> None:
        self._written = at
        if self.trained:  # Facts and earlier lines may be waiting too.
            self._write(self.timeline.lines(at, self._has_room, is_last) + "".join(self._lines))
            self._lines.clear()

    # ---- counting ----

    def _count_pass(self) -> None:
        """The calls so far have led to gradients."""
        if self._undecided:
            self._train_undecided()
        is_plain = len(self._calls) == 1 and self._calls[0].mark.is_trained
        calls = self._calls if is_plain else calls_of_pass(self._calls)
        self._has_inputs = self._has_inputs or bool(calls or self._passes)
        if self.trained and not self._has_inputs:
            self.steps.warn(NO_MODEL)
        for way in self._passes:
            # A pass through another model, such as a GAN's second, needs no batch of its own.
            if way.early and len({each.model for each in calls + self._microbatches[:1]}) < 2:
                way.backward += 1
        if self._searched is None:
            self._inputs.append(calls)
        self._calls, self.trained = [], True

    def _train_undecided(self) -> None:
        ways = self._undecided
        if any(way.batches for way in self._passes):  # These explain the pass.
            ways = [way for way in ways if way.gradients]
        in_flight = self._microbatches if self.steps.stage is None else self._inputs
        for way in ways:
            self.loading.add_way(way, is_first=not self.trained)
            way.train(max(1, len(in_flight)) if self.in_microbatches else 1)
        if ways and len(self._passes) > MOST_WAYS:  # as with next(iter(loader))
            for way in self._passes:
                way.idle = not way.batches
        # A way that is over has given its last batches to the step before, if a new one follows.
        self._passes = [way for way in self._passes if not (way.over or way.idle)
                        or way.batches and (self._inputs or not ways)] + ways
        self._undecided = []

    def _dismiss(self) -> None:
        """The undecided ways have led to no backward pass, and neither have their calls."""
        if self._undecided:
            self._calls = [each for each in self._calls if each.mark.is_trained]
        for way in self._undecided if self.trained else ():
            self.loading.add_evaluation(way)
        self._undecided = []

    def _ended(self, at: float, loaded: int = 0) -> Step:
        step = Step(at, self.timeline.waited(), loaded, self._inputs)
        self._inputs, self._differentiated, self._searched = [], False, None
        return step

    def _used(self) -> list[int]:
        """Returns each way's samples since the last step."""
        samples = []
        for way in self._passes:
            waiting = len(way.batches)
            samples.append(way.used())
            self._used_batches += waiting - len(way.batches)
        return samples

    def _end_lone_pass(self, at: float, uses_batches: bool) -> None:
        """A backward pass that has just ended is a step until the program shows an optimizer."""
        self._has_passed = False
        if self._updates.alone is not None and self._inputs:
            self._updates.add_alone(self._ended(at, sum(self._used()) if uses_batches else 0))
            self.table.steps += 1
            if at - self._written >= TOGETHER:
                self._flush(at)
