"""Energy in the logs of a program that uses Accelerate.

    accelerator = Accelerator(log_with="tensorboard", project_dir="logs")
    log_energy(accelerator, carbon=380)
"""

from __future__ import annotations

import functools
import json
import pathlib
from typing import Any, Callable, Iterator, Sequence

from accelerate.data_loader import DataLoaderDispatcher, DataLoaderShard

from parajoule.logs.guard import guarded, warn
from parajoule.logs.loaders import Waiting, total
from parajoule.logs.log import EnergyLog
from parajoule.logs.wrapping import Owner, wrap
from parajoule.phases.counting import UNKNOWN

__all__ = ["log_energy"]

_FILE = "parajoule_energy.json"  # in the folder of a state


def log_energy(accelerator: Any, carbon: float | None = None, pue: float = 1.0) -> EnergyLog:
    """From now on, `accelerator.log()` also logs the energy, and `save_state()` and `load_state()`
    save and restore the energy used so far. Call it on every rank. Returns the `EnergyLog` that it
    uses.

    Args:
        accelerator: Your `Accelerator`, before it loads a state.
        carbon, pue: The factors for emissions, as for `EnergyLog`.
    """
    log = EnergyLog(carbon, pue, accelerator.project_dir or ".")
    with guarded("starting the energy log"):
        if not hasattr(accelerator, "_parajoule_logging"):
            accelerator._parajoule_logging = _Logging(accelerator, log)
        else:  # as when a notebook's cell runs again
            accelerator._parajoule_logging.log.close()
            accelerator._parajoule_logging.log = log
        if accelerator.is_main_process and any(getattr(each, "state", None)
                                               for each in accelerator._optimizers):
            warn("the logged totals begin at zero; to continue them, call log_energy before load_state")
    return log


class _Batches:
    """The sizes of the batches that have had no backward pass yet. They are noted in the loaders,
    because a hook on the model would break torch.compile(fullgraph=True)."""

    def __init__(self) -> None:
        self.waiting = Waiting()
        self.accelerator: Callable[[], Any] = lambda: None  # the latest that logs its energy
        for kind in (DataLoaderShard, DataLoaderDispatcher):
            kind.__iter__ = self._noting(kind.__iter__)

    def _noting(self, iterate: Callable[[Any], Iterator[Any]]) -> Callable[[Any], Iterator[Any]]:
        @functools.wraps(iterate)
        def batches(loader: Any) -> Iterator[Any]:
            return self.waiting.noting(iterate(loader), loader, self._models)
        return batches

    def _models(self) -> Sequence[Any]:
        return getattr(self.accelerator(), "_models", ())


_batches = functools.lru_cache(maxsize=None)(_Batches)


class _Logging:
    def __init__(self, accelerator: Any, log: EnergyLog) -> None:
        self.log, self._accelerator = log, Owner(accelerator)
        self._step: int | None = None  # of the last log
        _batches().waiting.clear()
        _batches().accelerator = self._accelerator
        wrap(accelerator, "backward", self._backward)
        wrap(accelerator, "log", self._add_energy)
        wrap(accelerator, "save_state", self._save_state)
        wrap(accelerator, "end_training", self._end_training)
        accelerator.register_load_state_pre_hook(self._load_state)

    def _backward(self, backward: Callable[..., Any], *values: Any, **named: Any) -> Any:
        """A batch counts once, however many backward passes it has."""
        result = backward(*values, **named)
        batches = _batches().waiting.take()
        if batches:
            counts = guarded("counting samples").call(self._share_of, *total(batches))
            self.log.step(*counts or UNKNOWN)
        return result

    def _share_of(self, *counts: float) -> list[float]:
        config = getattr(self._accelerator(), "parallelism_config", None)
        sharing = getattr(config, "non_data_parallel_size", 1)  # ranks that load this batch
        return [count / sharing for count in counts]

    def _add_energy(self, log: Callable[..., None], values: dict[str, Any], step: int | None = None,
                    log_kwargs: dict[str, Any] | None = None) -> None:
        """Both go into one call, because each call without a step begins another one in W&B."""
        self._step, energy, log_kwargs = step, self.log.metrics(), log_kwargs or {}
        if not energy:
            log(values, step, log_kwargs)
            return
        for tracker in self._accelerator().trackers:
            for more in (energy, {}):
                with guarded(f"logging with {type(tracker).__name__}"):
                    tracker.log({**values, **more}, step=step, **log_kwargs.get(tracker.name, {}))
                    break

    def _save_state(self, save: Callable[..., str], *values: Any, **named: Any) -> str:
        folder = save(*values, **named)
        with guarded("saving the energy"):
            state = self.log.state_dict()
            if state:
                pathlib.Path(folder, _FILE).write_text(json.dumps(state))
        return folder

    def _load_state(self, _models: Any, folder: str) -> None:
        with guarded("reading the energy of the checkpoint"):
            file = pathlib.Path(folder, _FILE)
            self.log.load_state_dict(json.loads(file.read_text()) if file.exists() else {})

    def _end_training(self, end: Callable[..., Any], *values: Any, **named: Any) -> Any:
        totals = self.log.finish()
        for tracker in self._accelerator().trackers if totals else ():
            with guarded(f"logging with {type(tracker).__name__}"):
                tracker.log(totals, step=self._step)
        return end(*values, **named)
