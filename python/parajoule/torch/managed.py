"""Methods in a training loop that a framework runs: what the integrations have in common."""

from __future__ import annotations

import contextlib
import functools
import itertools
import math
import os
from typing import Any, Callable, Iterator, Sequence

import torch

from parajoule.torch import checkpoint, folder
from parajoule.torch.method import Method
from parajoule.torch.ranks import throw_first
from parajoule.torch.telling import warn


class ManagedMethod(Method):
    """A Method whose step the framework calls through `optimizer.step()`.

    Frameworks clip before the step, where DDP has averaged the gradients and a method has not. So
    such calls are deferred until the method applies a gradient.
    """

    def __init__(self, name: str, model: torch.nn.Module, optimizer: Any, **options: Any) -> None:
        super().__init__(name, model, optimizer, **options)
        self.optimizer, self.ranks, self.group = optimizer, self._ranks.all, self._group
        self.on_server = bool(self._training.traits.servers_update)
        self.like_ddp = bool(self._training.traits.gradients_only)  # all ranks update alike
        self.losses: list[torch.Tensor] = []  # since the last step; shared by a model's methods
        self.after_step: Callable[[], None] = lambda: None
        self._trained = self._training.replica.model.parameters
        self._deferred: list[Callable[[], Any]] = []
        self._norm: float | None = None  # to which a server clips
        self._stepped = False  # since these two were asked for
        self._updating = self._was_apart = False
        if callable(getattr(optimizer, "eval", None)) and not self.like_ddp:
            self.finish()
            raise ValueError(f"{type(optimizer).__name__}.eval() changes the weights, but {name} "
                             "evaluates a copy of them; use another optimizer")
        self.take_over()
        if not self.on_server:
            self.before_update(self._run_deferred)

    def step(self, closure: Callable[[], Any] | None = None, *, samples: int | None = None,
             loss: Any = None) -> Any:
        self._begin_step()
        if self.on_server:
            self.clip(self._norm)
        if loss is None and closure is None and self.losses:
            loss = torch.stack(self.losses).sum()
        loss = super().step(closure, samples=samples, loss=loss)
        self.losses.clear()
        self._stepped = True
        self.after_step()
        return loss

    @property
    def evaluates(self) -> bool:
        return self._unfinished.evaluates

    @property
    def needs_no_waiting(self) -> bool:
        """Whether the method has come to steps for which a rank need not wait for all others."""
        self._was_apart |= (not self._training.traits.counts_samples or self.next_step_is_local
                            or self._training.running.apart())
        return self._was_apart and not self.like_ddp

    def _begin_step(self) -> None:
        """The calls of the last step are kept until now, for updates that finish() makes."""
        if self._stepped:
            self._deferred, self._norm, self._stepped = [], None, False

    def defer(self, call: Callable[[], Any]) -> None:
        """Calls it in the next step, when `grad` is the gradient to be applied."""
        if self._updating:
            call()
            return
        if self.on_server:
            raise ValueError(f"{self._parts.name}: a server updates the weights, and can only clip "
                             "the 2-norm of all gradients; clip by that norm, or choose a method "
                             "without a server")
        self._begin_step()
        self._deferred.append(call)

    def _run_deferred(self) -> None:
        self._updating = True
        try:
            for call in self._deferred:
                call()
        finally:
            self._updating = False

    def clip_norm(self, parameters: Sequence[torch.Tensor], norm: float, order: float,
                  clip: Callable[[], Any]) -> None:
        """Defers `clip`, which limits their `order`-norm to `norm`; a server clips by itself."""
        trained = {id(p) for p in self._trained if p.requires_grad}
        if self.on_server and order == 2 and trained <= set(map(id, parameters)):
            self._begin_step()
            self._norm = None if math.isinf(norm) else norm
        else:
            self.defer(clip)

    def clip_now(self, parameters: Sequence[torch.Tensor], norm: float, order: float) -> Any:
        """As clip_grad_norm_, but over the whole group."""
        return self._training.updates.clip(parameters, norm, order)

    def own(self, parameters: Sequence[torch.Tensor]) -> list[torch.Tensor]:
        """Those of them that this method trains."""
        trained = set(map(id, self._trained))
        return [p for p in parameters if id(p) in trained]

    def release(self) -> None:
        """Gives the optimizer its step back and DDP its reducer, without waiting for anybody."""
        self._training.updates.take_over.end()
        self._stop_reducer()
        self._bypass.stop()
        self._waits.stop()
        self._wrappers.switch_on()

    def salvage(self) -> None:
        self._result.salvage()

    def checkpoint(self) -> dict[str, Any] | None:
        """Without frozen parameters, which are the framework's to save."""
        self._unfinished.kept = self._unfinished.steps
        return checkpoint.gathered(self._parts, self.averaged, frozen=False)

    def meet_to_load(self) -> None:
        checkpoint.meet_to_load(self._parts)

    def is_outdated(self, saved: Any) -> bool:
        return checkpoint.is_outdated(self._parts, saved)

    def resume(self, saved: Any, place: str) -> None:
        """The optimizer keeps its settings: the program may have changed the framework's."""
        settings = [dict(group) for group in self.optimizer.param_groups]
        try:
            self.load_state_dict(saved)
        except ValueError as error:
            raise ValueError(f"{error}; without {place}, the method starts anew from the "
                             "checkpoint's weights") from None
        for group, own in zip(self.optimizer.param_groups, settings):
            group.update(own)


class Methods:
    """The `Method` objects of a training, one for each of its optimizers. All ranks must call each
    of the functions below together."""

    def __init__(self, name: str, pairs: Sequence[tuple[torch.nn.Module, Any]],
                 options: dict[str, Any]) -> None:
        """`pairs`: each optimizer after its model."""
        self.each = [ManagedMethod(name, model, optimizer, **options) for model, optimizer in pairs]
        self.finished = False
        self._ranks = self.each[0].ranks
        self._needs_loss = options.get("steps_per_epoch") is not None
        self._losses: list[torch.Tensor] = []
        for method in self.each:
            method.losses = self._losses
        self._averaged: contextlib.ExitStack | None = None
        self.undo = contextlib.ExitStack()  # what was changed in the framework

    def patch(self, owner: Any, name: str, function: Callable[..., Any]) -> None:
        """As the function `patch`, until the methods finish."""
        if name in vars(owner):
            self.undo.callback(setattr, owner, name, vars(owner)[name])
        else:
            self.undo.callback(delattr, owner, name)
        patch(owner, name, function)

    def call_averaged(self, function: Callable[..., Any], *values: Any, **named: Any) -> Any:
        with self.averaged():
            return function(*values, **named)

    def call_finished(self, function: Callable[..., Any], *values: Any, **named: Any) -> Any:
        self.finish()
        return function(*values, **named)

    def add_loss(self, loss: torch.Tensor) -> None:
        """Of a backward pass, before it is scaled."""
        if self._needs_loss:
            self._losses.append(loss.detach().float().mean())

    @contextlib.contextmanager
    def averaged(self) -> Iterator[None]:
        """Works like `Method.averaged`, but may be nested, and does nothing after `finish`."""
        if self._averaged is not None or self.finished:
            yield
            return
        self._enter()
        try:
            yield
        finally:
            self._leave()

    def _enter(self) -> None:
        with contextlib.ExitStack() as stack:
            for method in self.each:
                stack.enter_context(method.averaged())
            self._averaged = stack.pop_all()

    def _leave(self) -> None:
        stack, self._averaged = self._averaged, None
        if stack is not None:
            stack.close()

    @contextlib.contextmanager
    def own_weights(self) -> Iterator[None]:
        """Suspends `averaged`: programs save within it, right after an evaluation."""
        was_averaged = self._averaged is not None
        self._leave()
        with torch.inference_mode(False):
            yield
        if was_averaged:
            self._enter()

    def checkpoint(self) -> list[Any] | None:
        """On rank 0, returns a list with each method's checkpoint, which leaves out frozen
        parameters. On other ranks, returns None."""
        with self.own_weights():
            found = [method.checkpoint() for method in self.each]
        return found if self._ranks.rank == 0 else None

    def load_state_dict(self, saved: list[Any] | None) -> None:
        """Resumes the training. Use it if you write your own checkpoint files instead of calling
        Accelerate's `save_state()`.

        Args:
            saved: What `checkpoint()` returned. Ranks other than 0 may give None.
        """
        wrong = saved is not None and (not isinstance(saved, list) or len(saved) != len(self.each))
        self.each[0].meet_to_load()
        throw_first(self._ranks.told(
            f"the state is not a checkpoint() of {len(self.each)} optimizers" if wrong else None))
        with self.own_weights():
            for method, own in zip(self.each, saved or itertools.repeat(None)):
                method.load_state_dict(own)

    def load(self, read: Callable[[], Any], place: str) -> None:
        """Resumes, after the framework has loaded its own checkpoint. Only rank 0 calls `read`,
        which returns what `checkpoint` did, or None. `place` is where that is stored."""
        self.each[0].meet_to_load()
        saved, why = None, None
        if self._ranks.rank == 0:
            try:
                saved = self._current(read(), place)
            except ValueError as error:
                why = str(error)
        why, resumes = self._ranks.told((why, saved is not None))[0]
        throw_first([why])
        if not resumes:
            return
        with self.own_weights():
            for method, own in zip(self.each, saved or itertools.repeat(None)):
                method.resume(own, place)

    def _current(self, saved: Any, place: str) -> list[Any] | None:
        """`saved`, if it belongs to what the framework has loaded."""
        if saved is None:
            empty = not any(getattr(method.optimizer, "state", True) for method in self.each)
            warn("the checkpoint has no state of the method, which starts anew from its weights"
                 + ("; the optimizer has no state either" if empty else ""))
            return None
        if not isinstance(saved, list) or not saved:
            raise ValueError(f"{place} is damaged: it has no list of the methods' checkpoints")
        if any(method.is_outdated(own) for method, own in zip(self.each, saved)):
            warn(f"the checkpoint's weights or optimizer were changed after {place} was saved, so "
                 "the method starts anew from them")
            return None
        if len(saved) != len(self.each):
            raise ValueError(f"the checkpoint is of {len(saved)} optimizers, but this run has "
                             f"{len(self.each)}")
        return saved

    def load_folder(self, path: str) -> None:
        self.load(functools.partial(folder.read, path), os.path.join(path, folder.FILE))

    def finish(self) -> None:
        """Ends the training, so that all ranks have the same weights. A second call does
        nothing."""
        if not self.finished:
            self._leave()
            for method in self.each:
                method.finish()
            self.release()

    def release(self) -> None:
        """Gives the framework its functions back. It waits for nobody, so it suits a failure."""
        self._leave()
        self.undo.close()
        for method in self.each:
            method.release()
        self.finished = True


def has_groups(options: dict[str, Any]) -> bool:
    """Whether these arguments of a Method ask for groups."""
    return options.get("across") is not None or options.get("group_size") is not None


def patch(owner: Any, name: str, function: Callable[..., Any]) -> None:
    """Replaces a method of this one object, where a framework has no hook. `function` is called
    instead, with the original before the arguments."""
    original = getattr(owner, name)

    @functools.wraps(original)
    def instead(*values: Any, **named: Any) -> Any:
        return function(original, *values, **named)

    setattr(owner, name, instead)
