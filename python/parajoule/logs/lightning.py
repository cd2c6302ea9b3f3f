"""Energy in the logs of Lightning's Trainer.

    trainer = Trainer(callbacks=[EnergyCallback(carbon=380)])
"""

from __future__ import annotations

import math
from typing import Any

from parajoule._lightning import Callback
from parajoule.logs.guard import guarded, warn
from parajoule.logs.loaders import Combined
from parajoule.logs.log import EnergyLog, check_factors
from parajoule.phases.counting import UNKNOWN

__all__ = ["EnergyCallback"]


class EnergyCallback(Callback):
    """Logs the energy of `fit` every `log_every_n_steps`. On rank 0, the callback's attribute
    `metrics` has the values that were logged last.

    Args:
        carbon, pue: The factors for emissions, as for `EnergyLog`.
    """

    def __init__(self, carbon: float | None = None, pue: float = 1.0) -> None:
        check_factors(carbon, pue)
        self.metrics: dict[str, float] = {}
        self._factors = carbon, pue
        self._log: EnergyLog | None = None  # during fit
        self._state: dict[str, Any] = {}  # from a checkpoint, or from the previous fit
        self._resumes = False
        self._share = 1.0  # of a batch, if several ranks see it
        self._counter = Combined()
        self._began_at = 0  # the index of the batch with which this step began

    def on_fit_start(self, trainer: Any, pl_module: Any) -> None:
        with guarded("starting the energy log"):
            self._share, resumes, self._resumes = math.nan, self._resumes, False
            self._counter = Combined()
            self._log = EnergyLog(*self._factors, trainer.default_root_dir)
            if resumes or trainer.global_step > 0:
                self._log.load_state_dict(self._state)
            sampler = getattr(trainer.strategy, "distributed_sampler_kwargs", None) or {}
            self._share = sampler.get("num_replicas", trainer.world_size) / trainer.world_size
            if not trainer.loggers and trainer.is_global_zero:
                warn("the Trainer has no logger, so the energy is only kept in checkpoints")

    def on_train_batch_start(self, trainer: Any, pl_module: Any, batch: Any, batch_idx: int) -> None:
        self._began_at = batch_idx

    def on_train_batch_end(self, trainer: Any, pl_module: Any, outputs: Any, batch: Any,
                           batch_idx: int) -> None:
        if self._log:
            counts: tuple[float, ...] = UNKNOWN
            # A step that takes several batches from its `dataloader_iter` shows only the last.
            if batch_idx <= self._began_at + 1:
                with guarded("counting samples"):
                    counts = self._counter.count(batch, trainer.train_dataloader, pl_module)
            self._log.step(*(count * self._share for count in counts))
            with guarded("logging the energy"):
                if (trainer._logger_connector.should_update_logs
                        and not trainer.fit_loop._should_accumulate()):
                    self._write(trainer, self._log.metrics(), 0)

    def on_train_end(self, trainer: Any, pl_module: Any) -> None:
        if self._log:
            guarded("logging the energy").call(self._write, trainer, self._log.finish(), -1)
        self._release()

    def on_fit_end(self, trainer: Any, pl_module: Any) -> None:
        if self._log:  # A fit that has no steps left calls no on_train_end.
            self._log.finish()
        self._release()

    def on_exception(self, trainer: Any, pl_module: Any, exception: BaseException) -> None:
        self._release()

    def _release(self) -> None:
        if self._log:
            self._log.close()
            self._state = self._log.state_dict()
        self._log = None

    def state_dict(self) -> dict[str, Any]:
        return self._log.state_dict() if self._log else self._state

    def on_load_checkpoint(self, trainer: Any, pl_module: Any, checkpoint: dict[str, Any]) -> None:
        """load_state_dict follows if the checkpoint has energy. Testing an older one keeps the total."""
        self._resumes = trainer.state.fn == "fit"
        if self._resumes:
            self._state = {}

    def load_state_dict(self, state_dict: dict[str, Any]) -> None:
        if self._resumes or not self._state:
            self._state = state_dict

    def _write(self, trainer: Any, metrics: dict[str, float], offset: int) -> None:
        """Lightning's own values have this step too; `global_step` counts every optimizer's."""
        self.metrics = metrics
        for logger in trainer.loggers if metrics else ():
            with guarded(f"logging the energy with {type(logger).__name__}"):
                step = max(trainer.fit_loop.epoch_loop._batches_that_stepped + offset, 0)
                logger.log_metrics(metrics, step=step)
