"""A training for bench/advice.py, which is clean unless its settings say otherwise.

    advice_program.py SETTINGS      JSON, with fields of `Settings`
"""

from __future__ import annotations

import contextlib
import dataclasses
import gc
import json
import os
import pathlib
import sys
import time
from typing import Any

import torch
import torch.distributed as dist
from torch import nn
from torch.utils.data import DataLoader, Dataset

WORDS = 500


@dataclasses.dataclass
class Settings:
    model: str  # images, text or recurrent
    samples: int = 512
    epochs: int = 12
    batch: int = 32
    threads: int = 1
    workers: int = 0
    persistent_workers: bool = False
    read_seconds: float = 0  # of each sample
    worker_start_seconds: float = 0
    save_every: int = 0
    log_every: int = 0
    accumulation: int = 1
    no_sync: bool = False
    padded_to: int = 0
    is_compiled: bool = False
    dynamic: bool = False
    anomaly: bool = False
    keeps_outputs: bool = False


class Samples(Dataset[Any]):
    """Rows of tokens, or strips of an image, whose length depends on their batch."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.rows = [(torch.arange(20 + index // 32 % 8) + index) % (WORDS - 1) + 1
                     for index in range(settings.samples)]

    def __len__(self) -> int:
        return self.settings.samples

    def __getitem__(self, index: int) -> torch.Tensor:
        if self.settings.read_seconds:
            time.sleep(self.settings.read_seconds)
        return self.rows[index]


class Collator:
    def __init__(self, padded_to: int) -> None:
        self.padded_to = padded_to

    def __call__(self, rows: list[torch.Tensor]) -> torch.Tensor:
        ids = nn.utils.rnn.pad_sequence(rows, batch_first=True)
        return nn.functional.pad(ids, (0, max(0, self.padded_to - ids.shape[1])))


class Text(nn.Module):
    def __init__(self, is_recurrent: bool) -> None:
        super().__init__()
        self.words = nn.Embedding(WORDS, 64)
        self.is_recurrent = is_recurrent
        self.layers: Any = nn.GRU(64, 64, batch_first=True) if is_recurrent else nn.Sequential(
            *(layer for _ in range(6) for layer in (nn.Linear(64, 64), nn.GELU(), nn.LayerNorm(64))))
        self.head = nn.Linear(64, WORDS)

    def forward(self, input_ids: torch.Tensor, attention_mask: torch.Tensor) -> torch.Tensor:
        hidden = self.layers(self.words(input_ids))
        scores: torch.Tensor = self.head(hidden[0] if self.is_recurrent else hidden)
        return scores * attention_mask[..., None]


def image_model() -> nn.Module:
    layers = (layer for _ in range(4) for layer in (nn.Conv2d(16, 16, 3, padding=1), nn.ReLU()))
    return nn.Sequential(nn.Conv2d(3, 16, 3), *layers, nn.Conv2d(16, 10, 1))


def outputs_of(model: nn.Module, ids: torch.Tensor, kind: str) -> Any:
    if kind == "images":
        return model((ids / WORDS)[:, None, None].expand(-1, 3, 16, -1))
    return model(input_ids=ids, attention_mask=(ids > 0).long())


def log_histograms(model: nn.Module) -> None:
    weights = torch.cat([each.detach().flatten() for each in model.parameters()])
    weights.repeat(200_000 // len(weights) + 1).sort()


def save(model: nn.Module, state: torch.Tensor) -> None:
    torch.save((model.state_dict(), state), "checkpoint.pt")
    pathlib.Path("checkpoint.pt").unlink()


class WorkerStart:
    def __init__(self, seconds: float) -> None:
        self.seconds = seconds

    def __call__(self, _worker: int) -> None:
        time.sleep(self.seconds)


def model_of(settings: Settings) -> Any:
    model: Any = image_model() if settings.model == "images" else Text(settings.model == "recurrent")
    if "RANK" in os.environ:
        dist.init_process_group("gloo")
        model.register_parameter("table", nn.Parameter(torch.zeros(4_000_000)))
        model.register_forward_hook(lambda layer, _, output: output + layer.table[0])
        model = nn.parallel.DistributedDataParallel(model)
    if settings.is_compiled:
        model = torch.compile(model, backend="aot_eager", dynamic=settings.dynamic)
    return model


def main(settings: Settings) -> None:
    torch.set_num_threads(settings.threads)
    torch.autograd.set_detect_anomaly(settings.anomaly)
    model, state, kept = model_of(settings), torch.ones(10_000_000), []
    optimizer = torch.optim.SGD(model.parameters(), 0.01)
    loader = DataLoader(Samples(settings), settings.batch, num_workers=settings.workers,
                        persistent_workers=settings.persistent_workers,
                        collate_fn=Collator(settings.padded_to),
                        worker_init_fn=WorkerStart(settings.worker_start_seconds))
    batches = (ids for _ in range(settings.epochs) for ids in loader)
    gc.freeze()  # A full collection of PyTorch's objects would take a tenth of so short a loop.
    for number, ids in enumerate(batches, 1):
        updates = number % settings.accumulation == 0
        with model.no_sync() if settings.no_sync and not updates else contextlib.nullcontext():
            outputs = outputs_of(model, ids, settings.model)
            outputs.square().mean().backward()
        if updates:
            optimizer.step()
            optimizer.zero_grad()
        if settings.keeps_outputs:
            kept.append(outputs)
        if settings.log_every and number % settings.log_every == 0:
            log_histograms(model)
        if settings.save_every and number % settings.save_every == 0:
            save(model, state)


if __name__ == "__main__":
    main(Settings(**json.loads(sys.argv[1])))
