"""The cases of `bench/gpu.sh train` that compare weights with those on CPUs."""

from __future__ import annotations

import array
import copy
import functools
import math
import os
import random
import secrets
import shutil
import tempfile
from collections.abc import Iterable, Sequence
from pathlib import Path

from ddp import write_idx
from gpu_machine import (
    DEVICE,
    FULL_SIZE,
    ON_GPU,
    Cases,
    Failure,
    Machine,
    NotTried,
    query,
    settings_of,
    verdict,
)
from read_checkpoint import entries

Weights = dict[str, Sequence[float]]
STEPS = 6
WIDE, LARGE_BATCH = (2048, 1024) if FULL_SIZE else (64, 16)

# A case is in float64 if float32's rounding could flip a ReLU or the sign of a tiny gradient.
EXACT = {
    "synchronous": [],
    "resnet20": ["model=resnet20", "resnet20.width=8", "optimizer=lars", "precision=float64"],
    "cocod_sgd": ["method=cocod_sgd", "period=2"],
    "sgp": ["method=sgp"],
    "powersgd": ["compression=powersgd", "precision=float64"],
    "zero": ["method=zero", "optimizer=adamw", "learning_rate=0.001", "precision=float64"],
    "hybrid": ["method=hybrid", "groups=1"],
    "pipeline": ["method=pipeline", "microbatches=8"],
    "bsp": ["method=bsp"],
    # A missing wait between streams shows only if kernels and sums take longer than their launches.
    "streams": [f"mlp.hidden={[WIDE] * 2}", f"local_batch_size={LARGE_BATCH}", "precision=float64"],
}
# These train GPT-2, which has no ReLU, so errors stay in proportion to the rounding. Each has its
# limit for the error of a parameter, as a share of that parameter's change in float32 on CPUs.
ROUNDED = {
    "attention": (0.001, []),
    "bfloat16": (0.05, ["precision=bfloat16"]),
    "float16": (0.01, ["precision=float16"]),
    "sum_bfloat16": (0.03, ["compression=half", "half.type=bfloat16"]),
    "sum_float16": (0.01, ["compression=half"]),
}


def weights(folder: Path) -> Weights:
    """The weights of all ranks. read_checkpoint.weights() needs NumPy, which PyTorch does not."""
    return {f"{file.name} {name}": array.array("f" if kind == "float32" else "d", values)
            for file in folder.rglob("*.ckpt") for name, (kind, _, values) in entries(file).items()
            if name.startswith(("model.", "evaluated.", "shard.weights"))
            and kind in ("float32", "float64")}


def largest(values: Iterable[float]) -> float:
    """The result is NaN if a value is, which max() alone would overlook."""
    return max(values, key=lambda value: (math.isnan(value), value))


def names_of(ours: Weights, theirs: Weights) -> list[str]:
    sizes = [{name: len(values) for name, values in each.items()} for each in (ours, theirs)]
    if not ours or sizes[0] != sizes[1]:
        raise Failure("the checkpoints do not hold the same parameters; the replicas may differ")
    return list(ours)


def distances(ours: Weights, theirs: Weights) -> dict[str, float]:
    return {name: math.dist(ours[name], theirs[name]) for name in names_of(ours, theirs)}


def below(name: str, value: float, limit: float) -> bool:
    return verdict(name, f"{value:.1e}", f"< {limit:.0e}", "" if value < limit else "WRONG")


def equal(ours: Weights, theirs: Weights, limit: float) -> bool:
    return below("largest difference from the weights on CPUs", largest(
        abs(a - b) for name in names_of(ours, theirs) for a, b in zip(ours[name], theirs[name])),
        limit)


@functools.cache
def mlp(machine: Machine) -> tuple[str, ...]:
    chance = random.Random(0)
    for part, count in (("train", STEPS * LARGE_BATCH * machine.ranks), ("t10k", 16)):
        write_idx(machine.folder / f"{part}-images-idx3-ubyte", (count, 3, 8, 8),
                  chance.randbytes(count * 3 * 8 * 8))
        write_idx(machine.folder / f"{part}-labels-idx1-ubyte", (count,),
                  bytes(i % 16 for i in range(count)))
    return ("model=mlp", f"mlp.hidden={[32] * machine.ranks}", "data=idx", "threads=1",
            f"idx.folder={machine.folder}", "local_batch_size=8", "learning_rate=0.05",
            f"steps={STEPS}")


@functools.cache
def gpt2(machine: Machine, *settings: str) -> Weights:
    """Its heads have the usual 64 numbers, so libtorch chooses the kernels of a real model."""
    text = machine.folder / "text"
    text.write_text("".join(f"{i} squared is {i * i}. " for i in range(200 * machine.ranks)))
    return weights(machine.train([
        "model=gpt2", "gpt2.layers=2", "gpt2.width=128", "gpt2.heads=2", "gpt2.context=128",
        "gpt2.dropout=0", "data=text", f"text.path={text}", "threads=1", "local_batch_size=2",
        "optimizer=sgd", "learning_rate=0.02", f"steps={STEPS}", *settings]))


def exact(name: str, machine: Machine) -> bool:
    ranks = f"ranks={machine.ranks + (name == 'bsp')}"  # A server needs no GPU.
    ours, theirs = (weights(machine.train([*mlp(machine), ranks, *EXACT[name], *device]))
                    for device in (DEVICE, ()))
    return equal(ours, theirs, 1e-9 if "precision=float64" in EXACT[name] else 1e-5)


def rounded(name: str, machine: Machine) -> bool:
    limit, settings = ROUNDED[name]
    if "compression=half" in settings and machine.ranks == 1:
        raise NotTried("it needs two GPUs")
    errors = distances(gpt2(machine, *settings, *DEVICE), gpt2(machine))
    changes = distances(gpt2(machine, "learning_rate=0"), gpt2(machine))
    return below("largest error of a parameter / its change",
                 largest(errors[each] / changes[each] for each in errors), limit)


def dropout(machine: Machine) -> bool:
    """GPUs may draw other masks than CPUs, so only the size of their effect is compared."""
    ours, theirs = (math.hypot(*distances(gpt2(machine, "gpt2.dropout=0.1", *device),
                                          gpt2(machine)).values()) for device in (DEVICE, ()))
    return verdict("its effect on the weights, and that on CPUs", f"{ours:.1e}", f"{theirs:.1e}",
                   "" if theirs / 1.5 < ours < 1.5 * theirs else "WRONG")


def two_nodes(machine: Machine) -> bool:
    """Both nodes must see the current folder, the programs and PyTorch."""
    if int(os.environ.get("SLURM_JOB_NUM_NODES", "1")) < 2 or not shutil.which("srun"):
        raise NotTried("it needs a Slurm job with two nodes")
    with tempfile.TemporaryDirectory(prefix="parajoule-gpu-", dir=Path.cwd()) as shared:
        both = copy.copy(machine)
        both.folder, both.ranks = Path(shared), 2 * machine.ranks
        settings = [*mlp(both), "precision=float64"]
        wanted = weights(both.train(settings))
        both.environment = {**os.environ, "PARAJOULE_SECRET": secrets.token_hex(32)}
        run = both.train([*settings, *DEVICE, "transport=tls"], [
            "srun", "--nodes=2", f"--ntasks={both.ranks}", f"--ntasks-per-node={machine.ranks}",
            "--cpus-per-task=1", "--overlap", "--mpi=none", "--export=ALL", "--time=5"])
        found = settings_of(run)
        if found["transport_used"] != "tls":
            raise Failure("srun has put all ranks on one node")
        right = equal(weights(run), wanted, 1e-9)
        if not ON_GPU:
            return right
        metered = sum(bool(query(run, "SELECT 1 FROM source JOIN reading USING (source) WHERE "
                                      "value > 0 AND instr(covers, ?)", found[f"rank.{rank}.gpu"]))
                      for rank in range(both.ranks))
        return right & verdict("GPUs that were metered, and all", str(metered), str(both.ranks),
                               "" if metered == both.ranks else "WRONG")


CASES: Cases = {**{name: functools.partial(exact, name) for name in EXACT},
                **{name: functools.partial(rounded, name) for name in ROUNDED},
                "dropout": dropout, "two_nodes": two_nodes}
