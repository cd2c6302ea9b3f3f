"""A small real training that writes down when each step ended, in the file steps.RANK.ATTEMPT.

    endurance_job.py [--steps N] [--seconds S] [--pause S] [--workers N] [--dies N] [--hangs N]

It saves every 20 steps if it has `--steps`, and goes on from there. The first N attempts die or
hang after 30 steps. The file `end` ends it. With `--dies`, updates.RANK.ATTEMPT has the times at
which the updates began.
"""

import argparse
import itertools
import os
import signal
import time
from pathlib import Path

import torch
import torch.distributed as dist
from torch.utils.data import DataLoader, TensorDataset

parser = argparse.ArgumentParser()
for name in ("steps", "workers", "dies", "hangs"):
    parser.add_argument(f"--{name}", type=int, default=0)
parser.add_argument("--seconds", type=float, default=600)
parser.add_argument("--pause", type=float, default=0)
given = parser.parse_args()

rank = int(os.environ.get("RANK", "0"))
attempt = len(list(Path().glob(f"steps.{rank}.*")))
torch.manual_seed(rank)
model = torch.nn.Linear(2, 1)
if given.steps and "RANK" in os.environ:
    dist.init_process_group("gloo", f"file://{Path.cwd()}/store.{attempt}", rank=rank,
                            world_size=int(os.environ["WORLD_SIZE"]))
    model = torch.nn.parallel.DistributedDataParallel(model)
optimizer = torch.optim.SGD(model.parameters(), lr=1e-6)
loader = DataLoader(TensorDataset(torch.rand(40_000, 2)), batch_size=4, num_workers=given.workers)
first = torch.load("saved.pt") if Path("saved.pt").exists() else 0
end = time.monotonic() + given.seconds

with open(f"steps.{rank}.{attempt}", "w", buffering=1) as steps:
    for step, (x,) in enumerate(itertools.chain.from_iterable(itertools.repeat(loader)), first + 1):
        model(x).sum().backward()
        if given.pause:
            time.sleep(given.pause)
        before_update = time.monotonic()
        optimizer.step()
        print(time.monotonic(), file=steps)
        if given.dies:
            with open(f"updates.{rank}.{attempt}", "a") as updates:
                print(before_update, file=updates)
        if given.steps and step % 20 == 0 and rank == 0:
            torch.save(step, "saved.pt")
        if step - first == 30 and attempt < max(given.dies, given.hangs):
            time.sleep(600 if given.hangs else 1.5)
            os.kill(os.getpid(), signal.SIGKILL)
        if step == given.steps or time.monotonic() > end or step % 100 == 0 and Path("end").exists():
            break
Path(f"finished.{rank}").touch()
