#!/usr/bin/env python3
"""A step of ResNet-50 with all but the last layer frozen, against a whole one, in interleaved rounds.

It trains on one core, with images of 224 x 224. The status is 1 if the ratio exceeds 0.45.
"""

import argparse
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from ddp import Case, write_data
from without_mpi import HERE, spread, step_seconds

TARGET = 0.45
EXPERIMENT = """
model = "resnet50"
data = "idx"
idx.folder = ".."
resnet50.zero_gamma = true
learning_rate = 0.001
device = "cpu"
threads = 1
records = "records"
"""


def train(wanted: argparse.Namespace, data: Path, freeze: str) -> tuple[float, set[str]]:
    """The seconds of a step, and the biases that have left their initial zeros."""
    from read_checkpoint import entries
    with tempfile.TemporaryDirectory(dir=data) as name:
        folder = Path(name)
        (folder / "experiment.toml").write_text(EXPERIMENT)
        subprocess.run([wanted.build.resolve() / "bin/parajoule", "train", "experiment.toml",
                        f"--set=freeze={freeze}", f"--set=steps={wanted.steps}",
                        f"--set=local_batch_size={wanted.batch_size}"],
                       cwd=folder, check=True, stdout=subprocess.DEVNULL)
        stored = entries(next(folder.glob("checkpoints/*/*.ckpt")))
        moved = {key for key, entry in stored.items() if key.endswith(".bias") and any(entry[2])}
        return step_seconds(folder, wanted.steps), moved


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--steps", type=int, default=5)
    parser.add_argument("--batch-size", type=int, default=8)
    wanted = parser.parse_args()
    whole: list[float] = []
    frozen: list[float] = []
    with tempfile.TemporaryDirectory() as data:
        write_data(Case(wanted.batch_size, 0, wanted.steps, large=True), Path(data))
        for _ in range(wanted.rounds):
            for times, freeze in ((whole, "[]"), (frozen, "*,!fc")):
                seconds, moved = train(wanted, Path(data), freeze)
                if not moved or (moved == {"model.fc.bias"}) != (times is frozen):
                    sys.exit(f"freeze = {freeze} has trained these biases: {sorted(moved)}")
                times.append(seconds)
    ratios = [frozen[i] / whole[i] for i in range(wanted.rounds)]
    print(f"whole: {spread(whole)} s; frozen: {spread(frozen)} s; ratio: {spread(ratios)}, "
          f"target {TARGET}")
    return statistics.median(ratios) <= TARGET


if __name__ == "__main__":
    sys.path.append(str(HERE.parent / "examples"))
    sys.exit(0 if main() else 1)
