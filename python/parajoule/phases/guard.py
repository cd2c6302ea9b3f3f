"""Keeps the failure of a hint, a log or a count away from the training.

`parajoule.torch` and `parajoule.logs` use it too. It lies here, because `measure --torch` brings
only this folder into a program.

Two things must stay outside of a guard: the program's own code, and collectives. A rank that left
one out would hang the others, so guard what a rank contributes, and send None if that has failed.
"""

from __future__ import annotations

import os
import signal
import sys
from typing import Any, Callable, TypeVar

_Result = TypeVar("_Result")


class Guard:
    """An exception ends a `with` block or a `call`, and goes no further. `report` gets the first."""

    def __init__(self, report: Callable[[Exception], None] | None = None) -> None:
        self.works = True
        self._report = report

    def call(self, function: Callable[..., _Result], *arguments: Any) -> _Result | None:
        """From the first failure on, it calls nothing and returns None."""
        if self.works:
            try:
                return function(*arguments)
            except Exception as error:
                if not self._catches(error):
                    raise
        return None

    def __enter__(self) -> None:
        """A block runs even after a failure."""

    def __exit__(self, _kind: object, error: object, _traceback: object) -> bool:
        return isinstance(error, Exception) and self._catches(error)

    def _catches(self, error: Exception) -> bool:
        if is_for_the_program(error):
            return False
        worked, self.works = self.works, False
        if worked and self._report is not None:
            with tolerated:
                self._report(error)
        return True


tolerated = Guard()  # for blocks whose failure is expected, and means that something is not known


def is_for_the_program(error: Exception) -> bool:
    """Whether the program has asked for this exception, although it arose in our code: its signal
    handler has raised it, or its filter has turned our warning into an error."""
    frames, entry = [], error.__traceback__
    while entry is not None:
        frames.append(entry.tb_frame)
        entry = entry.tb_next
    if isinstance(error, Warning) and frames:
        return frames[-1].f_globals.get("__name__") == "parajoule.torch.telling"
    return any(map(_is_signal_handler, frames[1:], frames))


def _is_installed_handler(code: Any) -> bool:
    handlers = filter(callable, map(signal.getsignal, range(1, signal.NSIG)))
    functions = (getattr(handler, "func", handler) for handler in handlers)  # of a functools.partial
    return any(getattr(each, "__code__", None) is code
               for function in functions for each in (function, type(function).__call__))


def _is_signal_handler(frame: Any, caller: Any) -> bool:
    """A handler may have uninstalled itself, but it was given the frame that it has interrupted.
    Only one that has deleted an argument is known by its code, because decorators share theirs."""
    code = frame.f_code
    has_arguments = all(name in frame.f_locals for name in code.co_varnames[:code.co_argcount])
    if not has_arguments and _is_installed_handler(code):
        return True
    values = [each for value in frame.f_locals.values()
              for each in (value if type(value) is tuple else [value])]
    return any(each is caller for each in values) and any(
        type(each) is int and 0 < each < signal.NSIG for each in values)


def reason(error: Exception) -> str:
    return (str(error).strip() or repr(error)).splitlines()[0]


def say(line: str) -> None:
    """The disk may be full, or the pipe closed. If the line then stayed in the buffer of standard
    error, Python would exit with status 120."""
    text = f"parajoule: {line}\n"
    with tolerated:
        if sys.stderr is sys.__stderr__ and sys.stderr is not None:
            os.write(sys.stderr.fileno(), text.encode(sys.stderr.encoding, "backslashreplace"))
        else:
            sys.stderr.write(text)
