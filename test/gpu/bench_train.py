#!/usr/bin/env python3
"""`bench/gpu.sh train` from its archive, over the stand-in and the stub of NVML.

    test/gpu/bench_train.py BUILD [OPTION...]     a build with the newest PyTorch; unittest's options
"""

from __future__ import annotations

import contextlib
import io
import math
import os
import re
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path += [str(ROOT / folder) for folder in ("bench", "examples", "test/manual", "test/slurm")]
import gpu_train
from gpu_machine import Failure, same_release
from gpu_report import anonymous, own_names
from gpu_train_energy import compare
from gpu_train_nvml import Counters, Reading
from gpu_train_weights import equal
from page_examples import examples_of
from two_nodes import TwoNodes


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
                      ["g++", "-std=c++23", "-shared", "-fPIC", "-Wl,-z,muldefs", f"-I{ROOT}/src",
                       f"{ROOT}/test/gpu/bench_nvml.cpp",
                       f"{ROOT}/src/metering/testing/nvml_stub.cpp", "-o", "libnvidia-ml.so.1"]):
            subprocess.run(words, cwd=cls.folder, check=True,
                           env={**os.environ, "PARAJOULE_BUILD": str(cls.build)})

    def script(self, gpus: int, *cases: str, status: int = 0, **variables: str) -> str:
        return self.report_of([self.top / "bench/gpu.sh", "train", self.python, *cases], gpus, status,
                              variables)

    def report_of(self, command: list[str | Path], gpus: int, status: int,
                  variables: dict[str, str]) -> str:
        """The text of the file to send."""
        here = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (here / "limit").write_text("400000")
        for part in self.top.iterdir():
            (here / part.name).symlink_to(part)
        outside = {name: value for name, value in os.environ.items() if "SLURM" not in name}
        done = subprocess.run(
            [ROOT / "test/gpu/on", self.build, *command], cwd=here, text=True, capture_output=True,
            check=False,
            env={**outside, "GPU_TEST": "small", "STANDIN_GPUS": str(gpus),
                 "STANDIN_STREAMS": "early", "LD_LIBRARY_PATH": str(self.folder),
                 "NVML_STUB_LIMIT": f"{here}/limit", "PARAJOULE_RUNTIME_DIR": f"{here}/run",
                 **variables})
        logs = "".join(log.read_text() for log in here.glob("slurm-*.out"))
        self.assertEqual(done.returncode, status, done.stdout + done.stderr + logs)
        report = (here / "parajoule-gpu.txt").read_text()
        print(report)
        self.assertNotRegex(report, rf"GPU-|{tempfile.gettempdir()}|\b{socket.gethostname()}\b")
        return report

    def test_without_a_fault_all_cases_pass(self) -> None:
        report = self.script(2)
        others = " ".join(name for name in gpu_train.CASES if name != "two_nodes")
        self.assertIn(f"gpu.sh: passed: {others}\ngpu.sh: not tried: two_nodes\n", report)
        self.assertRegex(report, r"(?s)Measured on 2 x stand-in.*NCCL 2\.32\.3, driver 535")
        for name in ("ms a step", "peak MiB allocated on a GPU", "joules a step", "GPU 1: .*"):
            self.assertRegex(report, rf"{name} +[\d.]+ +[\d.]+")

    def test_one_gpu_without_root(self) -> None:
        self.assertIn("passed: resnet20 speed\ngpu.sh: not tried: sum_float16 power_cap\n",
                      self.script(1, "resnet20", "speed", "sum_float16", "power_cap",
                                  STANDIN_FAULT="no_permission"))

    def test_eight_gpus(self) -> None:
        self.assertIn("passed: pipeline", self.script(8, "pipeline"))

    def test_two_nodes_with_the_command_of_the_manual(self) -> None:
        """The other cases use only one node, so the command gets the name of this one."""
        [command] = (example.text for example in examples_of(ROOT / "docs/gpus.md")
                     if example.text.startswith("sbatch"))
        subprocess.run([ROOT / ".ci/install", "packages.slurm"], check=True)
        home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (home / "torch").symlink_to(Path(self.python).parents[1])
        slurm = self.enterContext(TwoNodes(home / "slurm"))
        report = self.report_of(["env", f"HOME={home}", "bash", "-c", command + "' two_nodes'"], 4, 0,
                                {"SLURM_CONF": slurm.environment["SLURM_CONF"], "SBATCH_WAIT": "1"})
        self.assertRegex(report, "(?s)GPUs that were metered, and all +8 +8.*passed: two_nodes")

    def test_planted_wrong_sum(self) -> None:
        self.assertRegex(self.script(2, "sum_bfloat16", status=1, STANDIN_FAULT="wrong_sum"),
                         "its change .* WRONG")

    def test_planted_lost_wait(self) -> None:
        self.script(2, "streams", STANDIN_STREAMS="late")
        self.assertRegex(
            self.script(2, "streams", status=1, STANDIN_FAULT="lost_wait", STANDIN_STREAMS="late"),
            "weights on CPUs .* WRONG|replicas may differ")

    def test_planted_starved_loader(self) -> None:
        self.assertRegex(
            self.script(1, "loader", "meter", status=1, STANDIN_FAULT="starved_loader"),
            "(?s)STARVED.*passed: meter")

    def test_planted_stuck_counter(self) -> None:
        self.assertRegex(self.script(1, "loader", "meter", status=1, STANDIN_FAULT="stuck_counter"),
                         "(?s)STUCK.*passed: loader")

    def test_planted_unrestored_limit(self) -> None:
        self.assertRegex(self.script(1, "power_cap", status=1, STANDIN_FAULT="unrestored_limit"),
                         "320 +400  NOT RESTORED: run nvidia-smi -i UUID -pl 400")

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
        for last in (2, 2.001, math.nan, math.inf):
            self.assertEqual(equal({"w": [1, last, 3]}, {"w": [1, 2, 3]}, 1e-5), last == 2)
        self.assertRaises(Failure, equal, {"w": [1]}, {"w": [1, 2]}, 1e-5)
        self.assertRaises(Failure, equal, {}, {}, 1e-5)

    def test_wrong_or_missing_joules_fail(self) -> None:
        counters = Counters(["a"])
        counters.readings["a"] = [Reading(0, 0, 0), Reading(2, 200, 210), Reading(4, 800, 790)]
        for end, joules, right in ((3, 400, True), (3, 430, False), (3, math.nan, False),
                                   (5, 700, False)):
            self.assertEqual(compare("", joules, counters.between("a", 1, end), "gpu"), right)

    def test_a_counter_must_agree_with_the_power(self) -> None:
        for counter, kind, right in ((0, "gpu", False), (80, "gpu", False), (150, "gpu", False),
                                     (150, "platform", True), (80, "platform", False)):
            self.assertEqual(compare("", counter, Reading(1, counter, 100), kind), right)

    def test_versions_of_containers_and_nightly_builds(self) -> None:
        for version in ("2.8.0a0+5228986c39.nv25.06", "2.8.0.dev20250330+cu126", "2.8.0"):
            self.assertTrue(same_release(version, "2.8.0"))
            self.assertFalse(same_release(version, "2.8.1"))

    def test_the_report_loses_names_and_keeps_results(self) -> None:
        for text, wanted in {
            "rank 2 on c7 cannot connect to rank 1 on b at 192.0.2.7:29600: refused":
                "rank 2 on HOST cannot connect to rank 1 on HOST at ADDRESS:29600: refused",
            "peer n4-ib<4711>, login.uni.example, fe80::1%eth0": "peer HOST<4711>, HOST, ADDRESS",
            "'/home/Ann Lee/x' or /scratch/lee/y: ann@uni.example": "'PATH' or PATH: ADDRESS",
            "n01.lab: job_ann cannot run": "NAME: job_NAME cannot run",
        }.items():
            self.assertEqual(anonymous(text, {"ann", "n01"}), wanted)
        kept = "gpu.sh: PyTorch 2.8.0a0+52.nv25.06, driver 535.54.03, a / b 1.2e-03, at::add 3 GB/s"
        self.assertEqual(anonymous(kept, {"ann"}), kept)
        with mock.patch.dict(os.environ, SUDO_USER="ann"), \
                mock.patch("socket.gethostname", return_value="n01.lab"):
            self.assertLessEqual({"ann", "n01"}, own_names())


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    Archive.build = Path(sys.argv.pop(1)).resolve()
    unittest.main(verbosity=2)
