"""Trains an experiment on a text, and fails unless it beats an interpolated 3-gram model.

    trigram.py PROGRAM EXPERIMENT

Both learn from the first nine tenths and predict the same bytes of the last. The weights of the
interpolation are fitted to those very bytes, which favours the 3-gram model.
"""

import os
import sqlite3
import subprocess
import sys
import tempfile
import tomllib
from contextlib import closing
from pathlib import Path

import numpy


def trigram_loss(text: bytes, predicted: int) -> float:
    """In nats per byte. An unseen context takes the estimate of the order below."""
    tokens = numpy.frombuffer(text, "uint8").astype(int)
    border = len(tokens) - len(tokens) // 10
    grams = numpy.roll(tokens, 2) << 16 | numpy.roll(tokens, 1) << 8 | tokens
    estimates = [numpy.full(predicted, 1 / 256)]
    for size in (256, 256**2, 256**3):
        counts = numpy.bincount(grams[2:border] % size, minlength=size)
        asked = grams[border + 1:][:predicted] % size
        seen = counts.reshape(-1, 256).sum(1)[asked >> 8]
        estimates.append(numpy.where(seen > 0, counts[asked] / seen.clip(1), estimates[-1]))
    each, weights = numpy.stack(estimates), numpy.full(4, 0.25)
    for _ in range(100):  # expectation-maximisation
        weights *= (each / (weights @ each)).mean(1)
    return float(-numpy.log(weights @ each).mean())


def main(program: Path, experiment: Path) -> None:
    options = tomllib.loads(experiment.read_text())["text"]
    path = Path(options["path"].replace("/usr/share", os.environ.get("SHARE", "/usr/share")))
    files = sorted(path.rglob("*" + options.get("ending", ""))) or [path]
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([program, "train", experiment, f"--set=records={folder}",
                        f"--set=checkpoints={folder}"], check=True)
        with closing(sqlite3.connect(*Path(folder).glob("*.db"))) as record:
            loss, predicted = record.execute(
                "SELECT numerator / denominator, denominator FROM epoch WHERE metric = 'loss' "
                "AND \"set\" = 'validation' ORDER BY epoch DESC").fetchone()
    baseline = trigram_loss(b"".join(f.read_bytes() for f in files if f.is_file()), int(predicted))
    print(f"loss {loss:.3f}, of the 3-gram model {baseline:.3f}, on {predicted:.0f} bytes")
    sys.exit(0 if loss < baseline else 1)


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
