"""What the cases of `bench/gpu.sh train` share: the machine, its trainings, and the table.

A case is a function of a Machine. It prints rows and returns whether all is right, or raises
Failure or NotTried. All that it prints to standard output goes into the file to send.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import signal
import sqlite3
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NoReturn

ON_GPU = os.environ.get("GPU_TEST") != "cpu"
FULL_SIZE = "GPU_TEST" not in os.environ
DEVICE = ("device=cuda", f"cudnn={str(FULL_SIZE).lower()}") if ON_GPU else ("device=cpu",)
# A trial of the script may run on a slow machine.
SECONDS_OF_A_RUN, SECONDS_OF_ALL = (240, 1500) if FULL_SIZE else (900, 9000)
PROBE = """import json, torch
gpus = [torch.cuda.get_device_properties(i) for i in range(torch.cuda.device_count())]
print(json.dumps([torch.__version__, torch.__path__[0], {f"GPU-{g.uuid}": g.name for g in gpus}]))
"""


class Failure(Exception):
    """A case has failed. The arguments are one line, and optionally a run's standard error."""


class NotTried(Exception):
    """This machine lacks what a case needs."""


def refuse(why: str, status: int = 3) -> NoReturn:
    print(f"gpu.sh: {why}", file=sys.stderr)
    sys.exit(status)


def row(name: str, ours: str = "", other: str = "", remark: str = "") -> None:
    print(f"  {name:46}{ours:>10}{other:>10}  {remark}".rstrip(), flush=True)


def verdict(name: str, ours: str, other: str, problem: str) -> bool:
    """Prints a row that is right if `problem` is empty."""
    row(name, ours, other, problem or "ok")
    return not problem


def same_release(first: str, second: str) -> bool:
    """NVIDIA's containers have versions such as 2.8.0a0+5228986, whose libtorch says 2.8.0."""
    return re.findall(r"\d+", first)[:3] == re.findall(r"\d+", second)[:3]


def query(folder: Path, statement: str, *values: object) -> list[Any]:
    """Rows of the record in a run's folder."""
    with contextlib.closing(sqlite3.connect(next(folder.glob("*.db")))) as record:
        return record.execute(statement, values).fetchall()


def settings_of(folder: Path) -> dict[str, str]:
    return dict(query(folder, "SELECT key, value FROM setting"))


class Machine:
    """The GPUs, and a trainer that works with this Python's libtorch."""

    def __init__(self, build: Path, version: str, folder: Path) -> None:
        self.program, self.folder = f"{build}/bin/parajoule", folder
        self.end = time.monotonic() + SECONDS_OF_ALL
        # Under srun, the trainer would take itself for one rank of the job.
        self.environment = {name: value for name, value in os.environ.items()
                            if not name.startswith(("SLURM_", "PMI_", "PMIX_"))}
        self.libraries: dict[str, str] = {}  # versions, once a training has used GPUs
        try:
            told = self.run([sys.executable, "-c", PROBE])
        except Failure as failure:
            refuse(f"{sys.executable} has no PyTorch that works ({failure.args[0]}); name one that "
                   f"has version {version}: bench/gpu.sh train /path/to/python3")
        self.version, torch, self.gpus = json.loads(told.splitlines()[-1])  # GPUs: names by UUID
        if not same_release(self.version, version):
            refuse(f"the trainer was built for PyTorch {version}, but {sys.executable} has "
                   f"{self.version}; pip install torch=={version}")
        if ON_GPU and not self.gpus:
            refuse("PyTorch finds no NVIDIA GPU here (nvidia-smi shows them)")
        self.ranks = len(self.gpus) if ON_GPU else 2
        paths = [f"{torch}/lib", f"{build}/lib/train", os.environ.get("LD_LIBRARY_PATH")]
        self.for_trainer = {"LD_LIBRARY_PATH": ":".join(filter(None, paths))}
        try:
            self.run([f"{build}/libexec/parajoule/parajoule-train", "--backend"],
                     **self.for_trainer)
        except Failure as failure:
            refuse(f"the trainer does not start ({failure.args[0]}); if glibc is too old here, "
                   "pack a build that was made with environment.yml")

    def run(self, words: Sequence[str], **variables: str) -> str:
        """The command's output. Raises Failure if it fails or takes too long."""
        seconds = min(SECONDS_OF_A_RUN, self.end - time.monotonic())
        if seconds <= 0:
            raise Failure("no time was left")
        with subprocess.Popen(words, env=self.environment | variables, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                              start_new_session=True) as process:
            try:
                output, errors = process.communicate(timeout=seconds)
            except subprocess.TimeoutExpired:
                raise Failure(f"it did not end within {seconds:.0f} s") from None
            finally:
                if process.returncode is None:
                    os.killpg(process.pid, signal.SIGKILL)
        if process.returncode != 0:
            lines = errors.strip().splitlines() or ["no message"]
            last = ([line for line in lines if not line.startswith("srun:")] or lines)[-1]
            if "has no bfloat16" in last:
                raise NotTried("this GPU has no bfloat16")
            raise Failure(f"status {process.returncode}: {last}", errors)
        return output

    def train(self, settings: Sequence[str], starter: Sequence[str] = ()) -> Path:
        """The folder of the run's record and checkpoints. The last setting of a key counts.

        The run is on CPUs unless `settings` name a device: a reference must not choose GPUs too.
        """
        folder = Path(tempfile.mkdtemp(dir=self.folder))
        (folder / "bench.toml").write_text("version = 1\n")
        keys = dict(each.split("=", 1) for each in [
            f"ranks={self.ranks}", f"records={folder}", f"checkpoints={folder}",
            "schedule=constant", "device=cpu", *settings])
        # The starter must not get the archive's libraries.
        self.run([*starter, "env", *map("=".join, self.for_trainer.items()), self.program, "train",
                  f"{folder}/bench.toml", *(f"--set={key}={value}" for key, value in keys.items())])
        found = settings_of(folder)
        if "cuda" in found:
            self.libraries.update(CUDA=found["cuda"], cuDNN=found["cudnn_version"],
                                  NCCL=found["nccl"])
        return folder


Cases = dict[str, Callable[[Machine], bool]]
