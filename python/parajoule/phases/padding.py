"""The share of padding among the tokens, from a sample of the batches.

The first batches all count. Later ones are divided into ever longer runs, and one batch of each run
is drawn at random and stands for all of them. So the cost grows with the logarithm of a job's
length, and no order of the batches biases the result.
"""

from __future__ import annotations

import random
import sys
from itertools import takewhile
from typing import Any, NamedTuple

from .copies import Copy, copy_of, is_captured, unobserved

EXACT = 512  # batches that all count
SHORTEST_RUN = 4  # after those
RUNS = 2048  # A longer run is this many times shorter than the past.
MOST_ELEMENTS = 1 << 22  # of a mask that is copied
MOST_WAITING = 256  # copies that a GPU has yet to make
LEAST_KNOWN = 0.95  # of the sampled tokens, for a result
SHORTEST_FILLING = 6  # equal tokens at the end of a row, which no text has by chance
FILLED = 0.9  # of a batch's length; a longest sequence below that is clearly shorter


class _Sample(NamedTuple):
    weight: int  # the batches that it stands for
    place: int  # among the texts of its batch
    copy: Copy
    is_mask: bool
    padding_index: int | None


class Padding:
    def __init__(self) -> None:
        self._random = random.Random(0)  # The program's generator stays as it is.
        self._batches = self._drawn = self._run_end = self._run = 0
        self._waiting: list[_Sample] = []
        self._known = self._unknown = self._padding = 0  # tokens, times their weights
        self._longest = 0  # the known tokens, had each batch been cut to its longest sequence
        self._lengths: dict[int, int] = {}  # by place
        self._varies = False
        self._has_evidence = False  # An index that never occurs may not be the one that pads.
        self._is_replayed = False

    def __getstate__(self) -> dict[str, Any]:
        return {**self.__dict__, "_waiting": []}

    def next_weight(self) -> int:
        """A batch comes. Returns 0, or the weight with which the caller shall `add` it."""
        if self._batches == self._run_end:
            self._run = 1 if self._batches < EXACT else max(SHORTEST_RUN, self._batches // RUNS)
            self._drawn = self._batches + self._random.randrange(self._run)
            self._run_end += self._run
        self._batches += 1
        return self._run if self._batches - 1 == self._drawn else 0

    def add(self, weight: int, texts: list[tuple[Any, Any]], padding_index: int | None) -> None:
        """`texts` has the tokens of each, and its attention mask or None."""
        is_tensor = sys.modules["torch"].is_tensor
        for place, (tokens, mask) in enumerate(texts):
            # The replays of a CUDA graph get other batches, which nobody sees.
            self._is_replayed = self._is_replayed or is_captured(tokens)
            has_mask = is_tensor(mask) and mask.shape == tokens.shape
            copy = None
            if not self._is_replayed and (
                    0 < tokens.numel() <= MOST_ELEMENTS and len(self._waiting) < MOST_WAITING):
                copy = copy_of(mask if has_mask else tokens)
            if copy is None:
                self._unknown += weight * tokens.numel()
            else:
                self._waiting.append(_Sample(weight, place, copy, has_mask, padding_index))

    def is_awaited(self) -> bool:
        return bool(self._waiting)

    def share(self) -> float | None:
        """Returns None if it is not known. Copies that have not arrived are left for later."""
        # Until the first backward pass, several threads may be here.
        arrived = [*takewhile(lambda each: each.copy.has_arrived(), self._waiting.copy())]
        del self._waiting[:len(arrived)]
        for sample in arrived:
            with unobserved():
                self._read(sample)
        is_known = self._known >= LEAST_KNOWN * (self._known + self._unknown)
        if not (self._has_evidence and is_known) or self._is_replayed:
            return None
        return self._padding / self._known

    def is_fixed(self) -> bool:
        """Whether all batches are padded to one length, which their sequences do not need."""
        return not self._varies and self._longest < FILLED * self._known

    def _read(self, sample: _Sample) -> None:
        values, weight = sample.copy.values, sample.weight
        rows = values if values.dim() == 2 else values.reshape(-1, values.shape[-1])
        lengths = (_lengths_by_mask(rows) if sample.is_mask else
                   _lengths_by_ends(rows) if sample.padding_index is None else
                   _lengths_by_index(rows, sample.padding_index))
        if not (lengths and all(lengths)):  # A mask with an empty row may mark the padding instead.
            self._unknown += weight * values.numel()
            return
        padding, length = values.numel() - sum(lengths), values.numel() // len(lengths)
        self._known += weight * values.numel()
        self._padding += weight * padding
        self._longest += weight * max(lengths) * len(lengths)
        self._varies = self._varies or self._lengths.setdefault(sample.place, length) != length
        self._has_evidence = self._has_evidence or sample.is_mask or padding > 0


# These return the real tokens of each sequence, or nothing if the values do not show them.


def _lengths_by_mask(mask: Any) -> list[int]:
    is_additive = mask.is_floating_point() and bool((mask < 0).any())
    return [] if is_additive else mask.count_nonzero(1).tolist()


def _lengths_by_ends(tokens: Any) -> list[int]:
    """A causal model needs no mask, so only a token that fills the end of a row shows padding."""
    ends = tokens[:, -SHORTEST_FILLING:].tolist()
    filler = next((end[0] for end in ends if end == end[:1] * SHORTEST_FILLING), None)
    if filler is None:
        return [tokens.shape[1]] * len(tokens)
    return (tokens != filler).flip(1).cumsum(1).count_nonzero(1).tolist()  # type: ignore[no-any-return]


def _lengths_by_index(values: Any, padding_index: int) -> list[int]:
    # An index that occurs within sequences has a meaning, such as the end of a packed document.
    real = values != padding_index
    for rows in (real, real.t()) if len(real) > 2 else (real,):
        lengths: list[int] = rows.sum(1).tolist()
        if all(lengths) and max((rows[:, 1:] != rows[:, :-1]).sum(1).tolist()) <= 1:
            return lengths
    return []
