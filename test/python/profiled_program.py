"""A training on two CPU ranks with a planted cause, for profiler_test.py.

    torchrun --nproc-per-node 2 profiled_program.py ddp|fsdp2|pipeline [FOLDER]

With FOLDER, PyTorch's profiler writes each rank's trace there. Work takes the time of sleeps, so
that the shares hardly depend on the machine.
"""

from __future__ import annotations

import contextlib
import sys
import time
from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard
from torch.distributed.pipelining import PipelineStage, Schedule1F1B
from torch.utils.data import DataLoader, Dataset

STEPS, BATCH, WIDTH = 24, 8, 16


@torch.library.custom_op("planted::work", mutates_args=())
def work(values: torch.Tensor, seconds: float) -> torch.Tensor:
    time.sleep(seconds)
    return values.clone()


def keep_seconds(ctx: Any, inputs: tuple[torch.Tensor, float], output: torch.Tensor) -> None:
    ctx.seconds = inputs[1]


work.register_autograd(lambda ctx, gradient: (work(gradient, 2 * ctx.seconds), None),
                       setup_context=keep_seconds)


class Block(nn.Module):
    def __init__(self, seconds: float) -> None:
        super().__init__()
        self.linear, self.seconds = nn.Linear(WIDTH, WIDTH), seconds

    def forward(self, values: torch.Tensor) -> Any:
        return work(self.linear(values), self.seconds)


class Batches(Dataset[torch.Tensor]):
    def __init__(self, seconds: float) -> None:
        self.seconds = seconds

    def __len__(self) -> int:
        return STEPS * BATCH

    def __getitem__(self, index: int) -> torch.Tensor:
        time.sleep(self.seconds if index % BATCH == 0 else 0)
        return torch.ones(WIDTH)


def setup(kind: str, rank: int) -> tuple[nn.Module, Callable[[torch.Tensor], Any], float]:
    """Returns the model, its passes, and the time for loading a batch."""
    model: nn.Module
    if kind == "pipeline":  # Two microbatches leave a bubble.
        model = Block(0.03)
        schedule = Schedule1F1B(PipelineStage(model, rank, 2, torch.device("cpu")), 2,
                                loss_fn=nn.functional.mse_loss)
        return model, lambda x: schedule.step(x) if rank == 0 else schedule.step(target=x), 0
    if kind == "ddp":  # Rank 1 has a slow loader.
        model = nn.parallel.DistributedDataParallel(Block(0.04))
    else:  # Rank 0 computes slowly.
        model = nn.Sequential(*(Block(0.04 if rank == 0 else 0.02) for _ in range(2)))
        mesh = init_device_mesh("cpu", (2,))
        for module in *model.children(), model:
            fully_shard(module, mesh=mesh)
    return model, lambda x: model(x).sum().backward(), 0.1 if (kind, rank) == ("ddp", 1) else 0


def main(kind: str, folder: str | None = None) -> None:
    dist.init_process_group("gloo")
    model, passes, loading = setup(kind, dist.get_rank())
    optimizer = torch.optim.SGD(model.parameters(), 1e-3)
    profiler = folder and torch.profiler.profile(
        schedule=torch.profiler.schedule(wait=2, warmup=1, active=5, repeat=1),
        on_trace_ready=torch.profiler.tensorboard_trace_handler(folder, use_gzip=True))
    dist.barrier()
    with profiler or contextlib.nullcontext():
        for batch in DataLoader(Batches(loading), batch_size=BATCH):
            optimizer.zero_grad()
            passes(batch)
            optimizer.step()
            if profiler:
                profiler.step()
    dist.destroy_process_group()


if __name__ == "__main__":
    main(*sys.argv[1:])
