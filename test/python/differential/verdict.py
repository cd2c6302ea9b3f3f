"""Judges the results of a program by the promise of docs/pytorch.md."""

from __future__ import annotations

import torch

from differential.features import MAY_BE_REFUSED, MAY_BE_REFUSED_BY_OTHERS, MAY_WARN, Program
from differential.loop import NORMS
from differential.pool import LOST, Result

BOUND = 1e-12  # for float64 weights of about 1, where the order of additions differs
State = dict[str, torch.Tensor]


def fault(program: Program, name: str, ours: list[Result], ddp: list[Result]) -> str | None:
    """How the method `name` breaks the promise, as "KIND: details"; None if it keeps it."""
    allowed = MAY_BE_REFUSED if name == "synchronous" else MAY_BE_REFUSED | MAY_BE_REFUSED_BY_OTHERS
    causes = [words for feature, words in allowed.items() if program.has(feature)]
    if name != "synchronous" and program.has("scaler") and program.has("clip_by_hand"):
        causes.append("scaler.unscale_()")
    mistakes = [words for feature, words in MAY_WARN.items() if program.has(feature)]
    if any(result.error for result in ours):
        errors = [result.error for result in ours]
        # Under the other methods, a rank may be the first to notice, and so end the others.
        if all(errors) and LOST.error not in errors and _told(
                causes, [[each] for each in errors] if name == "synchronous" else [errors]):
            return None
        return "error: " + " | ".join(dict.fromkeys(result.error or "none" for result in ours))
    usual = {line for result in ddp for line in result.warnings}
    for line in (line for result in ours for line in result.warnings):
        # PyTorch's C++ gives some warnings only once in a process, so DDP's run may lack them.
        if line not in usual and "Triggered internally" not in line and not _told(mistakes, [[line]]):
            return f"needless warning: {line}"
    # Where DDP's ranks end apart, finish() takes rank 0's values.
    ddp = [each._replace(value={key: ddp[0].value[key] if _ends_apart(program, key) else value
                                for key, value in each.value.items()}) for each in ddp]
    for rank, (result, reference) in enumerate(zip(ours, ddp)):
        found = (_not_finite(result.value, reference.value) or _unequal(result.value, ours[0].value)
                 or _unlike_ddp(program, name, result.value, reference.value))
        if found:
            return f"{found} on rank {rank}"
    return None


def _ends_apart(program: Program, key: str) -> bool:
    return "running_" in key or (program.has("rates_differ") and "ignored_parameters" not in key)


def _told(causes: list[str], lines: list[list[str]]) -> bool:
    """Whether every rank has a message of one line that names the same cause."""
    return any(all(any(cause in line and "\n" not in line for line in own) for own in lines)
               for cause in causes)


def _distance(one: torch.Tensor, other: torch.Tensor) -> float:
    """0 for equal tensors, also where they are infinite; infinite where one is NaN."""
    if (one.shape, one.dtype) != (other.shape, other.dtype):
        return torch.inf
    if torch.equal(one, other):
        return 0
    return float((one - other)[one != other].double().abs().nan_to_num(torch.inf).max())


def _not_finite(state: State, reference: State) -> str | None:
    if list(state) != list(reference):
        return f"other keys than DDP: {sorted(set(state) ^ set(reference))}"
    return next((f"not finite: {key}" for key, value in state.items()
                 if key != NORMS and not value.isfinite().all() and _distance(value, reference[key]) > 0), None)


def _unequal(state: State, first: State) -> str | None:
    for key, value in state.items():
        if "ignored_parameters" not in key and key != NORMS and (
                distance := _distance(value, first[key])) > 0:
            return f"ranks differ: {key} by {distance:.3g}"
    return None


def _unlike_ddp(program: Program, name: str, state: State, reference: State) -> str | None:
    for key, value in state.items():
        if "running_" in key and (name != "synchronous" or program.has("join")):
            continue  # They are the ranks' mean; within join(), DDP takes the last rank's.
        if name == "synchronous":
            bound = 0 if program.is_exact else BOUND
        elif key == NORMS:  # Each rank logs its own.
            continue
        elif program.has("loaded_last", "loaded_in_averaged") or key.startswith(_NOT_TRAINED):
            bound = 4 * torch.finfo(value.dtype).eps if value.is_floating_point() else 0
        else:
            continue
        if (distance := _distance(value, reference[key])) > bound:
            return f"unlike DDP: {key} by {distance:.3g}"
    return None


# No method may change these, beyond the rounding of a mean of equal values.
_NOT_TRAINED = ("blocks.frozen.", "blocks.partial_optimizer.", "blocks.infinite_buffer.",
                "blocks.integer_buffer.")
