"""What a rank's gradients would be if no backward pass had all-reduced them."""

from __future__ import annotations

import functools
from typing import Sequence

import torch
from torch.utils.hooks import unserializable_hook


class OwnGradients:
    """Copies on the host, for the first step: only there does the program show whether it gives
    `samples`, by which each rank's own gradient is then weighted."""

    def __init__(self, parameters: Sequence[torch.Tensor]) -> None:
        self._parameters = parameters
        self._own: dict[int, torch.Tensor] = {}
        self._incoming: dict[int, torch.Tensor] = {}  # of the current pass alone
        self._hooks: list[torch.utils.hooks.RemovableHandle] = []

    def before_all_reduce(self) -> None:
        """Until the first all-reduce, the parameters have their own gradients."""
        if self._hooks:
            return
        self._own = {i: _on_host(p.grad) for i, p in enumerate(self._parameters)
                     if p.grad is not None}
        self._hooks = [p.register_hook(unserializable_hook(
            functools.partial(_note, self._incoming, i)))
            for i, p in enumerate(self._parameters) if p.requires_grad]

    def accumulated(self, i: int) -> None:
        """Called when a backward pass has added to this parameter's gradient."""
        incoming, whole = self._incoming.pop(i, None), self._parameters[i].grad
        if incoming is None or whole is None:
            return
        was_zeroed = torch.equal(incoming, _on_host(whole))
        self._own[i] = incoming if was_zeroed or i not in self._own else self._own[i] + incoming

    def restore(self) -> None:
        for i, p in enumerate(self._parameters):
            own = self._own.get(i)
            if own is None or p.grad is None:
                p.grad = None
            else:
                p.grad = own.to(p.device).to_sparse(1) if p.grad.is_sparse else p.grad.copy_(own)

    def stop(self) -> None:
        for hook in self._hooks:
            hook.remove()


def _note(incoming: dict[int, torch.Tensor], i: int, gradient: torch.Tensor | None) -> None:
    if gradient is not None:
        incoming[i] = _on_host(gradient)


def _on_host(gradient: torch.Tensor) -> torch.Tensor:
    copy = gradient.detach().to("cpu", copy=True)
    return copy.to_dense() if copy.is_sparse else copy
