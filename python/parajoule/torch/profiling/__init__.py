"""The profile of a user's model, for `parajoule simulate`: docs/profiles.md.

`flow` observes one pass, `layers` divides it into layers and blocks, and `timing` measures these.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import re
from typing import Any, Callable

import torch

from parajoule.torch.profiling import shapes, timing
from parajoule.torch.profiling.borrowed import borrowed, device_of, unwrapped
from parajoule.torch.profiling.flow import Flow
from parajoule.torch.profiling.layers import Layers
from parajoule.torch.profiling.step import Step


def profile(model: torch.nn.Module, batch: Any, path: str | os.PathLike[str] = "profile.toml",
            loss: Callable[..., torch.Tensor] | None = None, *, repeats: int = 3) -> None:
    """Measures the costs of a model's layers for `parajoule simulate`. The model is left unchanged.

    Args:
        model: The model, on the CPU or one CUDA device. It must fit there with its gradients and the
            batch. On the device `meta`, or with fake tensors, it needs no memory; its operations
            are then counted instead of timed.
        batch: One rank's batch: a tensor, or a tuple or mapping of the model's arguments, with the
            samples along the first dimension.
        path: The file to write. An existing file is overwritten only if it is a profile or empty.
        loss: A function that computes the loss from the model's output, or from the output and a
            target. The target is the last item of the tuple `batch`. By default, the loss is the
            output's `.loss`, or its mean if the output is a tensor.
        repeats: How often the forward and backward pass are timed. The profile stores the median
            times.
    """
    file = pathlib.Path(path)
    if file.is_dir() or not file.parent.is_dir():
        raise ValueError(f"path={str(file)!r}: give a file in a folder that exists")
    if file.is_file() and file.stat().st_size > 0 and not _is_profile(file):
        raise ValueError(f"path={str(file)!r} is no profile and is not overwritten; name another file")
    if repeats < 1:
        raise ValueError(f"repeats={repeats}: must be at least 1")
    model = unwrapped(model)
    step = Step(model, device_of(model), batch, loss)
    real = shapes.has_values(step.trained[0])
    with borrowed(model, step.device) as before_write, contextlib.ExitStack() as stack:
        if not real:
            stack.enter_context(shapes.as_on_a_gpu(model, step.trained[0]))
        flow = Flow(step, before_write)
        flow.observe()
        layers = Layers(flow)
        times = timing.measure(step, layers.marks, repeats) if real else {}
    head = {"version": 1, "name": type(model).__name__,
            "source": f"{'measured' if real else 'counted'} by parajoule.torch.profile with PyTorch "
                      f"{torch.__version__}: {step.description()}",
            "pytorch": True, **({"no_chain": layers.no_chain} if layers.no_chain else {})}
    if real:
        head["measured"] = {"device": timing.device_name(step.device),
                            "kind": "cpu" if step.device.type == "cpu" else "gpu",
                            "precision": flow.precision(), "batch_sizes": list(times)}
    else:
        head.update(precision=flow.precision(), batch_size=step.size)
    lines = [f"{key} = {_toml(value)}" for key, value in head.items()]
    lines += ["", "# Counts are per sample, times for a batch of each size.", "layers = ["]
    for number, row in enumerate(layers.rows()):
        if real:
            row["forward_seconds"] = [forward[number] for forward, _ in times.values()]
            row["backward_seconds"] = [backward[number] for _, backward in times.values()]
        lines.append(f"  {_toml(row)},")
    file.write_text("\n".join([*lines, "]\n"]), encoding="utf-8", errors="replace")


def _is_profile(file: pathlib.Path) -> bool:
    with file.open("rb") as opened:
        return b"by parajoule.torch.profile" in opened.read(4096)


def _toml(value: Any) -> str:
    if isinstance(value, str):
        return '"' + re.sub(r'["\\\x00-\x1f\x7f]', lambda c: f"\\u{ord(c[0]):04x}", value) + '"'
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key} = {_toml(each)}" for key, each in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(_toml, value)) + "]"
    return f"{value:.4g}" if isinstance(value, float) else str(value).lower()
