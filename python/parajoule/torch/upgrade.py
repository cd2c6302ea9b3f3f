"""The one place that knows the states of Method that earlier releases saved."""

from __future__ import annotations

from typing import Any

from parajoule.torch import weights
from parajoule.torch.state import Parts

# Version 1 had a shorter vector of gradients, so its buckets are measured again.
_BUCKETS = ("merged_count", "merged_ends")


def upgraded(parts: Parts, saved: Any) -> Any:
    """Returns a rank's state in today's version. Anything else is returned as it is."""
    if not isinstance(saved, dict) or saved.get("version") != 1 or "states" in saved:
        return saved
    # What version 1 did not save is taken to be as in this run, and is thus not compared.
    state = {"options": parts.options, "optimizer": type(parts.others["optimizer"]).__name__,
             "run": "", "steps_per_epoch": 0, "entry_sizes": {}, **saved, "version": 2}
    if isinstance(state.get("entries"), dict):
        state["entries"] = {name: entry for name, entry in state["entries"].items()
                            if name not in _BUCKETS}
    if isinstance(state.get("tensors"), list):
        state.update(_divided(parts, state["tensors"]))
    return state


def _divided(parts: Parts, tensors: list[Any]) -> dict[str, Any]:
    """Version 1 had one list: the trained parameters, the frozen ones, and all buffers, of which
    those that are tied came once."""
    model = parts.training.replica.model
    buffers = [*model.buffers, *model.own_buffers]
    trained, begin = len(model.shards), max(0, len(tensors) - len(buffers))
    values = {id(buffer.now()): value for buffer, value in zip(buffers, tensors[begin:])}
    now = {path: id(layer._buffers[name])
           for path, (layer, name) in weights.buffer_places(model).items()}
    return {"names": [], "tensors": tensors[:begin][:trained], "frozen": tensors[trained:begin],
            "buffers": {path: values[key] for path, key in now.items() if key in values}}
