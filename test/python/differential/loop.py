"""Trains a program on this rank, under DDP or with a method."""

from __future__ import annotations

import contextlib
import functools
import io
from typing import Any

import scaler
import torch
import torch.distributed as dist
from parajoule.torch import Method
from torch.nn.parallel import DistributedDataParallel
from torch.nn.utils import clip_grad_norm_

from differential import optimizers
from differential.features import Program
from differential.model import WIDTH, Network

DDP = "DDP"  # in place of a method's name
STEPS, NORM = 6, 0.25
_OPTIONS: dict[str, dict[str, Any]] = {
    "local_sgd": {"period": 4}, "daso": {"steps_per_epoch": 2, "epochs": 3, "ranks_per_node": 1}}


def _mean_in_float16(_, bucket):
    values = bucket.buffer()
    work = dist.all_reduce(values.half().to(values.dtype) / dist.get_world_size(), async_op=True)
    return work.get_future().then(lambda done: done.value()[0])


def _wrapped(program: Program, model: Network) -> DistributedDataParallel:
    if program.has("ignored_parameters"):
        DistributedDataParallel._set_params_and_buffers_to_ignore_for_model(
            model, [name for name, _ in model.named_parameters() if "ignored" in name])
    options: dict[str, Any] = {name: program.has(name) for name in (
        "find_unused_parameters", "static_graph", "gradient_as_bucket_view")}
    if program.has("no_broadcast_buffers"):
        options["broadcast_buffers"] = False
    wrapper = DistributedDataParallel(model, **options)
    if program.has("communication_hook"):
        wrapper.register_comm_hook(None, _mean_in_float16)
    return wrapper


class Training:
    """The program as it is written for DDP."""

    def __init__(self, program: Program, wraps: bool = True) -> None:
        self.program, self.has, self.rank = program, program.has, dist.get_rank()
        self.model = Network(program, seed=4 * program.seed + self.rank)
        self.wrapper: Any = _wrapped(program, self.model) if wraps else self.model
        self.optimizers = optimizers.optimizers(program, self.model)
        self.schedulers = optimizers.schedulers(program, self.optimizers)
        self.scaler = scaler.scaler(1024.0) if self.has("scaler") else None
        self.parameters = list(optimizers.trained(self.model).values())
        self.passes = 2 if self.has("accumulation", "no_sync") else 1

    def train(self, steps: range) -> None:
        with self.wrapper.join() if self.has("join") else contextlib.nullcontext():
            for step in steps:
                if self.has("frozen_later") and step >= 2:
                    self.model.blocks["frozen_later"].requires_grad_(False)
                self.update(functools.partial(self.backward, step))
                self.after_update(step)

    def loss(self, step: int, part: int) -> torch.Tensor:
        seed = hash((self.program.seed, self.rank, step, part))
        x = torch.randn(6, WIDTH, generator=torch.Generator().manual_seed(seed))
        return (self.wrapper(x, step) - x.sum(1, keepdim=True).sin()).square().mean()

    def zero_grad(self, step: int) -> None:
        if step % 2 == 0 or not self.has("kept_gradients"):
            for optimizer in self.optimizers:
                optimizer.zero_grad(set_to_none=not self.has("zero_in_place"))

    def backward(self, step: int) -> torch.Tensor:
        if not self.has("zero_after_step"):
            self.zero_grad(step)
        for part in range(self.passes):
            local = self.has("no_sync") and part == 0 and self.wrapper is not self.model
            with self.wrapper.no_sync() if local else contextlib.nullcontext():
                loss = self.loss(step, part) / self.passes
                if self.scaler is None:
                    loss.backward()
                else:  # one rank overflows in one step
                    factor = torch.inf if (step, self.rank) == (1, 1) else 1
                    self.scaler.scale(loss * factor).backward()
        if self.has("clip_by_hand"):
            clip_grad_norm_(self.parameters, NORM)
        return loss.detach()

    def halve_gradient(self) -> None:
        if self.model.last.weight.grad is not None:
            self.model.last.weight.grad.mul_(0.5)

    def update(self, backward: Any) -> None:
        backward()
        if self.scaler is not None:
            for optimizer in self.optimizers:
                self.scaler.unscale_(optimizer)
        if self.has("before_update"):
            self.halve_gradient()
        if self.has("clip"):
            clip_grad_norm_(self.parameters, NORM)
        for optimizer in self.optimizers:
            if self.scaler is None:
                optimizer.step()
            else:
                self.scaler.step(optimizer)
        if self.scaler is not None:
            self.scaler.update()

    def after_update(self, step: int) -> None:
        if self.has("zero_after_step"):
            self.zero_grad(step + 1)
        for scheduler in self.schedulers:
            scheduler.step()
        if self.has("rates_differ") and (step, self.rank) == (1, 1):
            self.optimizers[0].param_groups[0]["lr"] /= 4
        if self.has("ema_copy"):
            self.model.blocks["ema_copy"].follow()
        if self.has("clamped"):
            self.model.first.weight.data.clamp_(-0.3, 0.3)
        if self.has("evaluation") and step in (1, 4):
            self.evaluate(step)
        if self.has("loaded") and step == 3:
            self.load_weights()

    def evaluate(self, step: int) -> None:
        self.wrapper.eval()
        with torch.no_grad():
            self.loss(step, part=-1)
        self.wrapper.train()

    def load_weights(self) -> None:
        """All ranks load the same weights, as they would from the file of a best model."""
        other = Network(self.program, seed=4 * self.program.seed + 3)
        names = {name for name, _ in other.named_buffers()}
        self.model.load_state_dict({name: value for name, value in other.state_dict().items()
                                    if name not in names}, strict=False)

    def checkpointed(self) -> list[Any]:
        """The objects whose states a checkpoint has."""
        return [self.model, *self.optimizers, *self.schedulers, *filter(None, [self.scaler])]

    def finish(self) -> None:
        pass


class WithMethod(Training):
    """The same program with the changes that docs/pytorch.md asks for."""

    def __init__(self, program: Program, name: str) -> None:
        super().__init__(program, wraps=not program.has("no_wrapper"))
        self.needs_loss = "epochs" in _OPTIONS.get(name, {})
        self.method = Method(
            name, self.model if self.has("inner_module") else self.wrapper,
            self.optimizers if len(self.optimizers) > 1 else self.optimizers[0],
            scaler=self.scaler, passes=self.passes if self.has("closure") else 1,
            shared_memory=not self.has("gloo"), **_OPTIONS.get(name, {}))
        if self.has("clip"):
            self.method.clip(NORM)
        if self.has("before_update"):
            self.method.before_update(self.halve_gradient)
        if self.has("take_over"):
            self.method.take_over()

    def update(self, backward: Any) -> None:
        step: Any = self.optimizers[0].step if self.has("take_over") else self.method.step
        if self.has("closure"):
            step(backward)
        elif self.needs_loss:
            self.method.step(loss=backward())
        else:
            backward()
            step()

    def evaluate(self, step: int) -> None:
        with self.method.averaged():
            super().evaluate(step)

    def checkpointed(self) -> list[Any]:
        return [self.method, *self.schedulers] if self.has("resumed") else super().checkpointed()

    def finish(self) -> None:
        self.method.finish()


def _continued(old: Training, make: Any) -> Training:
    """`resumed` saves the method's state; `restarted` finishes, and saves what DDP would."""
    if old.has("restarted"):
        old.finish()
    file = io.BytesIO()
    torch.save([each.state_dict() for each in old.checkpointed()], file)
    if old.has("resumed"):
        old.finish()
    new: Training = make()
    file.seek(0)
    for each, state in zip(new.checkpointed(), torch.load(file, weights_only=False)):
        each.load_state_dict(state)
    return new


def trained(program: Program, name: str) -> dict[str, torch.Tensor]:
    """The model's state_dict after the training."""
    torch.set_default_dtype(torch.float32 if program.has("float32") else torch.float64)

    def make() -> Training:
        return Training(program) if name == DDP else WithMethod(program, name)

    training = make()
    if program.has("resumed", "restarted"):
        training.train(range(3))
        training = _continued(training, make)
        training.train(range(3, STEPS))
    else:
        training.train(range(STEPS))
    if program.has("loaded_last"):
        training.load_weights()
    training.finish()
    return {key: value.clone() for key, value in training.model.state_dict().items()}
