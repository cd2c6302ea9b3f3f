"""The optimizer's step on the vectors that a method chooses."""

from __future__ import annotations

import contextlib
import functools
import types
from typing import Any, Callable, Iterator, NamedTuple

import torch

from parajoule.torch import library
from parajoule.torch.replica import Replica

_OWN = "parajoule_own_step"  # of an optimizer: where a step that was taken over keeps it


class _Cut(NamedTuple):
    """A parameter of which only the elements begin ... end - 1 are moved."""

    parameter: torch.nn.Parameter
    begin: int
    end: int


class _Still:
    """Stands for an optimizer where it must not move anything yet."""

    def __init__(self, optimizer: Any) -> None:
        self.param_groups, self.would_move = optimizer.param_groups, False

    def step(self) -> None:
        self.would_move = True


class Updates:
    """Points the parameters to these vectors while the optimizer looks at them."""

    def __init__(self, replica: Replica, optimizer: Any, scaler: Any) -> None:
        self.before: list[Callable[[], Any]] = []
        self.longest: float | None = None  # norm of what is applied
        self.applies = False  # the optimizer is stepped by the method
        self._replica, self._model, self._optimizer = replica, replica.model, optimizer
        self._scaler = scaler if scaler is not None and scaler.is_enabled() else None
        self._own_step: Callable[..., Any] | None = None  # of the optimizer, if it is taken over
        self._scale: float | None = None  # of the loss, in this step
        self._clipped = 0  # the vector of which parts have been applied, in this step
        self._moves = True  # whether they are: no scale of the loss made them overflow
        self._state: Any = None  # of the optimizer, which makes a new one when it loads
        if hasattr(optimizer.step, _OWN):  # a method that was interrupted has not given it back
            optimizer.step = getattr(optimizer.step, _OWN)
        if self._scaler is not None:  # has no scale before, and this rank may begin without a batch
            self._scaler.scale(torch.zeros((), device=replica.model.device))

    def take_over(self, step: Callable[..., Any]) -> None:
        """`step` is called in place of the optimizer's own, which `apply` still uses."""
        if self._own_step is not None:
            return
        own = self._optimizer.step

        @functools.wraps(own)  # schedulers leave marks there
        def instead(_: Any, closure: Any = None) -> Any:
            return step(closure)

        setattr(instead, _OWN, own)
        self._own_step = own
        self._optimizer.step = types.MethodType(instead, self._optimizer)

    def give_back(self) -> None:
        if self._own_step is not None:
            self._optimizer.step, self._own_step = self._own_step, None

    @contextlib.contextmanager
    def _free(self) -> Iterator[None]:
        """In it the optimizer has its own step."""
        taken = self._optimizer.step
        if self._own_step is not None:
            self._optimizer.step = self._own_step
        self.applies = True
        try:
            yield
        finally:
            self.applies = False
            if self._own_step is not None:
                self._optimizer.step = taken

    def unscale(self, gradients: list[torch.Tensor]) -> None:
        """Takes out the scale of the loss before the method sees a gradient: it may apply it when
        the scale is another. What has overflowed stays infinite, through all sums."""
        if self._scaler is not None:
            if self._scale is None:
                self._scale = self._scaler.get_scale()  # for which the host waits for a GPU
            for gradient in gradients:
                gradient.mul_(1 / self._scale)

    def count_step(self) -> None:
        """Where a server has made it: schedulers warn of an optimizer that has made none."""
        self._optimizer._opt_called = True
        if hasattr(self._optimizer, "_step_count"):  # before PyTorch 2.4
            self._optimizer._step_count += 1

    def begin(self) -> None:
        self._clipped, self._scale = 0, None

    def _align_state(self) -> None:
        """Parameters are contiguous in a method's vector. A state from before may be channels_last,
        and fused optimizers would pair the wrong elements."""
        state = getattr(self._optimizer, "state", None)
        if state is None or state is self._state:
            return
        self._state = state
        for p in self._model.parameters:
            for name, value in state.get(p, {}).items():
                if _is_like(value, p) and not value.is_sparse:
                    state[p][name] = value.contiguous()

    def apply(self, request: library.Request) -> None:
        self._align_state()
        with self._replica.updating(request) as (weights, gradients):
            self._apply(request, weights, gradients)

    def _apply(self, request: library.Request, weights: list[torch.Tensor] | None,
               gradients: list[torch.Tensor]) -> None:
        parameters, ends = self._model.parameters, self._replica.ends
        own_weights = [p.data for p in parameters] if weights else []
        own_gradients = [p.grad for p in parameters]
        begin, end = request.begin, request.end
        try:
            for i, p in enumerate(parameters):
                if weights:
                    p.data = weights[i]
                inside = ends[i] < end and begin < ends[i + 1]
                p.grad = gradients[i] if inside and p.requires_grad else None
            with self._free():
                if (begin, end) == (0, ends[-1]):
                    self._move()
                else:
                    self._move_part(request)
        finally:
            for p, data in zip(parameters, own_weights):
                p.data = data
            for p, gradient in zip(parameters, own_gradients):
                p.grad = gradient

    def _move(self) -> None:
        if self._scaler is not None:
            scale = self._scaler.get_scale()
            for p in self._model.parameters:
                if p.grad is not None:
                    p.grad.mul_(scale)
            self._scaler.unscale_(self._optimizer)
        for function in self.before:
            function()
        if self.longest is not None:
            torch.nn.utils.clip_grad_norm_(self._model.parameters, self.longest)
        if self._scaler is None:
            self._optimizer.step()
        else:
            self._scaler.step(self._optimizer)
            self._scaler.update()

    def _move_part(self, request: library.Request) -> None:
        """The optimizer moves whole parameters: what it must not move is put back."""
        if self._clipped != request.gradients:
            self._moves = self._prepare(self._replica.parts(request.gradients))
            self._clipped = request.gradients
        if not self._moves:
            return
        kept = [_Kept(self._optimizer, cut) for cut in self._cuts(request)]
        self._optimizer.step()
        for each in kept:
            each.put_back()

    def _prepare(self, gradients: list[torch.Tensor]) -> bool:
        """Does once, for all parts, what an update does besides moving: the method has left zeros
        where it applies nothing. Returns whether the parts are to be moved."""
        parameters, optimizer = self._model.parameters, self._optimizer
        of_part = [p.grad for p in parameters]
        for p, gradient in zip(parameters, gradients):
            p.grad = gradient if p.requires_grad else None
        self._optimizer = still = _Still(optimizer)
        try:
            self._move()
            for p, gradient in zip(parameters, gradients):
                if p.grad is None:
                    gradient.zero_()
                elif p.grad is not gradient:  # the program made a new one
                    gradient.copy_(p.grad)
        finally:
            self._optimizer = optimizer
            for p, gradient in zip(parameters, of_part):
                p.grad = gradient
        return still.would_move

    def _cuts(self, request: library.Request) -> list[_Cut]:
        cuts = []
        ends = self._replica.ends
        for p, begin, end in zip(self._model.parameters, ends, ends[1:]):
            first, last = max(begin, request.begin), min(end, request.end)
            if first < last and (first, last) != (begin, end):
                cuts.append(_Cut(p, first - begin, last - begin))
        return cuts


class _Kept:
    """A parameter and the optimizer's state for it, before the update."""

    def __init__(self, optimizer: Any, cut: _Cut) -> None:
        self._cut, self._state = cut, optimizer.state[cut.parameter]
        self._weights = cut.parameter.detach().clone()
        self._tensors = {name: value.clone() for name, value in self._state.items()
                         if _is_like(value, cut.parameter)}

    def put_back(self) -> None:
        self._put_back(self._cut.parameter.data, self._weights)
        for name, value in self._state.items():
            if _is_like(value, self._cut.parameter):
                self._put_back(value, self._tensors.get(name, torch.zeros_like(value)))

    def _put_back(self, now: torch.Tensor, before: torch.Tensor) -> None:
        now, before = now.view(-1), before.view(-1)
        now[:self._cut.begin] = before[:self._cut.begin]
        now[self._cut.end:] = before[self._cut.end:]


def _is_like(value: Any, parameter: torch.nn.Parameter) -> bool:
    return isinstance(value, torch.Tensor) and value.shape == parameter.shape
