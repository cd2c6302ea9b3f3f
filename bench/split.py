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


class Trained(NamedTuple):
    step: float  # seconds
    passes: float  # seconds of a rank's forward and backward passes in a step
    loss: float  # after the first two updates


def experiment(case: Case, method: dict[str, Any]) -> list[str]:
    settings = {"model": case.model, "optimizer": "adamw", "clip_norm": 1, "learning_rate": 1e-4,
                "precision": "float32", "steps": case.steps, "threads": 1,
                "global_batch_size": 2 * case.batch, "data_fraction": 0.03, **method,
                **{f"{case.model}.{key}": value for key, value in case.options.items()}}
    return [str(HERE.parent / "examples" / case.experiment), "--set=device=cpu",
            *(f"--set={key}={value}" for key, value in settings.items())]


def on_both_hosts(words: list[str]) -> None:
    """Each host of two_hosts.sh runs one rank, on a core of its own."""
    with tempfile.TemporaryDirectory() as folder:
        secret, cores = pathlib.Path(folder, "secret"), sorted(os.sched_getaffinity(0))
        secret.touch(0o600)
        secret.write_text(secrets.token_hex())
        without_mpi(lambda rank: ["taskset", "-c", str(cores[-rank]), *words], secret)


def train(wanted: argparse.Namespace, case: Case, method: dict[str, Any]) -> Trained:
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        words = [str(wanted.build.resolve() / "bin/parajoule"), "train", *experiment(case, method),
                 f"--set=records={folder}/records", f"--set=checkpoints={folder}"]
        if wanted.python:
            subprocess.run([*words, "--ranks=2"], check=True, stdout=subprocess.DEVNULL)
        else:
            on_both_hosts(words)
        with contextlib.closing(sqlite3.connect(next(folder.glob("records/*.db")))) as record:
            loss, = record.execute("SELECT avg(loss) FROM step WHERE step = 2").fetchone()
            passes, = record.execute(
                "SELECT sum(end_seconds - begin_seconds) / 2 FROM phase WHERE name IN ('forward', "
                "'backward') AND begin_seconds >= (SELECT min(seconds) FROM step WHERE step = ?)",
                [case.steps // 3]).fetchone()
        return Trained(step_seconds(folder, case.steps), passes / (case.steps - case.steps // 3 - 1), loss)


def pytorch(python: str, script: str, case: dict[str, Any]) -> dict[str, float]:
    output = subprocess.check_output(
        [python, "-m", "torch.distributed.run", "--nproc-per-node=2", str(HERE / script),
         json.dumps(case)],
        env={**os.environ, "OMP_NUM_THREADS": "1", "PYTHONPATH": str(HERE.parent / "examples")})
    return dict(json.loads(output))


def one_round(wanted: argparse.Namespace, case: Case) -> dict[str, float]:
    seconds = pytorch(wanted.python, "split_rank.py", case._asdict()) if wanted.python else {}
    split = "zero" if wanted.python else "hybrid"
    seconds["synchronous"], _, expected = train(wanted, case, {"method": "synchronous"})
    seconds[split], _, loss = train(wanted, case, {"method": split})
    if not math.isclose(loss, expected, rel_tol=1e-3):
        sys.exit(f"{case.model}: the loss is {loss} with {split}, but {expected} with synchronous")
    return seconds


def arguments(usage: str) -> argparse.Namespace:
    parser = argparse.ArgumentParser(usage=usage)
    parser.add_argument("build", type=pathlib.Path)
    parser.add_argument("--python")
    parser.add_argument("--rounds", type=int, default=3)
    wanted = parser.parse_args()
    if bool(wanted.python) == ("OMPI_MCA_plm_rsh_agent" in os.environ):
        parser.error("either give --python, or start it with bench/two_hosts.sh --itself")
    return wanted


def main() -> None:
    wanted = arguments(__doc__)
    for case in [MLP, DECODER] if wanted.python else [VGG]:
        rounds = [one_round(wanted, case) for _ in range(wanted.rounds)]
        for ours, peer in RATIOS:
            if {ours, peer} <= rounds[0].keys():
                print(f"{case.model}: {ours} is {spread([r[peer] / r[ours] for r in rounds])} times "
                      f"as fast as {peer}, at {spread([r[ours] for r in rounds])} s", flush=True)


if __name__ == "__main__":
    main()
