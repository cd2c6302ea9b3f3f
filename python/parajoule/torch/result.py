"""The trained model, equal on all ranks: for a while in `averaged()`, for good after `finish()`."""

from __future__ import annotations

import contextlib
from typing import Any, ContextManager, Iterator, NamedTuple

import torch

from parajoule.torch import consensus, fingerprints, library, optimizers, shards
from parajoule.torch.checks import Checks
from parajoule.torch.copies import copied
from parajoule.torch.ranks import Ranks
from parajoule.torch.replica import SharedReplica
from parajoule.torch.server_optimizer import ParameterStates
from parajoule.torch.telling import warn
from parajoule.torch.training import Training


class Result:
    """Joins the method's weights, those that the program has loaded, and the rest of the model.
    All ranks call `shown` and `finish` together."""

    def __init__(self, ranks: Ranks, training: Training, optimizer: Any, checks: Checks) -> None:
        self._ranks, self._training, self._optimizer = ranks, training, optimizer
        self._checks, self._parameters = checks, training.replica.model.parameters
        self._moves = not training.traits.gradients_only
        self._searched = self._found = False  # copies of the model, after a step

    @contextlib.contextmanager
    def shown(self) -> Iterator[None]:
        training = self._training
        finite, loaded = self._prepare()
        if not self._searched:
            self._search_copies()
        show = consensus.shown if training.group is None else consensus.written
        with _applied() as changes, training.loaded.ignored(), self._weights(loaded):
            values = self._checks.consensus.values(finite)
            tensors = [*(self._parameters if self._moves else []), *(each for each, _ in values)]
            with show(values), self._watched(tensors, changes):
                own = _swap_states(self._optimizer, self._parameters, self._server_states())
                try:
                    yield
                finally:
                    _swap_states(self._optimizer, self._parameters, own)

    @contextlib.contextmanager
    def _watched(self, tensors: list[torch.Tensor], changes: consensus.Values) -> Iterator[None]:
        """Adds to `changes` what the program writes into these tensors, which show copies."""
        def seen() -> list[Any]:
            found = fingerprints.of({str(i): each for i, each in enumerate(tensors)})
            return [(each.dtype, found.get(str(i))) for i, each in enumerate(tensors)]

        before = seen()
        yield
        shards.reshard(self._training.replica.model.fsdp)
        changes += [(each, shards.local(each).detach().clone())
                    for each, then, now in zip(tensors, before, seen())
                    if now != then and now[0] == then[0]]

    def _weights(self, loaded: set[int]) -> ContextManager[None]:
        """Shows those that the method evaluates."""
        training, replica = self._training, self._training.replica
        if not isinstance(replica, SharedReplica):
            return contextlib.nullcontext()
        if training.group is not None:
            return replica.overwritten(lambda: training.run(library.EVALUATE), loaded)
        training.run(library.EVALUATE)
        return consensus.shown([(p, p.data.clone() if i in loaded else value) for i, (p, value)
                                in enumerate(zip(self._parameters, replica.evaluated()))])

    def finish(self) -> None:
        finite, loaded = self._prepare()
        self._search_copies()
        own = self._training.replica.model.shards
        kept = [(own[i], own[i].data.clone()) for i in loaded]
        self._training.finish()
        consensus.assign(kept)
        consensus.assign(self._checks.consensus.values(finite))
        self._checks.consensus.leave()
        _swap_states(self._optimizer, self._parameters, self._server_states())

    def salvage(self) -> None:
        """Gives the optimizer the state of the only server, if that is here. One rank may call it
        alone, after a failure."""
        server = self._training.background.server
        if self._training.traits.servers != 1:
            return
        self._training.is_saved = True  # only rank 0's optimizer is written
        if server is not None:
            states = {key: dict(state) for key, state in server.optimizer_state().items()}
            _swap_states(self._optimizer, self._parameters, copied(states))

    def _prepare(self) -> tuple[bool, set[int]]:
        """Whether this rank's weights are finite, and which of them the program has loaded."""
        self._checks.compare()
        return self._finite(), set(self._training.loaded.on_all_ranks() if self._moves else [])

    def _search_copies(self) -> None:
        self._searched = self._checks.steps > 0
        if not self._found and self._checks.consensus.copies_differ():
            self._found = True
            warn("a copy of the model, such as a moving average, follows each rank's own weights "
                 "and differs between the ranks; to average it too, give Method "
                 "nn.ModuleList([model, copy.requires_grad_(False)])")

    def _finite(self) -> bool:
        """Only a method with fences goes on without such a rank, and its mean would hide that."""
        if not self._training.traits.fences or self._ranks.count == 1:
            return True
        if bool(torch.stack([p.data.isfinite().all() for p in self._parameters]).all()):
            return True
        warn(f"the weights of rank {self._ranks.rank} are not finite, so they are left out of "
             "every average, and its samples are not trained on; look for a loss that is not "
             "a number, or lower the learning rate")
        return False

    def _server_states(self) -> ParameterStates:
        """Copies of what the servers' optimizers have, on the host."""
        if not self._training.traits.servers_update:
            return {}
        server = self._training.background.server
        own = server.optimizer_state() if server is not None else {}
        outlines = self._ranks.told({key: {name: _outline(value) for name, value in state.items()}
                                     for key, state in own.items()})
        states: ParameterStates = {}
        for rank, outline in enumerate(outlines):
            for key, state in outline.items():
                states[key] = {name: self._received(value, rank, own.get(key, {}).get(name))
                               for name, value in state.items()}
        self._ranks.told(None)  # a rank that steps now would change what a server still sends
        return states

    def _received(self, outline: Any, source: int, own: Any) -> Any:
        if not isinstance(outline, _Dense):
            return outline
        values = torch.empty(outline.shape, dtype=outline.dtype, device="cpu")
        if self._ranks.rank == source:
            values.copy_(own)
        self._ranks.broadcast(values, source)
        return values


@contextlib.contextmanager
def _applied() -> Iterator[consensus.Values]:
    """At its end the tensors in the list take their values, as if the program had loaded them."""
    changes: consensus.Values = []
    yield changes
    with torch.no_grad():
        for tensor, value in changes:
            if shards.local(tensor).shape == value.shape:
                shards.local(tensor).copy_(value)
            else:
                tensor.data = value


class _Dense(NamedTuple):
    """Stands for a tensor that is too large to pickle for every rank."""

    shape: tuple[int, ...]
    dtype: torch.dtype


def _outline(value: Any) -> Any:
    dense = isinstance(value, torch.Tensor) and value.layout == torch.strided
    return _Dense(tuple(value.shape), value.dtype) if dense else value


def _swap_states(optimizer: Any, parameters: list[torch.nn.Parameter],
                 states: ParameterStates) -> ParameterStates:
    """Gives the program's optimizer these, and returns those that they replace."""
    nested, before = list(optimizers.nested(optimizer)), {}
    for (number, i), state in states.items():
        each, p = nested[number], parameters[i]
        before[number, i] = each.state.pop(p, {})
        counts_there = any(group.get("fused") or group.get("capturable")
                           for group in each.param_groups)
        if state:
            each.state[p] = {name: _beside(p, value) if name != "step" or counts_there else value
                             for name, value in state.items()}
    return dict(reversed(before.items()))  # a wrapper may share its state with the one inside


def _beside(p: torch.Tensor, value: Any) -> Any:
    if not isinstance(value, torch.Tensor):
        return value
    like = value.is_floating_point() and value.dim() > 0
    return value.to(p.device, p.dtype if like else value.dtype)
