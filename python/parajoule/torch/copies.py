"""Deep copies of states with tensors, also of devices that copy.deepcopy does not know."""

from __future__ import annotations

import copy
from typing import Any

import torch


def copied(state: Any, to_host: bool = False) -> Any:
    """Tensors stay on their device; with `to_host` they become contiguous tensors on the CPU."""
    if isinstance(state, torch.Tensor):
        if to_host:
            return state.detach().to("cpu", memory_format=torch.contiguous_format, copy=True)
        return state.detach().clone()
    if type(state) is dict:
        return {name: copied(value, to_host) for name, value in state.items()}
    if type(state) in (list, tuple):
        return type(state)(copied(value, to_host) for value in state)
    return copy.deepcopy(state)
