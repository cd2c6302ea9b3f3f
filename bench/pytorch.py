#!/usr/bin/env python3
"""Times steps of `synchronous` in a PyTorch program beside those of DistributedDataParallel.

    PATH=build/release/bin:$PATH PYTHONPATH=python $(.ci/python-torch newest) bench/pytorch.py

The ways take turns in a shuffled order. Each line has the median step time, the median of the rounds'
ratios to DDP with its 95 % interval, a rank's processor time, and how far the trained weights are from
those of DDP. The exit status is 1 if they are too far.
"""

from __future__ import annotations

import argparse
import itertools
import pathlib
import random
import statistics
import sys
import time
from collections.abc import Callable
from typing import NamedTuple

import torch
import torch.distributed as dist
from parajoule.torch import Method
from torch import nn
from torch.nn.parallel import DistributedDataParallel

sys.path.append(str(pathlib.Path(__file__).parents[1] / "test/python"))
import ranks

ROUNDS, STEPS, CLASSES = 60, 5, 10
TOLERANCE = 1e-3  # of how far the weights have moved; with more than two ranks, sums round apart
Step = Callable[[], object]


def mlp() -> nn.Module:
    layers = [part for a, b in itertools.pairwise([784, 1024, 1024, CLASSES])
              for part in (nn.Linear(a, b), nn.ReLU())]
    return nn.Sequential(*layers[:-1])


def small_tensors() -> nn.Module:
    layers = [nn.Linear(CLASSES, CLASSES) for _ in range(100)]
    for layer in layers:  # or the gradients would vanish
        nn.init.orthogonal_(layer.weight)
    return nn.Sequential(*layers)


def convolutional() -> nn.Module:
    layers = [part for a, b in itertools.pairwise([3, 32, 64, 128, 256])
              for part in (nn.Conv2d(a, b, 3, stride=2, padding=1, bias=False), nn.BatchNorm2d(b),
                           nn.ReLU())]
    return nn.Sequential(*layers, nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(256, CLASSES))


# Each with the shape of a rank's batch.
MODELS = {"mlp": (mlp, (64, 784)), "small_tensors": (small_tensors, (8, CLASSES)),
          "convolutional": (convolutional, (32, 3, 32, 32))}
WAYS = [("DDP", "gloo"), ("loop", "gloo"), ("closure", "gloo"), ("loop", "shared memory"),
        ("closure", "shared memory")]


class Result(NamedTuple):
    wall: float  # milliseconds a step
    processor: float
    ratios: list[float]  # of each round to that of DDP
    apart: float  # distance from the weights of DDP, divided by how far those have moved


def made(name: str) -> nn.Module:
    torch.manual_seed(0)
    return MODELS[name][0]()


def weights(model: nn.Module) -> torch.Tensor:
    return nn.utils.parameters_to_vector(model.parameters()).detach()


def step_of(model: nn.Module, shape: tuple[int, ...], form: str, transport: str) -> Step:
    torch.manual_seed(1 + dist.get_rank())
    x, y = torch.randn(shape), torch.randint(CLASSES, shape[:1])
    optimizer = torch.optim.SGD(model.parameters(), lr=1e-4, momentum=0.9)
    called = DistributedDataParallel(model) if form == "DDP" else model

    def passes() -> None:
        optimizer.zero_grad(set_to_none=True)
        nn.functional.cross_entropy(called(x), y).backward()

    stepped = optimizer if form == "DDP" else Method("synchronous", model, optimizer,
                                                     shared_memory=transport != "gloo")

    def loop() -> None:
        passes()
        stepped.step()

    return (lambda: stepped.step(passes)) if form == "closure" else loop


def one_round(step: Step) -> tuple[float, float]:
    """Milliseconds of a step: on the clock, and of this rank's processor time."""
    dist.barrier()
    clock, processor = time.perf_counter(), time.process_time()
    for _ in range(STEPS):
        step()
    return ((time.perf_counter() - clock) * 1000 / STEPS,
            (time.process_time() - processor) * 1000 / STEPS)


def timed(_: int, name: str) -> list[Result]:
    """Of each way."""
    models = [made(name) for _ in WAYS]
    steps = [step_of(model, MODELS[name][1], *way) for model, way in zip(models, WAYS, strict=True)]
    order = random.Random(0)  # equal on all ranks
    rounds = [{i: one_round(steps[i]) for i in order.sample(range(len(steps)), len(steps))}
              for _ in range(ROUNDS)]
    wanted = weights(models[0])
    moved = (wanted - weights(made(name))).norm()
    return [Result(statistics.median(times[i][0] for times in rounds),
                   statistics.median(times[i][1] for times in rounds),
                   [times[i][0] / times[0][0] for times in rounds],
                   float((weights(model) - wanted).norm() / moved))
            for i, model in enumerate(models)]


def show(name: str, results: list[Result]) -> None:
    sizes = [p.numel() for p in made(name).parameters()]
    print(f"{name}: {sum(sizes)} parameters in {len(sizes)} tensors")
    ddp = results[0]
    outside = int(ROUNDS / 2 - ROUNDS ** 0.5) - 1  # ratios beyond each bound, by the sign test
    for way, (wall, used, ratios, apart) in zip(WAYS, results, strict=True):
        low, *_, high = sorted(ratios)[outside:-outside]
        print(f"  {', '.join(way):23} {wall:6.2f} ms  {statistics.median(ratios):.2f} ({low:.2f} to "
              f"{high:.2f})   {used:6.2f} ms of a processor ({used / ddp.processor:.2f})   weights "
              f"apart by {apart:.2g}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("ranks", type=int, nargs="?", default=2)
    parser.add_argument("--model", choices=MODELS, action="append", help="default: all")
    given = parser.parse_args()
    torch.set_num_threads(1)  # the ranks are forked
    print(f"PyTorch {torch.__version__}, {given.ranks} ranks")
    tolerance = TOLERANCE if given.ranks > 2 else 0
    for name in given.model or MODELS:
        found = ranks.values(given.ranks, timed, name)
        show(name, found[0])
        if not all(result.apart <= tolerance for results in found for result in results):
            sys.exit(f"{name}: the weights are not those of DDP")


if __name__ == "__main__":
    main()
