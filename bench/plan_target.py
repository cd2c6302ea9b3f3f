#!/usr/bin/env python3
"""Does `parajoule plan` find the batch size that reaches a target with the least energy?

    bench/plan_target.py BUILD summary_train.csv summary_power_v100.csv

The tables are in trace/ of github.com/SymbioticLab/Zeus. Every batch size gives its step time and
power. Only the second smallest and the second largest give scores. The truth is the median of the
seeds at the best learning rate. Targets under three epochs are left out, because the tables count
whole epochs. The guess is that every batch size needs the samples of the smaller pilot run.
"""

import argparse
import csv
import json
import math
import statistics
import subprocess
import tempfile
from collections import defaultdict
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

EPOCH_SAMPLES = 1e6  # The tables lack them, and they cancel.
LEAST_EPOCHS = 3
LOWER_IS_BETTER = {"librispeech"}  # Its score is a word error rate.
COLUMNS = "local_batch_size,step_seconds,node_watts,learning_rate,steps,score"
Trials = dict[tuple[int, str], list[float]]  # the epochs of each seed, by batch size and rate


@dataclass
class Workload:
    seconds: dict[int, float] = field(default_factory=dict)  # of an epoch, by batch size
    watts: dict[int, float] = field(default_factory=dict)
    trials: dict[float, Trials] = field(default_factory=lambda: defaultdict(lambda: defaultdict(list)))

    def epochs(self, target: float) -> dict[int, float]:
        least: dict[int, float] = {}
        for (batch, _), epochs in self.trials[target].items():
            least[batch] = min(least.get(batch, math.inf), statistics.median(epochs))
        return least

    def timing(self, batch: int) -> str:
        return f"{batch},{self.seconds[batch] * batch / EPOCH_SAMPLES},{self.watts[batch]}"

    def scored_rows(self, target: float, batches: tuple[int, ...]) -> list[str]:
        """A seed that missed the target counts as a long run without a score."""
        return [f"{self.timing(batch)},{rate},{min(each, 1000) * EPOCH_SAMPLES / batch},"
                f"{target if each < math.inf else 'nan'}"
                for (batch, rate), epochs in self.trials[target].items() if batch in batches
                for each in epochs]


@dataclass
class Tally:
    regrets: list[float] = field(default_factory=list)
    errors: list[float] = field(default_factory=list)
    covered: list[bool] = field(default_factory=list)

    def text(self) -> str:
        return (f"energy within 1.35 of the least for {sum(each <= 1.35 for each in self.regrets)} of "
                f"{len(self.regrets)} targets, at most {max(self.regrets):.2f}; steps within 1.5 in "
                f"{sum(each <= 1.5 for each in self.errors)} of {len(self.errors)}"
                + (f"; {statistics.mean(self.covered):.0%} within the interval" if self.covered else ""))

    def add(self, work: Workload, truth: dict[int, float], chosen: int,
            predicted: dict[int, float]) -> None:
        joules = {batch: epochs * work.seconds[batch] * work.watts[batch] for batch, epochs in truth.items()}
        self.regrets.append(joules[chosen] / min(joules.values()))
        self.errors += [max(epochs / truth[batch], truth[batch] / epochs)
                        for batch, epochs in predicted.items()]


def read_workloads(trainings: Path, powers: Path) -> dict[tuple[str, ...], Workload]:
    def rows_of(file: Path) -> list[dict[str, str]]:
        return list(csv.DictReader(file.read_text().splitlines()))

    workloads: dict[tuple[str, ...], Workload] = defaultdict(Workload)
    for row in sorted(rows_of(powers), key=lambda each: float(each["power_limit"])):
        work, batch = workloads[row["dataset"], row["network"], row["optimizer"]], int(row["batch_size"])
        work.seconds[batch], work.watts[batch] = float(row["time_per_epoch"]), float(row["average_power"])
    for row in rows_of(trainings):
        work, batch = workloads[row["dataset"], row["network"], row["optimizer"]], int(row["batch_size"])
        epochs = float(row["target_epoch"] or "nan")
        if batch in work.seconds:
            work.trials[float(row["target_metric"])][batch, row["learning_rate"]].append(
                math.inf if math.isnan(epochs) else epochs)
    return workloads


def plan(program: Path, work: Workload, rows: list[str], bound: str, batches: list[int]) -> Any:
    with tempfile.NamedTemporaryFile("w", suffix=".csv") as table:
        print(COLUMNS, *(work.timing(batch) + ",,," for batch in batches), *rows, sep="\n", file=table,
              flush=True)
        return json.loads(subprocess.check_output(
            [program, "plan", "--pilots", table.name, "--target-score", bound, "--json",
             "--batches", ",".join(map(str, batches))]))


def add_plan(tally: Tally, work: Workload, truth: dict[int, float], pilots: tuple[int, int],
             answer: Any) -> None:
    choices = answer["choices"]
    chosen = next(each["global_batch_size"] for each in choices if each["run"] == answer["best"])
    samples = {each["global_batch_size"]: each["samples"] for each in choices
               if each["global_batch_size"] not in pilots}
    tally.add(work, truth, chosen, {batch: each["value"] / EPOCH_SAMPLES for batch, each in samples.items()})
    tally.covered += [each["low"] <= truth[batch] * EPOCH_SAMPLES <= each["high"]
                      for batch, each in samples.items()]


def easier_target(work: Workload, target: float, pilots: tuple[int, int]) -> float | None:
    """Returns the hardest one for which the pilot runs take at most a third of the epochs."""
    def epochs_to(score: float) -> float:
        return sum(work.epochs(score)[batch] for batch in pilots)

    return max((score for score in work.trials
                if work.epochs(score)[pilots[0]] >= 2 and epochs_to(score) <= epochs_to(target) / 3),
               key=epochs_to, default=None)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    for name in ("build", "trainings", "powers"):
        parser.add_argument(name, type=Path)
    given = parser.parse_args()
    program = given.build / "bin/parajoule"
    tallies: dict[str, Tally] = defaultdict(Tally)
    for (dataset, *_), work in read_workloads(given.trainings, given.powers).items():
        for target in list(work.trials):
            truth = work.epochs(target)
            batches = sorted(truth)
            pilots = batches[1], batches[-2]
            if math.inf in (truth[pilots[0]], truth[pilots[1]]) or min(truth.values()) < LEAST_EPOCHS:
                continue
            bound = f"score{'<=' if dataset in LOWER_IS_BETTER else '>='}{target}"
            _, cheapest = min((work.seconds[batch] * work.watts[batch], batch) for batch in batches)
            tallies["the guess"].add(work, truth, cheapest,
                                     {batch: truth[pilots[0]] for batch in batches if batch not in pilots})
            add_plan(tallies["two pilot runs to the target"], work, truth, pilots,
                     plan(program, work, work.scored_rows(target, pilots), bound, batches))
            if (easier := easier_target(work, target, pilots)) is not None:
                rows = work.scored_rows(easier, pilots) + work.scored_rows(target, pilots[:1])
                add_plan(tallies["the larger one stops after a third"], work, truth, pilots,
                         plan(program, work, rows, bound, batches))
    for name, tally in tallies.items():
        print(f"{name}: {tally.text()}")


if __name__ == "__main__":
    main()
