"""Fits the allocator's gaps, which are the only fitted part of the memory of `simulate --model`."""

from __future__ import annotations

import math
import statistics
from typing import Any, NamedTuple

from published_rows import publisher_of, training_of
from published_table import Row

CONTEXT_BYTES = 1.5e9  # what `memory_bytes` has for CUDA and NCCL, beyond what PyTorch reserves
GAPS = [step / 20 for step in range(11)]  # the candidates, as shares of the short-lived tensors
MOST_REFUSED = 0.03  # of the finished runs of a kind


class Finished(NamedTuple):
    """A run that has finished, with what was predicted for it."""
    row: Row
    answer: dict[str, Any]
    capacity: float  # the bytes of its GPU

    def kind(self) -> tuple[bool, bool]:
        """Whether it ran with Megatron, and whether it split the model by TP or a pipeline."""
        return training_of(self.row)["software"] == "megatron", (self.row["tp"], self.row["pp"]) != ("1", "1")

    def total_bytes(self, gaps: float) -> float:
        short_lived = sum(self.answer["memory_parts"][part] for part in ("activations", "logits", "temporaries"))
        return float(self.answer["allocated_bytes"] + CONTEXT_BYTES + gaps * short_lived)

    def error(self, gaps: float) -> float:
        answer = self.answer | {"memory_bytes": self.total_bytes(gaps)}
        return math.log(memory_gib(self.row, answer) / float(self.row["memory_gib"]))

    def is_refused(self, gaps: float) -> bool:
        host_is_full = self.answer["fit"] == "does not fit" and self.answer["memory_bytes"] <= self.capacity
        return host_is_full or self.total_bytes(gaps) > self.capacity


def memory_gib(row: Row, answer: dict[str, Any]) -> float:
    """The prediction of what the publisher read."""
    kinds: dict[str, float] = {"allocated": answer["allocated_bytes"], "reserved": answer["memory_bytes"] - CONTEXT_BYTES}
    return kinds.get(row["memory_kind"], float(answer["memory_bytes"])) / 2**30


def fitted_gaps(runs: list[Finished], kind: tuple[bool, bool]) -> float:
    """Takes the gaps with the least error, and lowers them until few runs of this kind are refused.
    A kind without published memory begins with that of the most similar runs."""
    same = [run for run in runs if run.kind() == kind]
    measured = [run for run in runs if run.row["memory_gib"] and run.row["memory_kind"] != "allocated"]
    similar = ([run for run in measured if run.kind() == kind]
               or [run for run in measured if run.kind()[1] == kind[1]] or measured)
    best = min(GAPS, key=lambda gaps: sum(abs(run.error(gaps)) for run in similar))
    return max(gaps for gaps in GAPS if gaps == 0 or gaps <= best and (
        not same or statistics.mean(run.is_refused(gaps) for run in same) <= MOST_REFUSED))


def gaps_without_publisher(runs: list[Finished]) -> list[tuple[Finished, float]]:
    """Returns each run with the gaps that the other publishers' runs give."""
    fits = {(name, kind): fitted_gaps([run for run in runs if publisher_of(run.row) != name], kind)
            for name, kind in {(publisher_of(run.row), run.kind()) for run in runs}}
    return [(run, fits[publisher_of(run.row), run.kind()]) for run in runs]
