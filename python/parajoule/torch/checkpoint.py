"""One checkpoint for all ranks, which resumes on any number of them."""

from __future__ import annotations

from typing import Any, Callable, ContextManager

import torch

from parajoule.torch import state, transfer, weights
from parajoule.torch.start import throw_first
from parajoule.torch.state import Parts


def gathered(parts: Parts, averaged: Callable[[], ContextManager[None]],
             frozen: bool = True) -> dict[str, Any] | None:
    """The checkpoint on rank 0, None elsewhere: the states of all ranks, and the weights within
    `averaged`. `frozen`: also the parameters that the method does not train."""
    parts.training.settle()
    parts.training.enter()
    parts.meetings.meet("checkpoint()")
    own = {"state": state.saved(parts, frozen)}
    with averaged():
        if parts.ranks.rank == 0:
            own["averaged"] = weights.saved(parts.training.replica.model, frozen=False)
    found = transfer.gathered(parts.ranks, own)
    if found is None:
        return None
    return {"version": state.VERSION, "states": [each["state"] for each in found],
            "averaged": found[0]["averaged"]}


def meet_to_load(parts: Parts) -> None:
    """A method that has not stepped is not entered, so that it can still start anew."""
    if parts.meetings.stepped:
        parts.training.enter()
    parts.meetings.meet("load_state_dict()")


def load(parts: Parts, saved: Any) -> None:
    """Loads a checkpoint, or the state of this rank. A rank that gives None gets its part of rank
    0's checkpoint."""
    ranks = parts.ranks
    parts.training.settle()
    meet_to_load(parts)
    whole = isinstance(saved, dict) and "states" in saved
    told = ranks.told((_damage(saved) if whole else None,
                       len(saved["states"]) if whole and not _damage(saved) else 0, saved is None))
    throw_first([why for why, _, _ in told])
    count = told[0][1]
    if count == 0:
        throw_first([f"a checkpoint is given here, but not on rank 0; {_ADVICE}" if its else None
                     for _, its, _ in told])
        state.load(parts, saved)
        return
    throw_first([None if its == count or lacks else f"this is not rank 0's checkpoint; {_ADVICE}"
                 for _, its, lacks in told])
    sent = transfer.scattered(ranks, {rank: _part(saved, rank, ranks.count)
                                      for rank, (_, _, lacks) in enumerate(told)
                                      if lacks and ranks.rank == 0})
    own = sent or _part(saved, ranks.rank, ranks.count)
    state.load(parts, own if count == ranks.count else _restarted(parts, own))


def is_outdated(parts: Parts, saved: Any) -> bool:
    """Whether a framework has loaded other weights, buffers or optimizer state than it was shown
    when `saved` was made. What is damaged is not outdated: `load` refuses it."""
    if not isinstance(saved, dict) or _damage(saved):
        return False
    return not (weights.are_loaded(parts.training.replica.model, saved["averaged"])
                and _has_state(parts.others["optimizer"], saved["states"]))


def _has_state(optimizer: Any, states: list[dict[str, Any]]) -> bool:
    """Whether it has the servers' state or, without any, rank 0's. Servers number the parameters
    in the same order, but leave out frozen ones."""
    then: dict[int, Any] = {}
    for each in states:
        then.update(each["others"].get("server", {}).get("optimizer", {}).get("state", {}))
    then = then or states[0]["others"].get("optimizer", {}).get("state", {})
    old, new = ([found[key] for key in sorted(found, key=_number) if found[key]]
                for found in (then, optimizer.state_dict().get("state", {})))
    if len(old) != len(new):
        return len(old) < len(new)
    return all(weights.has_value(now.get(name), value) for before, now in zip(old, new)
               if isinstance(before, dict) for name, value in before.items()
               if isinstance(value, torch.Tensor))


def _number(key: Any) -> int:
    """Some optimizers also keep state under names."""
    return key if isinstance(key, int) else -1


_ADVICE = "rank 0 loads the checkpoint, and the others the same one or None"


def _damage(saved: dict[str, Any]) -> str | None:
    states, averaged = saved.get("states"), saved.get("averaged")
    if isinstance(saved.get("version"), int) and saved["version"] > state.VERSION:
        return state.damage(saved)
    if not isinstance(states, list) or not states:
        return "the checkpoint is damaged: 'states' is empty or malformed"
    for why in filter(None, map(state.damage, states)):
        return why
    if [(each["rank"], each["ranks"]) for each in states] != [
            (rank, len(states)) for rank in range(len(states))]:
        return "the checkpoint is damaged: it does not have the state of each rank"
    if (not isinstance(averaged, dict) or not {"tensors", "buffers"} <= set(averaged)
            or state.damage({**states[0], **averaged})):
        return "the checkpoint is damaged: 'averaged' is missing or malformed"
    return None


def _part(saved: dict[str, Any], rank: int, count: int) -> Any:
    """What this one of `count` ranks needs. For another count than was saved, it is rank 0's state
    with the averaged weights, the steps of the slowest rank, and the optimizers of all servers."""
    states, averaged = saved["states"], saved["averaged"]
    if len(states) == count:
        return states[rank]
    return {**states[0], "tensors": averaged["tensors"], "buffers": averaged["buffers"],
            "steps": min(each["steps"] for each in states),
            "servers": [each["others"]["server"]["optimizer"] for each in states
                        if "server" in each["others"]]}


def _restarted(parts: Parts, then: dict[str, Any]) -> dict[str, Any]:
    """The state of this rank, from a `_part` of another number of ranks. What a method keeps for
    itself depends on who its ranks are, so that is taken from a new start at these weights."""
    traits, model = parts.training.traits, parts.training.replica.model
    throw_first(parts.ranks.told(state.mismatch(parts, then) or _refusal(parts, then)))
    state.compare(parts, then)
    if any(p.requires_grad for p in model.frozen.values()):  # another Method averages and loads it
        then = {**then, "frozen": []}
    state.load_each(parts, {"model": lambda: weights.load(model, then)})
    new = state.saved(parts, frozen=False)
    others = {name: value for name, value in then["others"].items() if name != "server"}
    if "server" in new["others"]:
        others["server"] = {**new["others"]["server"], "optimizer": then["servers"][traits.server]}
    steps = then["steps"]
    if then["steps_per_epoch"] and new["steps_per_epoch"]:  # the epoch stays the same
        steps = steps * new["steps_per_epoch"] // then["steps_per_epoch"]
    # A method that goes by the learning rates must not forget an earlier decay.
    kept = ("epochs", "entries", "entry_sizes") if traits.needs_rates else ("epochs",)
    return {**new, **{name: then[name] for name in kept}, "others": others, "steps": steps,
            "all_steps": None, "other_sizes": {**then.get("other_sizes", {}), "server": 0}}


def _refusal(parts: Parts, then: dict[str, Any]) -> str | None:
    if parts.meetings.stepped or parts.training._entered:
        return (f"the checkpoint is of {then['ranks']} ranks, but this run has "
                f"{parts.ranks.count}, so the method starts anew; load it right after Method(...)")
    if len(then["servers"]) != parts.training.traits.servers:
        return (f"the checkpoint has servers = {len(then['servers'])}, but this run has "
                f"{parts.training.traits.servers}")
    return None
