"""What each moment of a training was for, as far as marks at its turning points tell.

The time between two marks is named by what stands around it: what leads from a batch or a call of
the model to a backward pass was its forward pass. Calls without gradients are inference, and a part
of the step. They are an evaluation only on evidence: their batches lead to no backward pass, their
caller has such a name, or they lie between `eval()` and `train()` and do not come in every step.
"""

from __future__ import annotations

from typing import Any, Callable

from . import spans
from .graphs import Graph
from .loading import Loading
from .purposes import ROLLOUT
from .spans import COMPILATION, EVALUATION, INFERENCE, OTHER, PAUSE, REPLAY, TOGETHER, WAITING
from .stacks import Sample, StackTimes
from .steps import Input, Pass, Step, Steps, summed
from .updates import ACCUMULATED, Updates

REST = 2.0  # seconds without computing after which an evaluation or a rollout is over
MOST_KEPT = 10_000  # batches of a way, or passes of a step; older ones are added up
MOST_WAYS = 16  # that train, before those without batches are set aside
# The phase that follows a turning point of the loop.
AFTER = {"batch": "forward", "call": "forward", "pass": "update"}

NO_MODEL = "neither a model call nor a DataLoader was seen, so forward includes loading the data"
REPLAYED = "a CUDA graph was captured without a visible pass or update, so steps may be missing"
THREADS = ("several threads train at once, but only one is followed: steps are missing, and samples "
           "are unknown; measure each training in a process of its own")


class Course:
    """Takes the marks in the order of time, and writes the lines of `PhaseLines` and `Steps`.

    Each mark has the moment, in seconds of CLOCK_MONOTONIC, and what it is about. Nothing is
    written before the first backward pass: most processes that import PyTorch train nothing.
    """

    def __init__(self, begin: float, write: Callable[[str], Any]) -> None:
        self._write = write
        self._last = self._written = begin
        self._lines: list[str] = []
        self.steps = Steps(self._lines)
        self._phases = spans.PhaseLines(begin, self._lines)  # up to the last mark, or what is held
        self.stacks = StackTimes()
        self.loading = Loading()
        self.preparing: list[Graph] = []
        self._open: list[str] = []  # phases within each other
        self._after = ""  # the last turning point of the loop: "", batch, call, pass or update
        self.trained = False  # there was a backward pass
        # What may turn out to be an evaluation, with the ways through loaders that it has taken.
        self._held: spans.Spans | None = None
        self._undecided: list[Pass] = []
        self._evaluates = False  # the model is in its mode for evaluation
        self._inferred = 0  # calls of a model without gradients in what is held
        self._is_named = False  # one of them was made by a function that is named as an evaluation
        self._inferences = 0  # such calls in a row, held or not
        self._is_in_call = self._has_rollouts = False
        self._since_mode = 2  # steps since `eval()` alone suggested an evaluation
        self._way = Pass()  # the last one
        self._passes: list[Pass] = []  # that train
        self._used_batches = 0  # of those ways, in this step
        self._passed = begin  # when the last backward pass ended
        self._computed = 0.0  # when the backward pass had nothing more to compute
        self._updating: dict[int, int] = {}  # optimizers within their steps: phases around them
        self._updates = Updates(self.steps)
        self._calls: list[Input] = []  # of the first model since the last backward pass
        self._called = begin  # when the first of them began
        self._inputs: list[list[Input]] = []  # such calls, for each backward pass of this step
        self.in_microbatches = False  # as in a pipeline, calls may be ahead of backward passes
        self._microbatches: list[Input] = []  # all calls of the first model in this step
        self._model = 0  # the last one that led to gradients
        self._differentiated = False  # by autograd.grad, in this step
        self._searched: int | None = None  # samples of the first closure, once that has returned
        self._waited = 0.0  # for other ranks, since the last step

    # ---- marks ----

    def take(self, at: float, way: Pass) -> None:
        """A loader is asked for its next batch, or for a way through it."""
        if len(way.batches) == 1 and not way.trains:
            way.is_read_ahead = not (self._inferences or self._calls)
        elif way.is_read_ahead:  # unless no batch at all leads to a call
            way.has_last_batch = self._inferences > 0
        self._inferences = 0
        # A pass that the next batch follows, and no optimizer's step, was only accumulated.
        accumulated = self._after == "pass" and self._updates.alone is None and not self._open
        self._until(at, OTHER if accumulated else self._phase())
        if self._has_lone_pass():
            self._add_alone(self._ended(at, self._used() if way.trains or way.gradients else 0))
        self._hold(at, way)
        self._open.append("data_wait")
        self._way = way

    def opened(self, at: float, _: Any) -> None:
        """The way through the loader is there."""
        self._way.start += at - self._last
        self._leave(at, "data_wait")

    def taken(self, at: float, samples: int | None) -> None:
        """The batch is there, with so many samples; None: there is none left."""
        way = self._way
        self.loading.add_wait(way, at - self._last, samples)
        self._leave(at, "data_wait")
        if samples is not None:
            way.batches.append(samples)
            if len(way.batches) > MOST_KEPT:
                way.batches.appendleft(way.batches.popleft() + way.batches.popleft())
            self.steps.sizes.add(samples)
            self._updates.batches += 1
            self._after = "batch"
            return
        way.over = True
        self._after = "update" if self._after else ""
        way.has_last_batch &= way in self._undecided
        if way in self._undecided:
            self._settle(evaluated=True)
            if self._evaluates or way.has_last_batch:  # its results are still being worked out
                self._held, self._inferred = spans.Spans(at), int(way.has_last_batch)

    def asked(self, at: float, _: Any) -> None:
        """`take` in another thread."""
        self.loading.asked = at

    def loaded(self, at: float, samples: int | None) -> None:
        """`taken` in another thread."""
        self.loading.last_batch = (self.loading.asked, at)
        if samples:
            self.steps.sizes.add(samples)
            self.steps.in_background = True

    def call(self, at: float, given: Input) -> None:
        """A model is called, with gradients enabled."""
        if len(self._open) > len(self._updating) or self.steps.stage is not None:
            return  # by a loader, a stage, or a backward pass that computes activations again
        if self._inferences and self._undecided and not any(
                way.may_lead_to(given) for way in self._undecided):
            self._settle(evaluated=True)
            self._after = "update" if self.trained else ""
        self._begin_forward(at)
        self._is_in_call = True
        calls, all_calls = self._calls, self._microbatches
        if not all_calls or all_calls[0].model == given.model and len(all_calls) <= ACCUMULATED:
            all_calls.append(given)
        # A learner may also act with gradients, on fewer rows than it trains on.
        if (self._has_rollouts and calls and calls[0].model != given.model
                and given.rows > calls[-1].rows):
            calls.clear()
        if not calls:
            self._called = at
        elif calls[0].model != given.model:
            return
        elif len(calls) > 1:  # a program that only infers may go on for ever
            last = calls.pop()
            calls[0] = Input(given.model, calls[0].rows + last.rows, calls[0].tokens + last.tokens)
        calls.append(given)

    def called(self, at: float, _: Any) -> None:
        self._until(at, self._phase())
        self._is_in_call = False

    def infer(self, at: float, purpose: str) -> None:
        """A model is called without gradients, until `inferred`. See `Purposes.of_call`."""
        self._updates.went_on = True
        self._has_rollouts |= purpose == ROLLOUT
        if self._way.over and self._way.has_last_batch:
            purpose, self._way.has_last_batch = EVALUATION, False
        if self._inferences and purpose == ROLLOUT or self._inferences > 1:
            self._until(at, self._open[-1] if self._open else INFERENCE)  # such as an environment
        self._until_call(at)
        if len(self._open) > len(self._updating):
            self._open.append(self._open[-1])
            self._inferred += self._is_named and purpose == EVALUATION  # a pipeline's microbatch
            return
        if purpose == EVALUATION and not self._open:
            self._held = self._held or spans.Spans(at)
            self._is_named = True
        elif self._is_named and not (self._evaluates or self._undecided):
            self._settle(evaluated=self._inferred > 1)
        self._inferred += self._held is not None and (self._is_named or self._after != "batch")
        self._inferences += purpose != "forward"
        self._open.append("forward" if purpose == "forward" else INFERENCE)

    def inferred(self, at: float, _: Any) -> None:
        if self._open:
            self._until(at, self._open.pop())

    def schedule(self, at: float, model: int) -> None:
        """A pipeline begins to train on a batch, which is what `call` is to a whole model."""
        self._model = model
        self._begin_forward(at)

    def microbatch(self, at: float, about: tuple[int, Input]) -> None:
        """A stage of a pipeline begins a forward pass, until `inferred`."""
        stage, given = about
        first = self.steps.stage
        self.steps.stage = stage if first is None else min(first, stage)
        self._until_call(at)
        self._calls, self._after = [], "call"
        if stage == 0:
            self._inputs.append([given])
        self._open.append("forward")

    def change_thread(self) -> tuple[float, float]:
        """The marks come from another thread from now on, so open phases will not be left. Returns
        when the last backward pass has ended, and up to when the time has its names."""
        for begun in (self._open, self._updating, self.preparing):
            begun.clear()
        return self._passed, self._last

    def train_elsewhere(self, at: float, graph: Graph | None) -> None:
        """Another thread runs a backward pass or replays a graph, so its steps are missing."""
        if graph is None or graph.marks:
            self.steps.is_incomplete = True
            self.steps.warn(THREADS)

    def prepare(self, at: float, graph: Graph) -> None:
        """A compilation or a capture begins. Until `prepared`, the caller gives other marks to the
        last of `preparing`, because they stand for no work."""
        self.enter(at, COMPILATION)
        self.preparing.append(graph)

    def prepared(self, at: float, _: Any) -> None:
        if self.preparing:
            self.preparing.pop()
            self._leave(at, COMPILATION)

    def replay(self, at: float, graph: Graph) -> None:
        """A CUDA graph is replayed outside a model, until `replayed`."""
        if graph.only_infers():
            self.infer(at, INFERENCE)
            return
        self._updates.went_on, self._inferences = True, 0
        self._until_call(at)
        self._open.append(self._open[-1] if self._open else REPLAY)

    def replayed(self, at: float, graph: Graph) -> None:
        self.inferred(at, None)
        if self._open or graph.only_infers():
            return
        for mark, about in graph.marks:
            mark(self, at, about)
        if not graph.marks:
            self.steps.warn(REPLAYED)
            if self._updates.alone is None and not self._inputs:
                self._inputs.append([])  # a pass of unknown size

    def sample(self, at: float, sample: Sample) -> None:
        """A line that the host runs while the GPU is still before the last mark delays nothing."""
        is_in_model = self._is_in_call and self._after == "call" or "forward" in self._open
        if sample.at < self._last or is_in_model:
            return
        self.stacks.add(sample, self._phase())
        since = max(sample.rests_since, self._last)
        if (sample.at - since > REST and self._after in ("", "update")
                and not (self._open or self._undecided)):
            resting, self.stacks.unnamed = self.stacks.unnamed, {}
            self._until(since, self._phase())
            self._settle(evaluated=self._inferred > 1 or self._evaluates)
            self.stacks.unnamed, self._inferences = resting, 0

    def differentiate(self, at: float, _: Any) -> None:
        """`autograd.grad`, until `differentiated`. It trains only if an update follows: evaluations
        and losses use it too."""
        self._until(at, "backward" if "backward" in self._open else "forward")
        self._differentiated = True
        self._open.append("backward")

    def differentiated(self, at: float, _: Any) -> None:
        self._leave(at, "backward")

    def backward(self, at: float, _: Any) -> None:
        self._inferences = 0
        within = bool(self._open) and self._open[-1] == "backward"
        self._repay(at)
        self._until(at, "backward" if within else "forward" if self._after else OTHER)
        if not within:
            if self._after == "update" and not self._model and not self._passes:
                self.steps.warn(NO_MODEL)
            self._count_pass()
        self._computed = 0.0
        self._open.append("backward")

    def computed(self, at: float, _: Any) -> None:
        """All gradients of this rank are there; what follows waits for sums over the ranks."""
        self._computed = at

    def passed(self, at: float, _: Any) -> None:
        if self._last <= self._computed < at:
            self._until(self._computed, "backward")
            self._until(at, WAITING)
        self._leave(at, "backward")
        self._after, self._computed, self._passed = "pass", 0.0, at

    def update(self, at: float, optimizer: int, phase: str = "update") -> None:
        self._inferences = 0
        if optimizer in self._updating:  # that step was left by an exception
            self._updating.clear()
            self._open.clear()
        if self._after == "call" and self._differentiated:
            self._after = "pass"
        # The next batch may have been taken since the backward pass.
        has_gradients = self._inputs or self._after == "update" and self._updates.is_next(optimizer)
        self._until(at, "update" if has_gradients and not self._open else self._phase())
        if self._differentiated and not self._inputs:
            self._count_pass()
        if self._after == "call":
            self._after = "batch"
        self._updating[optimizer] = len(self._open)
        self._open.append(phase)

    def search(self, at: float, _: Any) -> None:
        """The optimizer's closure has returned. Its further calls get the same samples again."""
        if self._searched is None and self._updating and self.trained:
            self._searched = self._used()

    def exchange(self, at: float, method: int) -> None:
        """What makes the optimizer's step when the ranks have exchanged what they need for it."""
        self._updates.went_on = True
        self.update(at, method, WAITING)

    def updated(self, at: float, optimizer: int) -> None:
        self._until(at, self._open[-1] if self._open else OTHER)
        del self._open[self._updating.pop(optimizer, len(self._open)):]
        if self._updating or not self.trained:
            return
        searched, step = self._searched, self._ended(at, 0)
        self._updates.include_alone(step)
        by_hand = self.in_microbatches and self.steps.stage is None
        if by_hand and 0 < len(self._microbatches) <= len(step.passes):
            step.passes = [[given] for given in self._microbatches]
        self._microbatches.clear()
        if self._updates.add(step, optimizer):
            self._since_mode += 1
            used = self._used()
            step.loaded += used if searched is None else searched
            step.batches, self._used_batches = self._used_batches, 0
        self._after = "update"
        if at - self._written >= TOGETHER:
            self._flush(at)

    def enter(self, at: float, phase: str) -> None:
        """Any other phase begins."""
        self._until(at, self._phase())
        if phase == "checkpoint" and not self._open:
            if self._has_lone_pass():
                self._add_alone(self._ended(at, self._used()))
            self._settle(self._was_evaluating())
            self._evaluates = False
        self._open.append(phase)

    def leave(self, at: float, phase: str) -> None:
        self._leave(at, phase)

    def evaluate(self, at: float, _: Any) -> None:
        """The model is put into its mode for evaluation, which may mean one."""
        self._evaluates = True
        if not self._open and self._held is None:
            self._until(at, self._phase())
            self._held = spans.Spans(at)

    def train(self, at: float, _: Any) -> None:
        """And back."""
        self._evaluates = False
        last = self._undecided[-1] if self._undecided else None
        # Without a batch of its own, the training may go on with those that a teacher has labelled.
        has_batch = not self.trained or any(way.gradients and way.batches for way in self._passes)
        if has_batch and not self._open and last and not last.gradients and len(last.batches) > 1:
            self._until(at, self._phase())  # An evaluation has read a part of its loader.
            self._settle(evaluated=True)
            self._after, self._inferences = "update" if self.trained else "", 0
        elif not self._open and not last:
            self._until(at, self._phase())
            if self._held is not None and self._called >= self._held.begin:
                self._calls = []  # even if this happens in every step, and so is no evaluation
            self._settle(evaluated=self.trained)

    def catch_up(self, now: float) -> None:
        """Writes what is finished, unless the steps have done so lately."""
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
        """The process ends. The loop has ended with its last mark."""
        if self._updates.alone is not None and self._inputs:
            self._updates.add_alone(self._ended(self._last, self._used()))
        self._settle(self._was_evaluating())
        self._updates.finish()
        self._flush(at)

    # ---- what lies between them ----

    def _phase(self) -> str:
        """The one that the program has been in since the last mark."""
        if not self._open:
            return INFERENCE if self._inferences > 1 else AFTER.get(self._after, OTHER)
        in_closure = self._after == "call" and len(self._open) == len(self._updating)
        return "forward" if in_closure else self._open[-1]

    def _repay(self, at: float) -> None:
        """Samples have shown other work between the calls of a forward pass, such as loading."""
        if self.stacks.owed and not self._open and self._after in ("batch", "call"):
            self.stacks.name("forward", self._held is not None)
            for phase, seconds in self.stacks.repaid(at - self._last):
                self._until(min(at, self._last + seconds), phase)

    def _until_call(self, at: float) -> None:
        """Names the time before a call of a model."""
        self._repay(at)
        if len(self._open) > len(self._updating):
            self._until(at, self._open[-1])
        elif self._open and self._after == "pass":  # The optimizer calls its closure again.
            self._until(at, "update")
        elif self._open or self._after in ("batch", "call"):
            self._until(at, "forward")
        else:
            for asked, came in self.loading.waits(self._last, at):
                self._until(asked, OTHER)
                self._until(came, "data_wait")
            self._until(at, OTHER)

    def _begin_forward(self, at: float) -> None:
        if self._inferences > 2 and not self._open:  # The results of a rollout are worked out.
            self._until(at, INFERENCE)
        self._inferences = 0
        self._until_call(at)
        if self._has_lone_pass() and not self._open:
            self._add_alone(self._ended(at, 0))
        undecided = self._held is not None or not self.trained
        if undecided and not any(way.batches for way in self._undecided):
            if self._inferred > 1:  # a single call may have made this step's targets
                self._settle(evaluated=True)
            if not self.trained and self._after != "call" and not self._undecided:
                self._settle(evaluated=False)
                self._held = spans.Spans(at)  # the start ends here if a backward pass follows
        self._after = "call"

    def _count_pass(self) -> None:
        """The calls so far have led to gradients."""
        if self._held is not None or not self.trained:
            self._begin_training()
        for way in self._passes:
            # A pass through another model, such as a GAN's second, needs no batch of its own.
            if way.early and len({each.model for each in self._calls + self._microbatches[:1]}) < 2:
                way.backward += 1
        if self._calls:
            self._model = self._calls[0].model
        if self._searched is None:
            self._inputs.append(self._calls)
        self._calls = []

    def _ended(self, at: float, loaded: int) -> Step:
        step = Step(at, self._waited, loaded, self._inputs)
        self._waited, self._inputs = 0.0, []
        self._differentiated, self._searched = False, None
        return step

    def _used(self) -> int:
        """Samples since the last step."""
        samples = 0
        for way in self._passes:
            waiting = len(way.batches)
            samples += way.used()
            self._used_batches += waiting - len(way.batches)
        return samples

    def _was_evaluating(self) -> bool:
        """Whether what is held was an evaluation, now that no backward pass will follow it."""
        return bool(self._undecided or self._inferred) or self._evaluates and self.trained

    def _has_lone_pass(self) -> bool:
        """Whether a backward pass has just ended, in a program that has shown no optimizer yet."""
        return self._after == "pass" and self._updates.alone is not None and bool(self._inputs)

    def _add_alone(self, step: Step) -> None:
        self._updates.add_alone(step)
        if step.end - self._written >= TOGETHER:
            self._flush(step.end)

    def _until(self, at: float, phase: str) -> None:
        time = at - self._last
        if time <= 0:
            return
        if phase == WAITING and "checkpoint" in self._open:
            phase = "checkpoint"
        if self.stacks.unnamed:
            self.stacks.name(phase, self._held is not None)
        if self._held is not None:
            self._held.times[phase] += time
        else:
            if time < PAUSE:
                self._phases.short.times[phase] += time
            else:
                self._phases.add(phase, self._last, at)
            if phase == WAITING and self.trained:
                self._waited += time
        self._last = at

    def _leave(self, at: float, phase: str) -> None:
        self._until(at, self._open[-1] if self._open else OTHER)
        while phase in self._open and self._open.pop() != phase:
            pass  # was left by an exception

    def _hold(self, at: float, way: Pass) -> None:
        """Decides about what was held, now that this way through a loader goes on."""
        if way.trains:
            if way.idle:
                way.idle = False
                self._passes.append(way)
            if self._held is not None:
                self._settle(evaluated=True)
            return
        if way in self._undecided:
            return
        # Two loaders that are read side by side belong together; else one evaluation has ended.
        last = self._undecided[-1] if self._undecided else None
        if self._inferred > 1 or last and (len(last.batches) > 1
                                           or len(self._undecided) >= ACCUMULATED
                                           or way.gradients and not last.gradients):
            self._settle(evaluated=True)
        elif not (self._undecided or self.trained or way.batches and self._after == "call"):
            self._settle(evaluated=False)  # unless it prefetches during the first forward pass
        if self._held is None:
            self._held = spans.Spans(at)
        self._undecided.append(way)

    def _begin_training(self) -> None:
        """There is a backward pass: what was held led to it."""
        if any(way.batches for way in self._passes):  # These explain the pass.
            self._undecided = [way for way in self._undecided if way.gradients]
        in_flight = self._microbatches if self.steps.stage is None else self._inputs
        for way in self._undecided:
            self.loading.add_way(way, is_first=not self.trained)
            way.train(max(1, len(in_flight)) if self.in_microbatches else 1)
        if self._undecided and len(self._passes) > MOST_WAYS:  # as with next(iter(loader))
            for way in self._passes:
                way.idle = not way.batches
        # A way that is over has given its last batches to the step before, if a new one follows.
        self._passes = [way for way in self._passes if not (way.over or way.idle)
                        or way.batches and (self._inputs or not self._undecided)] + self._undecided
        if not self.trained:
            self._phases.end_short(self._last if self._held is None else self._held.begin)
            self.trained = self._phases.is_writing = True
        self._settle(evaluated=False)
        self._evaluates = False

    def _settle(self, evaluated: bool) -> None:
        held, self._held = self._held, None
        by_mode = not (self._undecided or self._is_named)
        for way in self._undecided if evaluated and self.trained else ():
            self.loading.add_evaluation(way)
        self._undecided, self._inferred, self._is_named = [], 0, False
        if held is None:
            return
        if evaluated and by_mode:
            evaluated, self._since_mode = self._since_mode > 1, 0
        self.stacks.settle(evaluated)
        if evaluated:
            if self._called >= held.begin:
                self._calls = []
            compiled = held.begin + held.times.get(COMPILATION, 0.0)
            if compiled > held.begin:
                self._phases.add(COMPILATION, held.begin, compiled)
            if self._last > compiled:
                self._phases.add(EVALUATION, compiled, self._last)
            return
        if self.trained:
            self._waited += held.times.get(WAITING, 0.0)
        begin = held.begin
        for phase, end in held:
            self._phases.add(phase, begin, end)
            begin = end

    def _flush(self, at: float) -> None:
        self._written = at
        self._phases.end_short(self._last if self._held is None else self._held.begin)
        if self.trained:  # Facts and earlier lines may be waiting too.
            self._write("".join(self._lines))
            self._lines.clear()
