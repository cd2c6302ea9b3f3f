"""Parajoule's training methods for a loop that uses Accelerate.

    model, optimizer, loader = accelerator.prepare(model, optimizer, loader)
    method = attach(accelerator, name, **options)
"""

from __future__ import annotations

import functools
from typing import Any, Callable

import torch

from parajoule.torch import folder, shards
from parajoule.torch.managed import ManagedMethod, Methods, has_groups, patch

__all__ = ["attach", "shard_within_groups"]

_ATTACHED = "_parajoule_attached"  # of an accelerator, until its methods finish
_UNSUPPORTED = ("DEEPSPEED", "FSDP", "MEGATRON_LM", "XLA")


def attach(accelerator: Any, name: str, **options: Any) -> Methods:
    """From now on, your loop trains with the method `name`. Call `attach` on all ranks.
    `save_state` and `save_model` then save the weights of `Method.averaged`, and `load_state` also
    restores the method's state.

    Args:
        accelerator: Your `Accelerator`, after it has prepared the model and the optimizer.
        name, **options: The method and its keyword arguments, as for `Method`.

    Returns:
        A `Methods` object. Evaluate within its `averaged()`, and call its `finish()` after the last
        step.
    """
    if hasattr(accelerator, _ATTACHED):
        raise ValueError("the accelerator has a method already; call its finish() first")
    methods = take_over(accelerator, (accelerator._models, accelerator._optimizers), name, options)
    setattr(accelerator, _ATTACHED, True)
    methods.undo.callback(delattr, accelerator, _ATTACHED)

    def save_state(save: Callable[..., str], *values: Any, **named: Any) -> str:
        saved = methods.checkpoint()
        with methods.averaged():
            path = save(*values, **named)
        folder.write(saved, path)
        return path

    def load_state(load: Callable[..., None], *values: Any, **named: Any) -> None:
        paths = []  # Accelerate may choose the folder itself
        with methods.own_weights():
            with accelerator.register_load_state_pre_hook(lambda _, path: paths.append(path)):
                load(*values, **named)
            methods.load_folder(paths[0])

    methods.patch(accelerator, "save_state", save_state)
    methods.patch(accelerator, "load_state", load_state)
    methods.patch(accelerator, "save_model", methods.call_averaged)
    methods.patch(accelerator, "end_training", methods.call_finished)
    return methods


def shard_within_groups(accelerator: Any) -> None:
    """Makes FSDP2 shard the model within each group of ranks, without all-reducing gradients
    between the groups. With FSDP2, you need this call to pass `group_size` to `attach`.

    Args:
        accelerator: Your `Accelerator`, before `prepare()`. Its `dp_replicate_size` is the number
            of groups, and must be above 1.
    """
    config = accelerator.parallelism_config
    if not accelerator.is_fsdp2 or config is None or config.dp_replicate_size < 2:
        raise ValueError("FSDP2 would shard the model over all ranks; give Accelerate fsdp_version 2 "
                         "and ParallelismConfig(dp_replicate_size=GROUPS, dp_shard_size=GROUP_SIZE)")

    def prepare(original: Callable[..., Any], *values: Any) -> Any:
        usual, within = type(config), [each for each in config.fsdp_dim_names if each != "dp_replicate"]
        config.__class__ = type(usual.__name__, (usual,), {"fsdp_dim_names": within})
        try:
            return original(*values)
        finally:  # the Trainer pickles it
            config.__class__ = usual

    patch(accelerator, "_prepare_fsdp2", prepare)


def check(accelerator: Any, name: str, options: dict[str, Any]) -> None:
    """Raises ValueError unless each rank, or each group, has the whole model and its gradients."""
    kind = accelerator.distributed_type.value
    if kind in _UNSUPPORTED and not (getattr(accelerator, "is_fsdp2", False) and has_groups(options)):
        raise ValueError(f"{kind} is not supported: {name} needs the whole model and its own "
                         "gradients on each rank; use Accelerate's default, DDP, or FSDP2 within "
                         "groups of group_size ranks")
    if getattr(accelerator, "has_lomo_optimizer", False):
        raise ValueError("LOMO updates the weights within the backward pass, by this rank's "
                         "gradient alone; use another optimizer")


def take_over(accelerator: Any, prepared: tuple[list[torch.nn.Module], list[Any]], name: str,
              options: dict[str, Any]) -> Methods:
    """The steps, the clipping and the loss scale of `accelerator`, for these models and optimizers."""
    check(accelerator, name, options)
    models, wrapped = prepared
    if not wrapped or not models:
        raise ValueError("the accelerator has no model or no optimizer; call accelerator.prepare() "
                         "with both first")
    wrappers = [_wrappers(optimizer) for optimizer in wrapped]
    scaler, optimizers = accelerator.scaler, [each[-1].optimizer for each in wrappers]
    methods = Methods(name, [(_model_of(models, each), each) for each in optimizers],
                      {"scaler": scaler, **options})
    if scaler is not None:
        for method, each in zip(methods.each, wrappers):
            _take_scaler(methods, method, each)
        methods.patch(accelerator, "unscale_gradients", _refuse_unscaling)

    def backward(original: Callable[..., None], loss: torch.Tensor, **named: Any) -> None:
        methods.add_loss(loss)
        original(loss, **named)

    methods.patch(accelerator, "backward", backward)
    for function, clip in (("clip_grad_norm_", _clip_norm), ("clip_grad_value_", _clip_value)):
        methods.patch(accelerator, function, functools.partial(clip, methods, accelerator))
    return methods


def _wrappers(optimizer: Any) -> list[Any]:
    """Accelerate's, from the outside in. An optimizer that is prepared twice has two."""
    found = []
    while type(optimizer).__name__ == "AcceleratedOptimizer":
        found.append(optimizer)
        optimizer = optimizer.optimizer
    return found


def _model_of(prepared: list[torch.nn.Module], optimizer: Any) -> torch.nn.Module:
    held = {id(p) for group in optimizer.param_groups for p in group["params"]}
    models = [model for model in prepared if not held.isdisjoint(map(id, model.parameters()))]
    if not models:
        raise ValueError(f"the {type(optimizer).__name__} holds no parameter of a prepared model; "
                         "give its model to accelerator.prepare() too")
    return models[0] if len(models) == 1 else torch.nn.ModuleList(models)


def _take_scaler(methods: Methods, method: ManagedMethod, wrappers: list[Any]) -> None:
    """A wrapper with a scaler would skip the method's step where its own rank has overflowed."""
    for wrapper in wrappers:
        methods.undo.callback(setattr, wrapper, "scaler", wrapper.scaler)
        wrapper.scaler = None
    if not method.like_ddp:  # schedulers step on all ranks, or their rates would differ
        return
    stepped: list[bool] = []
    hook = method.optimizer.register_step_post_hook(lambda *_: stepped.append(True))
    methods.undo.callback(hook.remove)

    def note() -> None:
        wrappers[0]._is_overflow = not stepped  # by which Accelerate holds the schedulers back
        stepped.clear()

    method.after_step = note


def _refuse_unscaling(*_: Any, **__: Any) -> None:
    raise RuntimeError("the method unscales the gradients within optimizer.step(); clip them with "
                       "accelerator.clip_grad_norm_() where accelerator.sync_gradients is true")


def _listed(parameters: Any) -> list[torch.Tensor]:
    return [parameters] if isinstance(parameters, torch.Tensor) else list(parameters)


def _clip_norm(methods: Methods, accelerator: Any, clip: Callable[..., Any], parameters: Any,
               max_norm: float, norm_type: float = 2) -> Any:
    """Returns the norm of this rank's gradient, in a tensor that the step overwrites with the norm
    of the gradient that it applies."""
    if not accelerator.sync_gradients:  # DDP has not averaged these either
        return clip(parameters, max_norm, norm_type)
    parameters = _listed(parameters)
    owners = [method for method in methods.each if method.own(parameters)]
    if len(owners) > 1:
        raise ValueError("the parameters to clip belong to several optimizers, whose gradients are "
                         "averaged in different steps; clip those of each optimizer separately")
    norm = _norm([shards.local(p.grad) for p in parameters if p.grad is not None], float(norm_type))
    if accelerator.scaler is not None:
        norm = norm / accelerator.scaler.scale(torch.ones_like(norm, dtype=torch.float32))
    for method in owners:
        method.clip_norm(parameters, max_norm, norm_type, lambda: norm.copy_(
            owners[0].clip_now(parameters, max_norm, float(norm_type))))
    return norm


def _norm(gradients: list[torch.Tensor], order: float) -> Any:
    gradients = [each for each in gradients if each.numel() > 0]
    if not gradients:
        return torch.zeros(())
    return torch.linalg.vector_norm(torch.stack(torch._foreach_norm(gradients, order)), order)


def _clip_value(methods: Methods, accelerator: Any, clip: Callable[..., None], parameters: Any,
                clip_value: float) -> None:
    if not accelerator.sync_gradients:
        clip(parameters, clip_value)
        return
    parameters = _listed(parameters)
    for method in methods.each:
        own = method.own(parameters)
        if own:
            method.defer(functools.partial(torch.nn.utils.clip_grad_value_, own, clip_value))
