#!/usr/bin/env python3
"""Steps per second of four PyTorch ranks on two simulated machines, the last four times as slow.

    PATH=build/release/bin:$PATH PYTHONPATH=python python3 bench/pytorch_slow_rank.py

Ranks sleep instead of computing, and train for a fixed time. The methods take turns with
DistributedDataParallel; each line has the median of the rounds. The ideal ratio is 3.25.
"""

from __future__ import annotations

import os
import pathlib
import statistics
import sys
import time

import torch
from parajoule.torch import Method
from torch.nn.parallel import DistributedDataParallel

sys.path.append(str(pathlib.Path(__file__).parents[1] / "test/python"))
import ranks

RANKS, ROUNDS, STEPS = 4, 3, 10  # steps of the slow rank
PASS_SECONDS, SLOWER = 0.05, 4
WAYS = ["DDP", "asp", "easgd", "adpsgd", "prague"]


def pace(rank: int, way: str) -> float:
    """Steps per second of this rank."""
    model = torch.nn.Linear(500, 500)
    optimizer = torch.optim.SGD(model.parameters(), 0.01)
    method = None if way == "DDP" else Method(way, model, optimizer)
    network = DistributedDataParallel(model) if method is None else model
    x = torch.full((1, 500), rank / 500)

    def step() -> None:
        optimizer.zero_grad()
        time.sleep(PASS_SECONDS * (SLOWER if rank == RANKS - 1 else 1))
        network(x).square().mean().backward()
        (method or optimizer).step()

    step()  # in which all ranks meet
    torch.distributed.barrier()
    steps, begin = 0, time.monotonic()
    end = begin + STEPS * SLOWER * PASS_SECONDS
    while time.monotonic() < end if method else steps < STEPS:
        step()
        steps += 1
    seconds = time.monotonic() - begin
    if method:
        method.finish()
    return steps / seconds


def paces(rank: int) -> list[list[float]]:
    os.environ["PARAJOULE_NODE"] = str(rank // 2)
    return [[pace(rank, way) for way in WAYS] for _ in range(ROUNDS)]


def main() -> None:
    together = torch.tensor(ranks.values(RANKS, paces)).sum(0)
    for number, way in enumerate(WAYS):
        ratio = statistics.median((together[:, number] / together[:, 0]).tolist())
        print(f"{way:8} {together[:, number].median():5.1f} steps/s, {ratio:.2f} x DDP")


if __name__ == "__main__":
    main()
