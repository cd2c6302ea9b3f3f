#!/usr/bin/env python3
"""What logging the energy adds to a step of 20 ms, against the same loop without it.

    $(.ci/python-torch newest) bench/logs.py build/release

A step is a fixed amount of PyTorch's work. Its wall time is divided by the processor time of that work,
which cancels changes in the machine's speed, but not what other threads or Python's lock take from it.
Rounds with and without the log take turns in one process, on one core. The log is read in every step,
far more often than is usual. The plain loop has a second rank with a simulated GPU of its own.
"""

from __future__ import annotations

import os
import pathlib
import statistics
import sys
import time
from collections.abc import Callable
from typing import Any

ROOT, BUILD = pathlib.Path(__file__).resolve().parents[1], pathlib.Path(sys.argv[1]).resolve()
if "NVML_STUB_WATTS" not in os.environ:
    sys.argv.insert(1, str(BUILD / "src/metering/meter/libnvml_stub.so"))
os.environ["PARAJOULE_LIBRARY"] = str(BUILD / "lib/libparajoule_meter.so")
sys.path[:0] = [str(ROOT / "python"), str(ROOT / "test/python")]

import nvml  # isort: skip
import lightning
import ranks
import torch
import transformers
from parajoule.logs import EnergyLog
from parajoule.logs.lightning import EnergyCallback
from parajoule.logs.transformers import log_energy

ROUNDS, STEPS, WARM = 20, 40, 10
MATRIX = torch.ones(128, 128)


class Steps(torch.nn.Module):
    """Each call takes about 20 ms, and notes when it began."""

    def __init__(self, products: int) -> None:
        super().__init__()
        self.weight, self.products = torch.nn.Parameter(torch.ones(1)), products
        self.times: list[float] = []
        self.work: list[float] = []

    def forward(self, labels: torch.Tensor) -> dict[str, torch.Tensor]:
        self.times.append(time.perf_counter())
        begin = time.thread_time()
        for _ in range(self.products):
            MATRIX @ MATRIX
        self.work.append(time.thread_time() - begin)
        return {"loss": (self.weight * labels).sum()}


def plain_loop(model: Steps, logs: bool) -> None:
    log = EnergyLog(carbon=380) if logs else None
    for _ in range(WARM + STEPS):
        model(torch.ones(8))
        if log:
            log.step(samples=8, tokens=800)
            log.metrics()
    if log:
        totals = log.finish()
        assert not totals or abs(totals["energy/measured_mean_watts"] / sum(nvml.WATTS) - 1) < 0.05


def with_transformers(model: Steps, logs: bool) -> None:
    arguments = transformers.TrainingArguments(
        use_cpu=True, max_steps=WARM + STEPS, logging_steps=1, save_strategy="no", report_to="none",
        disable_tqdm=True, output_dir=os.environ.get("TMPDIR", "/tmp"))
    trainer = transformers.Trainer(model, arguments, train_dataset=[{"labels": 1.0}] * 1000)
    trainer.remove_callback(transformers.PrinterCallback)
    if logs:
        log_energy(trainer, carbon=380)
    trainer.train()


def with_lightning(model: Steps, logs: bool) -> None:
    class Module(lightning.LightningModule):
        def training_step(self, batch: torch.Tensor) -> Any:
            return model(batch)

        def configure_optimizers(self) -> torch.optim.Optimizer:
            return torch.optim.SGD(model.parameters(), 0.1)

    lightning.Trainer(
        accelerator="cpu", max_steps=WARM + STEPS, log_every_n_steps=1, enable_checkpointing=False,
        logger=lightning.pytorch.loggers.logger.DummyLogger(), enable_progress_bar=False,
        enable_model_summary=False, callbacks=[EnergyCallback(carbon=380)] if logs else [],
    ).fit(Module(), torch.utils.data.DataLoader(torch.ones(1000), 8))


def compare(rank: int, train: Callable[[Steps, bool], None], products: int) -> str:
    processors = sorted(os.sched_getaffinity(0))
    os.sched_setaffinity(0, {processors[rank % len(processors)]})
    if torch.distributed.get_world_size() > 1:
        os.environ["CUDA_VISIBLE_DEVICES"] = str(rank)
    steps: dict[bool, list[float]] = {False: [], True: []}
    wall = []
    for number in range(ROUNDS):
        for logs in (number % 2 == 0, number % 2 == 1):
            torch.distributed.barrier()
            model = Steps(products)
            train(model, logs)
            wall.append((model.times[-1] - model.times[WARM]) / (STEPS - 1))
            steps[logs].append(wall[-1] / statistics.mean(model.work[WARM:-1]))
    ratios = sorted(logged / plain for logged, plain in zip(steps[True], steps[False]))
    # The 6th and 15th of 20 values enclose their median with a probability of 96 %.
    return (f"{statistics.median(ratios):.4f} ({ratios[5]:.4f} to {ratios[14]:.4f}) times a step of "
            f"{1e3 * statistics.median(wall):.1f} ms")


def main() -> None:
    torch.set_num_threads(1)
    model = Steps(100)
    for _ in range(50):
        model(torch.ones(1))
    products = round(100 * 0.02 * 49 / (model.times[-1] - model.times[0]))
    for train, count in ((plain_loop, 2), (with_transformers, 1), (with_lightning, 1)):
        print(f"{train.__name__}: {ranks.values(count, compare, train, products)[0]}", flush=True)


if __name__ == "__main__":
    main()
