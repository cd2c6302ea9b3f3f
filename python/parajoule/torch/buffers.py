"""Buffers while a method trains like DDP, which gives all ranks those of rank 0 in each step."""

from __future__ import annotations

from typing import Callable, Collection, Sequence

import torch

from parajoule.torch import fingerprints
from parajoule.torch.model import Buffer, Model
from parajoule.torch.ranks import Ranks
from parajoule.torch.telling import warn


class SharedBuffers:
    """Broadcasts only the buffers that were seen to differ: most are constants, or running
    statistics, which training does not read."""

    def __init__(self, ranks: Ranks, model: Model, layers: Collection[torch.nn.Module],
                 is_joined: Callable[[], bool]) -> None:
        """Only the buffers of these `layers` are shared. Within `join()`, DDP takes those of the
        last rank."""
        self._is_joined = is_joined
        buffers = [each for each in [*model.buffers, *model.own_buffers]
                   if ranks.count > 1 and each.layer in layers
                   and id(each.now()) not in model.ignored]
        self._ranks, self._device = ranks, model.device
        self._unshared = {each.path: each for each in buffers if not each.is_statistic}
        self._shared: list[Buffer] = []
        self._norms = {each.layer: each.path for each in buffers if each.is_statistic
                       and not isinstance(each.layer, torch.nn.SyncBatchNorm)}
        self._apart: set[torch.nn.Module] = set()  # norms that have trained on this rank's data
        self._compared = 0  # after this step

    def unshared(self) -> dict[str, torch.Tensor]:
        return {name: each.now() for name, each in self._unshared.items() if each.exists}

    def compare(self, of_ranks: Sequence[dict[str, fingerprints.Fingerprint]], steps: int) -> None:
        """Takes the fingerprints of `unshared`. A cache of another shape is not shared."""
        names = [name for name in fingerprints.differing(of_ranks)
                 if fingerprints.same_shape(of_ranks, name)]
        if names and steps > self._compared + 1:
            warn(f"the buffer {names[0]} began to differ between the ranks after step "
                 f"{self._compared}, and only after step {steps} do they take that of rank 0; if "
                 "training reads it, the weights differ from those of DDP")
        self._compared = steps
        found = [self._unshared.pop(name) for name in names]
        self._broadcast(found)
        self._shared += found

    def share(self, is_first_step: bool = False) -> None:
        """All ranks call it after each all-reduce, as DDP broadcasts before the pass that follows."""
        if is_first_step and self._unshared:
            self.compare(self._ranks.told(fingerprints.of(self.unshared())), 0)
        self._broadcast(self._shared)

    def after_step(self) -> None:
        for layer, path in self._norms.items():
            if layer.training:
                self._apart.add(layer)
            elif layer in self._apart:
                warn(f"a layer trains in eval() mode with this rank's own buffer {path}, where DDP "
                     "would use that of rank 0; copy the statistics of rank 0 when you freeze them")
                self._norms = {}
                return

    def _broadcast(self, buffers: list[Buffer]) -> None:
        if not buffers:
            return
        tensors = [each.now() if each.exists else torch.empty(0, device=self._device)
                   for each in buffers]
        sizes = torch.tensor([each.numel() * each.element_size() for each in tensors])
        source = self._ranks.count - 1 if self._is_joined() else 0
        self._ranks.broadcast(sizes, source)  # a buffer may have grown, also on this rank alone
        for tensor, size in zip(tensors, sizes.tolist()):
            fits = size == tensor.numel() * tensor.element_size()
            self._ranks.broadcast(tensor if fits else tensor.new_empty(size, dtype=torch.uint8),
                                  source)
