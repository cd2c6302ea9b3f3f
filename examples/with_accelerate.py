#!/usr/bin/env python3
"""A loop with Accelerate trains a model by a method of Parajoule.

    pip install accelerate
    torchrun --nproc-per-node 2 examples/with_accelerate.py
"""

import torch
from accelerate import Accelerator
from parajoule.torch.accelerate import attach
from torch.utils.data import DataLoader, TensorDataset


def samples(count: int, seed: int) -> TensorDataset:
    """Points in a plane, to be told apart by how far from the middle they are."""
    points = torch.randn(count, 2, generator=torch.Generator().manual_seed(seed))
    return TensorDataset(points, (points.norm(dim=1) > 1.2).long())


def main() -> None:
    torch.manual_seed(1)
    accelerator = Accelerator(cpu=True, gradient_accumulation_steps=2)
    model = torch.nn.Sequential(torch.nn.Linear(2, 32), torch.nn.ReLU(), torch.nn.Linear(32, 2))
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.9)
    loader = DataLoader(samples(4000, seed=1), batch_size=10, shuffle=True)
    model, optimizer, loader = accelerator.prepare(model, optimizer, loader)

    method = attach(accelerator, "local_sgd", period=8)  # optimizer.step() is now the method's
    for epoch in range(3):
        for x, y in loader:
            with accelerator.accumulate(model):
                accelerator.backward(torch.nn.functional.cross_entropy(model(x), y))
                optimizer.step()
                optimizer.zero_grad()
        with method.averaged(), torch.no_grad():
            x, y = samples(1000, seed=2).tensors
            error = (model(x).argmax(dim=1) != y).float().mean()
        accelerator.print(f"epoch {epoch + 1}: error {100 * error:.1f} %")
    method.finish()
    accelerator.end_training()


if __name__ == "__main__":
    main()
