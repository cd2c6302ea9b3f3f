"""Backward passes: a Sampler counts them, and weighs the batches that a step accumulates."""

from __future__ import annotations

import contextlib
import weakref
from typing import Any, Callable, Iterator, Sequence

import torch
from torch.utils.hooks import unserializable_hook

from parajoule.torch.shares import Batch
from parajoule.torch.tracker import Tracker


class Passes:
    """Watches the parameters of all Methods that share a Sampler.

    A method gives a rank one weight for the whole step. But the rank's part in an epoch's last
    batch may differ from its part in the others, and is 0 for a filler. So where a step accumulates
    batches, that batch's gradient is scaled as it arrives. In a group, whose ranks' gradients are
    averaged within the pass, that of each batch is.
    """

    def __init__(self, tracker: Tracker) -> None:
        self.only_fillers = False  # the program gives the weights itself
        self.group: list[int] = []  # the sampler's ranks in this one's group, if there are groups
        self._tracker = tracker
        self._waiting: list[Any] = []  # the handles of hooks on FSDP modules
        self._methods: set[int] = set()
        self._watched: dict[int, tuple[torch.Tensor, Any]] = {}  # by id, with the hook's handle
        self._seen: set[int] = set()  # parameters, in the current pass
        self._factor = 1.0  # of the current pass
        self._first_scaled = False
        self._planned: list[list[Batch]] | None = None  # for the passes of a closure

    def __reduce__(self) -> tuple[Any, ...]:
        """A copy of a Sampler belongs to no Method."""
        return _detached, (self._tracker,)

    def watch(self, method: int, parameters: Sequence[torch.Tensor]) -> None:
        self._methods.add(method)
        for p in parameters:
            if p.requires_grad and id(p) not in self._watched:
                self._watched[id(p)] = p, p.register_hook(_hook(weakref.ref(self), id(p)))

    def watch_gathered(self, method: int, modules: Sequence[torch.nn.Module]) -> None:
        """FSDP2 computes gradients for parameters of its own, which these modules have only while
        they are called. It keeps them from the first call on."""
        own = weakref.ref(self)

        def called(module: torch.nn.Module, _: Any) -> None:
            passes = own()
            if passes is not None and module in waiting:
                waiting.discard(module)
                passes.watch(method, list(module.parameters()))

        waiting = weakref.WeakSet(modules)
        self._waiting += [each.register_forward_pre_hook(called) for each in modules]

    def stop(self, method: int) -> None:
        self._methods.discard(method)
        if not self._methods:
            for _, handle in self._watched.values():
                handle.remove()
            for handle in self._waiting:
                handle.remove()
            self._watched, self._waiting, self.group = {}, [], []
            self._tracker.detach()

    def begin_step(self) -> None:
        self._seen, self._first_scaled = set(), False

    def keep_first_batch(self) -> None:
        """Its gradient is being all-reduced, with its own weight, so it is not scaled later."""
        self._first_scaled = True

    @contextlib.contextmanager
    def planned(self, batches: list[list[Batch]]) -> Iterator[None]:
        """For a closure, whose passes come after the step has been counted."""
        self._planned, self._seen = batches, set()
        try:
            yield
        finally:
            self._planned = None
            self.begin_step()

    def arrived(self, parameter: int, gradient: torch.Tensor) -> torch.Tensor | None:
        """A new pass has begun if a parameter comes again, or if the loop has a new batch."""
        seen = self._seen
        if parameter in seen or not seen or (self._tracker.served and self._planned is None):
            seen.clear()
            self._begin_pass()
        seen.add(parameter)
        return None if self._factor == 1 or gradient is None else gradient * self._factor

    def _begin_pass(self) -> None:
        planned = self._planned
        if planned is None:
            batches = self._tracker.backward()
        else:
            batches = planned.pop(0) if len(planned) > 1 else planned[0]
        if self.group and batches:
            self._factor = self._tracker.shares.weight_within(self.group, batches[-1])
            return
        self._factor = self._weight(batches[-1]) if len(batches) > 1 else 1.0
        if len(batches) > 1 and not self._first_scaled:
            self._first_scaled, factor = True, self._weight(batches[0])
            for p, _ in self._watched.values() if factor != 1 else ():
                if p.grad is not None:
                    p.grad.data.mul_(factor)  # through data, or it would count as the program's

    def _weight(self, batch: Batch) -> float:
        return float(batch.own > 0) if self.only_fillers else self._tracker.shares.weight(batch)


def _detached(tracker: Tracker) -> Passes:
    if tracker.counts_steps:
        tracker.detach()
    return Passes(tracker)


def _hook(own: Callable[[], Passes | None], parameter: int) -> Any:
    def hook(gradient: torch.Tensor) -> torch.Tensor | None:
        passes = own()
        return None if passes is None else passes.arrived(parameter, gradient)

    return unserializable_hook(hook)
