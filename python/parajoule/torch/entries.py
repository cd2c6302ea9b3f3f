"""The state of a method itself, as tensors that torch.save stores."""

from __future__ import annotations

import ctypes
import math
from typing import Any

import torch

from parajoule.torch.library import Entry, Running
from parajoule.torch.memory import BYTES


def saved(running: Running) -> dict[str, Any]:
    """After the task SAVE."""
    return {name: {"element": entry.element, "shape": list(entry.shape),
                   "bytes": _tensor_of(entry.data)}
            for name, entry in running.saved().items()}


def put(running: Running, entries: dict[str, Any]) -> None:
    """For the task LOAD."""
    running.put({name: Entry(entry["element"], tuple(entry["shape"]), _bytes_of(entry["bytes"]))
                 for name, entry in entries.items()})


def sizes(entries: dict[str, Any]) -> dict[str, int]:
    """In bytes. A state lists them, because a method would take a lost vector for one that it
    had not made yet."""
    return {name: len(entry["bytes"]) for name, entry in entries.items()}


def damaged(entries: dict[str, Any], listed: dict[str, int] | None = None) -> list[str]:
    """The names of those that are malformed, or do not have the `listed` sizes."""
    wrong = [name for name, entry in entries.items() if not _is_whole(entry)]
    if wrong or listed is None:
        return wrong
    found = sizes(entries)
    return [name for name, size in listed.items() if found.get(name) != size]


def _is_whole(entry: Any) -> bool:
    try:
        size = math.prod(entry["shape"]) * dict(enumerate(BYTES))[entry["element"]]
        return bool(entry["bytes"].dtype == torch.uint8 and entry["bytes"].shape == (size,))
    except (AttributeError, LookupError, TypeError):
        return False


def _tensor_of(data: bytes) -> torch.Tensor:
    return torch.frombuffer(bytearray(data), dtype=torch.uint8) if data else torch.empty(
        0, dtype=torch.uint8)


def _bytes_of(tensor: torch.Tensor) -> bytes:
    here = tensor.cpu().contiguous()  # torch.load may have put all of the state on a device
    return ctypes.string_at(here.data_ptr(), here.numel()) if here.numel() else b""
