"""Unusual models, wrappers and loops train as one process does on the batches of all ranks."""

from __future__ import annotations

import functools
import unittest
from collections.abc import Callable
from typing import Any, NamedTuple

import ranks
import stages
import torch
from parajoule.torch import Method, gradients
from torch import nn
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import DataLoader

RANKS, STEPS = 3, 4
gradients.HANDED_ON = 10  # so that sums overlap the backward pass of so small a model


class Odd(nn.Module):
    """Has parameters without elements and without dimensions, a transposed one, and a layer that
    only some ranks use."""

    def __init__(self) -> None:
        super().__init__()
        torch.manual_seed(1)
        self.first, self.some, self.last = nn.Conv2d(3, 5, 3), nn.Linear(5, 5), nn.Linear(5, 3)
        self.empty, self.scalar = nn.Parameter(torch.empty(0)), nn.Parameter(torch.tensor(1.0))
        self.transposed = nn.Parameter(torch.randn(2, 3).t())

    def forward(self, x: torch.Tensor, longer: bool) -> torch.Tensor:
        hidden = self.first(x).flatten(1) * self.scalar + self.empty.sum()
        hidden = self.some(hidden) if longer else hidden
        return (self.last(hidden) @ self.transposed).float().square().mean()


def batches(rank: int) -> torch.Tensor:
    return torch.randn(STEPS, 4, 3, 3, 3, generator=torch.Generator().manual_seed(rank))


def sgd(model: nn.Module) -> torch.optim.Optimizer:
    return torch.optim.SGD(model.parameters(), 0.05, momentum=0.9)


class Case(NamedTuple):
    optimizer: Callable[[nn.Module], torch.optim.Optimizer] = sgd
    wrapped: Callable[[nn.Module], Any] = lambda model: model
    before_step: Callable[[Any, Method], Any] = lambda model, method: None
    workers: int = 0
    autocast: bool = False


def weights(model: nn.Module) -> list[float]:
    return torch.cat([p.detach().flatten() for p in model.parameters()]).tolist()


def backward(model: Any, x: torch.Tensor, rank: int, case: Case) -> None:
    with torch.autocast("cpu", enabled=case.autocast):
        loss = model(x, rank > 0)
    loss.backward()


def alone(case: Case) -> list[float]:
    model = Odd()
    optimizer = case.optimizer(model)
    for step in range(STEPS):
        optimizer.zero_grad()
        for rank in range(RANKS):
            backward(model, batches(rank)[step], rank, case)
        for p in model.parameters():
            p.grad /= RANKS
        optimizer.step()
    return weights(model)


def by_method(rank: int, case: Case, closure: bool) -> list[float]:
    model = Odd()
    optimizer, wrapped = case.optimizer(model), case.wrapped(model)
    method = Method("synchronous", wrapped, optimizer, shared_memory=closure, overlap="layer")
    for x in DataLoader(batches(rank), batch_size=None, num_workers=case.workers):
        case.before_step(wrapped, method)
        optimizer.zero_grad()
        compute = functools.partial(backward, wrapped, x, rank, case)
        if not closure:
            compute()
        method.step(compute if closure else None)
    method.finish()
    return weights(model)


def used_with_channels_last(model: nn.Module) -> torch.optim.Optimizer:
    model.to(memory_format=torch.channels_last)
    optimizer = torch.optim.Adam(model.parameters(), 0.01, fused=torch.__version__ >= "2.4")
    model(batches(RANKS)[0], True).backward()
    optimizer.step()
    return optimizer


def evaluate(model: nn.Module, method: Method) -> None:
    with torch.inference_mode(), method.averaged():
        model(batches(0)[0], True)
    with method.averaged():
        model(batches(0)[0], True).backward()


def let_ddp_sum(model: DistributedDataParallel, _: Method) -> None:
    model.require_backward_grad_sync = True


def compiled(model: nn.Module) -> Any:
    return torch.compile(DistributedDataParallel(model), backend="aot_eager")


CASES = {
    "odd parameters": Case(),
    "a loader that forks": Case(workers=1),
    "autocast": Case(autocast=True),
    "moved and back": Case(before_step=lambda model, _: model.double().float()),
    "an optimizer's state in channels_last": Case(optimizer=used_with_channels_last),
    "evaluated in inference mode, then with gradients": Case(before_step=evaluate),
    "DDP with a static graph": Case(
        wrapped=functools.partial(DistributedDataParallel, static_graph=True)),
    "DDP that the loop switches on": Case(
        wrapped=functools.partial(DistributedDataParallel, find_unused_parameters=True),
        before_step=let_ddp_sum)}
if stages.since("2", "a compiled model"):
    CASES["compiled"] = Case(wrapped=compiled)


def all_ways(rank: int, case: Case) -> list[list[float]]:
    return [alone(case), *(by_method(rank, case, closure) for closure in (False, True))]


class Models(unittest.TestCase):
    def test_weights_are_those_of_one_process(self) -> None:
        for name, case in CASES.items():
            with self.subTest(name):
                for wanted, *found in ranks.values(RANKS, all_ways, case):
                    torch.testing.assert_close(torch.tensor(found), torch.tensor([wanted] * 2),
                                               rtol=0, atol=2e-3 if case.autocast else 2e-6)


if __name__ == "__main__":
    unittest.main()
