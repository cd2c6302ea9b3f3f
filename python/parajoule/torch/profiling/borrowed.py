"""Which models can be profiled, and how they are given back unchanged."""

from __future__ import annotations

import contextlib
import random
import sys
from typing import Any, Callable, Iterator

import torch
from torch import nn

from parajoule.torch.profiling.shapes import has_values
from parajoule.torch.telling import warn


def unwrapped(model: Any) -> nn.Module:
    if isinstance(model, (nn.parallel.DistributedDataParallel, nn.DataParallel)):
        return unwrapped(model.module)
    if hasattr(model, "_orig_mod"):
        warn("the profile has the times and activations of the model without torch.compile")
        return unwrapped(model._orig_mod)
    if not isinstance(model, nn.Module):
        raise TypeError(f"the model must be a torch.nn.Module, not a {type(model).__name__}")
    for name, module in model.named_modules():
        kinds = {kind.__name__ for kind in type(module).__mro__}
        if (kinds & {"ScriptModule", "OptimizedModule", "FSDPModule", "FullyShardedDataParallel",
                     "DistributedDataParallel"} or getattr(module, "_compiled_call_impl", None)):
            raise ValueError(f"{name or 'the model'} is compiled, scripted or distributed, which "
                             "hides its layers; call profile() before that")
    return model


def device_of(model: nn.Module) -> torch.device:
    if any(nn.parameter.is_lazy(p) for p in model.parameters()):
        raise ValueError("the model has lazy parameters; call it once before profile()")
    if not any(p.requires_grad for p in model.parameters()):
        raise ValueError("the model has no parameter that requires a gradient; unfreeze some")
    devices = sorted({p.device for p in model.parameters()}, key=str)
    if len(devices) > 1 or devices[0].type not in ("cpu", "cuda", "meta"):
        raise ValueError(f"the model is on {' and '.join(map(str, devices))}; move it to the CPU, "
                         "to one CUDA device or to meta")
    return devices[0]


@contextlib.contextmanager
def borrowed(model: nn.Module, device: torch.device) -> Iterator[Callable[[torch.Tensor], None]]:
    """The model trains within it. Weights are too large to copy them all, so it yields a function
    to call before one is written."""
    if torch.is_inference_mode_enabled():
        raise ValueError("profile() needs gradients; call it outside torch.inference_mode()")
    with contextlib.ExitStack() as undo:
        kept = set()

        def keep(tensor: torch.Tensor) -> None:
            if id(tensor) not in kept and has_values(tensor):
                kept.add(id(tensor))
                undo.callback(_restore, tensor, tensor.data, tensor.detach().to("cpu", copy=True))

        on_gpu = device.type == "cuda" and has_values(next(model.parameters()))
        undo.enter_context(torch.random.fork_rng([device] if on_gpu else []))
        undo.enter_context(torch.enable_grad())
        undo.callback(torch.clear_autocast_cache)
        undo.callback(random.setstate, random.getstate())
        numpy = sys.modules.get("numpy.random")
        if numpy:
            undo.callback(numpy.set_state, numpy.get_state())
        for module in model.modules():
            for table in (vars(module), module._buffers):
                undo.callback(table.update, dict(table))
        for buffer in model.buffers():
            keep(buffer)
        # Hooks on gradients, such as a Method's, must not take these passes for training.
        for hooks in filter(None, (p._backward_hooks for p in model.parameters())):
            undo.callback(hooks.update, dict(hooks))
            hooks.clear()
        if not model.training:
            undo.callback(model.eval)
            model.train()
        yield keep


def _restore(tensor: torch.Tensor, memory: torch.Tensor, values: torch.Tensor) -> None:
    tensor.data = memory
    # An expanded buffer, such as a table of positions, cannot be written.
    if memory.layout != torch.strided or not torch.equal(memory.cpu(), values):
        memory.copy_(values)
