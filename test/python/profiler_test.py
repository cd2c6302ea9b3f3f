"""An imported trace and `measure --torch` agree about a program: profiler_test.py PARAJOULE

Needs the newest PyTorch.
"""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

PROGRAM = Path(__file__).with_name("profiled_program.py")
TORCHRUN = [sys.executable, "-m", "torch.distributed.run", "--standalone", "--local-addr",
            "127.0.0.1", "--nproc-per-node", "2", str(PROGRAM)]
PHASES = ("data_wait", "forward", "backward", "exposed_communication", "update", "other")


def output_of(*command: str) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=600)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def run_of(command: str, *arguments: str) -> Any:
    with tempfile.TemporaryDirectory() as records:
        output_of(sys.argv[1], command, "--records", records, *arguments)
        return json.loads(
            output_of(sys.argv[1], "runs", "show", "last", "--records", records, "--json"))


def percents_of(run: Any) -> dict[str, float]:
    seconds = {each["phase"]: each["seconds"] for each in run["training"]["phases"]}
    loop = sum(seconds.get(phase, 0) for phase in PHASES)
    return {phase: round(100 * seconds.get(phase, 0) / loop, 1) for phase in PHASES}


class Agreement(unittest.TestCase):
    def check(self, kind: str, cause: str, ranks: list[int]) -> None:
        with tempfile.TemporaryDirectory() as traces:
            output_of(*TORCHRUN, kind, traces)
            traced = run_of("import", traces)
        measured = run_of("measure", "--torch", "--", *TORCHRUN, kind)
        print(f"\n{kind}\ntraced   {percents_of(traced)}\nmeasured {percents_of(measured)}")
        for run in traced, measured:
            first = run["findings"][0]
            self.assertEqual((first["cause"], first["ranks"]), (cause, ranks), run["findings"])
        for phase, percent in percents_of(measured).items():
            self.assertAlmostEqual(percents_of(traced)[phase], percent, delta=5, msg=phase)

    def test_a_slow_loader_under_ddp(self) -> None:
        self.check("ddp", "data_wait", [1])

    def test_a_slow_rank_under_fsdp2(self) -> None:
        self.check("fsdp2", "slow_rank", [0])

    def test_the_bubble_of_a_pipeline(self) -> None:
        self.check("pipeline", "pipeline_bubble", [])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[2:])
