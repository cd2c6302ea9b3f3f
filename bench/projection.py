#!/usr/bin/env python3
"""Compares the energy that a short sample predicts with that of a run ten times as long.

    bench/projection.py BUILD FOLDER LENGTH [--samples N] -- COMMAND...

`{}` in the command of a PyTorch program stands for its length, such as its epochs. A sample has
LENGTH there. Half of the samples come before the long run, and each predicts it by itself. FOLDER
gets the records. The guess is ten times the sample's energy. Target: a median error within 10 %.
"""

from __future__ import annotations

import argparse
import csv
import json
import statistics
import subprocess
import sys
from pathlib import Path
from typing import Any

FACTOR, TOLERANCE = 10, 0.1
JOULES_PER_KWH = 3.6e6
Run = dict[str, Any]  # the JSON of `measure`


def measure(given: argparse.Namespace, length: int) -> Run:
    result = given.folder / "result.json"
    command = [word.replace("{}", str(length)) for word in given.command]
    done = subprocess.run([given.program, "measure", "--torch", f"--json={result}", "--records",
                           given.folder, "--", *command], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"the command ended with status {done.returncode}:\n{done.stderr}")
    run: Run = json.loads(result.read_text())
    return run


def error_of(sample: Run, long_run: Run, given: argparse.Namespace) -> float:
    page, steps = given.folder / "page", long_run["training"]["steps"]
    subprocess.run([given.program, "report", sample["record"], "--job-length", f"{steps} steps",
                    "-o", page], capture_output=True, check=True)
    with (page / "tables/whole-job.csv").open() as table:
        row = next(csv.DictReader(table))
    label, predicted = row["label"], float(row["energy_kwh"]) * JOULES_PER_KWH
    sampled, real = (float(run["totals"][label]["energy_joules"]) for run in (sample, long_run))
    print(f"{sample['wall_seconds']:.1f} s predict {predicted:.0f} J for {steps} steps, which took "
          f"{long_run['wall_seconds']:.1f} s and {real:.0f} J ({label}): {predicted / real - 1:+.1%}; "
          f"the guess {FACTOR * sampled / real - 1:+.1%}")
    return predicted / real - 1


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("program", type=lambda build: Path(build).resolve() / "bin/parajoule")
    parser.add_argument("folder", type=Path)
    parser.add_argument("length", type=int)
    parser.add_argument("command", nargs="+")
    parser.add_argument("--samples", type=int, default=4)
    given = parser.parse_args()
    given.folder.mkdir(parents=True, exist_ok=True)
    samples = [measure(given, given.length) for _ in range(given.samples // 2)]
    long_run = measure(given, FACTOR * given.length)
    samples += [measure(given, given.length) for _ in range(given.samples - len(samples))]
    error = statistics.median(error_of(sample, long_run, given) for sample in samples)
    print(f"median error {error:+.1%}")
    sys.exit(abs(error) > TOLERANCE)


if __name__ == "__main__":
    main()
