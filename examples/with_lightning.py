#!/usr/bin/env python3
"""Lightning trains a model by a method of Parajoule, on ranks that torchrun starts.

    pip install lightning
    torchrun --nproc-per-node 2 examples/with_lightning.py
"""

import torch
from lightning import LightningModule, Trainer, seed_everything
from parajoule.torch.lightning import MethodCallback
from torch.utils.data import DataLoader, TensorDataset


class Points(LightningModule):
    """Tells points in a plane apart by how far from the middle they are."""

    def __init__(self) -> None:
        super().__init__()
        self.net = torch.nn.Sequential(torch.nn.Linear(2, 32), torch.nn.ReLU(),
                                       torch.nn.Linear(32, 2))

    def training_step(self, batch: list[torch.Tensor], number: int) -> torch.Tensor:
        x, y = batch
        return torch.nn.functional.cross_entropy(self.net(x), y)

    def validation_step(self, batch: list[torch.Tensor], number: int) -> None:
        x, y = batch
        self.log("error", (self.net(x).argmax(dim=1) != y).float().mean(), sync_dist=True)

    def configure_optimizers(self) -> torch.optim.Optimizer:
        return torch.optim.SGD(self.parameters(), lr=0.1, momentum=0.9)


def samples(count: int, seed: int) -> TensorDataset:
    points = torch.randn(count, 2, generator=torch.Generator().manual_seed(seed))
    return TensorDataset(points, (points.norm(dim=1) > 1.2).long())


def main() -> None:
    seed_everything(1)
    trainer = Trainer(accelerator="cpu", devices=2, strategy="ddp", max_epochs=3,
                      callbacks=[MethodCallback("local_sgd", period=8)], logger=False,
                      enable_progress_bar=False, enable_model_summary=False)
    trainer.fit(Points(), DataLoader(samples(4000, seed=1), batch_size=20, shuffle=True),
                DataLoader(samples(1000, seed=2), batch_size=500))
    if trainer.is_global_zero:
        print(f"error {100 * trainer.callback_metrics['error']:.1f} %")


if __name__ == "__main__":
    main()
