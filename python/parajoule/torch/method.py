"""The class that programs use."""

from __future__ import annotations

import contextlib
import weakref
from typing import Any, Callable, Iterator

import torch

from parajoule.torch import checkpoint, library, shards, state
from parajoule.torch.across import group_of
from parajoule.torch.bypass import Bypass
from parajoule.torch.checks import Checks
from parajoule.torch.ddp import Wrappers
from parajoule.torch.epochs import Epochs
from parajoule.torch.meetings import Meetings
from parajoule.torch.ranks import Ranks
from parajoule.torch.rates import Rates
from parajoule.torch.reducer import Reducer
from parajoule.torch.result import Result
from parajoule.torch.sampler import Sampler
from parajoule.torch.samples import Samples
from parajoule.torch.start import Wanted, agreed, announce, begin_alike
from parajoule.torch.telling import hint_guard, tell
from parajoule.torch.training import Training
from parajoule.torch.unfinished import Unfinished
from parajoule.torch.waits import Waits


class Method:
    """Trains a model on all ranks of `torch.distributed` with one of Parajoule's methods.

    All ranks create it together, with the same arguments, and begin with the weights of rank 0.

    Args:
        name: The method's name. `python3 -m parajoule.torch` lists them.
        model: The model, on its final device. It may be compiled, or wrapped by DDP or PyTorch's
            `replicate()`.
        optimizer: An optimizer, or a list of optimizers that step together, such as Muon and AdamW.
            Only their parameters are trained.
        sampler: The `Sampler` of the training data. When gradients are all-reduced, each rank's
            gradient is then weighted by its number of samples. The sampler's position is saved with
            the method's state.
        scaler: The `GradScaler` that scales the loss. `step()` calls its `step` and `update`.
        passes: For gradient accumulation, the number of backward passes per step, whether you run
            them before `step()` or in its closure. Gradients are all-reduced only in the last pass.
        steps_per_epoch: The length of an epoch, such as `len(loader)`, for the methods that depend
            on the epoch (docs/pytorch.md). You must then give the loss to `step()`.
        epochs: The number of epochs, for the methods that depend on the epoch. If you give it, also
            give `steps_per_epoch`.
        shared_memory: If False, ranks on the same machine communicate through `torch.distributed`
            instead of shared memory.
        ranks_per_node: Treats this many consecutive ranks as a node, so that you can try several
            nodes on one machine.
        across: Divides the ranks into groups. A group trains synchronously, and the method treats it
            as one rank. Give the `DeviceMesh` dimension, or the process group, that holds one rank
            of each group.
        group_size: An alternative to `across`, which forms groups of this many consecutive ranks.
            If the method has its own option `group_size`, this argument sets that option instead.
        **options: The method's options, such as `period=8`. `parajoule methods NAME` lists them.
    """

    def __init__(self, name: str, model: torch.nn.Module, optimizer: Any, *,
                 sampler: Sampler | None = None, scaler: Any = None,
                 passes: int = 1, steps_per_epoch: int | None = None,
                 epochs: int | None = None, shared_memory: bool = True,
                 ranks_per_node: int | None = None, across: Any = None,
                 group_size: int | None = None, **options: Any) -> None:
        if group_size is not None and library.has_option(name, "group_size"):
            options["group_size"], group_size = group_size, None
        self._epochs = Epochs(steps_per_epoch, epochs)
        self._wrappers = Wrappers(model)
        self._group = group = group_of(across, group_size)
        # Several process groups are refused below.
        self._ranks = Ranks(*self._wrappers.groups[:1]) if group is None else group.peers
        if isinstance(model, torch.nn.Module):
            shards.reshard(shards.fsdp_modules(model))
        wanted = Wanted(name, options, self._epochs, sampler, scaler, passes, shared_memory,
                        ranks_per_node, self._wrappers, group)
        start = agreed(self._ranks, wanted, model, optimizer)
        begin_alike(self._ranks, start.model, self._wrappers.broadcast_buffers)
        if group is None:
            self._wrappers.switch_off(weakref.WeakMethod(self._join))
        else:
            self._wrappers.keep_within(group.ranks, group.process_group)
            group.note_copies(start.model)
        given, optimizer = optimizer, start.optimizer
        traits = library.traits(start.setup)
        # `measure --torch` records it.
        self._name_and_options = ", ".join(filter(None, (name, library.options(start.setup))))
        self._samples = Samples(self._ranks, sampler, group)
        obstacle = (f"{name}, whose ranks wait for each other" if not traits.own_pace
                    else "steps_per_epoch" if steps_per_epoch is not None else "")
        self._balancing = None if sampler is None else sampler._balance(self._ranks.all, optimizer,
                                                                        obstacle)
        in_step = ("steps_per_epoch" if steps_per_epoch is not None
                   else "a Sampler" if sampler is not None and self._balancing is None else "")
        self._meetings = Meetings(self._ranks.all, bool(traits.own_pace), in_step, self._balancing)
        self._training = Training(self._ranks, start, scaler, passes)
        if self._balancing is not None:
            self._balancing.serve_with(self._training.enter)
        hint_guard("announcing the method").call(announce, start, self._training.running)
        self._checks = Checks(self._ranks, self._training, optimizer, self._wrappers,
                              self._balancing is not None)
        self._result = Result(self._ranks, self._training, optimizer, self._checks)
        self._rates = Rates(name, self._ranks, self._training, optimizer, options)
        self._samples.watch(start.model, optimizer, passes)
        self._reducer = (Reducer(self._ranks, self._training, self._samples, self._wrappers,
                                 self._checks.buffers, self._meetings, passes)
                         if traits.gradients_only and group is None else None)
        self._bypass = Bypass(start.model, given, self._training.updates,
                              has_means=self._reducer is not None or self._ranks.count == 1)
        others = {"optimizer": optimizer, "scaler": scaler, "sampler": sampler,
                  "server": self._training.background.server}
        self._parts = state.Parts(name, self._ranks.all, self._meetings, self._epochs,
                                  self._training,
                                  {what: each for what, each in others.items() if each is not None},
                                  library.changed_options(start.setup))
        self._unfinished = Unfinished(self, name, self._training, optimizer, self._ranks)
        self._waits = Waits(name, self._ranks, () if group is None else group.ranks)
        if traits.gradients_only:  # Such a method has no local steps.
            self._waits.stop()

    @property
    def next_step_is_local(self) -> bool:
        """True if this rank will not wait for any other rank in the next step. If the ranks form
        groups, True means that it will not wait for any other group. The answer is the same on all
        ranks."""
        return self._training.running.next_is_local()

    def step(self, closure: Callable[[], Any] | None = None, *, samples: int | None = None,
             loss: Any = None) -> Any:
        """Takes one step, in place of `optimizer.step()`. Returns `loss` if you give it, and
        otherwise what the closure returns.

        Args:
            closure: A function that computes the gradients and returns the loss. Without it, call
                `backward()` before the step.
            samples: The size of this rank's batch, by which its gradient is weighted; 0 if it has
                no batch. If the ranks' batch sizes differ and you use no `Sampler`, give `samples`
                in every step.
            loss: The batch's mean loss. It is required if you have set `steps_per_epoch`, unless
                the closure returns the loss.
        """
        if closure is not None and not callable(closure):
            raise TypeError(f"closure is a {type(closure).__name__}, not a function; give a loss "
                            "or a count by name: method.step(loss=loss, samples=len(x))")
        is_local, traits = self.next_step_is_local, self._training.traits
        self._waits.before_step(is_local)
        self._training.settle()
        self._bypass.look()
        if self._training.replica.model.device.type != "cpu":
            self._ranks.look()
        if self._reducer is not None:
            self._reducer.meet(skips=samples == 0, has_closure=closure is not None)
        progress = library.Progress(step=self._meetings.steps,
                                    learning_rate=self._rates.of_step(self._meetings.steps))
        closure = self._samples.fill(progress, samples, self._waits.around(closure), bool(
            traits.counts_samples and not traits.own_gradients and not is_local))
        self._epochs.fill(progress, self._ranks)
        found = (self._reducer or self._training).step(progress, None if samples == 0 else closure)
        self._rates.after_step(progress)
        self._checks.after_step(progress.samples, is_local)
        loss = found if loss is None else loss
        self._epochs.add(loss, progress.samples)
        self._meetings.steps += 1
        self._meetings.stepped = True
        self._unfinished.steps += 1
        if self._balancing is not None:
            self._balancing.after_step()
        if self._group is not None and self._ranks.all.rank == 0 and self._ranks.hold_device():
            tell("the exchange does not overlap the next steps, because two NCCL communicators at "
                 "once can deadlock; set NCCL_LAUNCH_ORDER_IMPLICIT=1, with NCCL 2.26 or later")
        self._waits.after_step()
        return loss

    @contextlib.contextmanager
    def no_sync(self) -> Iterator[None]:
        """A context manager in which backward passes all-reduce nothing, as in DDP's `no_sync()`.
        Each rank keeps its own gradients until they are all-reduced, either by the next backward
        pass outside the context or by `step()`."""
        gradients = self._training.gradients
        before, gradients.no_sync = gradients.no_sync, True
        try:
            yield
        finally:
            gradients.no_sync = before

    def take_over(self) -> None:
        """From now on, `optimizer.step()` runs `method.step()`. Use this with a framework that
        calls `optimizer.step()` itself."""
        training = self._training
        training.updates.take_over.begin(self.step, lambda: training.gradients.fresh)

    def _join(self) -> None:
        """The end of `with ddp.join():`."""
        self._meetings.join()

    def finish(self) -> None:
        """Ends the training. All ranks call it, and then have the same, final weights."""
        self._waits.stop()
        self._training.settle()
        self._training.enter()
        self._meetings.meet("finish()")
        self._result.finish()
        self._unfinished.finish()
        self._stop_reducer()
        if self._balancing is not None:
            self._balancing.stop()
        self._bypass.stop()
        self._samples.stop()
        self._wrappers.switch_on()
        self._ranks.close()
        if self._group is not None:
            self._group.close()

    def _stop_reducer(self) -> None:
        if self._reducer is not None:
            self._reducer.stop()

    @contextlib.contextmanager
    def averaged(self) -> Iterator[None]:
        """A context manager in which the model has the weights that you should evaluate, such as
        the mean of all ranks' weights. All ranks enter it together."""
        training = self._training
        self._waits.pause()
        training.settle()
        training.enter()
        self._meetings.meet("averaged()")
        with self._result.shown():
            training.barred = "the model has the weights to evaluate; leave averaged() to train"
            self._unfinished.evaluates = True
            try:
                yield
            finally:
                training.barred = ""
                self._unfinished.end_evaluation(training.replica.model.module)

    def clip(self, norm: float | None) -> None:
        """Clips every gradient that is applied from now on, in place of `clip_grad_norm_`.

        Args:
            norm: The largest 2-norm, or None to stop clipping.
        """
        if norm is not None and not float(norm) > 0:
            raise ValueError(f"norm is {norm!r}; it must be above 0")
        traits = self._training.traits
        if norm is not None and traits.servers_update and traits.servers > 1:
            raise ValueError("each of several servers has only a part of the gradient; use one "
                             "server, or clip each rank's gradient before method.step()")
        self._training.updates.longest = norm

    def before_update(self, function: Callable[[], Any]) -> None:
        """Lets you read or change the gradient before each update from now on.

        Args:
            function: It is called without arguments. At that time, each parameter's `grad` is the
                gradient that will be applied, not yet clipped by `clip()`. So the function can, for
                example, log the gradient's norm.
        """
        if not callable(function):
            raise TypeError(f"function is a {type(function).__name__}; give the function itself, "
                            "not its result")
        if self._training.traits.servers_update:
            raise ValueError("a server updates the weights, in a thread of its own; change each "
                             "rank's gradient before method.step(), or use method.clip()")
        self._training.updates.before.append(function)

    def state_dict(self) -> dict[str, Any]:
        """Returns this rank's weights and training state. Each rank calls it and saves its own."""
        self._unfinished.kept = self._unfinished.steps
        self._waits.pause()
        return checkpoint.keyed(self._parts, state.saved(self._parts))

    def load_state_dict(self, saved: dict[str, Any] | None) -> None:
        """Resumes a training. All ranks call it.

        Args:
            saved: This rank's `state_dict()`, or a `checkpoint()`. If rank 0 gives a checkpoint,
                the others may give None.
        """
        checkpoint.load(self._parts, saved)
        if self._balancing is not None:
            self._balancing.resumed(self._meetings.steps)

    def checkpoint(self) -> dict[str, Any] | None:
        """Gathers the state of all ranks into one checkpoint, from which you can resume on any
        number of ranks. All ranks call it; rank 0 gets the checkpoint, and the others get None."""
        self._unfinished.kept = self._unfinished.steps
        return checkpoint.gathered(self._parts, self.averaged)
