#!/usr/bin/env python3
"""The step time of split models on two ranks, in interleaved rounds.

    bench/split.py BUILD --python PYTHON                               zero, FSDP2 and DDP
    bench/two_hosts.sh --burst 256kb --itself bench/split.py BUILD     hybrid and synchronous

All train with AdamW, on one core for each rank. PYTHON has PyTorch 2.6 or later.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import math
import os
import pathlib
import secrets
import sqlite3
import subprocess
import sys
import tempfile
from typing import Any, NamedTuple

from without_mpi import HERE, spread, step_seconds, without_mpi


class Case(NamedTuple):
    model: str
    options: dict[str, Any]
    batch: int  # of a rank
    steps: int
    experiment: str = "mlp.toml"
    shape: tuple[int, int, int] = (1, 28, 28)
    outputs: int = 10


MLP = Case("mlp", {"hidden": [2048, 2048, 2048]}, 32, 24)
DECODER = Case("gpt2", {"layers": 4, "width": 256, "heads": 4, "context": 128, "dropout": 0.0}, 4, 15,
               "text.toml", (1, 1, 128), 256)
VGG = Case("vgg11", {}, 4, 6)
RATIOS = [("zero", "FSDP2"), ("zero", "DDP"), ("synchronous", "DDP"), ("hybrid", "synchronous")]


def train(wanted: argparse.Namespace, case: Case, method: str) -> tuple[float, float]:
    """The seconds of a step, and the loss after the first two updates."""
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        settings = {"model": case.model, "method": method, "optimizer": "adamw", "clip_norm": 1,
                    "learning_rate": 1e-4, "precision": "float32", "steps": case.steps, "threads": 1,
                    "global_batch_size": 2 * case.batch, "data_fraction": 0.03,
                    "records": folder / "records", "checkpoints": folder,
                    **{f"{case.model}.{key}": value for key, value in case.options.items()}}
        words = [str(wanted.build.resolve() / "bin/parajoule"), "train",
                 str(HERE.parent / "examples" / case.experiment),
                 *(f"--set={key}={value}" for key, value in settings.items())]
        if wanted.python:
            subprocess.run([*words, "--ranks=2"], check=True, stdout=subprocess.DEVNULL)
        else:
            secret, cores = folder / "secret", sorted(os.sched_getaffinity(0))
            secret.touch(0o600)
            secret.write_text(secrets.token_hex())
            without_mpi(lambda rank: ["taskset", "-c", str(cores[-rank]), *words], secret)
        with contextlib.closing(sqlite3.connect(next(folder.glob("records/*.db")))) as record:
            loss, = record.execute("SELECT avg(loss) FROM step WHERE step = 2").fetchone()
        return step_seconds(folder, case.steps), loss


def pytorch(python: str, case: Case) -> dict[str, float]:
    output = subprocess.check_output(
        [python, "-m", "torch.distributed.run", "--nproc-per-node=2", str(HERE / "split_rank.py"),
         json.dumps(case._asdict())],
        env={**os.environ, "OMP_NUM_THREADS": "1", "PYTHONPATH": str(HERE.parent / "examples")})
    return dict(json.loads(output))


def one_round(wanted: argparse.Namespace, case: Case) -> dict[str, float]:
    seconds = pytorch(wanted.python, case) if wanted.python else {}
    split = "zero" if wanted.python else "hybrid"
    seconds["synchronous"], expected = train(wanted, case, "synchronous")
    seconds[split], loss = train(wanted, case, split)
    if not math.isclose(loss, expected, rel_tol=1e-3):
        sys.exit(f"{case.model}: the loss is {loss} with {split}, but {expected} with synchronous")
    return seconds


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("build", type=pathlib.Path)
    parser.add_argument("--python")
    parser.add_argument("--rounds", type=int, default=3)
    wanted = parser.parse_args()
    if bool(wanted.python) == ("OMPI_MCA_plm_rsh_agent" in os.environ):
        parser.error("either give --python, or start it with bench/two_hosts.sh --itself")
    for case in [MLP, DECODER] if wanted.python else [VGG]:
        rounds = [one_round(wanted, case) for _ in range(wanted.rounds)]
        for ours, peer in RATIOS:
            if {ours, peer} <= rounds[0].keys():
                print(f"{case.model}: {ours} is {spread([r[peer] / r[ours] for r in rounds])} times "
                      f"as fast as {peer}, at {spread([r[ours] for r in rounds])} s", flush=True)


if __name__ == "__main__":
    main()
