"""The samples and tokens of a batch, from its shapes: no value is read, so no GPU is waited for."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import torch


def _first_tensor(batch: Any) -> torch.Tensor | None:
    if isinstance(batch, torch.Tensor):
        return batch if batch.dim() > 0 else None
    if isinstance(batch, Mapping):
        batch = [batch.get("input_ids"), *batch.values()]
    for part in batch if isinstance(batch, (list, tuple)) else ():
        tensor = _first_tensor(part)
        if tensor is not None:
            return tensor
    return None


def count(batch: Any) -> tuple[int, int]:
    """Samples are the rows of `input_ids` or else of the first tensor. Tokens are its elements,
    padding included, if it is a matrix of integers. What is not known is 0."""
    tensor = _first_tensor(batch)
    if tensor is None:
        return 0, 0
    tokens = tensor.numel() if tensor.dim() == 2 and tensor.dtype in (torch.int32, torch.int64) else 0
    # Without padding, all samples lie in one row, and only values tell them apart.
    packed = (tokens > 0 and len(tensor) == 1 and isinstance(batch, Mapping)
              and "position_ids" in batch and "attention_mask" not in batch)
    return 0 if packed else len(tensor), tokens
