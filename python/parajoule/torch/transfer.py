"""Moves states with large tensors between rank 0 and the other ranks."""

from __future__ import annotations

import ctypes
import hashlib
import io
import pickle
from typing import Any, NamedTuple

import torch

from parajoule.torch import library
from parajoule.torch.ranks import Ranks

_TAG = 30_000  # above those of the methods, and within what MPI guarantees


class _Key(NamedTuple):
    """Equal for tensors that are equal bit for bit."""

    dtype: str
    shape: tuple[int, ...]
    strides: tuple[int, ...]
    digest: bytes


def gathered(ranks: Ranks, state: Any) -> list[Any] | None:
    """The states of all ranks on rank 0, None elsewhere. Equal tensors are sent once, and become
    one tensor, which torch.save stores once."""
    outline, tensors = _split(state)
    told = ranks.told((outline, list(tensors)))
    known = set(told[0][1])
    for rank, (_, keys) in enumerate(told):
        new = [key for key in keys if key not in known]
        known.update(new)
        if ranks.rank == rank:
            _send(ranks, [tensors[key] for key in new], 0)
        elif ranks.rank == 0:
            tensors.update(_received(ranks, new, rank))
    return [_joined(outline, tensors) for outline, _ in told] if ranks.rank == 0 else None


def scattered(ranks: Ranks, states: dict[int, Any]) -> Any:
    """Rank 0 gives a state for some of the other ranks. Returns this rank's, or None."""
    split = {rank: _split(state) for rank, state in states.items()}
    told = ranks.told({rank: (outline, list(tensors))
                       for rank, (outline, tensors) in split.items()})[0]
    for rank, (_, tensors) in split.items():
        _send(ranks, list(tensors.values()), rank)
    if ranks.rank not in told:
        return None
    outline, keys = told[ranks.rank]
    return _joined(outline, _received(ranks, keys, 0))


def _split(state: Any) -> tuple[bytes, dict[_Key, torch.Tensor]]:
    """The state pickled without its dense tensors, and these."""
    tensors: dict[_Key, torch.Tensor] = {}

    class Pickler(pickle.Pickler):
        def persistent_id(self, value: Any) -> _Key | None:
            if (type(value) is not torch.Tensor or value.layout != torch.strided or value.is_meta
                    or value.is_quantized):
                return None
            tensor = value.cpu()  # torch.load may have put it on a device
            if not tensor.is_contiguous():
                tensor = tensor.clone()  # keeps the memory format, but has no gaps
            key = _key(tensor)
            tensors.setdefault(key, tensor)
            return key

    file = io.BytesIO()
    Pickler(file).dump(state)
    return file.getvalue(), tensors


def _joined(outline: bytes, tensors: dict[_Key, torch.Tensor]) -> Any:
    class Unpickler(pickle.Unpickler):
        def persistent_load(self, key: _Key) -> torch.Tensor:
            return tensors[key]

    return Unpickler(io.BytesIO(outline)).load()


def _key(tensor: torch.Tensor) -> _Key:
    size = tensor.numel() * tensor.element_size()
    memory = (ctypes.c_char * size).from_address(tensor.data_ptr())
    return _Key(str(tensor.dtype).split(".")[1], tuple(tensor.shape), tuple(tensor.stride()),
                hashlib.sha256(memory).digest())


def _send(ranks: Ranks, tensors: list[torch.Tensor], peer: int) -> None:
    for tensor in tensors:
        _move(ranks, library.SEND, tensor, peer)


def _received(ranks: Ranks, keys: list[_Key], peer: int) -> dict[_Key, torch.Tensor]:
    tensors = {key: torch.empty_strided(key.shape, key.strides, dtype=getattr(torch, key.dtype),
                                        device="cpu") for key in keys}
    for tensor in tensors.values():
        _move(ranks, library.RECEIVE, tensor, peer)
    return tensors


def _move(ranks: Ranks, kind: int, tensor: torch.Tensor, peer: int) -> None:
    if tensor.numel() > 0:
        request = library.Request(kind=kind, peer=peer, tag=_TAG)
        ranks.wait(ranks.start(request, tensor.as_strided((tensor.numel(),), (1,))))
