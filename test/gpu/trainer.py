"""`parajoule train` on the test device, with ranks as processes. `train` runs this under `on`."""

from __future__ import annotations

import contextlib
import itertools
import json
import math
import os
import random
import re
import shutil
import sqlite3
import struct
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
DATA = {"mlp": "idx", "resnet50": "idx", "fourcastnet": "storm", "gpt2": "text"}
NETWORKS = ["resnet50", "fourcastnet", "gpt2"]
STEPS = 8
EXPERIMENT = f"""
version = 1
device = "cuda"
steps = {STEPS}
local_batch_size = 2
evaluation_batch_size = 8
learning_rate = 1e-3
threads = 1
timeout_seconds = 100
merged.bucket_bytes = 2000
text.path = "text"
mlp.hidden = [16]
resnet50 = {{width = 2, zero_gamma = true}}
fourcastnet = {{patch = 4, width = 16, depth = 2, blocks = 2}}
gpt2 = {{layers = 2, width = 16, heads = 2, context = 16}}
"""
Trace = list[list[str]]  # KIND STREAM DETAILS; stream 0 computes


def uuid(gpu: int) -> str:
    return "GPU-" + "-".join(str(gpu + 1) * length for length in (8, 4, 4, 4, 12))


def write_images(side: int) -> None:
    for part, count in (("train", 128), ("t10k", 8)):
        Path(f"{part}-images-idx3-ubyte").write_bytes(
            struct.pack(">5I", 0x804, count, 3, side, side)
            + random.Random(count).randbytes(count * 3 * side * side))
        Path(f"{part}-labels-idx1-ubyte").write_bytes(
            struct.pack(">2I", 0x801, count) + bytes(range(4)) * (count // 4))


class Run:
    """A training that has been started. Keywords are environment variables."""

    def __init__(self, model: str, *settings: str, ranks: int = 2, **variables: Any) -> None:
        self.folder = Path(tempfile.mkdtemp(dir=".")).resolve()
        variables.update(STANDIN=self.folder, STANDIN_TRACE=1)
        self.earlier = set(Path("records").glob("*.db"))
        self.process = subprocess.Popen(
            ["parajoule", "train", "small.toml", f"--ranks={ranks}", "--set=records=records",
             *(f"--set={each}" for each in (f"model={model}", f"data={DATA[model]}", *settings))],
            env=os.environ | {name: str(value) for name, value in variables.items()},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def ends(self, status: int = 0) -> Run:
        try:
            self.said = self.process.communicate(timeout=300)[0]
        finally:
            self.process.kill()
        assert self.process.returncode == status, f"status {self.process.returncode}\n{self.said}"
        self.records = set(Path("records").glob("*.db")) - self.earlier
        return self

    def column(self, query: str) -> list[Any]:
        (file,) = self.records
        with contextlib.closing(sqlite3.connect(file)) as record:
            return [row[0] for row in record.execute(query)]

    def setting(self, key: str) -> str:
        return self.column(f"select value from setting where key = '{key}'")[0]

    def losses(self) -> list[float]:
        return self.column("select loss from step order by step, rank")

    def validation_loss(self) -> float:
        return self.column("select numerator / denominator from epoch where metric = 'loss'")[-1]

    def traces(self) -> list[Trace]:
        return [[line.split() for line in file.read_text().splitlines()]
                for file in self.folder.glob("*.trace")]


def lines(trace: Trace, kind: str) -> Trace:
    return [line for line in trace if line[0] == kind]


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        Path("small.toml").write_text(EXPERIMENT)
        Path("text").write_text("".join(f"{i} squared is {i * i}. " for i in range(500)))
        write_images(64)


class Training(Case):
    def check_steady_steps(self, trace: Trace, alone: bool) -> None:
        """The only wait is for an earlier batch's upload. It keeps the host from running far ahead,
        and ends while the GPU still has more than a step to do."""
        uploads = [i for i, line in enumerate(trace) if line[0] == "upload" and line[1] != "0"]
        self.assertGreaterEqual(len(uploads), STEPS)
        for begin, end in itertools.pairwise(uploads[3:STEPS]):
            step = trace[begin:end]
            self.assertIn(lines(step, "wait"), ([], [["wait", step[0][1], "event"]]))
            if alone:  # otherwise the other rank may have needed this GPU's work
                queued = len(lines(trace[:end], "kernel")) - len(lines(trace[:end], "ran"))
                self.assertGreater(queued, len(lines(step, "kernel")))
                continue
            sums = lines(step, "nccl")
            self.assertNotIn("0", [line[1] for line in sums])
            later = lines(step[step.index(sums[0]):], "kernel")
            self.assertTrue(any("backward" in line[2] for line in later), "sums overlap the pass")

    def test_networks_train_evaluate_stop_and_resume(self) -> None:
        for model in NETWORKS:
            with self.subTest(model):
                whole = Run(model, "name=whole").ends()
                self.assertEqual(len(whole.losses()), 2 * STEPS)
                first, second = whole.traces()  # NCCL's stand-in also compares types and operations
                self.assertEqual(*([line[4:] for line in lines(t, "nccl")] for t in (first, second)))
                for trace in (first, second):
                    self.assertEqual(len(lines(trace, "context")), 1)
                    self.check_steady_steps(trace, alone=False)
                stopped = Run(model, PARAJOULE_FAULT="rank=0 step=2 kind=slow_forward seconds=100 "
                                                     f"mark={model}.mark")
                while not Path(f"{model}.mark").exists() and stopped.process.poll() is None:
                    time.sleep(0.05)
                stopped.process.terminate()
                stopped.ends(75)
                resumed = Run(model, STANDIN_STREAMS="early").ends()
                self.assertEqual(stopped.losses() + resumed.losses(), whole.losses())
                self.assertEqual(resumed.validation_loss(), whole.validation_loss())

    def test_16_bits(self) -> None:
        for model in NETWORKS:
            same = ["local_batch_size=4", "gpt2.dropout=0"]
            wanted = Run(model, *same, "device=cpu", ranks=1).ends().losses()[0]
            for precision, element in {"bfloat16": "BFloat16", "float16": "Half"}.items():
                with self.subTest(model, precision=precision):
                    run = Run(model, *same, f"precision={precision}", ranks=1).ends()
                    self.assertAlmostEqual(run.losses()[0] / wanted, 1, delta=0.05)
                    self.assertTrue(math.isfinite(run.validation_loss()))
                    (trace,) = run.traces()
                    self.assertTrue(["kernel", "0", "aten::convolution", element] in trace
                                    or ["kernel", "0", "aten::mm", element] in trace)
                    if precision == "bfloat16":  # float16 waits for its check of overflows
                        self.check_steady_steps(trace, alone=True)

    def test_peak_memory_is_at_most_a_tenth_above_that_of_ddp(self) -> None:
        write_images(128)
        cases: list[Any] = [
            ("resnet50", {"width": 16}, [32, 3, 128, 128], 4),
            ("fourcastnet", {"patch": 2, "width": 128, "depth": 4, "blocks": 2}, [10, 6, 32, 36], 6),
            ("gpt2", {"layers": 4, "width": 128, "heads": 2, "context": 256}, [8, 1, 1, 256], 256)]
        ranks = [subprocess.Popen([sys.executable, HERE / "ddp_peak.py", rank, json.dumps(cases)],
                                  stdout=subprocess.PIPE) for rank in "01"]
        for rank in ranks:
            self.addCleanup(rank.kill)
        peaks, _ = (json.loads(rank.communicate(timeout=300)[0]) for rank in ranks)
        for (model, options, shape, _), ddp in zip(cases, peaks, strict=True):
            with self.subTest(model):
                run = Run(model, "steps=2", f"local_batch_size={shape[0]}",
                          *(f"{model}.{key}={value}" for key, value in options.items())).ends()
                ours = int(run.setting("rank.0.gpu_peak_bytes"))
                print(f"{model}: {ours / 1e6:.0f} MB, DDP {ddp / 1e6:.0f} MB", file=sys.stderr)
                self.assertTrue(0.5 * ddp < ours <= 1.1 * ddp)

    def test_the_estimate_of_a_compression_is_what_it_adds_to_the_peak(self) -> None:
        """No kernel computes here, so the model may have 30 million weights."""
        def megabytes(ranks: int, *settings: str) -> tuple[float, float]:
            run = Run("mlp", "steps=2", f"mlp.hidden=[512{',1024' * 24}]", *settings,
                      f"name=run{next(numbers)}", ranks=ranks, STANDIN_STREAMS="", STANDIN_GPUS=8,
                      STANDIN_SKIP_BYTES=65536).ends()
            (number, prefix), = re.findall(r"needs about ([\d.]+) ([MG])B", run.said)
            return (float(number) * {"M": 1, "G": 1000}[prefix],
                    int(run.setting("rank.0.gpu_peak_bytes")) / 1e6)

        numbers = itertools.count()
        plain = {ranks: megabytes(ranks) for ranks in (2, 8)}
        for ranks, name, *more in [
                (2, "half"), (2, "topk"), (8, "topk", "topk.density=0.05"), (2, "one_bit"),
                (8, "one_bit"), (2, "four_bits"), (2, "powersgd", "powersgd.rank=32")]:
            with self.subTest(name, ranks=ranks):
                found = megabytes(ranks, f"compression={name}", *more)
                estimate, peak = (a - b for a, b in zip(found, plain[ranks], strict=True))
                print(f"{name} on {ranks} ranks adds {peak:.0f} MB, estimated {estimate:.0f} MB",
                      file=sys.stderr)
                # Temporaries also reuse those of the plain run, which no estimate has.
                self.assertAlmostEqual(estimate, peak, delta=0.05 * peak + 8)

    def test_ranks_use_and_meter_only_their_own_gpus(self) -> None:
        run = Run("mlp", "device=auto", "tf32=true", CUDA_VISIBLE_DEVICES="3,1,0").ends()
        for key, value in {"device_used": "cuda", "tf32": "true", "cudnn": "true", "cuda": "13.2",
                           "nccl": "2.32.3", "rank.0.gpu": uuid(3), "rank.1.gpu": uuid(1)}.items():
            self.assertEqual(run.setting(key), value)
        self.assertCountEqual([[line[2] for line in lines(trace, "context")]
                               for trace in run.traces()], [["3"], ["1"]])
        metered = " ".join(run.column("select covers from source where device_kind = 'gpu'"))
        self.assertEqual([gpu for gpu in range(4) if uuid(gpu) in metered], [1, 3])

    def test_a_line_says_if_a_gpu_stands_idle(self) -> None:
        for device, gpus, idle in [("auto", 0, 0), ("auto", 1, 1), ("cpu", 2, 1)]:
            run = Run("mlp", f"device={device}", f"name=with{gpus}", STANDIN_GPUS=gpus).ends()
            self.assertEqual((run.setting("device_used"), run.traces()), ("cpu", []))
            self.assertEqual(run.said.count("a GPU stands idle"), idle, run.said)

    def test_the_published_study_shrunken(self) -> None:
        subprocess.run([sys.executable, HERE.parent / "published_study.py",
                        str(shutil.which("parajoule")), "--device=cuda"], check=True)


class Failures(Case):
    def check_line(self, run: Run, pattern: str, status: int = 3) -> None:
        self.assertRegex(run.ends(status).said, pattern)
        self.assertNotRegex(run.said, r"frame #|terminate called|Warning:")

    def test_a_killed_rank(self) -> None:
        run = Run("mlp", PARAJOULE_FAULT="rank=1 step=5 kind=kill_forward")
        self.check_line(run, "rank 1", status=4)
        self.assertEqual(run.column("select state from run"), ["failed"])
        resumed, whole = Run("mlp").ends(), Run("mlp", "name=whole").ends()
        self.assertLess(len(resumed.losses()), len(whole.losses()), "the host's copy was saved")
        self.assertEqual(resumed.validation_loss(), whole.validation_loss())

    def test_a_batch_that_does_not_fit(self) -> None:
        self.check_line(Run("resnet50", "local_batch_size=128", ranks=1, STANDIN_MEMORY=30 << 20),
                        r"out of memory; lower local_batch_size \(128\)")

    def test_an_old_driver(self) -> None:
        self.check_line(Run("mlp", ranks=1, STANDIN_DRIVER=12040), r"too old.* 12\.4.*; update")

    def test_no_gpu(self) -> None:
        self.check_line(Run("mlp", ranks=1, STANDIN_GPUS=0), "no GPU is visible; check")

    def test_more_ranks_than_gpus(self) -> None:
        self.check_line(Run("mlp", STANDIN_GPUS=1), "need 2 GPUs, but 1 is visible; start")

    def test_a_refused_setting(self) -> None:
        self.check_line(Run("mlp", "allreduce=ring"), "NCCL has its own all-reduce", status=2)

    def test_a_lost_gpu(self) -> None:
        self.check_line(Run("mlp", "steps=30", STANDIN_LOST_AFTER=300), "launch failure; check")

    def test_an_error_of_nccl(self) -> None:
        self.check_line(Run("mlp", STANDIN_NCCL_ERROR_AFTER=5), "NCCL has failed.*NCCL_DEBUG")

    def test_doctor(self) -> None:
        for name, value, pattern in [("GPUS", 1, r"(?s)1 x stand-in.*need 2 GPUs"),
                                     ("DRIVER", 12040, "driver is too old"),
                                     ("MEMORY", 5 << 20, "may not fit")]:
            said = subprocess.run(
                ["parajoule", "doctor", "small.toml", "--ranks=2", "--set=model=resnet50",
                 "--set=data=idx", "--set=local_batch_size=64"], capture_output=True, text=True,
                env=os.environ | {f"STANDIN_{name}": str(value)}, check=False)
            self.assertRegex(" ".join((said.stdout + said.stderr).split()), pattern)
