#!/usr/bin/env python3
"""Time and peak memory of `simulate --best` for a decoder of 48 blocks on horeka-a100.

    bench/best_size.py BUILD [--profile FILE] [--local-batch-size 4]

Without a profile, the trainer counts one. The status is 1 unless 64 devices are ranked within 10 s
and 1 GB, 1,024 within a minute, and 8,192 are refused within a second.
"""

import argparse
import json
import math
import subprocess
import sys
import tempfile
from pathlib import Path

from size import Cost, cost_of

# The embeddings and the head are a block each.
MODEL = ["gpt2", "--set=layers=46", "--set=width=1600", "--set=heads=25"]
MOST_RANKS = 4096
TARGETS = [(64, 10, 1e9), (1024, 60, math.inf), (2 * MOST_RANKS, 1, math.inf)]  # ranks, seconds, bytes


def outcome_of(cost: Cost, ranks: int) -> str:
    """Returns the answer or the refusal, and exits if it is not the one that is due."""
    if ranks > MOST_RANKS:
        if cost.status == 2 and f"up to {MOST_RANKS} ranks" in cost.said:
            return cost.said.strip()
    elif cost.status == 0:
        found = json.loads(cost.said[cost.said.index("{"):])  # Remarks may come first.
        if found["ranked"]:
            return str(found["answer"])
    sys.exit(f"{ranks} devices: status {cost.status}: {cost.said}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("build", type=Path)
    parser.add_argument("--profile", type=Path)
    parser.add_argument("--local-batch-size", type=int, default=4)
    arguments = parser.parse_args()
    program = arguments.build.resolve() / "bin/parajoule"
    missed = False
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "profile.toml").write_bytes(
            arguments.profile.read_bytes() if arguments.profile
            else subprocess.check_output([program, "models", *MODEL, "--profile"]))
        for ranks, seconds, memory in TARGETS:
            cost = cost_of([program, "simulate", "--best", "--json", "--profile=profile.toml",
                            "--machine=horeka-a100", f"--ranks={ranks}", "--set=optimizer=adamw",
                            f"--set=local_batch_size={arguments.local_batch_size}"], folder)
            outcome = outcome_of(cost, ranks)
            peak = cost.megabytes * 2**20
            met = cost.wall <= seconds and peak <= memory
            missed |= not met
            print(f"{ranks} devices: {cost.wall:.2f} s, {cost.processor:.2f} s of CPU time, "
                  f"{peak / 1e6:.0f} MB; target {'met' if met else 'MISSED'}\n  {outcome}", flush=True)
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
