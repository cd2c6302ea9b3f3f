"""Groups of ranks that train synchronously, and count as one rank of a method."""

from __future__ import annotations

import collections
import math
import numbers
from typing import Any, Iterable, Sequence

import torch
import torch.distributed as dist

from parajoule.torch import fingerprints, groups, shards
from parajoule.torch.model import Model
from parajoule.torch.ranks import Ranks, throw_first

ON_SOME_RANKS = "only some ranks give across or group_size; all ranks must make the same Method"


def group_of(across: Any, group_size: Any) -> Group | None:
    """The group of this rank, if the program has asked for groups. All ranks call it together."""
    alone = not (dist.is_available() and dist.is_initialized())
    if across is None and (group_size is None or (group_size == 1 and alone)):
        return None
    everyone = Ranks()
    try:
        told = everyone.told(_refusal(across, group_size, everyone.count))
        if any(isinstance(each, tuple) for each in told):  # the first message of start.agreed
            raise ValueError(ON_SOME_RANKS)
        throw_first(told)
        return Group(everyone, across, group_size)
    except ValueError:
        everyone.close()
        raise


def _refusal(across: Any, group_size: Any, count: int) -> str | None:
    if across is not None and group_size is not None:
        return "across and group_size both say what the groups are; give only one of them"
    if across is None:
        size = int(group_size) if isinstance(group_size, numbers.Integral) else 0
        if size >= 1 and count % size == 0:
            return None
        return f"group_size is {group_size!r}; it must be a whole number that divides {count} ranks"
    if getattr(across, "ndim", 1) > 1:
        return (f"across is a mesh of {across.ndim} dimensions; give the one that leads from group "
                'to group, such as mesh["replica"]')
    if not hasattr(across, "get_group") and not isinstance(across, dist.ProcessGroup):
        return (f"across is a {type(across).__name__}; give a dimension of a DeviceMesh, such as "
                'mesh["replica"], or a process group of this rank and its peers in other groups')
    return None


class Group:
    """The ranks that have the same number in their `across`. Each runs the method on its own
    shards, with its `peers`: the ranks that have the same shards in the other groups."""

    def __init__(self, everyone: Ranks, across: Any, size: int | None) -> None:
        self.everyone = everyone
        given = across.get_group() if hasattr(across, "get_group") else across
        self._made = groups.Groups(given)
        if size is not None:
            throw_first([None if each == size else f"group_size is {each}, but {size} on others"
                         for each in everyone.told(size)])
            given = self._made.divided([tuple(range(first, everyone.count, size))
                                        for first in range(size)], None)
        columns = sorted(set(everyone.told(groups.members(given))))
        if len(set(map(len, columns))) > 1:
            raise ValueError(f"across joins the ranks {columns}; all must have equally many")
        parts = [tuple(sorted(row)) for row in zip(*columns)]
        self.ranks = next(part for part in parts if everyone.rank in part)  # global ones
        self.process_group = self._made.divided(parts, dist.get_backend(given))
        self.peers, self.members = Ranks(given, everyone), Ranks(self.process_group, everyone)
        self._copies: dict[int, int] = {}  # by a parameter's id: the members with the same values
        self._first: dict[str, fingerprints.Fingerprint] = {}  # of the parameters at the start
        self._all_alike = True  # each has all parameters, as under DDP

    def refusal(self, module: Any, joined: list[tuple[int, ...]]) -> str | None:
        """Why these ranks do not train `module` together. `joined`: the ranks of each DDP wrapper
        and pipeline on this one. All members call it together."""
        why = None
        for name, p in module.named_parameters() if isinstance(module, torch.nn.Module) else []:
            if shards.is_distributed(p):
                ranks = tuple(p.device_mesh.mesh.flatten().tolist())
                joined = joined if ranks in joined else [*joined, ranks]
                why = why or self._outside(name, ranks)
        reached = {self.ranks[0]}
        sets = {ranks for each in self.members.told(joined) for ranks in each}
        for _ in sets:
            reached.update(*(ranks for ranks in sets if not reached.isdisjoint(ranks)))
        for rank in sorted(set(self.ranks) - reached):
            return why or (f"ranks {self.ranks[0]} and {rank} are one group, but nothing joins "
                           "their gradients; apply fully_shard, DistributedDataParallel or tensor "
                           "parallelism to the model first")
        return why

    def _outside(self, name: str, ranks: tuple[int, ...]) -> str | None:
        if set(ranks) <= set(self.ranks):
            return None
        return (f"{name} is distributed over several groups, which would exchange its gradient in "
                'every step; give fully_shard only the mesh within a group, such as mesh["shard"]')

    def note_copies(self, model: Model) -> None:
        """Finds out which members have the same part of a parameter. All call it together."""
        named = dict(model.module.named_parameters())
        prints = self._first = fingerprints.of(named)
        keys = [(model.stages, name, shards.place(p), prints.get(name)) for name, p in named.items()]
        counts = collections.Counter(key for each in self.members.told(keys) for key in each)
        self._copies = {id(p): counts[key] for p, key in zip(named.values(), keys)}
        self._all_alike = set(counts.values()) == {len(self.ranks)}

    def has_first_weights(self, model: Model) -> bool:
        return fingerprints.of(dict(model.module.named_parameters())) == self._first

    def clip(self, parameters: Sequence[torch.Tensor], longest: float, order: float = 2) -> Any:
        """As clip_grad_norm_, by the norm of the whole group's gradient. The host does not wait."""
        if self._all_alike:
            return torch.nn.utils.clip_grad_norm_(parameters, longest, order)
        used = [p for p in parameters if p.grad is not None]
        gradients = [shards.local(p.grad) for p in used if p.grad is not None]
        by_copies = collections.defaultdict(list)
        for p, gradient in zip(used, gradients):
            if gradient.numel() > 0:
                by_copies[self._copies.get(id(p), 1)].append(gradient)
        kind = torch.promote_types(parameters[0].dtype, torch.float32)
        total = torch.zeros((), dtype=kind, device=shards.local(parameters[0]).device)
        for copies, each in by_copies.items():
            norms = torch.stack([norm.to(kind) for norm in torch._foreach_norm(each, order)])
            total = (torch.maximum(total, norms.max()) if math.isinf(order)
                     else total + norms.pow(order).sum() / copies)
        self._reduce(total, dist.ReduceOp.MAX if math.isinf(order) else dist.ReduceOp.SUM)
        norm = total if math.isinf(order) else total.pow(1 / order)
        if not math.isinf(longest):
            factor = (longest / (norm + 1e-6)).clamp(max=1)
            for gradient in gradients:
                gradient.mul_(factor)
        return norm

    def unscale(self, scaler: Any, optimizer: Any, parameters: Iterable[torch.Tensor]) -> None:
        """As scaler.unscale_(optimizer), but an overflow on one member counts on all."""
        holders = []
        for gradient in (shards.local(p.grad) for p in parameters if p.grad is not None):
            holders.append(gradient.detach())
            holders[-1].grad = gradient
        plain = _Parameters(holders)  # a scaler cannot take DTensors beside plain tensors
        scaler.unscale_(plain)
        state = scaler._per_optimizer_states.pop(id(plain))
        scaler._per_optimizer_states[id(optimizer)] = state
        found = sum(state["found_inf_per_device"].values(), torch.zeros_like(scaler._scale))
        self._reduce(found, dist.ReduceOp.MAX)
        state["found_inf_per_device"] = {found.device: found.clamp(max=1)}

    def _reduce(self, value: torch.Tensor, how: Any) -> None:
        if len(self.ranks) > 1:
            dist.all_reduce(value, how, group=self.members.process_group(value))

    def close(self) -> None:
        """The peers close their ranks before."""
        self.members.close()
        self.everyone.close()
        self._made.close()


class _Parameters:
    """What a scaler reads of an optimizer."""

    def __init__(self, parameters: list[torch.Tensor]) -> None:
        self.param_groups = [{"params": parameters}]
