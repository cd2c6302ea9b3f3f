"""The layers and blocks of an observed pass."""

from __future__ import annotations

import bisect
import collections
from typing import Any, Iterator

import torch
from torch import nn

from parajoule.torch.profiling.flow import Call, Flow, Value

# A model is no chain if this share of its layers has no cut. The second of two towers has half.
_UNCUT_SHARE = 0.4


def _repeated(model: nn.Module) -> set[nn.Module]:
    """Repeated modules, such as decoder layers, are the innermost of a class that fills lists."""
    lists = (nn.Sequential, nn.ModuleList, nn.ModuleDict)
    members = {each for module in model.modules() if isinstance(module, lists)
               for each in module.children() if type(each) not in lists and list(each.children())}
    counts = collections.Counter(map(type, members))
    alike = {each for each in members if counts[type(each)] > 1}
    return {each for each in alike if len(alike.intersection(each.modules())) == 1}


def _around(call: Call) -> Iterator[Call]:
    while call.parent:
        call = call.parent
        yield call


class Layers:
    """A layer lasts from the call of a module until the next layer begins, so nothing is lost."""

    def __init__(self, flow: Flow) -> None:
        self._flow = flow
        self._repeated = _repeated(flow.step.model)
        self._places = self._first_uses()
        self._trained = sorted({self._places[p] for p in flow.step.trained})
        parents = {call.parent for call in flow.calls}
        self._leaves = [call for call in flow.calls if call not in parents]
        self._learned = [value for value in flow.values.values() if value.learned and value.reads]
        whole = [call for call in flow.calls if self._first_trained(call) < call.end
                 and not any(each.mark.module in self._repeated for each in _around(call))]
        units = [c for c in whole if c not in parents or c.mark.module in self._repeated]
        cuts = self._cuts(whole)
        self.no_chain = self._why_no_chain(cuts, units)
        # The blocks of a model that is no chain are the modules that one would shard.
        self._blocks = units if self.no_chain else units[:1] + cuts
        # A block's first layer must have parameters, so it reaches as far as the first of them.
        merged = {tick for call in self._blocks
                  for tick in range(call.begin, self._first_trained(call) + 1)}
        self._starts = sorted({*self._blocks, *(c for c in self._leaves if c.begin not in merged)},
                              key=lambda call: call.begin)
        self.marks = [call.mark for call in self._starts[1:]]

    def _first_uses(self) -> dict[torch.Tensor, int]:
        """A parameter that no operator was seen to use counts with the nearest module that ran."""
        begins = {"": 0, **{call.name: call.begin for call in reversed(self._flow.calls)}}
        places = {}
        for name, parameter in self._flow.step.model.named_parameters():
            while name not in begins:
                name = name.rpartition(".")[0]
            places[parameter] = min(self._flow.uses[parameter], default=begins[name])
        return places

    def _first_trained(self, call: Call) -> int:
        """The result is the next tick with a new trainable parameter, or one after the pass."""
        at = bisect.bisect_left(self._trained, call.begin)
        return self._trained[at] if at < len(self._trained) else self._flow.tick + 1

    def _crossing(self, call: Call) -> list[Value]:
        return [value for value in self._learned if value.made < call.begin <= value.reads[-1][0]]

    def _cuts(self, calls: list[Call]) -> list[Call]:
        """A cut lies before a module that runs once, and reads the only activation still needed."""
        reused = {call.mark.module for call in self._flow.calls if call.mark.earlier_calls}
        found: dict[int, Call] = {}
        for call in calls:
            crossing, first = self._crossing(call), self._first_trained(call)
            if first == self._trained[0] or call.mark.module in reused or len(crossing) != 1:
                continue
            within = [tick < call.end for tick, _ in crossing[0].reads if tick >= call.begin]
            # The outermost module names the cut, or a repeated one that no shortcut bypasses.
            is_better = call.mark.module in self._repeated and all(within)
            if any(within) and (first not in found or is_better):
                found[first] = call
        cuts = list(found.values())
        # Only the last block may share the parameters of another.
        last = cuts[-1].begin if cuts else 0
        for parameter in self._flow.step.trained:
            uses = [tick for tick in self._flow.uses[parameter] if tick < last]
            cuts = [call for call in cuts if not (uses and uses[0] < call.begin <= uses[-1])]
        return cuts

    def _why_no_chain(self, cuts: list[Call], units: list[Call]) -> str:
        bounds = [0, *(call.begin for call in cuts), self._flow.tick + 1]
        for begin, end in zip(bounds, bounds[1:]):
            inside = [call for call in units if begin <= call.begin < end
                      and any(self._flow.forward_flops[t] for t in range(call.begin, call.end))]
            leaves = sum(begin <= call.begin < end for call in self._leaves)
            if len(inside) > 1 and leaves >= _UNCUT_SHARE * len(self._leaves):
                branches = any(len(self._crossing(call)) > 1 for call in inside[1:])
                return (f"from {inside[0].name} to {inside[-1].name}, "
                        + ("several activations would cross each cut" if branches
                           else "layers are shared or run side by side"))
        return "" if cuts else "it has no cut with trainable parameters on both sides"

    def _per_sample(self, count: int) -> int:
        return round(count / self._flow.step.size)

    def _shape(self, shape: torch.Size | None) -> list[int]:
        if shape and len(shape) > 1 and shape[0] == self._flow.step.size and shape.numel():
            return list(shape[1:])
        return [max(1, self._per_sample(shape.numel())) if shape else 1]

    def rows(self) -> list[dict[str, Any]]:
        """The rows have the keys of the file, except the times."""
        flow = self._flow
        bounds = [0, *(call.begin for call in self._starts[1:]), flow.tick + 1]
        names = [call.name for call in self._starts] or [type(flow.step.model).__name__]
        shapes = {bisect.bisect(bounds, call.begin) - 1: call.shape for call in self._leaves}
        counts = {"forward_flops": flow.forward_flops, "backward_flops": flow.backward_flops,
                  "activation_bytes": flow.kept_bytes}
        rows: list[dict[str, Any]] = [
            {"name": name, "parameters": 0, "shape": self._shape(shapes.get(i)),
             **{key: self._per_sample(sum(count[tick] for tick in range(*bounds[i:i + 2])))
                for key, count in counts.items()},
             "operators": sum(flow.operators[tick] for tick in range(*bounds[i:i + 2]))}
            for i, name in enumerate(names)]
        last = max((call.begin for call in self._blocks[1:]), default=0)
        for parameter, tick in self._places.items():
            row, count = rows[bisect.bisect(bounds, tick) - 1], parameter.numel()
            if not parameter.requires_grad:
                row["frozen_bytes"] = row.get("frozen_bytes", 0) + count * parameter.element_size()
                continue
            row["parameters"] += count
            if tick < last <= max(flow.uses[parameter], default=0):
                row["tied"] = True
        for call, before, row in zip(self._starts[1:], rows, rows[1:]):
            if call not in self._blocks:
                row["joined"] = True
                continue
            read = [shape for value in self._crossing(call)
                    for tick, shape in value.reads if tick >= call.begin]
            output = self._shape(max(read, key=torch.Size.numel, default=None))
            if read and output != before["shape"]:
                before["block_output"] = output
        return rows
