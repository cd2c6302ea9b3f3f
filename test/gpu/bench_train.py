#!/usr/bin/env python3
"""`bench/gpu.sh train` from its archive, over the stand-in and the stub of NVML.

    test/gpu/bench_train.py BUILD [OPTION...]     a build with the newest PyTorch; unittest's options
"""

from __future__ import annotations

import array
import contextlib
import io
import math
import os
import re
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path += [str(ROOT / "bench"), str(ROOT / "examples")]
import gpu_train


class Archive(unittest.TestCase):
    build: Path
    folder: Path
    top: Path
    python: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.top = cls.folder / "parajoule-gpu"
        cls.python = subprocess.check_output([ROOT / ".ci/python-torch", "newest"], text=True).strip()
        for words in ([f"{ROOT}/bench/gpu.sh", "pack", "gpu.tar.gz"], ["tar", "-xzf", "gpu.tar.gz"],
                      ["g++", "-std=c++20", "-shared", "-fPIC", "-Wl,-z,muldefs", f"-I{ROOT}/src",
                       f"{ROOT}/test/gpu/bench_nvml.cpp",
                       f"{ROOT}/src/metering/testing/nvml_stub.cpp", "-o", "libnvidia-ml.so.1"]):
            subprocess.run(words, cwd=cls.folder, check=True,
                           env={**os.environ, "PARAJOULE_BUILD": str(cls.build)})

    def passes(self, gpus: int, case: str) -> None:
        done = subprocess.run(
            [ROOT / "test/gpu/on", self.build, "sh", "-c",
             'LD_LIBRARY_PATH=$0:$LD_LIBRARY_PATH exec "$@"', self.folder,
             self.top / "bench/gpu.sh", "train", self.python, case],
            env={**os.environ, "GPU_TEST": "small", "STANDIN_GPUS": str(gpus),
                 "STANDIN_STREAMS": "early"}, text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        figures = ["ms a step", "ms of it waiting for data", "peak MiB allocated on a GPU",
                   "joules a step", *(f"GPU {gpu}" for gpu in range(gpus))]
        for row in (f"Measured on {gpus} x stand-in", f"  {case} .* ok$",
                    *(rf"  {name} +[\d.]+ +[\d.]+" for name in figures)):
            self.assertRegex(done.stdout, f"(?m)^{row}")

    def test_one_gpu(self) -> None:
        self.passes(1, "resnet20")

    def test_two_gpus(self) -> None:
        self.passes(2, "zero")

    def test_eight_gpus(self) -> None:
        self.passes(8, "pipeline")

    def test_the_trainer_takes_only_glibc_and_pytorch_from_the_machine(self) -> None:
        told = subprocess.check_output(["ldd", self.top / "libexec/parajoule/parajoule-train"],
                                       text=True)
        needed = {name for name, path in re.findall(r"(\S+) => (.*)", told)
                  if "/torch/" not in path and "/nvidia/" not in path}
        outside = {name.split(".")[0] for name in needed - set(os.listdir(self.top / "lib/train"))}
        self.assertIn("libc", outside)
        self.assertLessEqual(outside, {"libc", "libm", "libmvec", "libdl", "librt", "libpthread",
                                       "libresolv", "libutil"})

    def test_another_pytorch_is_refused_in_one_line(self) -> None:
        (self.folder / "torch").mkdir()
        (self.folder / "torch/__init__.py").write_text(
            "__version__ = '2.0.1+cu118'\nclass cuda: device_count = int\n")
        done = subprocess.run([self.top / "bench/gpu.sh", "train", self.python], text=True,
                              env={**os.environ, "PYTHONPATH": str(self.folder)},
                              capture_output=True, check=False)
        self.assertEqual(done.returncode, 3)
        self.assertRegex(done.stderr, r"\Agpu.sh: .* has 2.0.1\+cu118; pip install torch==2\S+\n\Z")


class Verdicts(unittest.TestCase):
    def setUp(self) -> None:
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))

    def test_a_wrong_or_missing_weight_and_nan_fail(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        machine = mock.Mock(folder=folder, ranks=1, start=time.monotonic())
        for last in ([2], [2.001], [math.nan], [math.inf], []):
            found = [{"w": array.array("f", values)} for values in ([1, *last], [1, 2])]
            with self.subTest(last), mock.patch("gpu_train.weights", side_effect=found):
                self.assertEqual(gpu_train.compare_weights(machine, ["synchronous"]), last == [2])

    def test_wrong_or_missing_joules_fail(self) -> None:
        with mock.patch.object(gpu_train.Counters, "read"):
            counters = gpu_train.Counters(["a"])
        counters.readings["a"] = [(0, 0), (2, 200), (4, 800)]
        for uuid, end, joules, right in (("a", 3, 400, True), ("a", 3, 430, False),
                                         ("b", 3, 400, False), ("a", 5, 700, False)):
            rounds = [gpu_train.Round([], [], {uuid: gpu_train.Energy(1, end, joules)})]
            self.assertEqual(gpu_train.compare_energy(rounds, counters), right)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    Archive.build = Path(sys.argv.pop(1)).resolve()
    unittest.main(verbosity=2)
