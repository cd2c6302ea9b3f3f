"""Parajoule's training methods for the Trainer of Transformers.

    attach(trainer, name, **options)
    trainer.train()
"""

from __future__ import annotations

from typing import Any, Callable

from transformers import TrainerCallback

from parajoule.torch import accelerate, folder, managed, shards
from parajoule.torch.managed import Methods
from parajoule.torch.trainer_counts import keep_steps_local

__all__ = ["attach"]


def attach(trainer: Any, name: str, **options: Any) -> None:
    """From now on, `trainer.train()` trains with the method `name`. Evaluations and checkpoints use
    the weights of `Method.averaged`, and `resume_from_checkpoint` also restores the method's state.

    Args:
        trainer: A `Trainer` of Transformers or TRL.
        name, **options: The method and its keyword arguments, as for `Method`.
    """
    accelerate.check(trainer.accelerator, name, options)
    if any(isinstance(each, MethodCallback) for each in trainer.callback_handler.callbacks):
        raise ValueError("the trainer has a method already; make a new Trainer for another one")
    if getattr(trainer.accelerator, "is_fsdp2", False) and not shards.fsdp_modules(trainer.model):
        accelerate.shard_within_groups(trainer.accelerator)
    callback = MethodCallback(trainer, name, options)
    trainer.add_callback(callback)
    managed.patch(trainer, "train", callback.train)
    managed.patch(trainer, "_load_optimizer_and_scheduler", callback.note_checkpoint)


class MethodCallback(TrainerCallback):
    """The Trainer tells a callback neither what it resumes from, nor that it is about to evaluate
    or save, so some of its methods are wrapped too."""

    def __init__(self, trainer: Any, name: str, options: dict[str, Any]) -> None:
        self._trainer, self._name, self._options = trainer, name, options
        self._methods: Methods | None = None
        self._folder: str | None = None  # to resume from
        self._saved: list[Any] | None = None  # on its way into a checkpoint

    def train(self, train: Callable[..., Any], *values: Any, **named: Any) -> Any:
        try:
            return train(*values, **named)
        finally:
            self._folder = None
            self._release()

    def _release(self) -> None:
        if self._methods is not None:
            self._methods.release()
        self._methods = None

    def note_checkpoint(self, load: Callable[..., None], checkpoint: str | None) -> None:
        load(checkpoint)
        self._folder = checkpoint

    def on_train_begin(self, *_: Any, **__: Any) -> None:
        """The first hook after the Trainer has prepared and loaded the model and the optimizer."""
        trainer = self._trainer
        self._release()  # auto_find_batch_size begins again after a failure
        # Transformers 4 makes the accelerator forget the optimizer in a second train().
        optimizers = trainer.accelerator._optimizers or [trainer.optimizer]
        self._methods = methods = accelerate.take_over(
            trainer.accelerator, ([trainer.model_wrapped], optimizers), self._name, self._options)
        if self._folder is not None:
            methods.load_folder(self._folder)
        keep_steps_local(trainer, methods)
        methods.patch(trainer, "evaluate", methods.call_averaged)
        methods.patch(trainer, "predict", methods.call_averaged)
        methods.patch(trainer, "_save_checkpoint", self._save)
        methods.patch(trainer, "_save_optimizer_and_scheduler", self._write)
        methods.patch(trainer, "_load_best_model", methods.call_finished)

    def _save(self, save: Callable[..., None], *values: Any, **named: Any) -> None:
        """All ranks come here, but only one writes the model."""
        assert self._methods is not None, "the Trainer is patched only while there are methods"
        self._saved = None if self._trainer.args.save_only_model else self._methods.checkpoint()
        self._methods.call_averaged(save, *values, **named)

    def _write(self, save: Callable[..., None], output_dir: str) -> None:
        """Before the Trainer completes the checkpoint and deletes older ones."""
        save(output_dir)
        saved, self._saved = self._saved, None
        folder.write(saved, output_dir)

    def on_train_end(self, *_: Any, **__: Any) -> None:
        if self._methods is not None:
            self._methods.finish()
