"""The model's parameters and buffers, end to end in the vectors of a method."""

from __future__ import annotations

import contextlib
import itertools
from typing import Callable, Iterator, Sequence

import torch

from parajoule.torch import library, shards
from parajoule.torch.copies import on_host
from parajoule.torch.memory import BYTES, ELEMENTS, LARGE, Memory, copy_all
from parajoule.torch.model import Model

_ALIGNMENT = 16  # bytes; compiled GPU kernels rely on it


class Vectors:
    """Shows the vectors of a method as tensors like the parameters."""

    def __init__(self, model: Model, running: library.Running, device: torch.device,
                 first: int = 0) -> None:
        """`device` is where the vectors lie, and `first` where their first parameter begins."""
        self.model, self.memory, self.running = model, Memory(running, device), running
        self._shapes = [p.shape for p in model.shards]
        self.ends = list(itertools.accumulate(map(torch.Size.numel, self._shapes), initial=first))
        self._parts: dict[int, list[torch.Tensor]] = {}

    def vector(self, address: int) -> torch.Tensor:
        return self.memory.tensor(address, self.ends[-1], self.model.dtype)

    def parts(self, address: int) -> list[torch.Tensor]:
        """A tensor for each parameter."""
        if address not in self._parts:
            self._parts[address] = self.cut(address, self._shapes, self.ends[0])
        return self._parts[address]

    def part(self, address: int, i: int) -> torch.Tensor:
        """A new tensor for parameter `i`."""
        size = BYTES[ELEMENTS.index(self.model.dtype)]
        return self.memory.part(address + self.ends[i] * size, self._shapes[i], self.model.dtype)

    def cut(self, address: int, shapes: list[torch.Size], first: int = 0) -> list[torch.Tensor]:
        size = BYTES[ELEMENTS.index(self.model.dtype)]
        begins = itertools.accumulate(map(torch.Size.numel, shapes), initial=first)
        return [self.memory.part(address + begin * size, shape, self.model.dtype)
                for begin, shape in zip(begins, shapes)]

    def ranges(self, numbers: Sequence[int]) -> list[list[int]]:
        """Begin and end of these parameters in a vector, the last first, neighbours joined."""
        ranges: list[list[int]] = []
        for i in sorted(numbers, reverse=True):
            if ranges and ranges[-1][0] == self.ends[i + 1]:
                ranges[-1][0] = self.ends[i]
            else:
                ranges.append(self.ends[i:i + 2])
        return ranges


class Replica:
    """The model of a method that reads no weights: it stays as the program has made it."""

    def __init__(self, vectors: Vectors) -> None:
        self.model, self.vectors = vectors.model, vectors
        self._kinds = [(p.dtype, p.device, p.shape) for p in self.model.shards]
        self._addresses = _addresses(self.model.shards)

    def settle(self) -> None:
        """Raises an error if a parameter no longer fits its part of the vectors."""
        shards.reshard(self.model.fsdp)
        addresses = _addresses(self.model.shards)
        if addresses == self._addresses:
            return
        for name, p, kind in zip(self.model.names, self.model.shards, self._kinds):
            if (p.dtype, p.device, p.shape) != kind:
                raise RuntimeError(
                    f"{name} was {_described(*kind)} when the method was made, and is "
                    f"{_described(p.dtype, p.device, p.shape)} now; change the model first and "
                    "make the Method then")
        self._addresses = addresses

    def to_method(self, task: int) -> None:
        """Called when the method is about to run."""

    def to_program(self, task: int | None) -> None:
        """Called when the program is about to run, after this task or, for None, in a closure."""

    @contextlib.contextmanager
    def updating(self, address: int) -> Iterator[None]:
        """Within it, the parameters are the weights at this address."""
        yield


class SharedReplica(Replica):
    """The model of a method that moves weights.

    A tensor lives in the method's vector if the program cannot tell the difference. Any other, and
    any that the program moves away, is copied whenever control passes between the two. So are
    small buffers, which a layer may resize in place. Running statistics stay outside: their mean at
    the end is the same, and can leave out ranks without samples.
    """

    def __init__(self, vectors: Vectors, buffers: int) -> None:
        """`buffers` is the number of their elements that the method has room for."""
        super().__init__(vectors)
        self._address = vectors.running.vector(library.WEIGHTS)
        self._weights = vectors.parts(self._address)
        self._inside = _addresses(self._weights)
        self._staged = self._weights[0].device != self.model.device
        shapes = [each.now().shape for each in self.model.buffers] if buffers else []
        parts = vectors.cut(vectors.running.vector(library.BUFFERS), shapes)
        self._buffers = [(each, part) for each, part in zip(self.model.buffers, parts)
                         if not each.is_statistic and _can_hold(part, each.now())]
        kept = _sharing_memory(self.model)
        kept |= {id(each.now()) for each, part in self._buffers if part.numel() < LARGE}
        for tensor, part in [*zip(self.model.shards, self._weights),
                             *((each.now(), part) for each, part in self._buffers)]:
            part.copy_(tensor.data)
            if id(tensor) not in kept and _fits(tensor, part):
                tensor.data = part
        shards.tell_fsdp_of_moves(self.model.fsdp)

    def _outside(self) -> tuple[list[torch.Tensor], list[torch.Tensor]]:
        """What has to be copied: the program's tensors, and their parts of the vectors."""
        parameters = self.model.shards
        pairs = [(parameters[i].data, self._weights[i]) for i in self._away(self._inside)]
        for buffer, part in self._buffers:
            now = buffer.now() if buffer.exists else part
            if now.data_ptr() != part.data_ptr() and now.shape == part.shape:
                pairs.append((now.data, part))
        return [own for own, _ in pairs], [part for _, part in pairs]

    def _away(self, addresses: list[int]) -> list[int]:
        """The numbers of the parameters that are not at these addresses."""
        now = _addresses(self.model.shards)
        return [] if now == addresses else [i for i, at in enumerate(now) if at != addresses[i]]

    def to_method(self, task: int) -> None:
        if not (self._staged and task == library.STEP):  # in a step, the host has the true weights
            own, parts = self._outside()
            copy_all(parts, own)

    def to_program(self, task: int | None) -> None:
        if task in (library.STEP, library.FINISH) or (task is None and not self._staged):
            copy_all(*self._outside())

    @contextlib.contextmanager
    def updating(self, address: int) -> Iterator[None]:
        parameters, parts = self.model.shards, self.vectors.parts(address)
        away = self._away(self._inside)
        copy_all([parameters[i].data for i in away], [parts[i] for i in away])
        pointed = [] if address == self._address else set(range(len(parts))).difference(away)
        for i in pointed:
            parameters[i].data = parts[i]
        try:
            yield
        finally:  # also an optimizer may move a parameter, by `p.data = ...`
            away = self._away(_addresses(parts) if pointed else self._inside)
            copy_all([parts[i] for i in away], [parameters[i].data for i in away])
            for i in pointed:
                parameters[i].data = self._weights[i]

    def evaluated(self) -> list[torch.Tensor]:
        """The weights to show after the task EVALUATE."""
        parts = self.vectors.parts(self.vectors.running.vector(library.EVALUATED_WEIGHTS))
        return like(self.model.parameters, parts, _fits)

    @contextlib.contextmanager
    def overwritten(self, evaluate: Callable[[], None], kept: set[int]) -> Iterator[None]:
        """For groups, where `evaluate` writes over the weights, because FSDP2 would not follow them
        to other memory. This rank's own wait on the host. Those in `kept` stay as they are."""
        own = on_host(self.model.shards)
        try:
            evaluate()
            copy_all(*self._outside())
            for i in kept:
                shards.local(self.model.parameters[i]).data.copy_(own[i])
            yield
        finally:
            shards.reshard(self.model.fsdp)
            copy_all([each.data for each in self.model.shards], own)


class LazyReplica(SharedReplica):
    """The model of a method whose steps read no weights: they are copied only for other tasks."""

    def to_method(self, task: int) -> None:
        if task != library.STEP:
            super().to_method(task)

    def to_program(self, task: int | None) -> None:
        if task not in (library.STEP, None):
            super().to_program(task)

    @contextlib.contextmanager
    def updating(self, address: int) -> Iterator[None]:
        yield


def like(parameters: Sequence[torch.Tensor], parts: Sequence[torch.Tensor],
         fits: Callable[[torch.Tensor, torch.Tensor], bool]) -> list[torch.Tensor]:
    """Each part, or a copy of it with the type, device and memory format of its parameter."""
    found = [part if fits(p, part) else torch.empty_like(p, requires_grad=False)
             for p, part in zip(parameters, parts)]
    copied = [i for i, part in enumerate(parts) if found[i] is not part]
    copy_all([found[i] for i in copied], [parts[i] for i in copied])
    return found


def _addresses(tensors: Sequence[torch.Tensor]) -> list[int]:
    return list(map(torch.Tensor.data_ptr, tensors))


def _described(dtype: torch.dtype, device: torch.device, shape: torch.Size) -> str:
    return f"{dtype} on {device} with shape {list(shape)}"


def is_like(p: torch.Tensor, part: torch.Tensor) -> bool:
    return (p.dtype, p.device, p.stride()) == (part.dtype, part.device, part.stride())


def _fits(p: torch.Tensor, part: torch.Tensor) -> bool:
    return is_like(p, part) and (part.device.type == "cpu" or part.data_ptr() % _ALIGNMENT == 0)


def _can_hold(part: torch.Tensor, buffer: torch.Tensor) -> bool:
    """Infinite values are constants such as masks, which arithmetic would turn into NaN."""
    return (buffer.layout == torch.strided and buffer.device == part.device
            and torch.promote_types(buffer.dtype, part.dtype) == part.dtype
            and bool(buffer.isfinite().all()))


def _sharing_memory(model: Model) -> set[int]:
    """The ids of the model's tensors whose memory overlaps another's."""
    tensors = [*map(shards.local, model.module.parameters()), *model.module.buffers()]
    spans = sorted((each.data_ptr(), _extent(each), id(each)) for each in tensors
                   if each.layout == torch.strided and each.device == model.device and each.numel())
    shared: set[int] = set()
    end, owner = 0, 0
    for begin, extent, identity in spans:
        if begin < end:
            shared |= {owner, identity}
        if begin + extent > end:
            end, owner = begin + extent, identity
    return shared


def _extent(tensor: torch.Tensor) -> int:
    """Bytes from its first element to the end of its last."""
    last = sum((size - 1) * stride for size, stride in zip(tensor.shape, tensor.stride()))
    return int((last + 1) * tensor.element_size())
