#!/usr/bin/env python3
"""PyTorch programs on GPUs: the parts of what bench/gpu.sh runs.

    gpu.py PART GPUS [METHOD...]

    correct     every method takes the same steps as on CPUs
    programs    loaders, autocast, a scaler and torch.compile give the weights of DDP
    fast        time and energy of each method's steps beside those of DDP
    plain       a training without a Method, for `parajoule measure --torch`
"""

from __future__ import annotations

import contextlib
import datetime
import inspect
import math
import multiprocessing
import multiprocessing.connection
import os
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

import parajoule
import torch
import torch.distributed as dist
from parajoule.torch import Method
from torch import nn
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import DataLoader, TensorDataset
from traces import CASES, STEPS, STEPS_PER_EPOCH, Case, trained

ON_GPU = os.environ.get("GPU_TEST") != "cpu"
FULL_SIZE = "GPU_TEST" not in os.environ
SECONDS = 2.0 if FULL_SIZE else 0.02  # that each method is timed for
WIDTH, BATCH = (4096, 256) if FULL_SIZE else (64, 16)
TOLERANCE = 1e-9  # in float64: the order of a sum differs


class Rank(NamedTuple):
    number: int
    ranks: int
    gpus: int
    device: str
    host: Any  # a gloo group for the results, so that they do not rely on what is tested
    methods: Sequence[str]  # empty: all

    def tell(self, line: str) -> None:
        if self.number == 0:
            print(line, flush=True)

    def largest(self, own: float) -> float:
        of_all: list[Any] = [None] * self.ranks
        dist.all_gather_object(of_all, own, self.host)
        return float(torch.tensor(of_all, dtype=torch.float64).max())

    def cases(self, *more: Case) -> list[Case]:
        return [case for case in [*CASES, *more] if not self.methods or case.method in self.methods]

    def report(self, name: str, apart: float, tolerance: float, remark: str = "") -> bool:
        apart = self.largest(apart)
        right = apart < tolerance  # never if it is NaN
        self.tell(f"{name:28}{apart:<10.1e}{'' if right else 'WRONG  '}{remark}".rstrip())
        return right


def difference(ours: Any, theirs: Any) -> float:
    """The largest one; NaN if a number is, which Python's max() would overlook."""
    first, second = (torch.as_tensor(each, dtype=torch.float64) for each in (ours, theirs))
    return float((first - second).abs().max())


def weights(model: nn.Module) -> torch.Tensor:
    return torch.cat([p.detach().cpu().flatten() for p in model.parameters()])


# Small networks in float64, on each of whose steps `parajoule trace` agrees.

def correct(rank: Rank) -> bool:
    name = torch.cuda.get_device_name() if ON_GPU else "CPU"
    rank.tell(f"{rank.ranks} ranks on {rank.gpus} x {name}, PyTorch {torch.__version__}, "
              f"{dist.get_backend()}\n\n{'method':28}largest difference from CPUs in {STEPS} steps")
    right = True
    for case in rank.cases(Case("bsp")):
        if case.ranks_per_node and rank.ranks % case.ranks_per_node:
            case = case._replace(ranks_per_node=1)
        here, *there = (list(trained(rank.number, case, closure, device)[0].values())
                        for closure, device in ((False, "cpu"), (False, rank.device),
                                                (True, rank.device)))
        options = " ".join(f"{key}={value}" for key, value in case.options.items())
        right &= rank.report(case.method, difference(there, here), TOLERANCE, options)
    return right


# What programs use on GPUs. With plain SGD, an average after each step equals DDP as well.

def batches(seed: int, workers: int) -> DataLoader[Any]:
    chance = torch.Generator().manual_seed(seed)
    data = TensorDataset(*torch.randn(2, 64, 16, generator=chance))
    return DataLoader(data, 8, num_workers=workers, pin_memory=ON_GPU and workers > 0)


def program(rank: Rank, feature: str, name: str | None) -> torch.Tensor:
    """Its weights after training by a method, or without a name by DDP."""
    torch.manual_seed(1)
    # The PReLU has one weight, after which the others could be misaligned.
    net = nn.Sequential(nn.PReLU(), nn.Linear(16, 33), nn.Tanh(), nn.Linear(33, 16)).to(rank.device)
    model: Any = DistributedDataParallel(net) if name is None or feature == "loader" else net
    if feature == "torch.compile":
        model = torch.compile(model)
        model(torch.ones(8, 16, device=rank.device)).sum().backward()  # compiles before the Method
    optimizer = torch.optim.SGD(net.parameters(), 0.1)
    scaling = getattr(torch.amp, "GradScaler", torch.cuda.amp.GradScaler)  # moved in PyTorch 2.3
    scaler = scaling(init_scale=256.0, enabled=feature == "float16 and a scaler")
    options = {"period": 1} if name == "local_sgd" else {}
    method = Method(name, model, optimizer, scaler=scaler, **options) if name else None
    short = {"bfloat16": torch.bfloat16, "float16 and a scaler": torch.float16}.get(feature)
    for x, y in batches(rank.number, workers=int(feature == "loader")):
        optimizer.zero_grad()
        with torch.autocast(torch.device(rank.device).type, short, enabled=short is not None):
            result = model(x.to(rank.device, non_blocking=True))
        scaler.scale((result.float() - y.to(rank.device)).square().mean()).backward()
        if method:
            method.step()
        else:
            scaler.step(optimizer)
            scaler.update()
    if method:
        method.finish()
    return weights(net)


def programs(rank: Rank) -> bool:
    rank.tell(f"\n{'program':28}largest difference from DDP in 8 steps")
    # Training moves weights by about 0.05, and a short float rounds a gradient by up to 0.4 %.
    tolerances = {"loader": 1e-5, "bfloat16": 1e-3}
    if ON_GPU and not torch.cuda.is_bf16_supported():
        rank.tell(f"{'bfloat16':28}not tried: this GPU has none")
        del tolerances["bfloat16"]
    if ON_GPU:
        tolerances["float16 and a scaler"] = 1e-3
    if ON_GPU and hasattr(torch, "compile"):
        tolerances["torch.compile"] = 1e-5
    right = True
    for feature, tolerance in tolerances.items():
        ddp = program(rank, feature, None)
        for name in ("synchronous", "local_sgd"):
            apart = difference(program(rank, feature, name), ddp)
            right &= rank.report(feature, apart, tolerance, name)
    return right


def plain(device: str) -> None:
    """Knows nothing of Parajoule, has a loader's process, and does not call set_device."""
    model = nn.Linear(16, 16).to(device)
    optimizer = torch.optim.SGD(model.parameters(), 0.01)
    for _ in range(3):
        for x, y in batches(0, workers=1):
            optimizer.zero_grad()
            (model(x.to(device)) - y.to(device)).square().mean().backward()
            optimizer.step()


# Time and energy.

def settled(rank: Rank) -> float:
    """The time when all ranks have done what they were given."""
    if ON_GPU:
        torch.cuda.synchronize()
    dist.barrier(rank.host)
    return time.perf_counter()


@contextlib.contextmanager
def region(rank: Rank) -> Iterator[Callable[[], float]]:
    """What the GPUs have taken in it; one rank reads the meters of the node."""
    if rank.number > 0:
        yield lambda: 0.0
        return
    with parajoule.region("steps") as own:
        yield lambda: sum(each.joules or 0.0 for each in own.result().energies
                          if each.device_kind == "gpu" and each.counts)


def timed(rank: Rank, step: Callable[[], Any]) -> tuple[float, float]:
    """Seconds of a step, and joules of all GPUs together."""
    for _ in range(5):
        step()
    begin = settled(rank)
    for _ in range(5):
        step()
    steps = max(5, int(SECONDS / rank.largest((settled(rank) - begin) / 5)))
    with region(rank) as joules:
        begin = settled(rank)
        for _ in range(steps):
            step()
        seconds = (settled(rank) - begin) / steps
    return seconds, joules() / steps


def tried(rank: Rank, case: Case) -> tuple[float, float, bool]:
    """The same for a method, "DDP" or "alone", and whether the weights are still finite."""
    torch.manual_seed(1)
    net = nn.Sequential(*(part for _ in range(4) for part in (
        nn.Linear(WIDTH, WIDTH, device=rank.device), nn.ReLU())))
    optimizer = torch.optim.SGD(net.parameters(), 0.01, momentum=case.momentum)
    model = DistributedDataParallel(net) if case.method == "DDP" else net
    options = {"steps_per_epoch": STEPS_PER_EPOCH, "epochs": 1 << 20} if case.epochs else {}
    method = None if case.method in ("alone", "DDP") else Method(case.method, model, optimizer,
                                                                 **options)
    torch.manual_seed(rank.number)  # each rank has data of its own

    def closure() -> Any:
        optimizer.zero_grad()
        loss = model(torch.randn(BATCH, WIDTH, device=rank.device)).square().mean()
        loss.backward()
        return loss

    seconds, joules = timed(rank, lambda: (method or optimizer).step(closure))
    if method:
        method.finish()
    return seconds, joules, math.isfinite(rank.largest(float(weights(net).abs().max())))


def limits(gpus: int) -> float:
    """Watts that so many GPUs may take together; 0 if nobody tells."""
    try:
        told = subprocess.check_output(["nvidia-smi", "--query-gpu=enforced.power.limit",
                                        "--format=csv,noheader,nounits"], text=True)
        return sum(map(float, told.split()[:gpus]))
    except (OSError, ValueError, subprocess.CalledProcessError):
        return 0.0


def fast(rank: Rank) -> bool:
    """The estimate is that of a simulation: the power limit while computing, idle power while a
    GPU waits for others."""
    cases = {case.method: case for case in rank.cases(Case("asp"), Case("adpsgd"))}
    right, times = True, {}
    with parajoule.metering() if rank.number == 0 else contextlib.nullcontext():
        with region(rank) as idle:
            begin = settled(rank)
            time.sleep(SECONDS)
            waited = settled(rank) - begin
        idle_watts, limit = idle() / waited, limits(rank.gpus) if ON_GPU else 0.0
        rank.tell(f"\n{rank.ranks} ranks, {4 * WIDTH * (WIDTH + 1):,} parameters, {BATCH} samples "
                  f"a rank\n\n{'method':28}{'ms a step':>10}{'x DDP':>8}{'J a step':>10}"
                  f"{'estimated':>11}")
        for case in [Case("alone"), Case("DDP"), *cases.values()]:
            seconds, joules, finite = tried(rank, case)
            times[case.method] = seconds
            computing = min(times["alone"], seconds)
            estimate = limit and limit * computing + idle_watts * (seconds - computing)
            ratio = seconds / times.get("DDP", math.inf)
            cells = (f"{value:{width}.2f}" if value else "-".rjust(width) for value, width in (
                (1000 * seconds, 10), (ratio, 8), (joules, 10), (estimate, 11)))
            rank.tell(f"{case.method:28}{''.join(cells)}{'' if finite else '  WRONG: not finite'}")
            right &= finite
    return right


def be_rank(number: int, count: int, part: str, gpus: int, methods: list[str]) -> None:
    os.environ.update(RANK=str(number), LOCAL_RANK=str(number % gpus), WORLD_SIZE=str(count))
    device = f"cuda:{number % gpus}" if ON_GPU else "cpu"
    nccl = ON_GPU and gpus >= count  # it refuses two ranks on one GPU
    if ON_GPU:
        torch.cuda.set_device(device)
    torch.set_num_threads(1)
    # The first part lets NCCL connect when it is first needed, the others at once.
    eager = (nccl and part != "correct"
             and "device_id" in inspect.signature(dist.init_process_group).parameters)
    dist.init_process_group("nccl" if nccl else "gloo", timeout=datetime.timedelta(seconds=120),
                            **({"device_id": torch.device(device)} if eager else {}))
    rank = Rank(number, count, gpus, device, dist.new_group(backend="gloo"), methods)
    right = {"correct": correct, "programs": programs, "fast": fast}[part](rank)
    dist.barrier(rank.host)
    dist.destroy_process_group()
    sys.exit(0 if right else 1)


def main(part: str, gpus: int, methods: list[str]) -> int:
    """Ranks are forked, before CUDA is used. If one fails, the others are ended."""
    unknown = set(methods) - {case.method for case in CASES} - {"bsp", "asp", "adpsgd"}
    if unknown:
        sys.exit(f"gpu.sh: {min(unknown)} is none of the methods that it tries")
    if part == "plain":
        plain(f"cuda:{gpus - 1}" if ON_GPU else "cpu")
        return 0
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        os.environ.update(MASTER_ADDR="127.0.0.1", MASTER_PORT=str(free.getsockname()[1]))
    count = gpus if part == "fast" else max(gpus, 2)
    ranks = [multiprocessing.get_context("fork").Process(
        target=be_rank, args=(number, count, part, gpus, methods)) for number in range(count)]
    for process in ranks:
        process.start()
    multiprocessing.connection.wait([process.sentinel for process in ranks])
    end = time.monotonic() + 30
    for process in ranks:
        process.join(max(0.0, end - time.monotonic()))
        process.kill()
    return int(any(process.exitcode != 0 for process in ranks))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], int(sys.argv[2]), sys.argv[3:]))
