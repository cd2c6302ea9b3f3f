"""The methods' file in a framework's checkpoint that is a folder."""

from __future__ import annotations

import pathlib
from typing import Any

import torch

FILE = "parajoule.pt"


def write(saved: list[Any] | None, path: str) -> None:
    """None writes nothing."""
    if saved is not None:
        pathlib.Path(path).mkdir(parents=True, exist_ok=True)
        torch.save(saved, pathlib.Path(path, FILE))


def read(path: str) -> Any:
    """None if the file is missing. Raises ValueError if it cannot be read."""
    file = pathlib.Path(path, FILE)
    if not file.exists():
        return None
    try:
        return torch.load(file, map_location="cpu", weights_only=True)
    except Exception as error:
        why = (str(error) or repr(error)).splitlines()[0]
        raise ValueError(f"{file} cannot be read: {why}") from error
