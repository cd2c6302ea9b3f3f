"""The cases of `bench/gpu.sh train` that time ResNet-50 on JPEGs."""

from __future__ import annotations

import datetime
import functools
import json
import math
import statistics
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from gpu_machine import (
    DEVICE,
    FULL_SIZE,
    ON_GPU,
    Cases,
    Failure,
    Machine,
    query,
    row,
    settings_of,
    verdict,
)
from gpu_train_jpeg import write_images
from gpu_train_nvml import Counters


class Size(NamedTuple):
    width: int  # of ResNet-50
    side: int  # of a crop
    batch: int  # of a GPU
    steps: int
    settling: int  # first steps that are not timed
    rounds: int


SIZE = Size(64, 224, 256, 100, 20, 3) if FULL_SIZE else Size(2, 32, 4, 8, 2, 1)
TIMED_STEPS = SIZE.steps - SIZE.settling
CLASSES = 1000 if FULL_SIZE else 4
RATE = 0.001  # The labels mean nothing, and the loss must stay finite.
MOST_WAITING = 0.1  # of the time, for data


class Speed(NamedTuple):
    begin: float  # of a rank's timed steps, by time.time()
    end: float
    waited: float  # seconds for data in them
    peak_bytes: float  # allocated, in the whole run


class Run(NamedTuple):
    folder: Path
    ranks: list[Speed]
    counters: Counters


def origin_of(folder: Path) -> float:
    """The time.time() from which a record counts its seconds."""
    (started,), = query(folder, "SELECT started_utc FROM run")
    return datetime.datetime.strptime(started, "%Y-%m-%dT%H:%M:%S.%f%z").timestamp()


def recorded(folder: Path, rank: int) -> Speed:
    ends = dict(query(folder, "SELECT step, seconds FROM step WHERE rank = ? AND samples = ? "
                              "AND loss IS NOT NULL", rank, SIZE.batch))
    if len(ends) != SIZE.steps:
        raise Failure(f"rank {rank} has {len(ends)} full steps with a loss, not {SIZE.steps}")
    origin, begin, end = origin_of(folder), ends[SIZE.settling - 1], ends[SIZE.steps - 1]
    (waited,), = query(folder, "SELECT total(max(0, min(end_seconds, ?) - max(begin_seconds, ?))) "
                               "FROM phase WHERE rank = ? AND name = 'data_wait'", end, begin, rank)
    return Speed(origin + begin, origin + end, waited,
                 float(settings_of(folder).get(f"rank.{rank}.gpu_peak_bytes", "nan")))


@functools.cache
def resnet50(machine: Machine) -> tuple[str, ...]:
    """Writes the images and returns the settings. The loader's threads are the default ones."""
    write_images(machine.folder, SIZE.steps * SIZE.batch * machine.ranks, CLASSES)
    return (*DEVICE, "model=resnet50", f"resnet50.width={SIZE.width}", f"learning_rate={RATE}",
            f"precision={'bfloat16' if ON_GPU else 'float32'}", f"steps={SIZE.steps}",
            f"local_batch_size={SIZE.batch}", f"evaluation_batch_size={SIZE.batch}", "data=images",
            f"images.folder={machine.folder}", "images.training=train", "images.validation=val",
            f"images.size={SIZE.side}", f"images.resize={SIZE.side}")


def run_ours(machine: Machine) -> Run:
    counters = Counters(list(machine.gpus))
    with counters:
        folder = machine.train(resnet50(machine))
    return Run(folder, [recorded(folder, rank) for rank in range(machine.ranks)], counters)


first_run = functools.cache(run_ours)  # Several cases look at it.


def run_ddp(machine: Machine) -> Run:
    folder, counters = Path(tempfile.mkdtemp(dir=machine.folder)), Counters(list(machine.gpus))
    with counters:
        machine.run([sys.executable, str(Path(__file__).with_name("gpu_train_ddp.py")),
                     str(machine.ranks), str(folder)])
    return Run(folder, [Speed(*json.loads((folder / f"{rank}.json").read_text()))
                        for rank in range(machine.ranks)], counters)


def figures(run: Run) -> list[float]:
    joules = sum(run.counters.between(uuid, rank.begin, rank.end).counter
                 for uuid, rank in zip(run.counters.readings, run.ranks))
    return [1000 * max(rank.end - rank.begin for rank in run.ranks) / TIMED_STEPS,
            1000 * max(rank.waited for rank in run.ranks) / TIMED_STEPS,
            max(rank.peak_bytes for rank in run.ranks) / 2**20, joules / TIMED_STEPS or math.nan]


def loader(machine: Machine) -> bool:
    run = first_run(machine)
    step, waiting, *_ = figures(run)
    settings = settings_of(run.folder)
    threads = settings.get("rank.0.loader_threads") or settings["loader_threads"]
    row("JPEGs that a rank trains on in a second", f"{1000 * SIZE.batch / step:.0f}",
        remark=f"loader_threads = {threads}")
    return verdict("share of the time that a GPU waits for them", f"{waiting / step:.2f}",
                   f"< {MOST_WAITING}",
                   "" if waiting < MOST_WAITING * step else "STARVED: give each rank more cores")


def speed(machine: Machine) -> bool:
    """Being slower than DDP is no failure."""
    ours, ddp = [figures(first_run(machine))], [figures(run_ddp(machine))]
    while len(ours) < SIZE.rounds and machine.end - time.monotonic() > 600:
        # The order alternates, because the second run finds the GPUs warm.
        turns = [(ours, run_ours), (ddp, run_ddp)]
        for results, run in turns[::-1] if len(ours) % 2 else turns:
            results.append(figures(run(machine)))
    ratios = [a[0] / b[0] for a, b in zip(ours, ddp)]
    ratio = statistics.median(ratios)
    remarks = {"ms a step": f"{'no slower' if ratio <= 1 else 'SLOWER'}: {ratio:.3f} x DDP, the "
                            f"median of {', '.join(f'{each:.3f}' for each in ratios)}",
               "ms of it waiting for data": "DDP has no loader",
               "peak MiB allocated on a GPU": "", "joules a step": "of all GPUs, by NVML"}
    row(f"{'' if FULL_SIZE else 'tiny '}ResNet-50, {'bfloat16' if ON_GPU else 'float32'}, "
        f"{SIZE.batch} a rank", "Parajoule", "DDP")
    for (name, remark), *columns in zip(remarks.items(), zip(*ours), zip(*ddp)):
        cells = [f"{statistics.median(column):.1f}".replace("nan", "-") for column in columns]
        row(name, cells[0], cells[1], remark)
    return True


CASES: Cases = {"loader": loader, "speed": speed}
