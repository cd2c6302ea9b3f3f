#!/usr/bin/env python3
"""Trains every method of `parajoule methods` on Fashion-MNIST over MPI, side by side.

    compare.py BIN      every method, sum and optimizer for 50 steps of the quickstart's ResNet-50:
                        each must end with a lower loss than it began

BIN: the folder of the program. A method runs with its own
defaults unless OPTIONS says that four ranks on one machine want others.
"""

import argparse
import collections
import math
import pathlib
import sqlite3
import statistics
import subprocess
import sys
import tempfile

RANKS = 4
# What a method needs here that its defaults do not give: DASO is synchronous within one node.
OPTIONS = {"diloco": {"diloco.period": 20, "diloco.outer_momentum": 0.5},
           "streaming_diloco": {"streaming_diloco.period": 20, "streaming_diloco.outer_momentum": 0.5},
           "hierarchical_parallel_sgd": {"sgd.momentum": 0, "sgd.nesterov": "false"},
           "pipeline": {"pipeline.replicas": [3, 1], "pipeline.microbatches": 2},
           "pipelined_backpropagation": {"ranks": 2, "sgd.nesterov": "false"},
           "daso": {"ranks_per_node": 2}, "hierarchical_adpsgd": {"ranks_per_node": 2}}

Outcome = collections.namedtuple("Outcome", "first_loss last_loss")


def names(program, kind):
    listed = subprocess.run([program, kind], check=True, capture_output=True, text=True).stdout
    return [line.split()[0] for line in listed.splitlines() if line and not line[0].isspace()]


def mean_losses(rows, share):
    """Mean loss over the first and over the last `share` of the steps of all ranks."""
    most = max(step for step, _ in rows) + 1
    count = max(1, int(most * share))
    first = [loss for step, loss in rows if step < count]
    last = [loss for step, loss in rows if step >= most - count]
    return statistics.mean(first), statistics.mean(last)


def outcome_of(record):
    with sqlite3.connect(record) as base:
        losses = [row for row in base.execute(
            "SELECT step, loss FROM step WHERE samples > 0") if math.isfinite(row[1])]
    return Outcome(*mean_losses(losses, 0.2))


def train(arguments, settings, ranks):
    """One run; what it says when it fails is the error."""
    with tempfile.TemporaryDirectory() as folder:
        words = [arguments.bin / "parajoule", "train", arguments.experiment]
        for key, value in {"ranks": ranks, **settings, "records": f"{folder}/records"}.items():
            words += ["--set", f"{key}={value}"]
        output = pathlib.Path(folder, "output")
        with open(output, "wb") as file:
            status = subprocess.call(words, cwd=folder, stdout=file, stderr=subprocess.STDOUT)
        if status != 0:
            raise RuntimeError(f"{settings}: status {status}: "
                               f"{output.read_text().strip().splitlines()[-1]}")
        record, = pathlib.Path(folder, "records").glob("*.db")
        return outcome_of(record)


def all_methods(arguments):
    """The settings of each method, and of the reference with each compression."""
    program = arguments.bin / "parajoule"
    chosen = {name: {"method": name} for name in names(program, "methods")}
    chosen |= {name: {"compression": name} for name in names(program, "compressions")[1:]}
    return {name: settings | OPTIONS.get(name, {}) for name, settings in chosen.items()}


def short(arguments):
    small = {"steps": 50, "global_batch_size": 48, "learning_rate": 0.02, "settling_steps": 0,
             "data_fraction": 0.05}  # enough for the steps; evaluating all would take longer than they
    tried = list(all_methods(arguments).values())
    tried += [{"allreduce": name} for name in names(arguments.bin / "parajoule", "allreduce")]
    tried += [{"optimizer": name, "learning_rate": 0.002 if name.startswith("ada") else 0.02}
              for name in names(arguments.bin / "parajoule", "optimizers")]
    failed = 0
    for settings in tried:
        try:
            outcome = train(arguments, {**small, **settings}, RANKS)
        except RuntimeError as error:
            print(f"FAILED  {error}")
            failed += 1
            continue
        learns = outcome.last_loss < outcome.first_loss
        failed += not learns
        words = " ".join(f"{key}={value}" for key, value in settings.items())
        print(f"{'ok' if learns else 'FAILED':7} {words}: loss {outcome.first_loss:.3f} -> "
              f"{outcome.last_loss:.3f}", flush=True)
    print(f"{len(tried) - failed} passed, {failed} failed")
    return failed == 0 and len(tried) > 0


if __name__ == "__main__":
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("bin", type=pathlib.Path)
    parser.add_argument("--experiment", type=pathlib.Path,
                        default=pathlib.Path(__file__).resolve().parents[2] / "examples" /
                        "fashion_mnist.toml")
    given = parser.parse_args()
    given.bin = given.bin.resolve()
    sys.exit(0 if short(given) else 1)
