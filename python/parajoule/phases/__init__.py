"""The phases of a PyTorch training that knows nothing of it, for `parajoule measure --torch`.

`sitecustomize.py` brings this package, as `parajoule_phases`, into the program that is measured.
Once that has imported PyTorch, the phases of its training are told.
"""

from __future__ import annotations

import os
import sys
import time
from types import ModuleType
from typing import Any

_awaited = {"torch", "torch._dynamo.trace_rules", "torch._dynamo.skipfiles",
            "torch._dynamo.callback", "torch._dynamo.convert_frame",
            "torch._dynamo.eval_frame", "torch.distributed.pipelining.stage",
            "parajoule.torch.method", "transformers.trainer_callback",
            "lightning.pytorch.trainer.connectors.logger_connector.logger_connector",
            "pytorch_lightning.trainer.connectors.logger_connector.logger_connector"}
import_seconds: dict[str, float] = {}  # of those modules


def begin() -> None:
    """Under a `measure` within another one, the hooks of both call this."""
    if _Finder not in sys.meta_path:
        sys.meta_path.insert(0, _Finder)  # type: ignore[arg-type]


def _attach(module: ModuleType) -> None:
    """A program may outlive `measure`, which removes these files. It then runs unrecorded."""
    try:
        from .guard import Guard, say
    except (ImportError, OSError):
        return

    def report(error: Exception) -> None:
        if os.path.exists(__file__):
            say(f"the phases of this training are not recorded: {error!r}")

    with Guard(report):
        from . import marks
        marks.ATTACH[module.__name__](module)


class _Finder:
    """Sees these modules come, each once, and looks at them before anybody else does."""

    @classmethod
    def find_spec(cls, name: str, path: Any = None, target: Any = None) -> Any:
        if name not in _awaited:
            return None
        _awaited.discard(name)  # another finder may ask all finders, too
        try:
            for finder in sys.meta_path:
                find = getattr(finder, "find_spec", None)
                spec = None if finder is cls or find is None else find(name, path, target)
                if spec is not None:
                    return _seen(spec)
            return None
        finally:
            _awaited.add(name)  # libraries look whether a module exists before they import it


def _seen(spec: Any) -> Any:
    loader = spec.loader
    if not hasattr(loader, "exec_module"):
        return spec
    run = loader.exec_module

    def exec_module(module: ModuleType) -> None:
        del loader.exec_module  # that of its class is back
        begin = time.monotonic()
        run(module)
        import_seconds[module.__name__] = time.monotonic() - begin
        if module.__name__ in _awaited:
            _awaited.discard(module.__name__)
            _attach(module)

    loader.exec_module = exec_module
    return spec
