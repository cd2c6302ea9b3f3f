#!/usr/bin/env python3
"""PyTorch programs on GPUs: one rank of what bench/gpu.sh starts.

    correct     every method takes the same steps as on processors
    fast        time and energy of its steps beside those of DistributedDataParallel
"""

from __future__ import annotations

import contextlib
import functools
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

import parajoule
import torch
import torch.distributed as dist
from parajoule.torch import Method
from torch.nn.parallel import DistributedDataParallel
from traces import CASES, STEPS, STEPS_PER_EPOCH, Case, trained

RANK, RANKS = int(os.environ["RANK"]), int(os.environ["WORLD_SIZE"])
ON_GPU = os.environ.get("GPU_TEST") != "cpu"
GPUS = torch.cuda.device_count() if ON_GPU else 0
DEVICE = f"cuda:{RANK % GPUS}" if ON_GPU else "cpu"
TOLERANCE = 1e-9  # in float64: the order of a sum differs
SECONDS = 2.0 if ON_GPU else 0.2  # that each method is timed for
WIDTH, BATCH = (4096, 256) if ON_GPU else (64, 16)


def tell(line: str) -> None:
    if RANK == 0:
        print(line, flush=True)


# Correctness: small networks in float64, on each of whose steps `parajoule trace` agrees.

def difference(case: Case) -> float:
    """The largest between the weights of the two, after any step of any rank."""
    there, here = (trained(RANK, case, closure=False, device=device)[0]
                   for device in (DEVICE, "cpu"))
    apart = max(abs(a - b) for step in [*range(1, STEPS + 1), None]
                for a, b in zip(there[step], here[step], strict=True))
    of_all: list[Any] = [None] * RANKS
    dist.all_gather_object(of_all, apart)
    return float(max(of_all))


def correct() -> bool:
    tell(f"{RANKS} ranks on {max(GPUS, 1)} x {name()}, PyTorch {torch.__version__}\n\n"
         f"{'method':28}{'largest difference from processors in ' + str(STEPS)} steps")
    fine = True
    for case in [*CASES, Case("bsp")]:
        if case.ranks_per_node and RANKS % 2:
            continue
        apart = difference(case)
        fine = fine and apart < TOLERANCE
        options = " ".join(f"{key}={value}" for key, value in case.options.items())
        tell(f"{case.method:28}{apart:<10.1e}{'' if apart < TOLERANCE else 'WRONG  '}{options}")
    return fine


def name() -> str:
    return torch.cuda.get_device_name(0) if ON_GPU else "processor"


# Time and energy.

def model_and_optimizer() -> tuple[torch.nn.Module, torch.optim.Optimizer]:
    torch.manual_seed(1)
    layers = [part for _ in range(4) for part in (torch.nn.Linear(WIDTH, WIDTH), torch.nn.ReLU())]
    model = torch.nn.Sequential(*layers).to(DEVICE)
    return model, torch.optim.SGD(model.parameters(), 0.01, momentum=0.9)


def stepping(model: torch.nn.Module, optimizer: torch.optim.Optimizer,
             update: Callable[[], Any]) -> Callable[[], None]:
    torch.manual_seed(RANK)  # each rank has data of its own

    def step() -> None:
        optimizer.zero_grad()
        model(torch.randn(BATCH, WIDTH, device=DEVICE)).square().mean().backward()
        update()
    return step


def settled() -> float:
    """The time when all ranks have done what they were given."""
    if ON_GPU:
        torch.cuda.synchronize()
    if RANKS > 1:
        dist.barrier()
    return time.perf_counter()


def timed(step: Callable[[], Any]) -> tuple[float, float]:
    """Seconds of a step, and joules of all GPUs together."""
    for _ in range(5):
        step()
    begin = settled()
    for _ in range(5):
        step()
    few = torch.tensor((settled() - begin) / 5, device=DEVICE)
    if RANKS > 1:
        dist.broadcast(few, 0)  # all ranks take equally many
    steps = max(5, int(SECONDS / float(few)))
    with region() as joules:
        begin = settled()
        for _ in range(steps):
            step()
        seconds = (settled() - begin) / steps
    return seconds, joules() / steps


@contextlib.contextmanager
def region() -> Iterator[Callable[[], float]]:
    """What its GPUs have taken in it; one rank reads the meters of the node."""
    if RANK > 0:
        yield lambda: 0.0
        return
    with parajoule.region("steps") as own:
        yield lambda: sum(each.joules or 0.0 for each in own.result().energies
                          if each.device_kind == "gpu" and each.counts)


def ways() -> Iterator[tuple[str, Callable[[], Any]]]:
    """One after the other, so that one replica at a time needs memory."""
    model, optimizer = model_and_optimizer()
    yield "alone", stepping(model, optimizer, optimizer.step)
    if RANKS > 1:
        yield "DDP", stepping(DistributedDataParallel(model), optimizer, optimizer.step)
    for case in [*{case.method: case for case in CASES}.values(), Case("asp"), Case("adpsgd")]:
        model, optimizer = model_and_optimizer()
        if case.momentum == 0:
            optimizer.param_groups[0]["momentum"] = 0
        options = {"steps_per_epoch": STEPS_PER_EPOCH, "epochs": 1 << 20} if case.epochs else {}
        method = Method(case.method, model, optimizer, **options)
        yield case.method, stepping(model, optimizer, functools.partial(method.step, loss=1.0))
        method.finish()


def limits() -> float:
    """Watts that all GPUs may take together."""
    if not ON_GPU:
        return 0.0
    told = subprocess.run(["nvidia-smi", "--query-gpu=power.limit", "--format=csv,noheader,nounits"],
                          text=True, capture_output=True, check=True).stdout
    return sum(map(float, told.split()[:GPUS]))


def fast() -> bool:
    """The estimate is that of a rehearsal: the power limit while computing, idle power while a
    GPU waits for others."""
    with parajoule.metering() if RANK == 0 else contextlib.nullcontext():
        with region() as idle:
            begin = settled()
            time.sleep(SECONDS)
            waited = settled() - begin
        idle_watts, limit = idle() / waited, limits()
        tell(f"\n{RANKS} ranks, {4 * WIDTH * (WIDTH + 1):,} parameters, {BATCH} samples a rank\n\n"
             f"{'method':28}{'ms a step':>10}{'x DDP':>8}{'J a step':>10}{'estimated':>11}")
        alone = ddp = 0.0
        for way, step in ways():
            seconds, joules = timed(step)
            alone = alone or seconds
            ddp = seconds if way == "DDP" else ddp
            computing = min(alone, seconds)
            estimate = limit * computing + idle_watts * (seconds - computing)
            ratio = f"{seconds / ddp:.2f}" if ddp else "-"
            tell(f"{way:28}{1000 * seconds:10.2f}{ratio:>8}{joules:10.2f}{estimate:11.2f}")
    return True


def main() -> int:
    one_for_each = ON_GPU and GPUS >= RANKS  # or NCCL refuses
    if ON_GPU:
        torch.cuda.set_device(DEVICE)
    torch.set_num_threads(1)
    dist.init_process_group("nccl" if one_for_each else "gloo")
    done = {"correct": correct, "fast": fast}[sys.argv[1]]()
    dist.destroy_process_group()
    return 0 if done else 1


if __name__ == "__main__":
    sys.exit(main())
