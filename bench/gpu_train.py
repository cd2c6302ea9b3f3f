"""`parajoule train` on GPUs: the table of `bench/gpu.sh train`.

    gpu_train.py BUILD LIBTORCH_VERSION FOLDER [CASE...]

Wrong weights, wrong joules and a run that fails give status 1; being slower than DDP does not.
"""

from __future__ import annotations

import array
import contextlib
import datetime
import io
import json
import math
import os
import random
import signal
import sqlite3
import statistics
import struct
import subprocess
import sys
import tarfile
import tempfile
import time
import zlib
from pathlib import Path
from typing import NamedTuple, NoReturn

from ddp import write_idx
from gpu_train_nvml import Counters
from read_checkpoint import entries


class Size(NamedTuple):
    width: int  # of ResNet-50
    side: int  # of an image
    batch: int  # of a GPU
    steps: int
    settling: int  # first steps that are not timed
    rounds: int


ON_GPU = os.environ.get("GPU_TEST") != "cpu"
FULL_SIZE = "GPU_TEST" not in os.environ
SIZE = Size(64, 224, 256, 100, 20, 3) if FULL_SIZE else Size(2, 32, 4, 3, 1, 1)
CLASSES = 1000 if FULL_SIZE else 4
RATE = 0.001  # The labels mean nothing, and the loss must stay finite.
DEVICE = ["device=cuda", f"cudnn={str(FULL_SIZE).lower()}"] if ON_GPU else []
# The limits are seconds since the start. A trial of the script may run on a slow machine.
WEIGHTS_UNTIL, SPEED_UNTIL = (270, 570) if FULL_SIZE else (2700, 5700)
ENERGY_TOLERANCE = 0.05

# A case is in float64 if float32's rounding could flip a ReLU or the sign of a tiny gradient.
CASES = {
    "synchronous": [],
    "resnet20": ["model=resnet20", "resnet20.width=8", "optimizer=lars", "precision=float64"],
    "cocod_sgd": ["method=cocod_sgd", "period=2"],
    "sgp": ["method=sgp"],
    "powersgd": ["compression=powersgd", "precision=float64"],
    "zero": ["method=zero", "optimizer=adamw", "learning_rate=0.001", "precision=float64"],
    "hybrid": ["method=hybrid", "groups=1"],
    "pipeline": ["method=pipeline", "microbatches=8"],
}
PROBE = """import json, torch
gpus = [torch.cuda.get_device_properties(i) for i in range(torch.cuda.device_count())]
print(json.dumps([torch.__version__, torch.__path__[0], {f"GPU-{g.uuid}": g.name for g in gpus}]))
"""


class Failure(Exception):
    """A run has failed, which does not keep the next from starting."""


class Speed(NamedTuple):
    begin: float  # of a rank's timed steps, by time.time()
    end: float
    waited: float  # seconds for data in them
    peak_bytes: float  # allocated, in the whole run


class Energy(NamedTuple):
    begin: float  # of a GPU's readings in a record, by time.time()
    end: float
    joules: float


class Round(NamedTuple):
    ours: list[Speed]
    ddp: list[Speed]
    energies: dict[str, Energy]  # by UUID


def refuse(why: str, status: int = 3) -> NoReturn:
    print(f"gpu.sh: {why}", file=sys.stderr)
    sys.exit(status)


def row(name: str, ours: str = "", other: str = "", remark: str = "") -> None:
    print(f"{name:40}{ours:>12}{other:>12}  {remark}".rstrip(), flush=True)


def run(words: list[str], until: float, environment: dict[str, str] | None = None) -> str:
    """The command's output. It is killed when time.monotonic() reaches `until`."""
    if time.monotonic() >= until:
        raise Failure("no time was left")
    with subprocess.Popen(words, env=environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          text=True, start_new_session=True) as process:
        try:
            output, errors = process.communicate(timeout=until - time.monotonic())
        except subprocess.TimeoutExpired:
            raise Failure("it did not end in time") from None
        finally:
            if process.returncode is None:
                os.killpg(process.pid, signal.SIGKILL)
    if process.returncode != 0:
        last = (errors.strip().splitlines() or ["no message"])[-1]
        raise Failure(f"status {process.returncode}: {last}", errors)
    return output


def failed(name: str, failure: Failure) -> None:
    print(*failure.args[1:], end="", file=sys.stderr, flush=True)
    row(name, remark=f"FAILED: {failure.args[0]}")


class Machine:
    """The GPUs, and a trainer that works with this Python's libtorch."""

    def __init__(self, build: Path, version: str, folder: Path) -> None:
        self.build, self.folder, self.start = build, folder, time.monotonic()
        try:
            told = run([sys.executable, "-c", PROBE], self.start + WEIGHTS_UNTIL)
        except Failure as failure:
            refuse(f"{sys.executable} has no PyTorch that works ({failure.args[0]}); name one that "
                   f"has version {version}: bench/gpu.sh train /path/to/python3")
        self.version, torch, self.gpus = json.loads(told.splitlines()[-1])
        if self.version.split("+")[0] != version:
            refuse(f"the trainer was built for PyTorch {version}, but {sys.executable} has "
                   f"{self.version}; pip install torch=={version}")
        if ON_GPU and not self.gpus:
            refuse("PyTorch finds no NVIDIA GPU here (nvidia-smi shows them)")
        self.ranks = len(self.gpus) if ON_GPU else 2
        self.loaders = max(1, min(16, len(os.sched_getaffinity(0)) // self.ranks - 1))
        paths = [f"{torch}/lib", f"{build}/lib/train", os.environ.get("LD_LIBRARY_PATH")]
        # Under srun, the trainer would take itself for one rank of the job.
        self.environment = {name: value for name, value in os.environ.items()
                            if not name.startswith(("SLURM_", "PMI_", "PMIX_"))}
        self.environment["LD_LIBRARY_PATH"] = ":".join(filter(None, paths))
        try:
            run([f"{build}/libexec/parajoule/parajoule-train", "--backend"],
                self.start + WEIGHTS_UNTIL, self.environment)
        except Failure as failure:
            refuse(f"the trainer does not start ({failure.args[0]}); if glibc is too old here, "
                   "pack a build that was made with environment.yml")

    def train(self, settings: list[str], until: float) -> Path:
        """The folder of the run's record and checkpoints. The last setting of a key counts."""
        folder = Path(tempfile.mkdtemp(dir=self.folder))
        (folder / "bench.toml").write_text("version = 1\n")
        keys = dict(each.split("=", 1) for each in [
            f"ranks={self.ranks}", f"records={folder}", f"checkpoints={folder}",
            "schedule=constant", *settings])
        run([f"{self.build}/bin/parajoule", "train", f"{folder}/bench.toml",
             *(f"--set={key}={value}" for key, value in keys.items())], until, self.environment)
        return folder


# Weights.

def weights(folder: Path) -> dict[str, array.array[float]]:
    """The weights of all ranks. read_checkpoint.weights() needs NumPy, which PyTorch does not."""
    return {f"{file.name} {name}": array.array("f" if kind == "float32" else "d", values)
            for file in folder.rglob("*.ckpt") for name, (kind, _, values) in entries(file).items()
            if name.startswith(("model.", "evaluated.", "shard.weights"))
            and kind in ("float32", "float64")}


def difference(ours: dict[str, array.array[float]], theirs: dict[str, array.array[float]]) -> float:
    """The largest one; NaN if a number is, which max() would overlook."""
    sizes = [{name: len(values) for name, values in each.items()} for each in (ours, theirs)]
    if not ours or sizes[0] != sizes[1]:
        raise Failure("the checkpoints do not hold the same parameters")
    apart = [abs(a - b) for name in ours for a, b in zip(ours[name], theirs[name])]
    return math.nan if any(map(math.isnan, apart)) else max(apart)


def compare_weights(machine: Machine, cases: list[str]) -> bool:
    steps, batch, chance = 6, 8, random.Random(0)
    for part, count in (("train", steps * batch * machine.ranks), ("t10k", 16)):
        write_idx(machine.folder / f"{part}-images-idx3-ubyte", (count, 3, 8, 8),
                  chance.randbytes(count * 3 * 8 * 8))
        write_idx(machine.folder / f"{part}-labels-idx1-ubyte", (count,),
                  bytes(i % 16 for i in range(count)))
    common = ["model=mlp", f"mlp.hidden={[32] * machine.ranks}", "data=idx", "threads=1",
              f"idx.folder={machine.folder}", f"local_batch_size={batch}", "learning_rate=0.05"]
    row(f"weights after {steps} steps, against CPUs", "difference", "limit")
    right = True
    for name in cases:
        until = min(time.monotonic() + WEIGHTS_UNTIL / 3, machine.start + WEIGHTS_UNTIL)
        limit = 1e-9 if "precision=float64" in CASES[name] else 1e-5
        try:
            apart = difference(*(weights(machine.train([*common, *CASES[name], *device], until))
                                 for device in (DEVICE, [])))
            row(f"  {name}", f"{apart:.1e}", f"{limit:.0e}", "ok" if apart < limit else "WRONG")
            right &= apart < limit
        except Failure as failure:
            failed(f"  {name}", failure)
            right = False
    return right


# Time, memory and energy.

def png(chance: random.Random, side: int = 8) -> bytes:
    rows = b"".join(b"\0" + chance.randbytes(3 * side) for _ in range(side))
    chunks = (b"IHDR" + struct.pack(">II5B", side, side, 8, 2, 0, 0, 0),
              b"IDAT" + zlib.compress(rows), b"IEND")
    return b"\x89PNG\r\n\x1a\n" + b"".join(
        struct.pack(">I", len(chunk) - 4) + chunk + struct.pack(">I", zlib.crc32(chunk))
        for chunk in chunks)


def write_tar(path: Path, ending: str, contents: list[bytes]) -> None:
    with tarfile.open(path, "w") as tar:
        for number, content in enumerate(contents):
            member = tarfile.TarInfo(f"{number}{ending}")
            member.size = len(content)
            tar.addfile(member, io.BytesIO(content))


def write_images(folder: Path, samples: int) -> None:
    """The training set is a tar of tars, as ImageNet's. Its images are tiny and the loader enlarges
    them, so all steps fit into one epoch without filling a disk, and decoding costs little."""
    chance = random.Random(0)
    images = [png(chance) for _ in range(math.ceil(samples / CLASSES))]
    write_tar(folder / "class.tar", ".png", images)
    write_tar(folder / "train.tar", ".tar", [(folder / "class.tar").read_bytes()] * CLASSES)
    write_tar(folder / "val.tar", "/0.png", [png(chance)] * CLASSES)


def recorded(record: sqlite3.Connection, ranks: int) -> tuple[list[Speed], dict[str, Energy]]:
    settings = dict(record.execute("SELECT key, value FROM setting"))
    started, = record.execute("SELECT started_utc FROM run").fetchone()
    origin = datetime.datetime.strptime(started, "%Y-%m-%dT%H:%M:%S.%f%z").timestamp()
    speeds, energies = [], {}
    for rank in range(ranks):
        ends = dict(record.execute("SELECT step, seconds FROM step WHERE rank = ? AND samples = ? "
                                   "AND loss IS NOT NULL", (rank, SIZE.batch)))
        if len(ends) != SIZE.steps:
            raise Failure(f"rank {rank} has {len(ends)} full steps with a loss, not {SIZE.steps}")
        begin, end = ends[SIZE.settling - 1], ends[SIZE.steps - 1]
        waited, = record.execute(
            "SELECT total(max(0, min(end_seconds, ?) - max(begin_seconds, ?))) FROM phase "
            "WHERE rank = ? AND name = 'data_wait'", (end, begin, rank)).fetchone()
        speeds.append(Speed(origin + begin, origin + end, waited,
                            float(settings.get(f"rank.{rank}.gpu_peak_bytes", "nan"))))
        uuid = settings.get(f"rank.{rank}.gpu", "no GPU")
        for source, first, last in record.execute(
                "SELECT source, min(seconds), max(seconds) FROM source JOIN reading USING (source) "
                "WHERE quantity = 'energy' AND instr(covers, ?) GROUP BY source", (uuid,)):
            energies[uuid] = Energy(origin + first, origin + last,
                                    float(settings.get(f"told.{source}.joules", "nan")))
    return speeds, energies


def run_ours(machine: Machine) -> tuple[list[Speed], dict[str, Energy]]:
    folder = machine.train([
        *DEVICE, "model=resnet50", f"resnet50.width={SIZE.width}", f"learning_rate={RATE}",
        f"precision={'bfloat16' if ON_GPU else 'float32'}", f"steps={SIZE.steps}",
        f"local_batch_size={SIZE.batch}", f"evaluation_batch_size={SIZE.batch}", "data=images",
        f"images.folder={machine.folder}", f"images.size={SIZE.side}", f"images.resize={SIZE.side}",
        "images.training=train.tar", "images.validation=val.tar",
        f"loader_threads={machine.loaders}"], machine.start + SPEED_UNTIL)
    with contextlib.closing(sqlite3.connect(next(folder.glob("*.db")))) as record:
        return recorded(record, machine.ranks)


def run_ddp(machine: Machine) -> list[Speed]:
    folder = tempfile.mkdtemp(dir=machine.folder)
    run([sys.executable, str(Path(__file__).with_name("gpu_train_ddp.py")), str(machine.ranks),
         folder], machine.start + SPEED_UNTIL)
    return [Speed(*json.loads(Path(folder, f"{rank}.json").read_text()))
            for rank in range(machine.ranks)]


def run_round(machine: Machine, number: int) -> Round:
    """The order alternates, because the second run finds the GPUs warm."""
    ddp = run_ddp(machine) if number % 2 else None
    ours, energies = run_ours(machine)
    return Round(ours, ddp or run_ddp(machine), energies)


def figures(ranks: list[Speed], counters: Counters) -> list[float]:
    steps = SIZE.steps - SIZE.settling
    joules = sum(counters.joules(uuid, rank.begin, rank.end)
                 for uuid, rank in zip(counters.readings, ranks))
    return [1000 * max(rank.end - rank.begin for rank in ranks) / steps,
            1000 * max(rank.waited for rank in ranks) / steps,
            max(rank.peak_bytes for rank in ranks) / 2**20, joules / steps or math.nan]


def show_speed(machine: Machine, rounds: list[Round], counters: Counters) -> None:
    ours = [figures(each.ours, counters) for each in rounds]
    ddp = [figures(each.ddp, counters) for each in rounds]
    ratios = [a[0] / b[0] for a, b in zip(ours, ddp)]
    ratio = statistics.median(ratios)
    remarks = {"ms a step": f"{'no slower' if ratio <= 1 else 'SLOWER'}: {ratio:.3f} x DDP, the "
                            f"median of {', '.join(f'{each:.3f}' for each in ratios)}",
               "ms of it waiting for data": f"loader_threads = {machine.loaders}; DDP has no loader",
               "peak MiB allocated on a GPU": "", "joules a step": "of all GPUs, by NVML"}
    for (name, remark), *columns in zip(remarks.items(), zip(*ours), zip(*ddp)):
        cells = [f"{statistics.median(column):.1f}".replace("nan", "-") for column in columns]
        row(f"  {name}", cells[0], cells[1], remark)


def compare_energy(rounds: list[Round], counters: Counters) -> bool:
    row("joules of Parajoule's whole runs", "record", "NVML")
    right = True
    for number, uuid in enumerate(counters.readings):
        spans = [each.energies.get(uuid, Energy(0, 0, math.nan)) for each in rounds]
        ours = sum(span.joules for span in spans)
        theirs = sum(counters.joules(uuid, span.begin, span.end) for span in spans)
        near = abs(ours - theirs) < ENERGY_TOLERANCE * theirs  # never if one is NaN or 0
        row(f"  GPU {number}", f"{ours:.1f}", f"{theirs:.1f}",
            "ok" if near else f"FAILED: {counters.problem}" if counters.problem else "WRONG")
        right &= near
    return right


def compare_with_ddp(machine: Machine) -> list[str]:
    """The names of the parts that have failed."""
    write_images(machine.folder, SIZE.steps * SIZE.batch * machine.ranks)
    row(f"{'' if FULL_SIZE else 'tiny '}ResNet-50, {'bfloat16' if ON_GPU else 'float32'}, "
        f"{SIZE.batch} a rank", "Parajoule", "DDP")
    counters, rounds, wrong = Counters(list(machine.gpus) if ON_GPU else []), [], []
    try:
        for number in range(SIZE.rounds):
            begin = time.monotonic()
            rounds.append(run_round(machine, number))
            if 1.2 * (time.monotonic() - begin) > machine.start + SPEED_UNTIL - time.monotonic():
                break
    except Failure as failure:
        failed(f"  round {len(rounds) + 1}", failure)
        wrong.append("speed")
    counters.stop()
    if rounds:
        show_speed(machine, rounds, counters)
        if ON_GPU and not compare_energy(rounds, counters):
            wrong.append("energy")
    return wrong


def main(build: str, version: str, folder: str, *cases: str) -> None:
    if unknown := set(cases) - set(CASES):
        refuse(f"{min(unknown)} is none of the cases: {', '.join(CASES)}", 2)
    machine = Machine(Path(build), version, Path(folder))
    names = " and ".join(sorted(set(machine.gpus.values()))) if ON_GPU else "CPU"
    print(f"Measured on {machine.ranks} x {names}, PyTorch {machine.version}\n")
    wrong = [] if compare_weights(machine, list(cases or CASES)) else ["weights"]
    wrong += compare_with_ddp(machine)
    if wrong:
        refuse(f"FAILED: {' '.join(wrong)}", 1)
    print("gpu.sh: passed")


if __name__ == "__main__":
    main(*sys.argv[1:])
