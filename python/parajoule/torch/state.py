"""What a rank saves, to go on from there as if it had not stopped."""

from __future__ import annotations

from typing import Any, NamedTuple

import torch

from parajoule.torch import entries, library
from parajoule.torch.copies import copied
from parajoule.torch.epochs import Epochs
from parajoule.torch.meetings import Meetings
from parajoule.torch.ranks import Ranks
from parajoule.torch.start import throw_first
from parajoule.torch.training import Training

_VERSION = 1
_FIELDS = {"method": str, "rank": int, "ranks": int, "steps": int, "epochs": dict, "entries": dict,
           "tensors": list, "others": dict}


class Parts(NamedTuple):
    """Of a method in use."""

    name: str
    ranks: Ranks
    meetings: Meetings
    epochs: Epochs
    training: Training
    others: dict[str, Any]  # with a state_dict of their own: optimizer, scaler, sampler, server


def saved(parts: Parts) -> dict[str, Any]:
    """Copies, which torch.save stores and torch.load reads with weights_only=True."""
    training = parts.training
    training.settle()
    steps = None
    if training.traits.answers:  # nobody saves and ends while others still need it
        training.enter()
        steps = parts.meetings.meet("state_dict()")
    training.run(library.SAVE)
    return {"version": _VERSION, "method": parts.name, "rank": parts.ranks.rank,
            "ranks": parts.ranks.count, "steps": parts.meetings.steps, "all_steps": steps,
            "optimizer": type(parts.others["optimizer"]).__name__,
            "epochs": parts.epochs.state(), "entries": entries.saved(training.running),
            "tensors": [tensor.detach().clone() for tensor in _tensors(training)],
            "others": {name: copied(other.state_dict())
                       for name, other in parts.others.items()}}


def load(parts: Parts, state: dict[str, Any]) -> None:
    """All ranks call it together."""
    training = parts.training
    training.settle()
    training.enter()
    throw_first(parts.ranks.told(_damage(state) or _refusal(parts, state)))
    # Where ranks may take different numbers of steps, each state has those of all.
    told = parts.ranks.told((state["steps"], state.get("all_steps") or state["steps"]))
    for rank, (steps, of_all) in enumerate(told):
        if of_all != told[0][1]:
            raise ValueError(f"rank 0 loads a state of step {told[0][0]}, but rank {rank} one of "
                             f"step {steps}; load states that the ranks have saved together")
    training.barred = "a state was loaded only in part; make a new Method on all ranks"
    throw_first(parts.ranks.told(_load_others(parts, state)))
    with torch.no_grad():
        for tensor, value in zip(_tensors(training), state["tensors"]):
            tensor.copy_(value)
    parts.meetings.steps = state["steps"]
    entries.put(training.running, state["entries"])
    training.barred = ""
    training.run(library.LOAD)


def _load_others(parts: Parts, state: dict[str, Any]) -> str | None:
    """Why one of them does not take its state, in one line; None if all do."""
    loads = [(name, other.load_state_dict, state["others"][name])
             for name, other in parts.others.items()]
    for name, take, value in [*loads, ("epochs", parts.epochs.load, state["epochs"])]:
        try:
            take(copied(value))
        except (AttributeError, LookupError, RuntimeError, TypeError, ValueError) as error:
            why = f"{error} is missing" if isinstance(error, KeyError) else str(error)
            return f"the state of the {name} cannot be loaded: {' '.join(why.split())}"
    return None


def _damage(state: Any) -> str | None:
    """Why this is not what `saved` returns, in one line; None if it is."""
    if not isinstance(state, dict):
        return f"the state is a {type(state).__name__}, not the dict from method.state_dict()"
    if "version" not in state:
        return ("the state is not from method.state_dict(); load that of a model or an optimizer "
                "with their own load_state_dict")
    if state["version"] != _VERSION:
        return f"a state of version {state['version']}; this release reads version {_VERSION}"
    wrong = [name for name, kind in _FIELDS.items() if not isinstance(state.get(name), kind)]
    if not wrong:
        wrong = entries.damaged(state["entries"])
        wrong += ["tensors" for each in state["tensors"] if not isinstance(each, torch.Tensor)]
    return f"the state is damaged: {wrong[0]!r} is missing or malformed" if wrong else None


def _refusal(parts: Parts, state: dict[str, Any]) -> str | None:
    """Why this rank cannot go on from there, in one line; None if it can."""
    for what, value in (("method", parts.name), ("ranks", parts.ranks.count),
                        ("optimizer", type(parts.others["optimizer"]).__name__)):
        if state.get(what, value) != value:  # early states do not name their optimizer
            return f"the state has {what} = {state.get(what)}, but this run has {value}"
    if state["rank"] != parts.ranks.rank:
        return (f"the state of rank {state['rank']} on rank {parts.ranks.rank}; each rank saves "
                "and loads a state of its own, with its rank in the file's name")
    for name in sorted(set(state["others"]) ^ set(parts.others)):
        has, lacks = ("state", "Method") if name in state["others"] else ("Method", "state")
        return f"the {has} has a {name}, but the {lacks} has none"
    shapes = [list(tensor.shape) for tensor in state["tensors"]]
    if shapes != [list(tensor.shape) for tensor in _tensors(parts.training)]:
        return "a state of another model: its parameters have other shapes"
    return None


def _tensors(training: Training) -> list[torch.Tensor]:
    """All that is the model's."""
    model = training.replica.model
    return [*model.parameters, *model.frozen.values(),
            *(buffer.now() for buffer in [*model.buffers, *model.own_buffers])]
