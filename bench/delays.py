#!/usr/bin/env python3
"""The top-1 error on Fashion-MNIST with and without delayed gradients, over three seeds.

    bench/delays.py BUILD [--ranks 2]

Each layer is a stage, so the delays do not depend on the ranks. The exit status is 1 if delays add
more to the mean error than their limit.
"""

from __future__ import annotations

import argparse
import contextlib
import pathlib
import sqlite3
import statistics
import subprocess
import sys
import tempfile
from typing import NamedTuple

EXPERIMENT = pathlib.Path(__file__).resolve().parent.parent / "examples/spikepipe.toml"
SEEDS = (1, 2, 3)


class Case(NamedTuple):
    title: str
    settings: list[str]
    limits: dict[str, float | None]  # percentage points, by compensation


CASES = [
    Case("SpikePipe: snn, 3 stages, batch size 32", ["data_fraction=0.5"], {"none": 2}),
    Case("Kosson et al.: mlp, 4 stages, batch size 1",
         ["model=mlp", "mlp.hidden=[64, 64, 64]", "data_fraction=0.2", "global_batch_size=1",
          "reference_batch_size=32", "learning_rate=0.01", "sgd.momentum=0.9",
          "scale_momentum=true"],
         {"none": None, "both": 1}),
]


def top1_error(build: pathlib.Path, settings: list[str]) -> float:
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        given = [*settings, "threads=1", f"records={folder / 'records'}", f"checkpoints={folder}"]
        subprocess.run([str(build.resolve() / "bin/parajoule"), "train", str(EXPERIMENT), "--set=device=cpu",
                        *(f"--set={setting}" for setting in given)],
                       check=True, stdout=subprocess.DEVNULL)
        with contextlib.closing(sqlite3.connect(next(folder.glob("records/*.db")))) as record:
            error, = record.execute(
                "SELECT 100.0 * numerator / denominator FROM epoch WHERE metric = 'top1_error' "
                "AND \"set\" = 'validation' ORDER BY seconds DESC").fetchone()
        return float(error)


def mean_error(build: pathlib.Path, label: str, settings: list[str]) -> float:
    errors = [top1_error(build, [*settings, f"seed={seed}"]) for seed in SEEDS]
    mean = statistics.mean(errors)
    print(f"  {label:20} {mean:.2f} % ({min(errors):.2f} to {max(errors):.2f})", flush=True)
    return mean


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("build", type=pathlib.Path)
    parser.add_argument("--ranks", type=int, default=2, choices=(1, 2, 3))
    wanted = parser.parse_args()
    missed = []
    for case in CASES:
        print(case.title, flush=True)
        undelayed = mean_error(wanted.build, "no delays", [*case.settings, "method=synchronous"])
        if undelayed > 30:
            missed.append(f"{case.title}: the model learns too little for a comparison")
        for compensation, limit in case.limits.items():
            settings = [*case.settings, f"ranks={wanted.ranks}",
                        f"pipelined_backpropagation.compensation={compensation}"]
            added = mean_error(wanted.build, f"compensation = {compensation}", settings) - undelayed
            if limit is not None and added > limit:
                missed.append(f"{case.title}: delays add {added:.2f} points, more than {limit}")
    if missed:
        sys.exit("\n".join(missed))


if __name__ == "__main__":
    main()
