"""Calls that have gradients enabled only because the program has left out `no_grad`.

A hook on the result would show whether a backward pass reaches it, but would change the program's
graph. Even a weak reference would keep PyTorch from swapping a tensor. So only two kinds of calls
are recognised, by their input and their place in the program.
"""

from __future__ import annotations

import sys
from typing import Any, Tuple

from .purposes import Purposes
from .spans import EVALUATION
from .steps import Input

MOST_PLACES = 4096
_Place = Tuple[int, ...]  # the line of each frame, from the outermost


def _place_of_call() -> _Place:
    lines = []
    frame: Any = sys._getframe()
    while frame is not None:
        if frame.f_globals is not globals():
            lines.append(frame.f_lineno or 0)
        frame = frame.f_back
    return tuple(reversed(lines))


class NeedlessGradients:
    def __init__(self, purposes: Purposes) -> None:
        self._purposes = purposes
        self._training_places: set[_Place] = set()
        # Each model's last call, if it was in training mode: its input, the updates, and its place.
        self._trained: dict[int, tuple[int, int, _Place]] = {}
        self._may_validate = False  # Until then, no step pays for finding places.
        # The last two calls that were taken for inference; None once the pass has another call.
        self._dismissed: list[tuple[_Place, Input]] | None = []

    def purpose_of(self, model: Any, tensor: Any, given: Input, updates: int) -> str | None:
        """Returns what `Course.infer` takes, or None if the call may lead to a backward pass."""
        acts = self._purposes.has_environments
        place = None if tensor is None else (
            self._acting_place(given) if acts else self._validating_place(model, tensor, updates))
        if place is None or place in self._training_places:
            self._dismissed = None
            return None
        if self._dismissed is not None:
            self._dismissed = [*self._dismissed[-1:], (place, given)]
        return self._purposes.of_call() if acts else EVALUATION

    def backward(self) -> list[Input]:
        """A backward pass begins. Returns the calls that must have led to it after all."""
        dismissed, self._dismissed = self._dismissed, []
        if not dismissed:
            return []
        for place, _ in dismissed:
            self._add_training_place(place)
        return [given for _, given in dismissed]

    def _add_training_place(self, place: _Place) -> None:
        if len(self._training_places) < MOST_PLACES:
            self._training_places.add(place)

    def _acting_place(self, given: Input) -> _Place | None:
        """A learner that trains on batches acts where it only gets single observations."""
        place = _place_of_call()
        if given.rows > 1:
            self._add_training_place(place)
        return place if given.rows <= 1 and self._training_places else None

    def _validating_place(self, model: Any, tensor: Any, updates: int) -> _Place | None:
        """A training on a whole graph validates on the input that it has just learned from. Such a
        call at the top of the loop makes the next step's targets instead."""
        if len(self._trained) > MOST_PLACES:
            self._trained.clear()
        trained = self._trained.pop(id(model), None)
        if getattr(model, "training", False):
            place = _place_of_call() if self._may_validate else ()
            self._trained[id(model)] = id(tensor), updates, place
        elif trained and trained[0] == id(tensor) and updates > trained[1]:
            self._may_validate, place = True, _place_of_call()
            if trained[2] and place > trained[2]:
                return place
        return None
