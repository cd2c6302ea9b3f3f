"""The layers' times, by the clock of the model's device."""

from __future__ import annotations

import pathlib
import platform
import re
import statistics
import time
from typing import Any, NamedTuple

import torch

from parajoule.torch.profiling.step import Mark, Pass, Step, watching
from parajoule.torch.telling import warn


class Times(NamedTuple):
    """The times are seconds, one for each layer."""

    forward: list[float]
    backward: list[float]


def device_name(device: torch.device) -> str:
    if device.type == "cuda":
        return str(torch.cuda.get_device_name(device))
    info, threads = pathlib.Path("/proc/cpuinfo"), torch.get_num_threads()
    name = re.search(r"model name\s*: (.+)", info.read_text() if info.exists() else "")
    return f"{name[1] if name else platform.machine()}, {threads} thread{'s' * (threads > 1)}"


def measure(step: Step, marks: list[Mark], repeats: int) -> dict[int, Times]:
    """The result is by batch size. Each layer but the first begins at one of the marks."""
    found, failed = {}, {}
    for size in sorted({step.size, *(2 ** n for n in range(step.size.bit_length()))}):
        try:
            _timed(step, size, [])  # The first pass of a size chooses kernels and allocates.
        except Exception as error:
            if size == step.size:
                raise
            if size > 1:  # Batch normalisation may need two samples.
                failed[size] = error
            continue
        marked, plain = zip(*((_timed(step, size, marks), _timed(step, size, []))
                              for _ in range(repeats)))
        found[size] = Times(*map(_scaled, zip(*marked), zip(*plain)))
    if failed:
        size, cause = min(failed.items())
        warn(f"the pass fails with {size} of the batch's {step.size} samples ({cause!r:.200}), so "
             "the times of smaller batches are taken as proportional")
    return found


def _scaled(marked: tuple[list[float], ...], plain: tuple[list[float], ...]) -> list[float]:
    """Marks take time themselves, so they only divide the time of a pass without any."""
    medians = [statistics.median(layer) for layer in zip(*marked)]
    factor = statistics.median(whole for whole, in plain) / (sum(medians) or 1)
    return [factor * each for each in medians]


def _now(device: torch.device) -> Any:
    if device.type == "cpu":
        return time.perf_counter()
    event = torch.cuda.Event(enable_timing=True)
    event.record(torch.cuda.current_stream(device))
    return event


def _intervals(readings: list[Any], device: torch.device) -> list[float]:
    if device.type == "cpu":
        return [end - begin for begin, end in zip(readings, readings[1:])]
    torch.cuda.synchronize(device)
    return [max(0, begin.elapsed_time(end)) / 1e3 for begin, end in zip(readings, readings[1:])]


def _timed(step: Step, size: int, marks: list[Mark]) -> Times:
    numbers = {mark: number for number, mark in enumerate(marks, 1)}
    run = Pass(step, lambda: _now(step.device))
    with watching({mark.module for mark in marks},
                  lambda mark: run.reach(mark) if mark in numbers else None):
        loss, _logits = run.forward(step.samples(size))
    run.backward(loss)
    # A pass may skip layers, such as experts.
    times = Times([0.0] * (len(marks) + 1), [0.0] * (len(marks) + 1))
    for number, forward, backward in zip([0, *(numbers[mark] for mark in run.reached)],
                                         _intervals(run.forwards, step.device),
                                         reversed(_intervals(run.backwards, step.device))):
        times.forward[number], times.backward[number] = forward, backward
    return times
