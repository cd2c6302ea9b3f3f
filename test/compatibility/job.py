"""A small language model's training, which knows nothing of Parajoule. jobs.py measures it.

    job.py KIND STEPS

Each KIND has its own waste. Under `plain`, rank 0 evaluates and saves; under `nodes`, the loader of
rank 1 is slow. `sharded` uses FSDP2 and tensor parallelism on four ranks. Under `saving`, the speed
follows the power limit of a simulated GPU. `stacks` spends its time in a line between the steps.
If KILLED_METER names the process of `measure`, the last step kills that and the job.
"""

import io
import os
import pathlib
import signal
import sys
import time

import torch
import torch.distributed as dist
from torch import nn

BATCH, CONTEXT, WORDS = 4, 16, 32
KIND, STEPS = sys.argv[1], int(sys.argv[2])


def sharded(network: nn.Module) -> nn.Module:
    from torch.distributed import device_mesh, fsdp
    from torch.distributed.tensor import parallel
    mesh = device_mesh.init_device_mesh("cpu", (2, 2), mesh_dim_names=("shard", "tensor"))
    parallel.parallelize_module(network, mesh["tensor"], {"1": parallel.ColwiseParallel(),
                                                          "3": parallel.RowwiseParallel()})
    return fsdp.fully_shard(network, mesh=mesh["shard"])


def collate(rows: list[torch.Tensor]) -> torch.Tensor:
    if KIND == "nodes" and dist.get_rank() == 1:
        time.sleep(0.08)
    return torch.stack(rows)


def forward_seconds() -> float:
    if KIND != "saving":
        return 0.1
    gpu = pathlib.Path(os.environ["NVML_STUB_GPUS"], os.environ["LOCAL_RANK"])
    return 0.2 * (1 + (1 - int(gpu.read_text().split()[0]) / 400_000) ** 2)


@torch.no_grad()
def evaluate_and_save(network: nn.Module, tokens: torch.Tensor) -> None:
    network.eval()
    network(tokens)
    time.sleep(0.6)
    network.train()
    torch.save(network.state_dict(), io.BytesIO())


def log_weights() -> None:
    time.sleep(0.15)


def main() -> None:
    dist.init_process_group("gloo")
    rank = dist.get_rank()
    torch.manual_seed(0)
    network = nn.Sequential(nn.Embedding(WORDS, 8), nn.Linear(8, 16), nn.ReLU(), nn.Linear(16, 8),
                            nn.Linear(8, WORDS))
    model = sharded(network) if KIND == "sharded" else nn.parallel.DistributedDataParallel(network)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    torch.manual_seed(rank // 2 if KIND == "sharded" else rank)
    text = torch.randint(WORDS, (STEPS * BATCH, CONTEXT))
    for step, tokens in enumerate(torch.utils.data.DataLoader(text, BATCH, collate_fn=collate)):
        optimizer.zero_grad()
        loss = nn.functional.cross_entropy(model(tokens).flatten(0, 1), tokens.flatten())
        time.sleep(forward_seconds())
        loss.backward()
        optimizer.step()
        if KIND == "plain" and rank == 0 and step % 10 == 5:
            evaluate_and_save(network, tokens)
        if KIND == "stacks":
            log_weights()
    dist.barrier()
    if meter := os.environ.get("KILLED_METER"):
        os.kill(int(meter), signal.SIGKILL)
        os._exit(1)
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
