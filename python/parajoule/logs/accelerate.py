"""Energy in what a program logs through Accelerate.

    model, optimizer, loader = accelerator.prepare(model, optimizer, loader)
    log_energy(accelerator, carbon=380)
"""

from __future__ import annotations

import json
import pathlib
import weakref
from typing import Any, Callable

import torch

from parajoule.logs.batches import count
from parajoule.logs.guard import guarded, warn
from parajoule.logs.log import EnergyLog
from parajoule.logs.wrapping import log_with, wrap

__all__ = ["log_energy"]

_FILE = "parajoule_energy.json"  # in the folder of a state
_batches: weakref.WeakKeyDictionary[Any, tuple[int, int]] = weakref.WeakKeyDictionary()


def log_energy(accelerator: Any, carbon: float | None = None, pue: float = 1.0) -> EnergyLog:
    """From now on, `accelerator.log()` adds the energy, and `save_state()` and `load_state()` keep
    its total. The arguments are those of EnergyLog. Call it on every rank."""
    log = EnergyLog(carbon, pue)
    if not hasattr(accelerator, "_parajoule_logging"):
        accelerator._parajoule_logging = _Logging(accelerator, log)
    else:  # as when a notebook's cell runs again
        accelerator._parajoule_logging.log.close()
        accelerator._parajoule_logging.log = log
    return log


@torch.compiler.disable
def _note_batch(model: torch.nn.Module, values: tuple[Any, ...], named: dict[str, Any]) -> None:
    """A function, unlike a bound method, lets the model be pickled and copied."""
    if torch.is_grad_enabled() and model.training:
        with guarded("counting samples"):
            _batches[model] = count(named if "input_ids" in named else [values, named])


class _Logging:
    def __init__(self, accelerator: Any, log: EnergyLog) -> None:
        self.log, self._accelerator = log, accelerator
        self._step: int | None = None  # of the last log
        self._saves = 0
        self._model = next(iter(accelerator._models), None)
        if self._model is None:
            warn("the logs have no joules per sample: call log_energy after accelerator.prepare")
        else:
            with guarded("counting samples"):
                self._model.register_forward_pre_hook(_note_batch, with_kwargs=True)
        wrap(accelerator, "backward", self._backward)
        wrap(accelerator, "log", self._add_energy)
        wrap(accelerator, "save_state", self._save_state)
        wrap(accelerator, "end_training", self._end_training)
        accelerator.register_load_state_pre_hook(self._load_state)

    def _backward(self, backward: Callable[..., Any], *values: Any, **named: Any) -> Any:
        """A batch counts once, however often the model saw it."""
        result = backward(*values, **named)
        if self._model is not None and self._model in _batches:
            samples, tokens = _batches.pop(self._model)
            config = getattr(self._accelerator, "parallelism_config", None)
            self.log.step(samples / getattr(config, "non_data_parallel_size", 1),
                          tokens / getattr(config, "tp_size", 1))
        return result

    def _add_energy(self, log: Callable[..., Any], values: dict[str, Any], step: int | None = None,
                    *more: Any, **named: Any) -> Any:
        self._step = step
        return log_with(lambda both: log(both, step, *more, **named), values, self.log.metrics())

    def _save_state(self, save: Callable[..., str], *values: Any, **named: Any) -> str:
        folder = save(*values, **named)
        self._saves += 1
        with guarded("saving the energy"):
            state = self.log.state_dict(self._saves)
            if state:
                pathlib.Path(folder, _FILE).write_text(json.dumps(state))
        return folder

    def _load_state(self, _models: Any, folder: str) -> None:
        with guarded("reading the energy of the checkpoint"):
            file = pathlib.Path(folder, _FILE)
            self.log.load_state_dict(json.loads(file.read_text()) if file.exists() else {})

    def _end_training(self, end: Callable[[], None]) -> None:
        totals = self.log.finish()
        for tracker in self._accelerator.trackers if totals else ():
            with guarded(f"logging the energy with {type(tracker).__name__}"):
                tracker.log(totals, step=self._step)
        end()
