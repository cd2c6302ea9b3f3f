"""All-reduces gradients within `backward()`, as DistributedDataParallel does."""

from __future__ import annotations

import math
from typing import Any, Callable

import torch

from parajoule.torch import ddp, library
from parajoule.torch.buffers import SharedBuffers
from parajoule.torch.meetings import Meetings
from parajoule.torch.own_gradients import OwnGradients
from parajoule.torch.ranks import Ranks
from parajoule.torch.samples import Samples
from parajoule.torch.training import INTERRUPTED, Training

_OWN = "gradients were changed between backward() and method.step(), but they are this rank's own, "
_WITH_SAMPLES = (_OWN + "because only the step is told their samples; change them in a closure, "
                 "method.step(closure, samples=...), or use method.clip()")
_NOT_ALL_REDUCED = (_OWN + "because the step's last pass did not all-reduce them; call the "
                    "DistributedDataParallel wrapper outside of no_sync(), make as many passes as "
                    "`passes` says, or use method.clip()")


class Reducer:
    """Takes the steps of a method that applies the exact mean of the gradients.

    An all-reduce replaces `grad` by its mean over the ranks. A mean that is averaged again stays as
    it is, so any pass may end with one, and the step makes one only if a gradient still needs it.
    A program that gives `samples` to the step says only there how to weight its gradients, so its
    passes all-reduce nothing.

    All ranks must make the same all-reduces. Where they may differ, each is *announced*, and a rank
    that has come to its step takes part in those of the others.
    """

    def __init__(self, ranks: Ranks, training: Training, samples: Samples, wrappers: ddp.Wrappers,
                 buffers: SharedBuffers, meetings: Meetings, passes: int) -> None:
        self._meetings = meetings
        self._ranks, self._training, self._samples = ranks, training, samples
        self._wrappers, self._buffers, self._passes_per_step = wrappers, buffers, passes
        self._gradients, self._model = training.gradients, training.replica.model
        self._own = OwnGradients(self._model.parameters) if ranks.count > 1 else None
        self._gradients.own = self._own
        self._is_first = True  # It is not yet known whether steps get `samples`.
        self._announces = True
        self._overlaps = False  # An all-reduce may begin before the pass has ended.
        self._arrivals = [1] * len(self._model.parameters)  # of each gradient in one pass, at most
        self._is_in_pass = False  # One has begun, and has not ended or has failed.
        self._pass_reduces = self._step_reduces = False
        self._closure: library.Progress | None = None  # the step whose closure is running
        self._passes = self._all_reduces = 0  # since the last step
        self._has_own = False  # A pass has added to the gradients since the last all-reduce.
        self._is_too_late = False  # This rank skips a step whose gradients it has all-reduced.
        self._last_step = (0, False)  # its all-reduces in passes, and whether it made one itself
        self._gradients.listen(self._begin_pass, self._end_pass, self._hand_over)

    # Within a backward pass.

    def _begin_pass(self) -> None:
        self._drop_failed_pass()
        self._is_in_pass = True
        self._pass_reduces, self._has_own = self._is_due(), True
        if self._pass_reduces:
            overlaps = self._overlaps or (self._is_first and self._closure is not None)
            self._gradients.begin_pass(self._arrivals if overlaps
                                       else [math.inf] * len(self._arrivals))

    def _drop_failed_pass(self) -> None:
        """The program may catch a pass's error, unless the all-reduce had begun; then it needs a
        new method."""
        if self._is_in_pass and self._training.is_reducing and not self._gradients.is_superseded:
            raise RuntimeError(INTERRUPTED)
        if self._pass_reduces:
            self._gradients.end_pass()
        self._is_in_pass = self._pass_reduces = False

    def _is_due(self) -> bool:
        """Counts a pass, and returns whether it all-reduces."""
        if self._gradients.is_superseded or _is_capturing(self._model.device):
            return False
        if self._closure is not None:
            if self._passes_per_step == 1 and (self._gradients.no_sync or self._wrappers.no_sync):
                return False
            self._passes += 1
            if self._passes > self._passes_per_step:
                raise RuntimeError(
                    f"backward pass {self._passes} of one closure, but its gradients are already "
                    f"all-reduced; tell Method how many passes a step has: passes={self._passes}")
            return self._passes == self._passes_per_step
        if self._training.barred or self._samples.are_given:
            return False
        self._passes += 1
        return (self._passes % self._passes_per_step == 0 and not self._gradients.no_sync
                and self._wrappers.would_all_reduce())

    def _hand_over(self, numbers: list[int]) -> None:
        if not self._training.is_reducing:
            self._begin_all_reduce_of_pass()
        self._training.hand_over(numbers)

    def _end_pass(self) -> None:
        self._is_in_pass = False
        if not self._pass_reduces:
            return
        self._pass_reduces = False
        if self._is_first:
            self._arrivals = list(map(max, self._arrivals, self._gradients.arrivals))
        left = self._gradients.end_pass()
        if not self._training.is_reducing:
            self._begin_all_reduce_of_pass()
        self._end_all_reduce(left)
        self._meetings.end_pass()

    def _begin_all_reduce_of_pass(self) -> None:
        if self._closure is not None:
            self._training.begin_all_reduce(self._closure)
            return
        self._meetings.begin_pass()
        if self._announces:
            self._count_ranks(in_pass=True)
        self._begin_early_all_reduce(self._samples.of_pass())

    def _begin_early_all_reduce(self, weights: library.Progress) -> None:
        """Begins one before the step, which may still give other weights."""
        if self._own is not None:
            self._own.before_all_reduce()
        self._training.begin_all_reduce(weights)

    def _end_all_reduce(self, left: list[int] | None = None) -> None:
        self._training.end_all_reduce(left)
        self._gradients.all_reduced(keeps_watching=self._is_first)
        self._buffers.share(self._is_first)
        self._wrappers.end_all_reduce()
        self._all_reduces, self._has_own = self._all_reduces + 1, False

    def _count_ranks(self, in_pass: bool) -> tuple[int, int]:
        """How many are in a pass that all-reduces, and how many need an all-reduce in their step."""
        counts = torch.tensor([in_pass, self._step_reduces], dtype=torch.int64, device="cpu")
        self._ranks.sum(counts)
        return int(counts[0]), int(counts[1])

    # Within the method's step.

    def meet(self, skips: bool, has_closure: bool) -> None:
        """Begins a step, before it communicates anything else. `skips`: this rank has no batch."""
        self._drop_failed_pass()
        self._is_too_late = skips and self._all_reduces > 0 and self._ranks.count > 1
        self._step_reduces = not skips and (has_closure or self._has_own or not self._all_reduces)
        if self._announces:
            in_pass, need_one = self._count_ranks(in_pass=False)
            while in_pass:
                self._take_part(skips)
                self._step_reduces = has_closure and not skips
                in_pass, need_one = self._count_ranks(in_pass=False)
            self._step_reduces = need_one > 0 or not self._all_reduces
        elif skips and not self._all_reduces:
            in_passes, self._step_reduces = self._last_step
            for _ in range(in_passes):
                self._take_part(skips)

    def _take_part(self, skips: bool) -> None:
        """Joins the all-reduce of a pass that only other ranks make."""
        self._begin_early_all_reduce(self._samples.of_other_pass(skips and not self._all_reduces))
        self._end_all_reduce()

    def step(self, progress: library.Progress, closure: Callable[[], Any] | None) -> Any:
        """Ends the step that `meet` has begun. Returns the loss of the closure."""
        are_weighted = bool(self._samples.are_given)
        if self._is_too_late and not are_weighted:
            raise RuntimeError("samples is 0, but backward() has already all-reduced this rank's "
                               "gradients; leave out the backward pass of a batch that you drop")
        changed = self._gradients.changed() and closure is None
        if are_weighted and self._all_reduces and self._own is not None:
            self._own.restore()
            self._all_reduces, self._has_own, self._step_reduces = 0, True, True
        in_passes, loss = self._all_reduces, None
        if closure is not None:
            loss = self._run(closure, progress)
            changed = self._gradients.changed()
        self._training.updates.begin_step(changed, are_means=not self._has_own)
        if changed and self._has_own and progress.samples and self._ranks.count > 1:
            raise RuntimeError(_WITH_SAMPLES if are_weighted and closure is None
                               else _NOT_ALL_REDUCED)
        if self._has_own or (self._step_reduces and self._all_reduces == in_passes):
            self._training.begin_all_reduce(progress)
            self._training.require_gradients()
            self._end_all_reduce()
            # What the program does to the gradients from now on belongs to the next step.
            self._gradients.all_reduced(keeps_watching=False)
        self._training.update()
        self._end_step(in_passes)
        return loss

    def _run(self, closure: Callable[[], Any], progress: library.Progress) -> Any:
        self._closure, self._passes, self._training.barred = progress, 0, INTERRUPTED
        try:
            loss = closure()
        finally:
            self._closure = None
        self._drop_failed_pass()
        self._training.barred = ""
        self._training.replica.settle()
        return loss

    def _end_step(self, in_passes: int) -> None:
        """With several all-reduces in a step, their number may vary, and so they are announced. A
        Sampler lets any rank skip a step, and that rank must learn how many the others make."""
        has_several = in_passes > 1 and (self._is_first or self._samples.has_sampler)
        if self._is_first and self._samples.are_given is not None:
            self._is_first = self._announces = False
            self._overlaps = not ddp.is_all_reduced(self._model.module)
            self._forget_own()
        self._announces |= has_several
        self._last_step = in_passes, self._step_reduces
        self._passes = self._all_reduces = 0
        self._step_reduces = False
        self._wrappers.end_step()

    def _forget_own(self) -> None:
        if self._own is not None:
            self._own.stop()
        self._own = self._gradients.own = None

    def stop(self) -> None:
        self._forget_own()
        self._gradients.stop()


def _is_capturing(device: torch.device) -> bool:
    """No hook runs when a CUDA graph is replayed, so the step all-reduces its gradients."""
    return device.type == "cuda" and bool(torch.cuda.is_current_stream_capturing())
