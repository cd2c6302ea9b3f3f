"""Whole programs under torchrun and `parajoule measure --torch`. All but Readme need PyTorch 2.

    torchrun_test.py PARAJOULE [CLASS...]     Frameworks needs Lightning, Accelerate, Transformers;
                                              Pipeline the newest PyTorch
"""

from __future__ import annotations

import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
from typing import Any

import programs
import stores

PROGRAM = sys.argv.pop(1)
ROOT = pathlib.Path(__file__).resolve().parents[2]


def measured(script: str, ranks: int = 2, *arguments: str) -> tuple[str, dict[str, Any]]:
    """What it prints, and what is told of its training."""
    with tempfile.TemporaryDirectory() as folder:
        done = subprocess.run(
            [PROGRAM, "measure", "--torch", "--quiet", "--records", folder, "--json", "told.json",
             "--", sys.executable, "-m", "torch.distributed.run", f"--nproc-per-node={ranks}",
             "--master-addr=127.0.0.1", f"--master-port={programs.free_port()}", ROOT / script,
             *arguments],
            cwd=folder, env={**os.environ, "HF_HUB_OFFLINE": "1"}, capture_output=True, text=True,
            check=False)
        assert done.returncode == 0, done.stderr
        assert "not recorded" not in done.stderr, done.stderr
        return done.stdout, json.loads(pathlib.Path(folder, "told.json").read_text())["training"]


def last_score(printed: str) -> float:
    return float(re.findall(r"(?:error|loss) ([\d.]+)", printed)[-1])


class Readme(unittest.TestCase):
    def test_the_first_command_counts_the_training_and_finds_its_waste(self) -> None:
        adapter = [stores.__file__] if stores.LACKS_LIBUV else []
        with tempfile.TemporaryDirectory() as folder:
            # Debian 12's torchrun takes only underscores, and fails unless output is redirected.
            done = subprocess.run(
                [PROGRAM, "measure", "--torch", "--records", folder, "--", sys.executable,
                 *(adapter or ["-m", "torch.distributed.run"]),
                 "--nproc_per_node=2", "--master_addr=127.0.0.1",
                 f"--master_port={programs.free_port()}", "--redirects=1", "--tee=1",
                 "--log_dir=logs", *adapter, ROOT / "examples/train.py"],
                cwd=folder, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertLess(last_score(done.stdout), 20)
        # Five epochs of 16,384 samples, in batches of 256 on each rank.
        self.assertIn("160 steps on 2 ranks, 81920 samples", done.stderr)
        self.assertIn("evaluation on rank 0", done.stderr)
        self.assertIn("evaluate less often", done.stderr)


class Example(unittest.TestCase):
    def test_learns(self) -> None:
        for ranks in (2, 4):
            with self.subTest(ranks=ranks):
                printed, training = measured("examples/pytorch.py", ranks)
                self.assertLess(last_score(printed), 5)
                self.assertEqual((training["steps"], training["samples"]), (600 // ranks, 12000))


class Pipeline(unittest.TestCase):
    def test_learns_and_its_samples_count_once(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            path = pathlib.Path(folder, "zero_bubble.csv")
            path.write_text("0F0,0F1,0I0,0W0,0I1,0W1\n1F0,1I0,1F1,1I1,1W0,1W1\n")
            printed, training = measured("examples/pytorch_pipeline.py", 2, "--cuts", "4",
                                         "--schedule", str(path))
        self.assertLess(last_score(printed), 0.3)
        self.assertEqual((training["steps"], training["samples"]), (123, 123 * 96))


class Frameworks(unittest.TestCase):
    def test_examples_learn(self) -> None:
        for name, most, work in (("accelerate", 5, (300, 12000)), ("lightning", 5, (300, 12000)),
                                 ("transformers", 0.1, (60, 1920))):
            with self.subTest(name):
                printed, training = measured(f"examples/with_{name}.py")
                self.assertLess(last_score(printed), most)
                self.assertEqual((training["steps"], training["samples"]), work)

    def test_untouched_scripts_are_metered(self) -> None:
        for name in ("accelerate", "lightning", "transformers"):
            with self.subTest(name):
                _, training = measured(f"test/python/untouched/by_{name}.py")
                self.assertEqual((training["steps"], training["samples"]), (20, 640))
                self.assertEqual({phase["phase"] for phase in training["phases"]},
                                 {"data_wait", "forward", "backward", "exposed_communication",
                                  "update", "evaluation", "checkpoint", "other", "start", "end"})


if __name__ == "__main__":
    unittest.main()
