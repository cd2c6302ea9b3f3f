"""A scale of the loss: PyTorch's own, or its rule written out where that is only for GPUs."""

from __future__ import annotations

from typing import Any

import torch

FIRST, STEPS = 2.0**127, 2  # overflows at first, and grows again after so many steps


class Scaler:
    """As PyTorch documents torch.amp.GradScaler, of one optimizer."""

    def __init__(self, first: float = FIRST) -> None:
        self._scale, self._good, self._finite = first, 0, True
        self._unscaled = self._used = False

    def is_enabled(self) -> bool:
        return True

    def get_scale(self) -> float:
        return self._scale

    def scale(self, loss: torch.Tensor) -> torch.Tensor:
        self._used = True
        return loss * self._scale

    def unscale_(self, optimizer: torch.optim.Optimizer) -> None:
        assert self._used, "no loss has been scaled"
        assert not self._unscaled, "once between two updates"
        gradients = [p.grad for group in optimizer.param_groups for p in group["params"]
                     if p.grad is not None]
        for gradient in gradients:
            gradient.mul_(1 / self._scale)
        self._finite = all(bool(gradient.isfinite().all()) for gradient in gradients)
        self._unscaled = True

    def step(self, optimizer: torch.optim.Optimizer) -> None:
        if not self._unscaled:
            self.unscale_(optimizer)
        if self._finite:
            optimizer.step()

    def update(self) -> None:
        assert self._unscaled, "no inf checks were recorded prior to update"
        self._good = self._good + 1 if self._finite else 0
        if not self._finite:
            self._scale /= 2
        elif self._good == STEPS:
            self._scale, self._good = 2 * self._scale, 0
        self._unscaled = False

    def state_dict(self) -> dict[str, Any]:
        return {"scale": self._scale, "good": self._good}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        self._scale, self._good = state["scale"], state["good"]


def scaler(first: float = FIRST) -> Any:
    if hasattr(torch, "amp") and hasattr(torch.amp, "GradScaler"):  # from PyTorch 2.3 on
        return torch.amp.GradScaler("cpu", init_scale=first, growth_interval=STEPS)
    return Scaler(first)
