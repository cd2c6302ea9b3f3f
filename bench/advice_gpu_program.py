"""A training on the CUDA stand-in for bench/advice.py, which is clean unless its settings say so.

    advice_gpu_program.py SETTINGS      JSON, with fields of `Settings`

The stand-in computes nothing. Each layer queues the time that its FLOPs take at half of an A100's
peak, and the host takes its real time for the launches.
"""

from __future__ import annotations

import ctypes
import dataclasses
import json
import sys
from typing import Any

import torch
from torch import nn

WIDTH = 2048
FLOAT32_FLOPS, TF32_FLOPS = 19.5e12 / 2, 156e12 / 2


@dataclasses.dataclass
class Settings:
    model: str  # plain, or residual with twice as many layers
    samples: int = 6_000_000
    batch: int = 65536
    tf32: bool = True
    small_layers: int = 0  # whose launches take longer than their kernels
    read_every: int = 100
    keeps_outputs: bool = False


def queue(flops: float) -> None:
    speed = TF32_FLOPS if torch.get_float32_matmul_precision() == "high" else FLOAT32_FLOPS
    stream: Any = torch.cuda.current_stream()
    ctypes.CDLL(None).standin_work(ctypes.c_void_p(stream.cuda_stream),
                                   ctypes.c_double(flops / speed))


class Layer(nn.Linear):
    """Its tensors stay small, and stand for a batch of `rows`."""

    def __init__(self, rows: int, is_residual: bool) -> None:
        super().__init__(64, 64, device="cuda")
        self.flops, self.is_residual = 2 * rows * WIDTH * WIDTH, is_residual

    def forward(self, features: torch.Tensor) -> torch.Tensor:
        queue(self.flops)
        found = super().forward(features)
        found.register_hook(lambda _: queue(2 * self.flops))  # type: ignore[no-untyped-call]
        return found + features if self.is_residual else found


class Model(nn.Sequential):
    """It gets a view with all rows of the batch, so that they are counted."""

    def forward(self, features: torch.Tensor) -> Any:
        return super().forward(features[:64])  # type: ignore[no-untyped-call]


def main(settings: Settings) -> None:
    torch.set_float32_matmul_precision("high" if settings.tf32 else "highest")
    is_residual = settings.model == "residual"
    layers = [Layer(settings.batch // (1 + is_residual), is_residual)
              for _ in range(4 * (1 + is_residual))]
    model = Model(*(nn.Tanh() for _ in range(settings.small_layers)), *layers)
    optimizer = torch.optim.SGD(model.parameters(), 0.01, foreach=False)
    features, kept = torch.empty(1, 64, device="cuda").expand(settings.batch, -1), []
    for number in range(1, settings.samples // settings.batch + 1):
        loss = model(features).sum()
        loss.backward()
        optimizer.step()
        optimizer.zero_grad()
        if settings.keeps_outputs:
            kept.append(torch.empty(1 << 20, device="cuda"))
        if number % settings.read_every == 0:
            loss.item()
    torch.cuda.synchronize()


if __name__ == "__main__":
    main(Settings(**json.loads(sys.argv[1])))
