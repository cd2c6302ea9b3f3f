"""What all ranks agree on before a method is made."""

from __future__ import annotations

import numbers
import secrets
from typing import Any, NamedTuple, Sequence

import torch

from parajoule.torch import library, server_optimizer
from parajoule.torch import model as models
from parajoule.torch.epochs import Epochs
from parajoule.torch.library import Setup
from parajoule.torch.memory import ELEMENTS
from parajoule.torch.ranks import Ranks, node_name, timeout
from parajoule.torch.sampler import Sampler


class Wanted(NamedTuple):
    """What the program asks for."""

    method: Any
    options: dict[str, Any]
    epochs: Epochs
    sampler: Any
    scaler: Any
    passes: int
    shared_memory: bool
    ranks_per_node: int | None

    def refusal(self) -> str | None:
        if not isinstance(self.method, str):
            return (f"name is a {type(self.method).__name__}, not that of a method; write "
                    f'Method("{next(iter(library.names()))}", model, optimizer)')
        given: dict[str, Any] = {**self.epochs.given, "passes": self.passes,
                                 "ranks_per_node": self.ranks_per_node}
        for name, value in given.items():
            if value is not None and not (isinstance(value, numbers.Integral) and int(value) >= 1):
                return f"{name} is {value!r}; it must be a whole number from 1 on"
        if self.sampler is not None and not isinstance(self.sampler, Sampler):
            return (f"sampler is a {type(self.sampler).__name__}, not a parajoule.torch.Sampler; "
                    "give another one only to the DataLoader")
        if self.scaler is not None and not hasattr(self.scaler, "is_enabled"):
            return f"scaler is a {type(self.scaler).__name__}, not a torch.amp.GradScaler"
        return self.epochs.refusal()


class Start(NamedTuple):
    model: models.Model
    setup: Setup

    def refusal(self, wanted: Wanted, optimizer: Any) -> str | None:
        why = library.refusal(self.setup)
        if why is not None or not library.traits(self.setup).servers_update:
            return why
        if wanted.scaler is not None and wanted.scaler.is_enabled():
            return (f"{wanted.method}: a server updates the weights, and cannot adjust the scale "
                    "of the loss; use bfloat16 in place of float16, which needs no scaler")
        why = server_optimizer.refusal(optimizer)
        return why and f"{wanted.method}: a server needs a copy of the optimizer, but {why}"


def agreed(ranks: Ranks, wanted: Wanted, module: Any, optimizer: Any) -> Start:
    """Throws ValueError on all ranks alike if one of them cannot train this, or another model."""
    machines = ranks.told((node_name(), secrets.token_hex(8)))
    start = None
    why = wanted.refusal() or models.refusal(module, optimizer)
    if why is None:
        model = models.model_of(models.unwrapped(module))
        momentum = models.momentum_of(models.without_wrapper(optimizer))
        start = Start(model, _setup(wanted, model, momentum, Place(ranks.rank, machines)))
        why = start.refusal(wanted, models.without_wrapper(optimizer))
    alike = None if start is None else {**_common(start), **_more(wanted, start)}
    told = ranks.told((why, alike))
    throw_first([reason for reason, _ in told])
    for rank, (_, common) in enumerate(told):
        for what, value in common.items():
            if value != told[0][1][what]:
                raise ValueError(f"rank {rank} has another {what} than rank 0; all ranks make "
                                 "the same Method for the same model")
    assert start is not None, "what is not refused has a start"
    return start


def throw_first(reasons: Sequence[str | None]) -> None:
    """On all ranks alike, as each knows the reasons of all."""
    for rank, reason in enumerate(reasons):
        if reason is not None:
            alone = any(each != reason for each in reasons)
            raise ValueError(f"rank {rank}: {reason}" if alone else reason)


class Place(NamedTuple):
    """Of this rank. A machine has a name, and each rank has thought of a word."""

    rank: int
    machines: list[tuple[str, str]]

    def nodes(self, ranks_per_node: int | None) -> list[int]:
        if ranks_per_node is not None:
            return [rank // ranks_per_node for rank in range(len(self.machines))]
        names = [name for name, _ in self.machines]
        return [list(dict.fromkeys(names)).index(name) for name in names]

    def shared(self) -> str:
        """The word of rank 0."""
        return self.machines[0][1]


def _setup(wanted: Wanted, model: models.Model, momentum: float | None, place: Place) -> Setup:
    ends, end = [], 0
    for p in model.parameters:
        end += p.numel()
        ends.append(end)
    return Setup(
        method=wanted.method, options={key: _text(value) for key, value in wanted.options.items()},
        rank=place.rank, node=place.nodes(wanted.ranks_per_node),
        machine=place.nodes(None), shared=place.shared() if wanted.shared_memory else None,
        on_device=model.device.type != "cpu",
        knows_epochs=wanted.epochs.known, momentum=momentum,
        element=ELEMENTS.index(model.dtype), names=model.names, ends=ends,
        buffers=sum(buffer.now().numel() for buffer in model.buffers),
        timeout=timeout().total_seconds())


def _text(value: Any) -> str:
    """As in an experiment file."""
    return str(value).lower() if isinstance(value, bool) else str(value)


def _common(start: Start) -> dict[str, Any]:
    setup = start.setup
    shapes = [tuple(p.shape) for p in start.model.parameters]
    return {"method": setup.method, "set of options": setup.options,
            "optimizer": setup.momentum, "type of parameters": str(start.model.dtype),
            "kind of device": start.model.device.type,
            "model": (list(zip(setup.names, shapes)), setup.buffers)}


def _more(wanted: Wanted, start: Start) -> dict[str, Any]:
    """Without which ranks would wait for each other in different places."""
    frozen = [(name, tuple(p.shape)) for name, p in start.model.frozen.items()]
    return {"set of frozen parameters": frozen, **wanted.epochs.given,
            "shared_memory": wanted.shared_memory, "ranks_per_node": wanted.ranks_per_node}


def begin_alike(ranks: Ranks, model: models.Model) -> None:
    """All ranks take the weights, frozen ones too, and the buffers of rank 0."""
    others = [*model.frozen.values(), *(buffer.now() for buffer in model.own_buffers)]
    there = [tensor for tensor in others if tensor.device.type != "meta"]  # loaded when needed
    with torch.no_grad():
        for tensor in [*model.parameters, *(buffer.now() for buffer in model.buffers), *there]:
            values = tensor.detach().contiguous()
            ranks.broadcast(values)
            tensor.copy_(values)
