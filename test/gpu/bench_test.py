"""bench/gpu.sh and examples/pytorch.py, which people with GPUs run first."""

from __future__ import annotations

import contextlib
import io
import math
import os
import pathlib
import re
import runpy
import subprocess
import sys
import tempfile
import unittest
from typing import Any
from unittest import mock

import programs
import standin

HERE = pathlib.Path(__file__).parent
ROOT = HERE.parent.parent
METHODS = ["synchronous", "oldsgd", "daso", "bsp"]


def script(top: pathlib.Path, *methods: str, **variables: str) -> subprocess.CompletedProcess[str]:
    with tempfile.TemporaryDirectory() as folder:
        return subprocess.run(
            [top / "bench/gpu.sh", "python", HERE / "python", *methods], text=True, check=False,
            env={**os.environ, "STANDIN": folder, "STANDIN_PYTHON": sys.executable, **variables},
            capture_output=True, cwd=folder)


def part(_: int, name: str, gpus: int, poisoned: bool = False) -> tuple[int, str]:
    """The status and output of one part of the script, without another import of PyTorch.

    `poisoned`: on CPUs, and on rank 1 one weight becomes NaN in finish()."""
    os.environ.update(STANDIN_GPUS=str(gpus), GPU_TEST="cpu" if poisoned else "small")
    import gpu
    make = gpu.Method.__init__

    def poisoning(method: Any, name: str, model: Any, *more: Any, **options: Any) -> None:
        make(method, name, model, *more, **options)
        finish, last = method.finish, list(model.parameters())[-1]
        if os.environ["RANK"] == "1":
            method.finish = lambda: (finish(), last.data.view(-1)[-1:].fill_(math.nan))

    output = pathlib.Path(os.environ["STANDIN"], "output")
    with output.open("w") as file, contextlib.redirect_stdout(file), \
            mock.patch.object(gpu.Method, "__init__", poisoning if poisoned else make), \
            mock.patch("torch.compile", lambda model: model):
        status = gpu.main(name, gpus, METHODS[:1] if poisoned else METHODS)
    return status, output.read_text()


def example(_: int, port: str) -> tuple[str, list[int]]:
    os.environ.update(MASTER_ADDR="127.0.0.1", MASTER_PORT=port)
    sys.argv[1:] = []
    with contextlib.redirect_stdout(io.StringIO()) as output:
        runpy.run_path(str(ROOT / "examples/pytorch.py"), run_name="__main__")
    return output.getvalue(), standin.contexts()


class Bench(unittest.TestCase):
    """Kernels do nothing, so the script must get through, and find the weights wrong."""

    def has_rows(self, output: str, *patterns: str) -> None:
        for pattern in patterns:
            self.assertRegex(output, f"(?m)^{pattern}")

    def test_with_one_gpu_from_the_archive(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run([ROOT / "bench/gpu.sh", "pack", f"{folder}/gpu.tar.gz"], check=True)
            subprocess.run(["tar", "-xzf", "gpu.tar.gz"], cwd=folder, check=True)
            done = script(pathlib.Path(folder, "parajoule-gpu"), *METHODS, "adpsgd",
                          STANDIN_GPUS="1", GPU_TEST="small", PARAJOULE_BUILD=folder)
        self.assertNotIn("Traceback", done.stderr)
        self.assertRegex(done.stderr, r"gpu.sh: FAILED: correct( programs)?( fast)?\n$")
        self.assertEqual(done.returncode, 1)
        self.has_rows(done.stdout, "2 ranks on 1 x stand-in, .* gloo", "oldsgd .* WRONG",
                      "bsp .* WRONG", "torch.compile .* local_sgd", r"adpsgd +\d")

    def test_with_more_gpus(self) -> None:
        for gpus in (2, 4, 8):
            with self.subTest(gpus=gpus):
                found = {name: standin.run(1, part, name, gpus).values[0]
                         for name in ("correct", "programs", "fast")}
                self.assertEqual(found["correct"][0], 1)
                self.has_rows(found["correct"][1], f"{gpus} ranks on {gpus} x stand-in, .* nccl",
                              *(f"{name} .* WRONG" for name in METHODS))
                self.has_rows(found["programs"][1], "loader ", "bfloat16 ", "float16 and a scaler",
                              "torch.compile .* local_sgd")
                self.has_rows(found["fast"][1], *(rf"{name} +\d" for name in ["DDP", *METHODS[:3]]))

    def test_right_weights_pass(self) -> None:
        done = script(ROOT, *METHODS, GPU_TEST="cpu")
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_one_nan_on_one_rank_fails(self) -> None:
        for name in ("correct", "programs", "fast"):
            with self.subTest(name):
                status, output = standin.run(1, part, name, 2, True).values[0]
                self.assertEqual(status, 1)
                self.assertRegex(output, "nan +WRONG|WRONG: not finite")

    def test_the_example_uses_nccl_and_its_own_gpu(self) -> None:
        found = standin.run(2, example, programs.free_port())
        self.assertEqual(len(re.findall("epoch", found.values[0][0])), 3)
        self.assertEqual([contexts for _, contexts in found.values], [[0], [1]])
        self.assertTrue(found.calls[0])
        self.assertIsNone(standin.deadlock(found.calls))
