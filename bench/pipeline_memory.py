#!/usr/bin/env python3
"""A decoder of 12 layers on four ranks, under a memory limit that synchronous breaks.

    bench/pipeline_memory.py build/release/bin/parajoule

The status is 1 unless the pipeline stops and resumes bit for bit, and its checkpoint continues under
zero and on one rank. It needs 6 GB of memory and 4 GB in TMPDIR.
"""

import contextlib
import os
import sys
import tempfile
from pathlib import Path

from split_memory import DONE, REFUSED, STOPPED, last_shards, peak, start, train

EXPERIMENT = """
version = 1
model = "gpt2"
data = "text"
optimizer = "adamw"
learning_rate = 1e-4
global_batch_size = 4
steps = 3
device = "cpu"
threads = 1
records = "records"
text.path = "text"
gpt2 = { layers = 12, width = 840, heads = 12, context = 8 }
"""


def main(program: str) -> bool:
    def command(method: str, ranks: int = 4) -> list[str]:
        return ["prlimit", f"--as={6 << 30}", program, "train", "decoder.toml",
                f"--set=method={method}", f"--ranks={ranks}"]

    Path("decoder.toml").write_text(EXPERIMENT)
    Path("text").write_text("".join(f"{i} squared is {i * i}. " for i in range(20)))
    print(train(command("synchronous"), REFUSED), end="")
    train(command("pipeline"), DONE)
    print(f"the fullest stage has a peak of {peak() / 1e6:.0f} MB")
    uninterrupted = last_shards()
    output = train(command("pipeline"), STOPPED, DONE)
    equal = "resumed after" in output and last_shards() == uninterrupted
    print(f"the pipeline stops and resumes bit for bit: {equal}")
    continues = True
    for other in (command("zero"), command("synchronous", 1)):
        train(command("pipeline"), STOPPED)
        continues &= "resumed after" in start(other, DONE)
    print(f"its checkpoint continues under zero and on one rank: {continues}")
    return equal and continues


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    absolute = os.path.abspath(sys.argv[1])
    with tempfile.TemporaryDirectory() as scratch, contextlib.chdir(scratch):
        sys.exit(0 if main(absolute) else 1)
