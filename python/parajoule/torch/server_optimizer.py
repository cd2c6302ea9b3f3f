"""The program's optimizer once more, for the weights of a server."""

from __future__ import annotations

import collections
import copy
import inspect
from typing import Any, Sequence

import torch

from parajoule.torch.copies import copied

_OF_PARAMETERS = ("params", "param_names")
_OF_GPUS = ("fused", "capturable")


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
        self._optimizer = own = object.__new__(type(original))
        own.param_groups = [{"params": [twins[id(p)] for p in group["params"] if id(p) in twins]}
                            for group in original.param_groups]
        own.state = collections.defaultdict(dict, {
            twins[id(p)]: copied(state, to_host=True)
            for p, state in original.state.items() if id(p) in twins})
        known = {**twins, id(original): own, id(original.param_groups): own.param_groups,
                 id(original.state): own.state}
        for name, value in vars(original).items():
            if "hook" in name:  # the program's hooks expect its own thread and parameters
                if isinstance(value, dict):
                    setattr(own, name, collections.OrderedDict())
            elif name != "step":  # which a scheduler has wrapped
                setattr(own, name, copy.deepcopy(value, known))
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
            p.grad = gradient
        if longest is not None:
            torch.nn.utils.clip_grad_norm_(self._parameters, longest)
        self._optimizer.step()

    def state_dict(self) -> Any:
        return copied(self._optimizer.state_dict(), to_host=True)

    def load_state_dict(self, state: Any) -> None:
        self._optimizer.load_state_dict(copied(state, to_host=True))


def highest_rate(optimizer: Any) -> float:
    """What a rank tells the server. The first group may be frozen by a rate of 0."""
    return max(float(group["lr"]) for group in optimizer.param_groups)


def _ratios(rates: list[Any]) -> list[float] | None:
    """Of each to the highest; None if all are 0."""
    highest = max(map(float, rates))
    return [float(rate) / highest for rate in rates] if highest > 0 else None


def refusal(optimizer: Any) -> str | None:
    """Why it cannot be copied, in one line; None if it can."""
    kind = type(optimizer).__name__
    if not isinstance(optimizer, torch.optim.Optimizer):
        return f"{kind} is not a torch.optim.Optimizer"
    for name, value in vars(optimizer).items():
        if name != "step" and inspect.isfunction(value) and any(
                each is optimizer for each in inspect.getclosurevars(value).nonlocals.values()):
            return f"{kind}.{name} is a function that refers to the original; make it a method"
    return None
