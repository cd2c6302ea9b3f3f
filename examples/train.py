#!/usr/bin/env python3
"""An ordinary DDP program that knows nothing of Parajoule. The guides measure and change it.

    torchrun --nproc-per-node 2 train.py

With a GPU for each rank it trains there; otherwise on CPUs. Its data are made up.
"""

import os

import torch
import torch.distributed as dist
from torch import nn
from torch.utils.data import DataLoader, DistributedSampler, TensorDataset

EPOCHS = 5


def samples(count: int) -> TensorDataset:
    """Returns random vectors, whose class says which of their first ten elements is largest."""
    vectors = torch.randn(count, 64)
    return TensorDataset(vectors, vectors[:, :10].argmax(dim=1))


@torch.no_grad()
def evaluate(network: nn.Module) -> None:
    network.eval()
    wrong = sum((network(x.to(device)).argmax(dim=1).cpu() != y).sum()
                for x, y in DataLoader(validation, batch_size=64))
    print(f"validation error {100 * wrong / len(validation):.1f} %", flush=True)
    network.train()


if "LOCAL_WORLD_SIZE" not in os.environ:
    raise SystemExit("start this program with torchrun")
device = torch.device("cpu")
if torch.cuda.device_count() >= int(os.environ["LOCAL_WORLD_SIZE"]):
    device = torch.device("cuda", int(os.environ["LOCAL_RANK"]))
    torch.cuda.set_device(device)
dist.init_process_group("nccl" if device.type == "cuda" else "gloo")
rank = dist.get_rank()
torch.manual_seed(0)

training, validation = samples(16_384), samples(60_000)
sampler = DistributedSampler(training)
loader = DataLoader(training, batch_size=256, sampler=sampler)
model = nn.parallel.DistributedDataParallel(nn.Sequential(
    nn.Linear(64, 768), nn.ReLU(), nn.Linear(768, 768), nn.ReLU(), nn.Linear(768, 10)).to(device))
optimizer = torch.optim.AdamW(model.parameters())

for epoch in range(EPOCHS):
    sampler.set_epoch(epoch)
    for x, y in loader:
        optimizer.zero_grad()
        nn.functional.cross_entropy(model(x.to(device)), y.to(device)).backward()
        optimizer.step()
    if rank == 0:
        evaluate(model.module)
dist.destroy_process_group()
