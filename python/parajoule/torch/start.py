"""What all ranks agree on before a method is made."""

from __future__ import annotations

import numbers
import secrets
from typing import Any, NamedTuple

import torch

from parajoule.torch import fingerprints, library, optimizers, server_optimizer, shards
from parajoule.torch import model as models
from parajoule.torch.across import ON_SOME_RANKS, Group
from parajoule.torch.ddp import Wrappers
from parajoule.torch.epochs import Epochs
from parajoule.torch.gradient_vector import usage_flags
from parajoule.torch.library import Setup
from parajoule.torch.memory import ELEMENTS
from parajoule.torch.ranks import Ranks, node_name, throw_first
from parajoule.torch.sampler import Sampler
from parajoule.torch.telling import tell, warn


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
    wrappers: Wrappers
    group: Group | None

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
        if len(self.wrappers.groups) > 1 and self.group is None:
            return ("parts of the model are in DistributedDataParallel with different process "
                    "groups; make a Method for each part")
        return self.epochs.refusal() or (self.wrappers.refusal() if self.group is None else None)


class Start(NamedTuple):
    model: models.Model
    optimizer: Any
    setup: Setup
    group: Group | None

    def refusal(self, wanted: Wanted) -> str | None:
        why = library.refusal(self.setup)
        if why is not None or not library.traits(self.setup).servers_update:
            return why
        if self.model.ignored & set(map(id, optimizers.parameters_of(self.optimizer))):
            return (f"{wanted.method}: a server updates the weights, so nobody would update those "
                    "that DistributedDataParallel ignores; give them an optimizer of their own")
        if wanted.scaler is not None and wanted.scaler.is_enabled():
            return (f"{wanted.method}: a server updates the weights, and cannot adjust the scale "
                    "of the loss; use bfloat16 in place of float16, which needs no scaler")
        why = server_optimizer.refusal(self.optimizer)
        return why and f"{wanted.method}: a server needs a copy of the optimizer, but {why}"


def agreed(ranks: Ranks, wanted: Wanted, module: Any, optimizer: Any) -> Start:
    """Throws ValueError on all ranks alike if one of them cannot train this, or another model."""
    machines = ranks.told((node_name(), secrets.token_hex(8)))
    if not all(isinstance(each, tuple) for each in machines):
        ranks.close()  # as the others do
        raise ValueError(ON_SOME_RANKS)
    start = None
    ignored = wanted.wrappers.ignored
    why = wanted.refusal() or models.refusal(module, optimizer, ignored, wanted.group is not None)
    if wanted.group is not None:
        stages = models.stages_of(module) if why is None else {}
        apart = wanted.group.refusal(module, [*wanted.wrappers.joined_ranks(wanted.group.ranks),
                                              *stages.values()])
        why = why or wanted.wrappers.refusal_within(wanted.group.ranks) or apart
    if why is None:
        optimizer = optimizers.as_one(optimizer)
        model = models.model_of(models.unwrapped(module), optimizer, ignored)
        place = Place(ranks.rank, machines, ranks.timeout.total_seconds())
        start = Start(model, optimizer,
                      _setup(wanted, model, optimizers.momentum_of(optimizer), place),
                      wanted.group)
        why = start.refusal(wanted)
    throw_first(ranks.all.told(why))
    assert start is not None, "what is not refused has a start"
    told = ranks.told((ranks.all.rank, {**_common(start), **_more(wanted, start)}))
    for why in filter(None, ranks.all.told(_difference(told))):
        raise ValueError(why)
    return start._replace(setup=_fitted(start.setup, start.model))


def _difference(told: list[tuple[int, dict[str, Any]]]) -> str | None:
    (first, usual), *others = told
    for rank, common in others:
        if common["pipeline stage"] != usual["pipeline stage"]:
            return other_stages(first, rank)
        for what, value in common.items():
            if value != usual[what]:
                return (f"rank {rank} has another {what} than rank {first}; all ranks make the "
                        "same Method for the same model")
    return None


def other_stages(first: int, second: int) -> str:
    return (f"ranks {first} and {second} have different stages of a pipeline, which a method would "
            "average; it runs only between whole pipelines: give Method the ranks of one stage as "
            'across=mesh["replica"]')


def _fitted(setup: Setup, model: models.Model) -> Setup:
    """Lays out the vectors for what the method does with them."""
    traits = library.traits(setup)
    if traits.gradients_only:
        first = usage_flags(model)
        return setup._replace(names=["(used)", *setup.names], rows=[1, *setup.rows], buffers=0,
                              ends=[first + end for end in [0, *setup.ends]])
    # These average buffers only for an evaluation, and would fence a rank for an infinite one.
    return setup._replace(buffers=0) if traits.fences or traits.answers else setup


class Place(NamedTuple):
    """Of this rank. A machine has a name, and each rank has thought of a word."""

    rank: int
    machines: list[tuple[str, str]]
    timeout: float  # seconds for which it waits for the others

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
    for p in model.shards:
        end += p.numel()
        ends.append(end)
    return Setup(
        method=wanted.method, options={key: _text(value) for key, value in wanted.options.items()},
        rank=place.rank, node=place.nodes(wanted.ranks_per_node),
        machine=place.nodes(None), shared=place.shared() if wanted.shared_memory else None,
        on_device=model.device.type != "cpu",
        knows_epochs=wanted.epochs.known, momentum=momentum,
        element=ELEMENTS.index(model.dtype), names=model.names, ends=ends,
        rows=[next((size for size in p.shape if size > 1), 1) for p in model.shards],
        buffers=sum(buffer.now().numel() for buffer in model.buffers),
        timeout=place.timeout, grouped=wanted.group is not None,
        sharded=any(map(shards.place, model.parameters)))


def _text(value: Any) -> str:
    """As in an experiment file."""
    if isinstance(value, torch.dtype):
        return str(value).split(".")[1]
    return str(value).lower() if value is None or isinstance(value, bool) else str(value)


def _common(start: Start) -> dict[str, Any]:
    setup = start.setup
    shapes = [(tuple(p.shape), shards.place(p), str(p.dtype)) for p in start.model.parameters]
    return {"method": setup.method, "set of options": setup.options,
            "optimizer": setup.momentum, "type of parameters": str(start.model.dtype),
            "kind of device": start.model.device.type,
            "model": (list(zip(setup.names, shapes)), setup.buffers)}


def _more(wanted: Wanted, start: Start) -> dict[str, Any]:
    """Without which ranks would wait for each other in different places."""
    frozen = [(name, tuple(p.shape)) for name, p in start.model.frozen.items()
              if id(p) not in start.model.ignored]
    return {"pipeline stage": start.model.stages, "set of frozen parameters": frozen,
            **wanted.epochs.given,
            "shared_memory": wanted.shared_memory, "ranks_per_node": wanted.ranks_per_node}


def begin_alike(ranks: Ranks, model: models.Model, buffers: bool) -> None:
    """All ranks take the weights of rank 0, frozen ones too, and its `buffers`. What has no plain
    values is a constant, such as a sparse graph, or is loaded when needed."""
    for tensor in [*model.module.parameters(), *(model.module.buffers() if buffers else [])]:
        if id(tensor) not in model.ignored and fingerprints.has_values(shards.local(tensor)):
            ranks.broadcast(shards.local(tensor))


def _warn_of_embeddings(start: Start) -> None:
    """One bit cannot say that a gradient is zero."""
    if start.setup.options.get("compression") != "one_bit":
        return
    trained = set(map(id, start.model.parameters))
    for name, layer in start.model.module.named_modules():
        if isinstance(layer, (torch.nn.Embedding, torch.nn.EmbeddingBag)) and id(layer.weight) in trained:
            warn(f"one_bit cannot send a zero, so it also moves the rows of {name or 'the embedding'} "
                 "that get no gradient, such as a padding row; four_bits and topk leave them alone")
            return


def announce(start: Start, running: library.Running) -> None:
    """Rank 0 says what runs, and how the ranks communicate."""
    setup, group = start.setup, start.group
    if (setup.rank if group is None else group.everyone.rank) != 0:
        return
    count, options, traits = len(setup.node), library.options(setup), library.traits(setup)
    size = count if group is None else len(group.ranks)
    where = "on" if group is None else f"across {count} group{'s' * (count > 1)} of"
    tell(f"{setup.method}{f' ({options})' if options else ''} {where} {size} rank{'s' * (size > 1)}")
    _warn_of_embeddings(start)
    if library.note(setup):
        tell(library.note(setup))
    if traits.servers == 1:
        tell("the server is a thread of rank 0 and shares its cores")
    elif traits.servers > 1:
        hosts = ", ".join(str(each * count // traits.servers) for each in range(traits.servers))
        tell(f"the servers are threads of ranks {hosts} and share their cores")
    together = set(setup.machine) == {0}
    if setup.shared is None or count == 1:
        return
    if running.shares():
        if together:
            tell("all ranks are on this machine and add up in shared memory")
    elif traits.answers or (together and not setup.on_device):
        where = "all ranks are on this machine" if together else "some ranks share a machine"
        tell(f"{where}, but /dev/shm has too little room to add up there, so they use "
             "torch.distributed, which is slower; enlarge it (docker run --shm-size)")
