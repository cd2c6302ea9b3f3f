"""The program's optimizer once more, for the weights of a server."""

from __future__ import annotations

import collections
import copy
import inspect
from typing import Any, Sequence

import torch

from parajoule.torch import optimizers
from parajoule.torch.copies import copied

_OF_PARAMETERS = ("params", "param_names")
_OF_GPUS = ("fused", "capturable")

# The state of each parameter, by its optimizer's number in optimizers.nested and by its own.
ParameterStates = dict[tuple[int, int], dict[str, Any]]


class ServerOptimizer:
    """Has a state of its own, and follows the original's settings, which schedulers change."""

    def __init__(self, original: Any, parameters: Sequence[torch.Tensor],
                 weights: Sequence[torch.Tensor]) -> None:
        self._original = original
        self._parameters = [torch.nn.Parameter(part) for part in weights]
        self._moved = parameters[0].device.type != "cpu"
        self._seen: list[dict[str, Any]] = [{} for _ in original.param_groups]
        self._ratios = (_ratios([group.get("initial_lr", 0) for group in original.param_groups])
                        or [1.0] * len(original.param_groups))
        twins: dict[int, Any] = dict(zip(map(id, parameters), self._parameters))
        known = dict(twins)
        for each in reversed(list(optimizers.nested(original))):  # the wrapped ones first
            _copy(each, twins, known)
        self._optimizer = optimizers.as_one([known[id(each)]
                                             for each in optimizers.members(original)])
        self._sparse = optimizers.sparse_only(self._optimizer)
        self._follow()

    def _follow(self) -> None:
        """Takes over only what has changed: some optimizers keep a state in their groups."""
        groups = [dict(group) for group in self._original.param_groups]  # the program goes on
        self._ratios = _ratios([group["lr"] for group in groups]) or self._ratios
        for own, seen, group in zip(self._optimizer.param_groups, self._seen, groups):
            for key, value in group.items():
                if key not in _OF_PARAMETERS and (key not in seen or seen[key] is not value):
                    seen[key] = value
                    off = self._moved and key in _OF_GPUS
                    own[key] = False if off else copied(value, to_host=True)

    def step(self, gradients: Sequence[torch.Tensor | None], rate: float,
             longest: float | None) -> None:
        """`rate` is the highest of all groups. Parameters without a gradient stay as they are."""
        self._follow()
        for group, ratio in zip(self._optimizer.param_groups, self._ratios):
            group["lr"] = rate * ratio
        for p, gradient in zip(self._parameters, gradients):
            sparse = id(p) in self._sparse
            p.grad = gradient.to_sparse(1) if sparse and gradient is not None else gradient
        if longest is not None:
            torch.nn.utils.clip_grad_norm_(self._parameters, longest)
        for each in optimizers.members(self._optimizer):
            optimizers.complete_momentum(each)
            each.step()

    def parameter_states(self) -> ParameterStates:
        """Not copied. A parameter that another server updates has none here."""
        return {(number, i): each.state[p]
                for number, each in enumerate(optimizers.nested(self._optimizer))
                for i, p in enumerate(self._parameters) if each.state.get(p)}

    def state_dict(self) -> Any:
        return copied(self._optimizer.state_dict(), to_host=True)

    def load_state_dict(self, state: Any) -> None:
        self._optimizer.load_state_dict(copied(state, to_host=True))


def _copy(original: Any, twins: dict[int, Any], known: dict[int, Any]) -> None:
    """Adds a copy of the optimizer to `known`, by its id, as copy.deepcopy does. A wrapper may
    share groups and state with the optimizer inside, and so do the copies."""
    known[id(original)] = own = object.__new__(type(original))
    groups = [known.setdefault(id(group), {"params": [twins[id(p)] for p in group["params"]
                                                      if id(p) in twins]})
              for group in original.param_groups]
    known.setdefault(id(original.param_groups), groups)
    known.setdefault(id(original.state), collections.defaultdict(dict, {
        twins[id(p)]: _in_type(copied(state, to_host=True), p.dtype, twins[id(p)].dtype)
        for p, state in original.state.items() if id(p) in twins}))
    for name, value in vars(original).items():
        if "hook" in name:  # the program's hooks expect its own thread and parameters
            if isinstance(value, dict):
                vars(own)[name] = collections.OrderedDict()
        elif name != "step":  # which a scheduler has wrapped
            vars(own)[name] = copy.deepcopy(value, known)


def _in_type(state: Any, old: torch.dtype, new: torch.dtype) -> Any:
    """A server has all weights in one type, and a parameter's moments must follow it."""
    for name, value in state.items() if isinstance(state, dict) else ():
        if name != "step" and isinstance(value, torch.Tensor) and value.dtype == old:
            state[name] = value.to(new)
    return state


def highest_rate(optimizer: Any) -> float:
    """What a rank tells the server. The first group may be frozen by a rate of 0."""
    return max(float(group["lr"]) for group in optimizer.param_groups)


def _ratios(rates: list[Any]) -> list[float] | None:
    """Of each to the highest; None if all are 0."""
    highest = max(map(float, rates))
    return [float(rate) / highest for rate in rates] if highest > 0 else None


def refusal(optimizer: Any) -> str | None:
    """Why it cannot be copied, in one line; None if it can."""
    for each in optimizers.nested(optimizer):
        kind = type(each).__name__
        if not isinstance(each, torch.optim.Optimizer):
            return f"{kind} is not a torch.optim.Optimizer"
        for name, value in vars(each).items():
            if name != "step" and inspect.isfunction(value) and any(
                    used is each for used in inspect.getclosurevars(value).nonlocals.values()):
                return f"{kind}.{name} is a function that refers to the original; make it a method"
    return None
