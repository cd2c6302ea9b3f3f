"""Makes `optimizer.step()` the step of a method, for frameworks that call it themselves."""

from __future__ import annotations

import contextlib
import functools
import types
from typing import Any, Callable, Iterator

from parajoule.torch.optimizers import stands_still

_OWN = "parajoule_own_step"  # of a step that was taken over: the one that it hides


class TakeOver:
    """With several optimizers, the first call steps them all, and each other's call is empty."""

    def __init__(self, optimizers: list[Any]) -> None:
        self._optimizers = optimizers
        self._own: list[Any] = []  # their steps, while they are taken over
        self._stepped: set[int] = set()  # by another optimizer's call
        for each in optimizers:
            if hasattr(each.step, _OWN):  # a method that was interrupted has not given it back
                each.step = getattr(each.step, _OWN)

    @property
    def is_active(self) -> bool:
        return bool(self._own)

    def begin(self, step: Callable[[Any], Any], fresh: Callable[[], bool]) -> None:
        """`fresh` says whether there was a backward pass since the last step."""
        if self.is_active:
            return
        self._own = [each.step for each in self._optimizers]
        for number, (optimizer, own) in enumerate(zip(self._optimizers, self._own)):

            @functools.wraps(own)  # schedulers leave marks there
            def instead(_: Any, closure: Any = None, *, number: int = number, **__: Any) -> Any:
                if closure is None and not fresh() and stands_still(self._optimizers[number]):
                    return self._own[number]()
                due = self._is_due(number, closure is not None or fresh())
                return step(closure) if due else None

            setattr(instead, _OWN, own)
            optimizer.step = types.MethodType(instead, optimizer)

    def _is_due(self, number: int, fresh: bool) -> bool:
        if self._stepped and (fresh or number not in self._stepped):
            raise RuntimeError("the optimizers of one Method step together, but the program steps "
                               "them in turns; make a Method for each optimizer")
        due = not self._stepped
        self._stepped = (self._stepped or set(range(len(self._optimizers)))) - {number}
        return due

    def end(self) -> None:
        for optimizer, own in zip(self._optimizers, self._own):
            optimizer.step = own
        self._own = []

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        """Within it the optimizers have their own steps."""
        taken = [(optimizer, optimizer.step) for optimizer, _ in zip(self._optimizers, self._own)]
        for optimizer, own in zip(self._optimizers, self._own):
            optimizer.step = own
        try:
            yield
        finally:
            for optimizer, step in taken:
                optimizer.step = step
