"""A model on a GPU whose method has its vectors on the host, where threads answer other ranks."""

from __future__ import annotations

import contextlib
from typing import Iterator, Sequence

import torch

from parajoule.torch import library
from parajoule.torch.model import Model
from parajoule.torch.replica import Replica, Update


class StagedReplica(Replica):
    """Copies between the two. In a step, the host has the true weights and the model the true
    buffers."""

    def __init__(self, model: Model, running: library.Running) -> None:
        super().__init__(model, running, torch.device("cpu"))

    def _settle(self, name: str, tensor: torch.Tensor, part: torch.Tensor) -> None:
        self._check(name, tensor, part)
        if not tensor.is_contiguous():  # like the gradients and the optimizer's state
            tensor.data = tensor.data.contiguous()

    def before(self, task: int) -> None:
        if task not in (library.MAKE, library.STEP):
            _copy(self._tensors(), [*self.parts(self.weights), *self._buffers])

    def after(self, task: int) -> None:
        if task == library.STEP:
            _copy(self.parts(self.weights), self.model.parameters)
        elif task == library.FINISH:
            _copy([*self.parts(self.weights), *self._buffers], self._tensors())

    @contextlib.contextmanager
    def updating(self, request: library.Request) -> Iterator[Update]:
        """The optimizer and its state stay on the GPU."""
        weights = self.parts(request.values)
        _copy(weights, self.model.parameters)
        yield Update(None, [part.to(self.model.device) for part in self.parts(request.gradients)])
        _copy(self.model.parameters, weights)

    def leave(self) -> None:
        """The model has kept its own memory."""


def _copy(sources: Sequence[torch.Tensor], targets: Sequence[torch.Tensor]) -> None:
    for source, target in zip(sources, targets):
        target.data.copy_(source.data)
