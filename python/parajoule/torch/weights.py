"""The parameters and buffers of a model, as members of a saved state."""

from __future__ import annotations

from typing import Any, Callable

import torch
from torch.nn.parallel import DistributedDataParallel

from parajoule.torch import shards
from parajoule.torch.copies import on_host
from parajoule.torch.model import Model


def saved(model: Model, frozen: bool) -> dict[str, Any]:
    """Copies on the CPU. Like a state_dict, they leave out buffers that are not persistent. Of
    a sharded model, they are this rank's shards."""
    buffers = {path: layer._buffers[name] for path, (layer, name) in buffer_places(model).items()}
    return {"names": _names(model), "tensors": on_host(model.shards),
            "frozen": on_host(list(map(shards.local, model.frozen.values()))) if frozen else [],
            "buffers": on_host({path: each for path, each in buffers.items() if each is not None})}


def damaged(state: dict[str, Any]) -> list[str]:
    members = {"tensors": state["tensors"], "frozen": state["frozen"],
               "buffers": state["buffers"].values()}
    return [name for name, values in members.items()
            if not all(isinstance(each, torch.Tensor) for each in values)]


def mismatch(model: Model, state: dict[str, Any]) -> str | None:
    """Why these are the weights of another model, in one line; None if they are not."""
    values, buffers = [*state["tensors"], *state["frozen"]], state["buffers"]
    if [each.shape for each in values] != [each.shape for each in _parameters(model, state)]:
        return "a state of another model: its parameters have other shapes"
    if len(state["tensors"]) != len(model.parameters):
        return "a state of another model: other parameters were frozen"
    names = _names(model)
    known = {*names, *map(_plain(model), model.frozen)}
    for then, now in zip(state["names"], names):  # a layer may have been renamed
        if then != now and then in known:
            return f"a state of another model: it trains {then} where this one trains {now}"
    places = buffer_places(model)
    for path in sorted(set(buffers) - set(places)):
        return f"a state of another model: it has a buffer {path}"
    for path, (layer, name) in places.items():
        if path not in buffers and layer._buffers[name] is not None:
            return f"a state of another model: it has no buffer {path}"
    return None


def load(model: Model, state: dict[str, Any]) -> None:
    values, buffers = [*state["tensors"], *state["frozen"]], state["buffers"]
    places = buffer_places(model)
    with torch.no_grad():
        for path, value in buffers.items():
            _fitted(*places[path], path, value).copy_(value)
        for parameter, value in zip(_parameters(model, state), values):
            if not value.is_meta:
                parameter.copy_(value)


def are_loaded(model: Model, state: dict[str, Any]) -> bool:
    """Whether the trained parameters and the buffers have the values from `saved`."""
    values, buffers = state["tensors"], state["buffers"]
    return (len(values) == len(model.parameters)
            and all(has_value(shards.local(p), shards.cut(value, p))
                    for p, value in zip(model.parameters, values))
            and all(has_value(layer._buffers[name], buffers[path])
                    for path, (layer, name) in buffer_places(model).items() if path in buffers))


def has_value(tensor: Any, value: torch.Tensor) -> bool:
    """Whether it equals the value, rounded to its type. Of sparse ones, only the shape counts."""
    if not isinstance(tensor, torch.Tensor) or tensor.shape != value.shape:
        return False
    if tensor.layout != torch.strided or tensor.is_quantized:
        return True
    now, then = tensor.detach().cpu(), value.to("cpu", tensor.dtype)
    return bool(((now == then) | now.isnan() & then.isnan()).all())


def _fitted(layer: torch.nn.Module, name: str, path: str, value: torch.Tensor) -> torch.Tensor:
    """The buffer, in the shape of `value`. As in load_state_dict, only its layer may resize it."""
    now = layer._buffers[name]
    if now is None or now.shape != value.shape:
        layer._load_from_state_dict({name: value.clone()}, "", {"version": layer._version}, False,
                                    [], [], [])
        now = layer._buffers[name]
    if now is None or now.shape != value.shape:
        has = "None" if now is None else list(now.shape)
        raise ValueError(f"{path} has the shape {list(value.shape)}, but is {has} in the model")
    return now


def buffer_places(model: Model) -> dict[str, tuple[torch.nn.Module, str]]:
    """The layer and name of each persistent buffer, by its plain path."""
    plain = _plain(model)
    return {plain(f"{path}.{name}".lstrip(".")): (layer, name)
            for path, layer in model.module.named_modules() for name, _ in layer._buffers.items()
            if name not in layer._non_persistent_buffers_set}


def _names(model: Model) -> list[str]:
    return list(map(_plain(model), model.names))


def _plain(model: Model) -> Callable[[str], str]:
    """Gives a path without DDP and torch.compile, which the run that resumes may not use."""
    wrappers = [f"{path}." for path, layer in model.module.named_modules()
                if isinstance(layer, DistributedDataParallel)]

    def plain(path: str) -> str:
        for wrapper in reversed(wrappers):
            if path.startswith(f"{wrapper}module."):
                path = wrapper + path[len(f"{wrapper}module."):]
        return path.replace("_orig_mod.", "")

    return plain


def _parameters(model: Model, state: dict[str, Any]) -> list[torch.Tensor]:
    """The model's tensors for the state's `tensors` and `frozen`."""
    return [*model.shards, *map(shards.local, model.frozen.values() if state["frozen"] else [])]
