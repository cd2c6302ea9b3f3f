#!/usr/bin/env python3
"""Do the intervals of `parajoule plan` hold for runs on this machine?

    bench/plan.py build/bench [--pilot-seconds 5] [--pilot-repeats 3] [--keep FOLDER]

Two hosts with one rank each and 1 Gbit/s between them (bench/two_hosts.sh). Each of two methods has
its own pilot runs. From these, 20 runs are predicted before the first is started: five batch sizes on
one and two hosts, each twice as long as a pilot run. Exit status 1 if fewer than 17 intervals of time
hold, or if the pilot runs take more than ten minutes.
"""

import argparse
import contextlib
import itertools
import json
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from guess import error_summary

HOSTS = (Path(__file__).resolve().parent / "two_hosts.sh", "--itself")
METHODS = ("synchronous", "local_sgd")
BATCHES = (128, 192, 256, 384, 512)  # pilot runs have 128, 256 and 512
LEAST_HELD, MOST_PILOT_SECONDS = 17, 600
EXPERIMENT = """version = 1
model = "mlp"
data = "fashion_mnist"
method = "{method}"
ranks = 1
ranks_per_node = 1
device = "cpu"
threads = 1
local_batch_size = 512
learning_rate = 0.01

[mlp]
hidden = [1024, 1024]
"""


class Run(NamedTuple):
    ranks: int
    batch: int
    steps: int
    step_seconds: float
    other_seconds: float  # outside the steps


def run_in(file: Path) -> Run:
    with contextlib.closing(sqlite3.connect(file)) as record:
        ranks, batch, steps, span = record.execute(
            "SELECT max(rank) + 1, max(samples), sum(rank = 0), max(seconds) - min(seconds) "
            "FROM step").fetchone()
        seconds, = record.execute("SELECT max(seconds) - min(seconds) FROM reading").fetchone()
    step = span / (steps - 1)
    return Run(ranks, batch, steps, step, seconds - steps * step)


def guessed_seconds(name: str) -> float:
    """A step follows a straight line through the pilot runs on one host. A second adds a constant."""
    run = run_in(next(Path("runs").glob(f"*{name}*.db")))
    pilots = [run_in(file) for file in Path("plans", name.partition("-")[0], "pilots").rglob("*.db")]
    alone = [pilot for pilot in pilots if pilot.ranks == 1]
    slope, _ = statistics.linear_regression([pilot.batch for pilot in alone],
                                            [pilot.step_seconds for pilot in alone])
    return statistics.mean(
        pilot.other_seconds + run.steps * (pilot.step_seconds + slope * (run.batch - pilot.batch))
        for pilot in pilots if pilot.ranks == run.ranks)


def call(*words: str | Path) -> str:
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{words}: status {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout


def planned(program: Path, method: str, nodes: int, batch: int, seconds: float) -> Path:
    """An experiment with its prediction, on as many samples as take about that long."""
    plan = (program, "plan", f"{method}.toml", f"--nodes={nodes}", f"--batches={batch}")
    choice, = json.loads(call(*plan, "--samples=1000000", "--json"))["choices"]
    call(*plan, f"--samples={round(1e6 * seconds / choice['seconds']['value'])}", "--write=1")
    return Path("plans", method, "run-1/experiment.toml").rename(f"{method}-{nodes}x{batch}.toml")


def holds(program: Path, pilot_seconds: float, repeats: int) -> bool:
    begin = time.monotonic()
    # The methods take turns, so that the repeats of each are minutes apart.
    for repeat, method in itertools.product(range(1, repeats + 1), METHODS):
        Path(f"{method}.toml").write_text(EXPERIMENT.format(method=method))
        call(*HOSTS, program, "plan", f"{method}.toml", "--run-pilots", "--nodes=1,2",
             f"--pilot-time={pilot_seconds}s", f"--pilot-repeats={repeat}")
    pilots = time.monotonic() - begin
    print(f"the pilot runs took {pilots:.0f} s", flush=True)

    experiments = [planned(program, method, nodes, batch, 2 * pilot_seconds)
                   for batch, nodes, method in itertools.product(BATCHES, (1, 2), METHODS)]
    for file in experiments:
        call(*HOSTS, program, "train", file, f"--set=name={file.stem}", "--set=records=runs")
    print(call(program, "validate", "runs"))

    found = json.loads(call(program, "validate", "runs", "--json"))
    runs = [(run["predicted_seconds"], run["seconds"]) for run in found["runs"]]
    errors = [abs(predicted["value"] / took - 1) for predicted, took in runs]
    widths = [(each["high"] - each["low"]) / 2 / each["value"] for each, _ in runs]
    print(f"error of time: median {statistics.median(errors):.1%}, most {max(errors):.1%}; "
          f"median interval: ± {statistics.median(widths):.1%}")
    print("of a straight line through the pilot runs:", error_summary(
        [guessed_seconds(run["name"]) / run["seconds"] - 1 for run in found["runs"]]))
    return bool(found["time_intervals_that_hold"] >= LEAST_HELD and pilots <= MOST_PILOT_SECONDS)


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--pilot-seconds", type=float, default=5)
    parser.add_argument("--pilot-repeats", type=int, default=3)
    parser.add_argument("--keep", type=Path, help="a new folder for experiments and records")
    wanted = parser.parse_args()
    program = wanted.build.resolve() / "bin/parajoule"
    if wanted.keep:
        wanted.keep.mkdir(parents=True)
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(wanted.keep or folder):
        return 0 if holds(program, wanted.pilot_seconds, wanted.pilot_repeats) else 1


if __name__ == "__main__":
    sys.exit(main())
