"""Which updates form one step, in a program that may have several optimizers, or none."""

from __future__ import annotations

from typing import Callable

from .steps import Step, Steps

ACCUMULATED = 1000  # backward passes after which no optimizer is expected any more
# A program that has made no optimizer gets fewer, so that a kill does not lose its steps.
SET_UP_PASSES, SET_UP_SECONDS = 8, 3.0
NO_OPTIMIZER = "no optimizer step was seen, so each backward pass counts as a step"


class Updates:
    def __init__(self, steps: Steps, has_optimizer: Callable[[], bool]) -> None:
        self.batches = 0  # since the last step
        self.went_on = False  # since the last update, in a way that needs no backward pass
        # Passes with no update between them. They are steps if none ever comes, as in a program
        # that changes the weights without an optimizer; None: one came.
        self.alone: list[Step] | None = []
        self._expects_optimizer = True
        self._steps, self._has_optimizer = steps, has_optimizer
        self._step: Step | None = None  # the last one, which another update may extend
        self._published: Step | None = None  # that step as it was written, if it was
        self._updated: set[int] = set()  # optimizers, in this step
        self._earlier: set[int] = set()  # the same of the step before
        # A new optimizer that also begins the next step has replaced the others, and then the last
        # step was these two.
        self._apart: dict[int, list[Step]] = {}

    def add(self, step: Step, optimizer: int) -> bool:
        """Returns whether the update makes a new step. Another optimizer's update without a new
        batch belongs to the same step. So does a second one with nothing before it: ZeRO updates
        each group of parameters by itself."""
        again = optimizer in self._updated and (bool(step.passes) or self.went_on)
        self.went_on = False
        if self._step is None or self.batches or again:
            if self._step is not None:
                ended = self._apart.get(optimizer, [self._step])
                if self._published is not None:
                    step.waited += ended.pop(0).waited - self._published.waited
                    self._published = None
                for each in ended:
                    self._steps.write(each)
            self._earlier = {*self._apart} if optimizer in self._apart else self._updated
            self._updated, self._apart = {optimizer}, {}
            self.batches, self._step = 0, step
            return True
        last = self._step
        if step.passes and self._earlier and optimizer not in self._earlier:
            self._apart[optimizer] = [last, step]
        self._step = Step(step.end, last.waited + step.waited, last.loaded, last.passes)
        self._step.most_loaded = last.most_loaded
        self._updated.add(optimizer)
        return False

    def add_alone(self, step: Step) -> None:
        assert self.alone is not None
        self.alone.append(step)
        if not self._expects_optimizer or len(self.alone) >= ACCUMULATED or (
                len(self.alone) >= SET_UP_PASSES and step.end - self.alone[0].end >= SET_UP_SECONDS
                and not self._has_optimizer()):
            self._write_alone()

    def include_alone(self, step: Step) -> bool:
        """The first update shows that the passes before it were accumulated. Returns whether."""
        alone, self.alone = self.alone, None
        if alone:
            step.include(alone)
        return bool(alone)

    def unwritten(self) -> Step | None:
        return self._step if self._published is None else None

    def publish(self) -> None:
        """A step is taken as finished once the next batch is there, or all optimizers of the step
        before have updated. An update that still follows does not count as another step."""
        step = self.unwritten()
        if step is not None and (self.batches or self._updated >= self._earlier):
            self._published = next(iter(self._apart.values()), [step])[0]
            self._steps.write(self._published)

    def finish(self) -> None:
        self._write_alone()
        self.alone = None
        step, self._step = self.unwritten(), None
        if step is not None:
            self._steps.write(step)

    def _write_alone(self) -> None:
        if self.alone:
            self._expects_optimizer = False
            self._steps.warn(NO_OPTIMIZER)
            for step in self.alone:
                self._steps.write(step)
            self.alone.clear()
