"""Small distributed trainings that hang on purpose, for hangs_test.py.

    hangs_job.py JOBS.json

It imports PyTorch once, and forks the ranks of all jobs. Each reports to the folder of its own job's
`measure`, and its process id goes to standard output. A comment marks each line that blocks.
"""

from __future__ import annotations

import ctypes
import gc
import json
import os
import sys
import threading
import time
import traceback
from pathlib import Path
from typing import Any

import ranks  # noqa: F401 - It prepares PyTorch for forks.
import torch
import torch.distributed as dist
from parajoule.phases import marks
from torch import nn

FOREVER = 3600  # seconds


class Rows(torch.utils.data.Dataset[torch.Tensor]):
    def __init__(self, count: int, blocked: int) -> None:
        self.count, self.blocked = count, blocked

    def __len__(self) -> int:
        return self.count

    def __getitem__(self, index: int) -> torch.Tensor:
        if index == self.blocked:
            os.read(os.pipe()[0], 1)  # blocks: loader
        return torch.ones(4)


def take_lock_twice() -> None:
    lock = threading.Lock()
    with lock:
        lock.acquire()  # blocks: lock


def read_shard() -> None:
    time.sleep(FOREVER)  # blocks: sleep


def hold_interpreter() -> None:
    """The record gets this rank's steps first."""
    folder = Path(os.environ["PARAJOULE_REGIONS"])
    while not any(folder.glob(f"{os.getpid()}-torch-*")):
        time.sleep(0.01)
    time.sleep(0.5)
    ctypes.PyDLL(None).sleep(FOREVER)


def evaluate() -> None:
    """It calls no model, so only its name tells that it may be healthy."""
    time.sleep(FOREVER)


def generate(model: nn.Module) -> None:
    while True:
        with torch.no_grad():
            model(torch.ones(2, 4))
        time.sleep(0.2)


def save_checkpoint() -> None:
    time.sleep(FOREVER)


def train(rank: int, job: dict[str, Any]) -> None:
    kind, steps, layers = job["kind"], job["step"] + 3, nn.Sequential(nn.Linear(4, 4), nn.Linear(4, 1))
    model = nn.parallel.DistributedDataParallel(layers) if job["ddp"] else layers
    optimizer = torch.optim.SGD(model.parameters(), 0.01)
    pairs = [dist.new_group([first, first + 1]) for first in range(0, job["ranks"] * job["pairs"], 2)]
    blocked = 2 * job["step"] if rank == job["culprit"] and kind == "loader" else -1
    loader = torch.utils.data.DataLoader(Rows(2 * steps, blocked), 2, num_workers=job["workers"])
    blocks = {"lock": take_lock_twice, "sleep": read_shard, "interpreter": hold_interpreter,
              "evaluation": evaluate, "generation": lambda: generate(layers),
              "checkpoint": save_checkpoint}
    for step, batch in enumerate(loader):  # blocks: worker
        now = kind if (rank, step) == (job["culprit"], job["step"]) else ""
        if now in blocks and job["early"]:
            blocks[now]()
        optimizer.zero_grad()
        model(batch).sum().backward()
        if now in blocks:
            blocks[now]()
        if pairs:
            dist.all_reduce(torch.ones(1), group=pairs[rank // 2])
        if not job["ddp"]:
            dist.all_reduce(layers[0].weight.grad)
        optimizer.step()
        if job["collective"] and now != "skip" and (job["is_usual"] or step == job["step"]):
            arguments = [torch.ones(1), 0] if job["collective"] == "broadcast" else []
            getattr(dist, job["collective"])(*arguments)  # blocks: skip
    dist.barrier()


def be_rank(rank: int, job: dict[str, Any]) -> None:
    try:
        gc.freeze()
        os.environ["PARAJOULE_REGIONS"] = job["regions"]
        for name, attach in marks.ATTACH.items():
            if name in sys.modules:
                attach(sys.modules[name])
        dist.init_process_group("gloo", init_method=f"file://{job['folder']}/store", rank=rank,
                                world_size=job["ranks"])
        train(rank, job)
    except BaseException:  # noqa: BLE001 - The fork must not go on as its parent.
        traceback.print_exc()
    os._exit(1)


def main() -> None:
    for job in json.loads(Path(sys.argv[1]).read_text()):
        for rank in range(job["ranks"]):
            process = os.fork()
            if process == 0:
                os.setsid()  # so that its loader's workers can be killed with it
                os.dup2(sys.stderr.fileno(), sys.stdout.fileno())
                be_rank(rank, job)
            print(process, flush=True)


if __name__ == "__main__":
    main()
