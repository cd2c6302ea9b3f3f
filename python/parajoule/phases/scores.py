"""The validation metrics that Transformers and Lightning have computed, as scores of the record.

Each framework passes them to one function at the end of an evaluation, which is wrapped in its
class. So the program gets no callback, and nothing is computed or exchanged for us. Both have
the metrics on their first rank, and only that one writes them.
"""

from __future__ import annotations

import functools
import os
from time import monotonic
from types import ModuleType
from typing import Any, Callable

from .guard import Guard, reason, say, tolerated
from .output import Output

LONGEST_NAME = 1000  # bytes, as in the library
NO_ROOM = "W some scores are missing, because `measure` did not read them in time\n"
# Transformers reports the speed of an evaluation among its metrics.
SPEEDS = ("_runtime", "_per_second", "_model_preparation_time", "_jit_compilation_time")

_guard = Guard(lambda error: say(f"the validation scores are not recorded: {reason(error)}"))
_output: Output | None = None  # Scores may come before the training, or without any.


def _close() -> None:
    global _output
    if _output is not None:
        _output.close()
    _output = None


os.register_at_fork(after_in_child=_close)


def _write(metrics: dict[str, Any]) -> None:
    global _output
    now, lines = monotonic(), ""
    for name, value in metrics.items():
        with tolerated:  # A metric may be a text or a table.
            number = float(value.item() if hasattr(value, "item") else value)
            encoded = "".join(f"%{byte:02X}" for byte in name.encode()[:LONGEST_NAME])
            lines += f"V {now:.6f} 0 {number!r} {encoded}\n"
    if lines:
        _output = _output or Output(os.environ["PARAJOULE_REGIONS"])
        _output.write(lines if _output.has_room(len(lines)) else NO_ROOM)


def _call_after(kind: Any, name: str, observe: Callable[..., None]) -> None:
    """Has `observe` called with the arguments of a method, when that has returned."""
    inner = getattr(kind, name)

    @functools.wraps(inner)
    def method(*arguments: Any, **named: Any) -> Any:
        result = inner(*arguments, **named)
        _guard.call(functools.partial(observe, *arguments, **named))
        return result

    setattr(kind, name, method)


def _transformers_evaluated(_handler: Any, args: Any, state: Any, control: Any, metrics: Any,
                            **_: Any) -> None:
    """Another prefix than `eval_` is that of a test set or the training set."""
    if state.is_world_process_zero:
        _write({name: value for name, value in (metrics or {}).items()
                if name.startswith("eval_") and not name.endswith(SPEEDS)})


def _lightning_evaluated(connector: Any, metrics: Any) -> None:
    """A trainer is not `validating` in its sanity check or a test. A program logs `step` to set
    the axis of its loggers."""
    if connector.trainer.validating and connector.trainer.is_global_zero:
        _write({name: value for name, value in metrics.items() if name not in ("step", "epoch")})


def attach_transformers(module: ModuleType) -> None:
    with _guard:
        _call_after(module.CallbackHandler, "on_evaluate", _transformers_evaluated)


def attach_lightning(module: ModuleType) -> None:
    with _guard:
        _call_after(module._LoggerConnector, "log_eval_end_metrics", _lightning_evaluated)
