"""Parajoule's training methods for Lightning's Trainer.

    trainer = Trainer(strategy="ddp", callbacks=[MethodCallback(name, **options)])
"""

from __future__ import annotations

import contextlib
import functools
from typing import Any, Callable

from parajoule._lightning import Callback
from parajoule.torch.managed import ManagedMethod, Methods, has_groups

__all__ = ["MethodCallback"]

_KEY = "parajoule"  # in a checkpoint
_SUPPORTED = {"DDPStrategy", "SingleDeviceStrategy"}
_EXCEPT = {"DeepSpeedStrategy", "XLAStrategy", "SingleDeviceXLAStrategy"}  # their subclasses


class MethodCallback(Callback):
    """Makes the Trainer train with the method `name`. Each optimizer gets its own `Method`.
    Validation and checkpoints use the weights of `Method.averaged`, and `fit(ckpt_path=...)` also
    restores the method's state.

    Args:
        name, **options: The method and its keyword arguments, as for `Method`.
    """

    def __init__(self, name: str, **options: Any) -> None:
        self._name, self._options = name, options
        self._methods: Methods | None = None
        self._validation = contextlib.ExitStack()
        self._resumes = False
        self._saved: list[Any] | None = None  # on its way into a checkpoint, or out of one

    def setup(self, trainer: Any, pl_module: Any, stage: str) -> None:
        self._resumes, self._saved = False, None
        kinds = [kind.__name__ for kind in type(trainer.strategy).__mro__]
        supported = _SUPPORTED | ({"ModelParallelStrategy"} if has_groups(self._options) else set())
        if stage == "fit" and (supported.isdisjoint(kinds) or _EXCEPT.intersection(kinds)):
            raise ValueError(f"{kinds[0]} is not supported: {self._name} needs the whole model and "
                             'its own gradients on each rank; use strategy="ddp", or '
                             "ModelParallelStrategy within groups of group_size ranks")

    def on_load_checkpoint(self, trainer: Any, pl_module: Any, checkpoint: dict[str, Any]) -> None:
        if trainer.state.fn == "fit":
            self._resumes = True
            self._saved = checkpoint.get(_KEY) if trainer.is_global_zero else None

    def on_train_start(self, trainer: Any, pl_module: Any) -> None:
        """The first hook after Lightning has loaded the optimizers."""
        plugin = trainer.precision_plugin
        pairs = [(trainer.strategy.model, optimizer) for optimizer in trainer.optimizers]
        self._methods = methods = Methods(
            self._name, pairs, {"scaler": getattr(plugin, "scaler", None), **self._options})
        if self._resumes:
            methods.load(lambda: self._saved, f"the key {_KEY!r}")
        self._resumes, self._saved = False, None
        methods.patch(plugin, "optimizer_step", functools.partial(_step, methods, plugin))
        methods.patch(plugin, "clip_gradients", functools.partial(_clip, methods, plugin))
        methods.patch(trainer.strategy, "pre_backward", functools.partial(_backward, methods))
        methods.patch(trainer, "save_checkpoint", functools.partial(self._save, methods))
        loop = trainer.fit_loop.epoch_loop
        if hasattr(loop, "_broadcast_sigterm_tensor"):
            methods.patch(loop, "_broadcast_sigterm_tensor", functools.partial(_signal, methods))

    def _save(self, methods: Methods, save: Callable[..., None], filepath: Any,
              weights_only: bool | None = None, *more: Any, **named: Any) -> None:
        """Lightning takes the weights before it calls a hook. All ranks come here."""
        self._saved = None if weights_only else methods.checkpoint()
        try:
            with methods.averaged():
                save(filepath, weights_only, *more, **named)
        finally:
            self._saved = None

    def on_save_checkpoint(self, trainer: Any, pl_module: Any, checkpoint: dict[str, Any]) -> None:
        if self._saved is not None:
            checkpoint[_KEY] = self._saved

    def on_validation_start(self, trainer: Any, pl_module: Any) -> None:
        if self._methods is not None:
            self._validation.enter_context(self._methods.averaged())

    def on_validation_end(self, trainer: Any, pl_module: Any) -> None:
        self._validation.close()

    def on_train_end(self, trainer: Any, pl_module: Any) -> None:
        if self._methods is not None:
            self._methods.finish()
        self._methods = None

    def on_exception(self, trainer: Any, pl_module: Any, exception: BaseException) -> None:
        self._validation.close()
        if self._methods is not None:
            self._methods.release()
            for method in self._methods.each:  # for OnExceptionCheckpoint, which comes next
                method.salvage()
        self._methods = None


def _method_of(methods: Methods, optimizer: Any) -> ManagedMethod:
    for method in methods.each:
        if method.optimizer.param_groups is optimizer.param_groups:  # also of a LightningOptimizer
            return method
    raise RuntimeError(f"the {type(optimizer).__name__} was made after training began, so the "
                       "method does not know it; return it from configure_optimizers()")


def _step(methods: Methods, plugin: Any, _original: Any, optimizer: Any, model: Any,
          closure: Callable[[], Any]) -> Any:
    """In place of the precision plugin's step, whose scaler would skip steps on single ranks."""
    method = _method_of(methods, optimizer)
    # The hooks on_before_optimizer_step and configure_gradient_clipping.
    hooks = functools.partial(plugin._after_closure, model, optimizer)
    if method.on_server:
        result = closure()
        hooks()
    elif model.automatic_optimization:  # one backward pass, which the all-reduce can overlap
        method.defer(hooks)
        return method.step(closure)
    else:
        result = closure()
        method.defer(hooks)
    method.step()
    return result


def _clip(methods: Methods, plugin: Any, clip: Callable[..., None], optimizer: Any,
          clip_val: float = 0.0, gradient_clip_algorithm: Any = "norm") -> None:
    if clip_val <= 0:
        return
    method = _method_of(methods, optimizer)
    call = functools.partial(clip, optimizer, clip_val, gradient_clip_algorithm)
    if gradient_clip_algorithm == "norm":
        method.clip_norm(list(plugin.main_params(optimizer)), clip_val, 2, call)
    else:
        method.defer(call)


def _signal(methods: Methods, broadcast: Callable[[], None]) -> None:
    """Rank 0 tells the others of a SIGTERM only when they wait for it anyway."""
    if not all(method.next_step_is_local for method in methods.each):
        broadcast()


def _backward(methods: Methods, pre_backward: Callable[..., None], closure_loss: Any) -> None:
    methods.add_loss(closure_loss)
    pre_backward(closure_loss)
