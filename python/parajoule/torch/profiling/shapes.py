"""Models whose tensors have shapes and no values: on the device `meta`, or fake ones."""

from __future__ import annotations

import contextlib
import warnings
from typing import Any, Iterator

import torch
from torch.nn import functional


def has_values(tensor: torch.Tensor) -> bool:
    return tensor.device.type != "meta" and not hasattr(tensor, "fake_mode")


@contextlib.contextmanager
def as_on_a_gpu(model: torch.nn.Module, parameter: torch.Tensor) -> Iterator[None]:
    """Without values, PyTorch would compute attention with all its scores, and keep them."""
    on_meta = parameter.device.type == "meta"
    if on_meta and (torch.is_autocast_enabled() or torch.is_autocast_cpu_enabled()):
        raise ValueError("autocast has no effect on meta; leave it out, and convert the model with "
                         "model.to(torch.bfloat16)")
    if any(isinstance(module, torch.nn.RNNBase) for module in model.modules()):
        warnings.warn("recurrent layers are not counted as a GPU runs them, so their times and "
                      "memory may be far off; profile this model on a real device", stacklevel=1)
    with contextlib.ExitStack() as undo:
        mode = getattr(parameter, "fake_mode", None)
        if mode:
            undo.callback(setattr, mode, "allow_non_fake_inputs", mode.allow_non_fake_inputs)
            mode.allow_non_fake_inputs = True
            undo.enter_context(mode)
        if hasattr(torch.ops.aten, "_scaled_dot_product_flash_attention_for_cpu"):
            name = "scaled_dot_product_attention"
            undo.callback(setattr, functional, name, getattr(functional, name))
            setattr(functional, name, _fused_attention)
        yield


def _fused_attention(query: torch.Tensor, key: torch.Tensor, value: torch.Tensor, *_: Any,
                     **__: Any) -> torch.Tensor:
    """Masks and dropout change neither the count of operations nor what a fused kernel keeps."""
    shape = (*query.shape[:-1], value.shape[-1])
    inputs = [x if x.dim() == 4 else x.reshape(1, -1, *x.shape[-2:]) for x in (query, key, value)]
    inputs = [x.to(value.dtype) for x in inputs]
    if query.shape[-1] == value.shape[-1]:
        output = torch.ops.aten._scaled_dot_product_flash_attention_for_cpu(*inputs)[0]
    else:
        output = torch.ops.aten._scaled_dot_product_efficient_attention(*inputs, None, True)[0]
    return output.reshape(shape)


@contextlib.contextmanager
def explaining(operator: Any, inputs: list[torch.Tensor]) -> Iterator[None]:
    """An operator whose result's shape depends on values, such as `nonzero`, cannot run without."""
    try:
        yield
    except RuntimeError as error:
        kinds = ("NotImplementedError", "DynamicOutputShapeException", "DataDependentOutputException")
        if type(error).__name__ not in kinds or all(map(has_values, inputs)):
            raise
        raise ValueError(f"the model calls {operator}, which needs the values of tensors; profile a "
                         "version with fewer layers on a real device") from error


def assumed_value(tensor: torch.Tensor) -> bool:
    """A test of values holds. Models test their masks so, to see whether they can leave them out."""
    if tensor.dtype != torch.bool:
        raise ValueError("the model reads a number from a tensor, which has none here; profile a "
                         "version with fewer layers on a real device")
    return True
