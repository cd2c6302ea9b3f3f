"""Random trainings of a small decoder whose ranks divide the batch, the layers or the sequence.

The collectives are those of each kind of parallelism. Their gradients need not be right.
"""

from __future__ import annotations

import dataclasses
import math
import random
import time

import torch
import torch.distributed as dist
import torch.utils.checkpoint
from torch import nn
from torch.utils.data import DataLoader

VOCABULARY, WIDTH, HEADS = 50, 16, 2
NEWEST = torch.__version__ >= "2.7"
if NEWEST:
    from torch.distributed import _functional_collectives as functional
    from torch.distributed import pipelining
    from torch.distributed._composable import replicate
    from torch.distributed.fsdp import fully_shard
    from torch.distributed.tensor import DTensor, Replicate, Shard, distribute_tensor, parallel

WAYS = {"pipeline": ["send"] + ["pipelining"] * NEWEST,
        "data": ["ddp", "all_reduce"] + ["fsdp2", "hsdp", "replicate"] * NEWEST,
        "context": ["all_gather", "ring", "all_to_all"] + ["flat"] * NEWEST,
        "tensor": ["collectives"] + ["dtensor", "parallelize_module", "sequence_parallel"] * NEWEST}
EXTRAS = ("loader", "global_loader", "packed", "recomputed", "evaluated", "experts", "contrastive",
          "gathered_for_log", "loaded_in_microbatches")


@dataclasses.dataclass
class Program:
    """Each way that is not empty has two ranks, except "hsdp", which has four."""

    pipeline: str = ""
    data: str = ""
    context: str = ""
    tensor: str = ""
    extras: tuple = ()
    rows: int = 4  # of a microbatch
    length: int = 8
    microbatches: int = 1
    steps: int = 3
    nap: float = 0  # seconds that the last rank sleeps in each step
    slowness: float = 0  # seconds that each of its backward passes takes longer

    @property
    def sizes(self):
        return {name: {"": 1, "hsdp": 4}.get(getattr(self, name), 2) for name in WAYS}

    @property
    def ranks(self):
        return math.prod(self.sizes.values())

    @property
    def truth(self):
        samples = self.steps * self.sizes["data"] * self.microbatches * self.rows
        return samples, samples * self.length


def drawn(seed):
    chance = random.Random(seed)
    while True:
        ways = {name: chance.choice(WAYS[name])
                for name in chance.sample(sorted(WAYS), chance.choice((1, 2, 2)))}
        extras = tuple(each for each in EXTRAS if chance.random() < (0.7 if each == "loader" else 0.2))
        program = Program(**ways, extras=extras, rows=chance.choice((1, 2, 3, 4)),
                          length=chance.choice((4, 8, 16, 22)), microbatches=chance.choice((1, 2, 3)))
        with_reducer = program.data in ("ddp", "replicate")
        if program.ranks <= 4 and not (with_reducer and (
                program.tensor not in ("", "collectives") or program.pipeline)):
            return program


class Exchanged(torch.autograd.Function):
    @staticmethod
    def forward(context, x, exchange):
        context.exchange = exchange
        return exchange(x.contiguous().clone())

    @staticmethod
    def backward(context, gradient):
        return context.exchange(gradient.contiguous().clone()), None


class Axis:
    """This rank's place along one way of parallelism."""

    def __init__(self, program, name):
        grid = torch.arange(program.ranks).view(*program.sizes.values())
        self.size, self.ranks = program.sizes[name], [dist.get_rank()]
        for line in grid.movedim(list(WAYS).index(name), -1).reshape(-1, self.size).tolist():
            group = dist.new_group(line) if self.size > 1 else None
            if dist.get_rank() in line:
                self.ranks, self.group = line, group
        self.index = self.ranks.index(dist.get_rank())
        self.other = self.ranks[self.index - 1]

    def all_reduce(self, x):
        dist.all_reduce(x, group=self.group)
        return x

    def all_gather(self, x):
        parts = [torch.empty_like(x) for _ in self.ranks]
        dist.all_gather(parts, x, self.group)
        return sum(parts)

    def all_to_all(self, x):
        parts = torch.cat([x] * self.size) if x.dim() == 2 else torch.stack([x] * self.size)
        dist.all_to_all_single(other := torch.empty_like(parts), parts, group=self.group)
        return other.view(-1, *x.shape).sum(0)

    def ring(self, x):
        other = torch.empty_like(x)
        for call, tensor in [(dist.send, x), (dist.recv, other)][::1 - 2 * self.index]:
            call(tensor, self.other)
        return x + other

    def flat(self, x):
        return functional.all_gather_single(x.flatten(), 0, self.group).view(2, *x.shape).sum(0)


class Attention(nn.Module):
    def __init__(self, exchange):
        super().__init__()
        self.exchange = exchange
        self.keys, self.out = nn.Linear(WIDTH, WIDTH), nn.Linear(WIDTH, WIDTH)

    def forward(self, x):
        own = self.keys(x).unflatten(-1, (HEADS, -1)).transpose(-2, -3)
        keys = Exchanged.apply(own, self.exchange) if self.exchange else own
        return x + self.out(((own @ keys.mT).softmax(-1) @ keys).transpose(-2, -3).flatten(-2))


class Mlp(nn.Module):
    def __init__(self, program, axes):
        super().__init__()
        self.program, self.axes = program, axes
        hidden = 2 * WIDTH if program.tensor == "collectives" else 4 * WIDTH
        self.up, self.down = nn.Linear(WIDTH, hidden, False), nn.Linear(hidden, WIDTH, False)

    def forward(self, x):
        way = self.program.tensor
        if "experts" in self.program.extras and self.program.data:
            x = Exchanged.apply(x.flatten(0, -2), self.axes["data"].all_to_all).view_as(x)
        y = DTensor.from_local(x, self.up.weight.device_mesh, [Replicate()]) if way == "dtensor" else x
        y = self.down(self.up(y).relu())
        if way == "collectives":
            y = Exchanged.apply(y, self.axes["tensor"].all_reduce)
        return x + (y.full_tensor() if way in ("dtensor", "sequence_parallel") else y)


class Decoder(nn.Module):
    """Each stage of a pipeline has one block."""

    def __init__(self, program, axes):
        super().__init__()
        self.program, self.axes, stage = program, axes, axes["pipeline"]
        self.embed = nn.Embedding(VOCABULARY, WIDTH) if stage.index == 0 else nn.Identity()
        self.attention = Attention(getattr(axes["context"], program.context, None))
        self.mlp = Mlp(program, axes)
        self.head = nn.Linear(WIDTH, VOCABULARY) if stage.index == stage.size - 1 else nn.Identity()

    def forward(self, x):
        x = self.attention(self.embed(x))
        if "recomputed" in self.program.extras:
            x = torch.utils.checkpoint.checkpoint(self.mlp, x, use_reentrant=False)
        else:
            x = self.mlp(x)
        if "contrastive" in self.program.extras and self.program.data and x.dim() == 3:
            x = x + Exchanged.apply(x.mean(1), self.axes["data"].all_gather)[:, None]
        return self.head(x)


def divided(program, axes):
    model = Decoder(program, axes)
    if program.tensor not in ("", "collectives") or program.data == "fsdp2":
        mesh = dist.init_device_mesh("cpu", (*program.sizes.values(),), mesh_dim_names=(*WAYS,))
    if program.tensor in ("parallelize_module", "sequence_parallel"):
        scattered = {"output_layouts": Shard(-2), "use_local_output": False}
        down = parallel.RowwiseParallel(**scattered if program.tensor == "sequence_parallel" else {})
        parallel.parallelize_module(model.mlp, mesh["tensor"],
                                    {"up": parallel.ColwiseParallel(), "down": down})
    if program.tensor == "dtensor":
        for axis, layer in enumerate((model.mlp.up, model.mlp.down)):
            layer.weight = nn.Parameter(distribute_tensor(layer.weight, mesh["tensor"], [Shard(axis)]))
    if program.data in ("fsdp2", "hsdp"):
        over = mesh["data"] if program.data == "fsdp2" else dist.init_device_mesh(
            "cpu", (2, 2), mesh_dim_names=("replica", "shard"))
        for part in (model.attention, model.mlp, model):
            fully_shard(part, mesh=over)
    if program.data == "replicate":
        replicate(model, process_group=axes["data"].group)
    if program.data == "ddp":
        return nn.parallel.DistributedDataParallel(model, process_group=axes["data"].group)
    return model


def batches(program, axes):
    """The microbatches of each step."""
    data, context, own = axes["data"], axes["context"], program.microbatches * program.rows
    text = torch.randint(VOCABULARY, (program.steps, data.size, own, program.length),
                         generator=torch.Generator().manual_seed(1))
    steps = text[:, 0 if "equal_batches" in program.extras else data.index]
    if "global_loader" in program.extras:
        steps = (each.chunk(data.size)[data.index]
                 for each in DataLoader(text.flatten(0, 2), data.size * own))
    elif "loaded_in_microbatches" in program.extras:
        loaded = iter(DataLoader(steps.flatten(0, 1), program.rows))
        steps = map(torch.cat, zip(*[loaded] * program.microbatches))
    elif "loader" in program.extras:
        steps = DataLoader(steps.flatten(0, 1), own)
    for batch in steps:
        parts = batch.chunk(context.size, 1)[context.index].chunk(program.microbatches)
        yield [part.flatten() if "packed" in program.extras else part for part in parts]


def by_messages(model, stage, parts):
    """GPipe: all forward passes, then all backward passes."""
    passes = []
    for x in parts:
        if stage.index:
            dist.recv(x := torch.empty(*x.shape, WIDTH), stage.other)
        y = model(x.requires_grad_(stage.index > 0))
        if not stage.index:
            dist.send(y.detach(), stage.other)
        passes.append((x, y))
    for x, y in passes:
        if stage.index:
            y.mean().backward()
            dist.send(x.grad, stage.other)
        else:
            dist.recv(gradient := torch.empty_like(y), stage.other)
            y.backward(gradient)


def train(program):
    torch.manual_seed(0)
    axes = {name: Axis(program, name) for name in WAYS}
    model, stage = divided(program, axes), axes["pipeline"]
    optimizer = torch.optim.SGD(model.parameters(), 0.01, foreach=False)
    if program.pipeline == "pipelining":
        schedule = pipelining.ScheduleGPipe(
            pipelining.PipelineStage(model, stage.index, 2, torch.device("cpu"), group=stage.group),
            program.microbatches, lambda y, _: y.mean())
    for parts in batches(program, axes):
        time.sleep(program.nap * (dist.get_rank() == program.ranks - 1))
        if program.pipeline == "pipelining":
            schedule.step(*[torch.cat(parts)][stage.index:], target=torch.cat(parts))
        elif program.pipeline:
            by_messages(model, stage, parts)
        for x in [] if program.pipeline else parts:
            y = model(x)
            if "gathered_for_log" in program.extras and program.data:
                axes["data"].all_gather(y.detach())
            if program.slowness and dist.get_rank() == program.ranks - 1:
                y.register_hook(lambda _: time.sleep(program.slowness))
            y.mean().backward()
        for parameter in model.parameters() if program.data == "all_reduce" else ():
            axes["data"].all_reduce(getattr(parameter.grad, "_local_tensor", parameter.grad))
        optimizer.step()
        optimizer.zero_grad()
        if "evaluated" in program.extras and not program.pipeline:
            with torch.no_grad():
                model.eval()(torch.zeros(5, 6, dtype=torch.long))
            model.train()
