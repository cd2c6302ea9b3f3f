"""Deep copies of states with tensors, also of devices that copy.deepcopy does not know."""

from __future__ import annotations

import copy
import numbers
from typing import Any, Callable, cast

import torch


def copied(state: Any, to_host: bool = False) -> Any:
    """Tensors stay on their device; with `to_host` they become contiguous tensors on the CPU."""
    if to_host:
        return _mapped(state, lambda tensor: tensor.to(
            "cpu", memory_format=torch.contiguous_format, copy=True))
    return _mapped(state, lambda tensor: tensor.clone())


def on_host(state: Any) -> Any:
    """A copy on the CPU, made tensor by tensor. Memory formats are kept, as a fused optimizer needs
    its state in the format of the parameters."""
    return _mapped(state, lambda tensor: tensor.to("meta" if tensor.is_meta else "cpu", copy=True))


def _mapped(state: Any, change: Callable[[torch.Tensor], torch.Tensor]) -> Any:
    if isinstance(state, torch.Tensor):
        return change(state.detach())
    if isinstance(state, dict):
        made = copy.copy(state)
        for name, value in state.items():
            made[name] = _mapped(value, change)
        return made
    if type(state) in (list, tuple):
        return type(state)(_mapped(value, change) for value in state)
    if type(state).__module__ == "numpy" and isinstance(state, numbers.Real):
        return cast(Any, state).item()  # such as a rate; torch.load(weights_only=True) refuses it
    return copy.deepcopy(state)
