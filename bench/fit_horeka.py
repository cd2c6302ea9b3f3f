#!/usr/bin/env python3
"""The fitted figures of machines/horeka-a100.toml, from the published runs on one node alone.

docs/machines.md explains the formulas. Both fits minimise the squares of relative errors.
"""

import csv
import math
import pathlib
import tomllib

ROOT = pathlib.Path(__file__).resolve().parents[1]
LAYERS = tomllib.loads((ROOT / "models/resnet50.toml").read_text())["layers"]
MACHINE = tomllib.loads((ROOT / "machines/horeka-a100.toml").read_text())
DEVICE = MACHINE["device"]
MEMORY_SHARE = 0.73  # the default of simulate/machine.h


class Run:
    def __init__(self, row: dict[str, str]) -> None:
        self.gpus, self.batch = int(row["gpus"]), int(row["local_batch_size"])
        epochs = int(row["epochs"])
        self.steps = epochs * math.ceil(int(row["dataset_samples"]) / (self.gpus * self.batch))
        self.starts = 2 * epochs  # an epoch trains on the training set, and evaluates it
        self.seconds = 3600 * float(row["device_hours"]) / self.gpus
        self.joules = 3.6e6 * float(row["energy_kwh"])

    def busy(self, rate: float) -> float:
        """Seconds of all passes and updates, as in simulate/plan.cpp. All-reduces are hidden."""
        step, bandwidth = 0.0, DEVICE["memory_bytes_per_second"]
        for layer in LAYERS:
            output = self.batch * layer["activation_bytes"] / MEMORY_SHARE / bandwidth
            weights = 4 * layer["parameters"] / bandwidth
            own = rate if len(layer["shape"]) == 3 else DEVICE["flops_per_second"]["tf32"]
            forward = self.batch * layer["forward_flops"] / own + 2 * output
            backward = self.batch * layer["backward_flops"] / own + 4 * output
            step += 2 * forward + backward + (5 + 3 / MEMORY_SHARE) * weights
        return self.steps * step


def dot(one: list[float], other: list[float]) -> float:
    return sum(a * b for a, b in zip(one, other, strict=True))


def fit_start(runs: list[Run], rate: float) -> tuple[float, list[float]]:
    """The best start_seconds at this rate, and the errors of the runs' times."""
    starts = [run.starts / run.seconds for run in runs]
    rest = [1 - run.busy(rate) / run.seconds for run in runs]
    start = dot(starts, rest) / dot(starts, starts)
    return start, [start * a - b for a, b in zip(starts, rest, strict=True)]


def fit_powers(runs: list[Run], rate: float, start: float) -> tuple[float, float, list[float]]:
    """host_watts, the watts of a busy GPU, and the errors of the runs' energies."""
    on = [(run.busy(rate) + run.starts * start) / run.joules for run in runs]
    busy = [run.gpus * run.busy(rate) / run.joules for run in runs]
    rest = [1 - DEVICE["idle_watts"] * run.gpus * run.starts * start / run.joules for run in runs]
    determinant = dot(on, on) * dot(busy, busy) - dot(on, busy) ** 2
    host = (dot(on, rest) * dot(busy, busy) - dot(busy, rest) * dot(on, busy)) / determinant
    compute = (dot(busy, rest) - host * dot(on, busy)) / dot(busy, busy)
    return host, compute, [host * a + compute * b - c
                           for a, b, c in zip(on, busy, rest, strict=True)]


def main() -> None:
    rows = csv.DictReader((ROOT / "published/resnet50_a100_runs.csv").read_text().splitlines())
    runs = [Run(row) for row in rows if int(row["gpus"]) <= 4]
    rate = min((tenths * 1e11 for tenths in range(50, 900)),
               key=lambda rate: math.hypot(*fit_start(runs, rate)[1]))
    start, times = fit_start(runs, rate)
    host, compute, energies = fit_powers(runs, rate, start)
    print(f"tf32 of convolutions = {rate / 1e12:.1f}e12\nstart_seconds = {start:.2f}\n"
          f"convolution_watts = memory_bound_watts = {compute:.0f}\nhost_watts = {host:.0f}")
    for run, time, energy in zip(runs, times, energies, strict=True):
        print(f"{run.gpus} GPUs, batch {run.batch:3}, {run.steps:6} steps: "
              f"time {time:+.1%}, energy {energy:+.1%}")


if __name__ == "__main__":
    main()
