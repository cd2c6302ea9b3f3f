"""The optimizers and schedulers of a program."""

from __future__ import annotations

from typing import Any

import torch
from torch import optim

from differential.features import Program
from differential.model import Network

RATE = 0.05
EPSILON = 1e-3  # the usual one would magnify the rounding of a gradient that is nearly zero


class Lookahead(optim.Optimizer):
    """Wraps an optimizer as the usual packages do: in `.optimizer`, with the same groups."""

    def __init__(self, inner: optim.Optimizer) -> None:
        super().__init__(inner.param_groups, inner.defaults)
        self.optimizer = inner

    @torch.no_grad()
    def step(self, closure=None):
        self.optimizer.step()
        for p in (p for group in self.param_groups for p in group["params"] if p.grad is not None):
            state = self.state[p]
            state.setdefault("slow", p.detach().clone())
            state["count"] = state.get("count", 0) + 1
            if state["count"] % 2 == 0:
                p.copy_(state["slow"].lerp_(p, 0.5))

    def state_dict(self):
        return {**super().state_dict(), "inner": self.optimizer.state_dict()}

    def load_state_dict(self, state):
        super().load_state_dict({key: state[key] for key in ("state", "param_groups")})
        self.optimizer.load_state_dict(state["inner"])
        self.param_groups = self.optimizer.param_groups


class Rebinding(optim.Optimizer):
    """SGD that gives each parameter new memory, as many hand-written optimizers do."""

    def __init__(self, parameters: Any, lr: float) -> None:
        super().__init__(parameters, {"lr": lr})

    def step(self, closure=None):
        for group in self.param_groups:
            for p in group["params"]:
                if p.grad is not None:
                    p.data = p.data - group["lr"] * p.grad


def _first(program: Program, parameters: list[Any]) -> optim.Optimizer:
    groups = [{"params": parameters}]
    if program.has("two_groups"):
        groups = [{"params": parameters[::2]}, {"params": parameters[1::2], "lr": RATE / 4}]
    options: dict[str, Any] = {name: True for name in ("foreach", "fused") if program.has(name)}
    if program.has("rebinding"):
        return Rebinding(groups, RATE)
    if program.has("adamw"):
        return optim.AdamW(groups, RATE, eps=EPSILON, weight_decay=0.1, **options)
    if program.has("adagrad"):
        return optim.Adagrad(groups, RATE, eps=EPSILON, **options)
    if program.has("momentum"):  # PyTorch has no weight decay for sparse gradients
        options.update(momentum=0.9, weight_decay=0 if program.has("sparse_embedding") else 0.1)
    return optim.SGD(groups, RATE, **options)


def trained(model: Network) -> dict[str, torch.nn.Parameter]:
    """The parameters that the optimizers hold, frozen ones too."""
    return {name: p for name, p in model.named_parameters() if "partial_optimizer" not in name}


def optimizers(program: Program, model: Network) -> list[optim.Optimizer]:
    left = trained(model)
    others: list[optim.Optimizer] = []
    if program.has("sparse_adam"):
        table = left.pop("blocks.sparse_embedding.weight")
        others.append(optim.SparseAdam([table], RATE, eps=EPSILON))
    if program.has("two_optimizers"):
        biases = [left.pop("first.bias"), left.pop("last.bias")]
        others.append(optim.Adam(biases, RATE / 2, eps=EPSILON))
    first = _first(program, list(left.values()))
    return [Lookahead(first) if program.has("lookahead") else first, *others]


def schedulers(program: Program, of: list[optim.Optimizer]) -> list[Any]:
    if program.has("step_schedule"):
        return [optim.lr_scheduler.StepLR(each, 2, 0.4) for each in of]
    if program.has("cosine_schedule"):
        return [optim.lr_scheduler.CosineAnnealingLR(each, 7) for each in of]
    return []
