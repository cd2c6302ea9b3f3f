"""The methods' file in a framework's checkpoint that is a folder."""

from __future__ import annotations

import hashlib
import pathlib
from typing import Any

import torch

_FILE = "parajoule.pt"
_BESIDE = ("model", "pytorch_model", "adapter_model", "optimizer")  # prefixes of file names


def write(saved: list[Any] | None, path: str) -> None:
    """After the framework has written the model and the optimizer. None writes nothing."""
    if saved is None:
        return
    folder = pathlib.Path(path)
    folder.mkdir(parents=True, exist_ok=True)
    beside = {file.name: _digest(file) for file in folder.iterdir()
              if file.name.startswith(_BESIDE)}
    torch.save({"methods": saved, "beside": beside}, folder / _FILE)


def read(path: str) -> list[Any] | None:
    """None if the file is missing, or is left from before the folder was overwritten without a
    method. Raises ValueError if it cannot be read."""
    file = pathlib.Path(path, _FILE)
    if not file.exists():
        return None
    try:
        stored = torch.load(file, map_location="cpu", weights_only=True)
        current = all(_digest(file.with_name(name)) == digest
                      for name, digest in stored["beside"].items())
        return list(stored["methods"]) if current else None
    except Exception as error:
        why = (str(error) or repr(error)).splitlines()[0]
        raise ValueError(f"{file} cannot be read: {why}") from error


def _digest(file: pathlib.Path) -> str | None:
    """Of the first MiB, which tells two saves apart without reading gigabytes."""
    if not file.is_file():
        return None
    with file.open("rb") as opened:
        return hashlib.sha256(opened.read(1 << 20)).hexdigest()
