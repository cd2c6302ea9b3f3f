"""The model's parameters and buffers, end to end in the vectors of a method."""

from __future__ import annotations

import contextlib
from typing import Iterator, NamedTuple

import torch

from parajoule.torch import library
from parajoule.torch.memory import BYTES, ELEMENTS, Memory
from parajoule.torch.model import Model


class Update(NamedTuple):
    """What the optimizer works on, as tensors like the parameters."""

    weights: list[torch.Tensor] | None  # None: the model's own
    gradients: list[torch.Tensor]


class Replica:
    def __init__(self, model: Model, running: library.Running, device: torch.device) -> None:
        """`device` is where the vectors lie."""
        self.model, self.memory = model, Memory(running, device)
        self._device = model.device
        self._running = running
        self.weights = 0  # address
        self.ends = [0]  # of the parameters in a vector
        for p in model.parameters:
            self.ends.append(self.ends[-1] + p.numel())
        self._parts: dict[int, list[torch.Tensor]] = {}
        self._buffers: list[torch.Tensor] = []
        self._gradients: list[torch.Tensor] = []

    def take_up(self) -> None:
        """The model lies in the method's vectors from now on."""
        self.weights = self._running.vector(library.WEIGHTS)
        self._gradients = self.parts(self._running.vector(library.GRADIENT_VECTOR))
        self._buffers = self._buffers_at(self._running.vector(library.BUFFERS))
        self.settle()

    def vector(self, address: int) -> torch.Tensor:
        """One like that of the weights."""
        return self.memory.tensor(address, self.ends[-1], self.model.dtype)

    def parts(self, address: int) -> list[torch.Tensor]:
        """The same, as tensors like the parameters."""
        if address not in self._parts:
            shapes = [p.shape for p in self.model.parameters]
            self._parts[address] = self._cut(address, shapes)
        return self._parts[address]

    def gradients(self, numbers: list[int]) -> list[torch.Tensor]:
        """Where the method looks for those of these parameters."""
        return [self._gradients[i] for i in numbers]

    def ranges(self, numbers: list[int]) -> list[list[int]]:
        """Begin and end of these parameters in a vector, the last first, neighbours joined."""
        ranges: list[list[int]] = []
        for i in sorted(numbers, reverse=True):
            if ranges and ranges[-1][0] == self.ends[i + 1]:
                ranges[-1][0] = self.ends[i]
            else:
                ranges.append(self.ends[i:i + 2])
        return ranges

    def _buffers_at(self, address: int) -> list[torch.Tensor]:
        return self._cut(address, [buffer.now().shape for buffer in self.model.buffers])

    def _cut(self, address: int, shapes: list[torch.Size]) -> list[torch.Tensor]:
        size, parts = BYTES[ELEMENTS.index(self.model.dtype)], []
        with torch.inference_mode(False):  # they outlast the evaluation that first needs them
            for shape in shapes:
                flat = self.memory.tensor(address, shape.numel(), self.model.dtype)
                parts.append(flat.view(shape))
                address += shape.numel() * size
        return parts

    def settle(self) -> None:
        """Takes back what the program has put elsewhere since the last step."""
        for name, p, part in zip(self.model.names, self.model.parameters, self.parts(self.weights)):
            self._settle(name, p, part)
        for buffer, part in zip(self.model.buffers, self._buffers):
            self._settle(buffer.path, buffer.now(), part)
        for name, p in self.model.frozen.items():
            if p.requires_grad:
                raise RuntimeError(f"{name} was frozen when the method was made, and trains now; "
                                   "make a new Method when you unfreeze parameters")

    def _settle(self, name: str, tensor: torch.Tensor, part: torch.Tensor) -> None:
        if tensor.data_ptr() == part.data_ptr() and tensor.dtype == part.dtype:
            return
        self._check(name, tensor, part)
        with torch.no_grad():
            part.copy_(tensor)
            tensor.data = part

    def _check(self, name: str, tensor: torch.Tensor, part: torch.Tensor) -> None:
        if (tensor.device, tensor.dtype, tensor.shape) != (self._device, part.dtype, part.shape):
            raise RuntimeError(
                f"{name} was {part.dtype} on {self._device} when the method was made, and is "
                f"{tensor.dtype} on {tensor.device} now; change the model first and make the "
                "Method then")

    def before(self, task: int) -> None:
        """Around each task: nothing is to be copied, as the model lies in the vectors."""

    def after(self, task: int) -> None:
        pass

    @contextlib.contextmanager
    def updating(self, request: library.Request) -> Iterator[Update]:
        elsewhere = request.values != self.weights
        yield Update(self.parts(request.values) if elsewhere else None,
                     self.parts(request.gradients))

    def _tensors(self) -> list[torch.Tensor]:
        return [*self.model.parameters, *(buffer.now() for buffer in self.model.buffers)]

    def leave(self) -> None:
        """On a device parameters share one storage, of which saving one would store all."""
        if self.model.device.type != "cpu":
            for tensor in self._tensors():
                tensor.data = tensor.data.clone()

    @contextlib.contextmanager
    def evaluated(self) -> Iterator[None]:
        """Shows the model the copies that the method has filled for an evaluation."""
        tensors = self._tensors()
        copies = [*self.parts(self._running.vector(library.EVALUATED_WEIGHTS)),
                  *self._buffers_at(self._running.vector(library.EVALUATED_BUFFERS))]
        own = [tensor.data for tensor in tensors]
        with torch.inference_mode(False):  # or a parameter would not take the copy
            for tensor, data in zip(tensors, copies):
                tensor.data = data.to(self._device)
        try:
            yield
        finally:
            for tensor, data in zip(tensors, own):
                tensor.data = data
