"""Public names that have a successor (docs/compatibility.md). Help and `train --keys` list only the
new ones, so the program is asked whether an old name still does what its successor does."""

from __future__ import annotations

import os
import pathlib
import re
import subprocess
import tempfile
from collections.abc import Iterator

import trainings
import written

COMMANDS = {"parajoule strategies": "parajoule methods", "parajoule sums": "parajoule allreduce",
            "parajoule rehearse": "parajoule simulate", "parajoule machine": "parajoule calibrate"}
FLAGS = {"--strategy": "--method", "--most-kwh": "--max-kwh",
         "--most-node-hours": "--max-node-hours", "--largest-global-batch": "--max-global-batch"}
KEYS = {"strategy": "method", "sum": "allreduce", "give_up_seconds": "timeout_seconds",
        "merge_bytes": "bucket_bytes"}
NAMES = COMMANDS | FLAGS | KEYS

# Each old name in a command line whose output depends on it. No value is a default.
USES = [
    "parajoule strategies local_sgd",
    "parajoule sums hierarchical",
    "parajoule rehearse --help",
    "parajoule machine --help",
    "parajoule trace --example > p.json && parajoule trace p.json --strategy=local_sgd",
    ("parajoule plan --pilots=pilots.csv --samples=1000 --most-kwh=1 --most-node-hours=10 "
     "--largest-global-batch=16 --json"),
    ("parajoule train small.toml --settings --set=strategy=local_sgd --set=sum=ring "
     "--set=give_up_seconds=7 && "
     "printf 'sum = \"tree\"\\nmerged.merge_bytes = 9\\ngive_up_seconds = 8\\n' > file.toml && "
     "parajoule train file.toml --settings"),
]


def names_in(text: str, names: dict[str, str] = NAMES) -> list[str]:
    return re.findall(pattern(names), text)


def pattern(names: dict[str, str]) -> str:
    return rf"(?<![\w-])(?:{'|'.join(names)})(?![\w-])"


def respelled(text: str, names: dict[str, str] = NAMES) -> str:
    return re.sub(pattern(names), lambda old: names[old[0]], text)


def answers(program: pathlib.Path) -> Iterator[tuple[str, str | None, str | None]]:
    """Each use, and what it prints with the old names and with the new ones; None if it fails."""
    variables = trainings.environment(PATH=f"{program.parent}:{os.environ['PATH']}")
    with tempfile.TemporaryDirectory() as scratch:
        folder = pathlib.Path(scratch)
        trainings.write_experiment(folder)
        (folder / "pilots.csv").write_text(written.PILOTS)

        def answer(command: str) -> str | None:
            done = subprocess.run(["sh", "-c", command], cwd=folder, env=variables, check=False,
                                  capture_output=True, text=True, timeout=300)
            return respelled(done.stdout) if done.returncode == 0 else None
        for use in USES:
            yield use, answer(use), answer(respelled(use))
