#!/usr/bin/env python3
"""Trains a small network in PyTorch by a method of Parajoule, on ranks that torchrun starts.

    torchrun --nproc-per-node 2 examples/pytorch.py [METHOD]

or on ranks that are started by hand, each with the variables that torchrun sets:

    export MASTER_ADDR=127.0.0.1 MASTER_PORT=29500 WORLD_SIZE=2
    RANK=1 python3 examples/pytorch.py & RANK=0 python3 examples/pytorch.py

With a GPU for each rank it trains there, over NCCL; otherwise on CPUs, over gloo.
"""

import os
import sys

import torch
import torch.distributed as dist
from parajoule.torch import Method
from torch.utils.data import DataLoader, DistributedSampler, TensorDataset


def samples(count: int, seed: int) -> TensorDataset:
    """Points in a plane, to be told apart by how far from the middle they are."""
    points = torch.randn(count, 2, generator=torch.Generator().manual_seed(seed))
    return TensorDataset(points, (points.norm(dim=1) > 1.2).long())


def main() -> None:
    rank = int(os.environ.get("RANK", "0"))
    ranks = int(os.environ.get("WORLD_SIZE", "1"))
    device = torch.device("cpu")
    if torch.cuda.device_count() >= int(os.environ.get("LOCAL_WORLD_SIZE", ranks)):
        device = torch.device("cuda", int(os.environ.get("LOCAL_RANK", rank)))
        torch.cuda.set_device(device)
    if ranks > 1:
        dist.init_process_group("nccl" if device.type == "cuda" else "gloo")
    torch.manual_seed(1)

    model = torch.nn.Sequential(torch.nn.Linear(2, 32), torch.nn.ReLU(), torch.nn.Linear(32, 2))
    model.to(device)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.9)
    loss_fn = torch.nn.CrossEntropyLoss()
    training, validation = samples(4000, seed=1), samples(1000, seed=2)
    sampler = DistributedSampler(training, num_replicas=ranks, rank=rank)
    loader = DataLoader(training, batch_size=20, sampler=sampler)

    method = Method(sys.argv[1] if len(sys.argv) > 1 else "local_sgd", model, optimizer)
    for epoch in range(3):
        sampler.set_epoch(epoch)
        for x, y in loader:
            optimizer.zero_grad()
            loss_fn(model(x.to(device)), y.to(device)).backward()
            method.step()
        with method.averaged(), torch.no_grad():
            x, y = (each.to(device) for each in validation.tensors)
            error = (model(x).argmax(dim=1) != y).float().mean()
        if rank == 0:
            print(f"epoch {epoch + 1}: error {100 * error:.1f} %", flush=True)
    method.finish()
    if dist.is_initialized():
        dist.destroy_process_group()


if __name__ == "__main__":
    main()
