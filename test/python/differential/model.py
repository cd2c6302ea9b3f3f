"""A small residual network with a block for each feature of the model."""

from __future__ import annotations

import copy
from collections.abc import Callable

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch.utils.checkpoint import checkpoint

from differential.features import Program

WIDTH = 4


def linear() -> nn.Linear:
    return nn.Linear(WIDTH, WIDTH)


class Tied(nn.Sequential):
    def __init__(self, by_memory: bool) -> None:
        first, second = linear(), linear()
        super().__init__(first, nn.Tanh(), second)
        if by_memory:
            second.weight.data = first.weight.data
        else:
            second.weight = first.weight


class Sometimes(nn.Linear):
    def __init__(self, is_used: Callable[[int], bool]) -> None:
        super().__init__(WIDTH, WIDTH)
        self.is_used = is_used  # in a step


class SparseEmbedding(nn.Embedding):
    def __init__(self) -> None:
        super().__init__(40, WIDTH, sparse=True)

    def forward(self, x: Tensor) -> Tensor:
        return super().forward((x[:, 0].detach().abs() * 997).long() % 40)


class Masked(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.register_buffer("mask", torch.full((WIDTH, WIDTH), -torch.inf).triu(1))

    def forward(self, x: Tensor) -> Tensor:
        return (x[:, None] + self.mask).softmax(2)[:, :, 0]


class Counting(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.register_buffer("passes", torch.tensor(1))

    def forward(self, x: Tensor) -> Tensor:
        self.passes += int(self.training)
        return x / int(self.passes)


class Growing(nn.Module):
    """A cache that grows in each pass. It takes the size of a loaded one, as observers do."""

    def __init__(self) -> None:
        super().__init__()
        self.register_buffer("cache", torch.ones(1))

    def forward(self, x: Tensor) -> Tensor:
        if self.training:
            self.cache: Tensor = torch.cat([self.cache, self.cache[-1:] / 2])
        return x * self.cache.mean()

    def _load_from_state_dict(self, state, prefix, *others):
        self.cache = state.get(prefix + "cache", self.cache).clone()
        super()._load_from_state_dict(state, prefix, *others)


class Constant(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.register_buffer("table", torch.linspace(-1, 1, WIDTH), persistent=False)

    def forward(self, x: Tensor) -> Tensor:
        return x * self.table


class Centred(nn.Module):
    """Subtracts a running mean of the rank's own data, also in training."""

    def __init__(self) -> None:
        super().__init__()
        self.register_buffer("running_mean", torch.zeros(WIDTH))

    def forward(self, x: Tensor) -> Tensor:
        centred = x - self.running_mean
        if self.training:
            self.running_mean.lerp_(x.detach().mean(0), 0.5)
        return centred


class WithTeacher(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.student = linear()
        self.teacher = copy.deepcopy(self.student).requires_grad_(False)

    def forward(self, x: Tensor) -> Tensor:
        return self.student(x) - self.teacher(x) / 2

    @torch.no_grad()
    def follow(self) -> None:
        for slow, fast in zip(self.teacher.parameters(), self.student.parameters()):
            slow.lerp_(fast, 0.25)


class Recurrent(nn.Module):
    """On GPUs flatten_parameters() moves the weights into a new buffer. This does it on CPUs."""

    def __init__(self) -> None:
        super().__init__()
        self.rnn = nn.GRU(WIDTH, WIDTH)

    def forward(self, x: Tensor) -> Tensor:
        self.rnn.flatten_parameters()
        weights = list(self.rnn.parameters())
        nn.utils.vector_to_parameters(nn.utils.parameters_to_vector(weights).detach(), weights)
        return self.rnn(x.view(2, -1, WIDTH))[0].reshape(x.shape)


class Checkpointed(nn.Linear):
    def __init__(self, reentrant: bool) -> None:
        super().__init__(WIDTH, WIDTH)
        self.reentrant = reentrant

    def forward(self, x: Tensor) -> Tensor:
        return checkpoint(super().forward, x, use_reentrant=self.reentrant,
                          preserve_rng_state=False)


class Float32(nn.Linear):
    def __init__(self) -> None:
        super().__init__(WIDTH, WIDTH, dtype=torch.float32)

    def forward(self, x: Tensor) -> Tensor:
        return super().forward(x.float()).to(x.dtype)


class ChannelsLast(nn.Conv2d):
    def __init__(self) -> None:
        super().__init__(2, 2, (1, 3), padding=(0, 1))
        self.weight.data = self.weight.data.contiguous(memory_format=torch.channels_last)

    def forward(self, x: Tensor) -> Tensor:
        return super().forward(x.view(-1, 2, 1, 2)).flatten(1)


class Scaled(nn.Module):
    """Multiplies by the sum of a parameter of any shape."""

    def __init__(self, *shape: int) -> None:
        super().__init__()
        self.weight = nn.Parameter(torch.randn(shape))

    def forward(self, x: Tensor) -> Tensor:
        return x * self.weight.sin().sum() / max(1, self.weight.numel()) ** 0.5


BLOCKS: dict[str, Callable[[], nn.Module]] = {
    "tied_parameter": lambda: Tied(by_memory=False),
    "tied_memory": lambda: Tied(by_memory=True),
    "frozen": lambda: linear().requires_grad_(False),
    "frozen_later": linear,
    "unused": lambda: Sometimes(lambda step: False),
    "unused_on_a_rank": lambda: Sometimes(lambda step: dist.get_rank() == 1),
    "unused_in_some_steps": lambda: Sometimes(lambda step: step % 4 == dist.get_rank() + 1),
    "sparse_embedding": SparseEmbedding,
    "infinite_buffer": Masked,
    "integer_buffer": Counting,
    "resized_buffer": Growing,
    "unsaved_buffer": Constant,
    "data_buffer": Centred,
    "batchnorm": lambda: nn.BatchNorm1d(WIDTH),
    "ema_copy": WithTeacher,
    "recurrent": Recurrent,
    "checkpointed": lambda: Checkpointed(reentrant=False),
    "checkpointed_reentrant": lambda: Checkpointed(reentrant=True),
    "mixed_types": Float32,
    "channels_last": ChannelsLast,
    "large_layer": lambda: Scaled(33, 1000),  # more than one bucket
    "empty_parameter": lambda: Scaled(0),
    "scalar_parameter": Scaled,
    "ignored_parameters": linear,
    "partial_optimizer": linear}


class Network(nn.Module):
    """The name of a block's tensor is blocks.FEATURE.NAME."""

    def __init__(self, program: Program, seed: int) -> None:
        super().__init__()
        torch.default_generator.manual_seed(seed)
        self.first = linear()
        self.blocks = nn.ModuleDict({name: make() for name, make in BLOCKS.items()
                                     if program.has(name)})
        self.last = nn.Linear(WIDTH, 1)

    def forward(self, x: Tensor, step: int) -> Tensor:
        x = self.first(x).tanh()
        for block in self.blocks.values():
            if not isinstance(block, Sometimes) or block.is_used(step):
                x = x + block(x).tanh() / 2
        return self.last(x)
