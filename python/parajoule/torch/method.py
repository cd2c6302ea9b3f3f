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
from parajoule.torch.result import Result
from parajoule.torch.sampler import Sampler
from parajoule.torch.samples import Samples
from parajoule.torch.start import Wanted, agreed, announce, begin_alike
from parajoule.torch.telling import tell
from parajoule.torch.training import Training
from parajoule.torch.unfinished import Unfinished
from parajoule.torch.waits import Waits


class Method:
    """Trains a model on all ranks of torch.distributed by a method of Parajoule.

    All ranks make it together, with the same arguments, and begin with the weights of rank 0.
    `optimizer` may be a list of optimizers, which step together.
    `options` are those of the method: `parajoule methods NAME` lists them. Besides:

    across           groups of ranks train synchronously, under FSDP2, DDP or tensor parallelism, and
                     each counts as one rank of the method. This is the dimension of a DeviceMesh, or
                     the process group, that leads from group to group
    group_size       the same for groups of so many consecutive ranks, unless the method has an
                     option of this name
    sampler          the parajoule.torch.Sampler of the training data: ranks are weighted by their
                     samples, and state_dict has its state
    scaler           the torch.amp.GradScaler that scales the loss; `step` calls its step and update
    passes           backward passes in a closure
    steps_per_epoch  and `epochs`, for methods that go by epochs; `step` then needs the loss
    shared_memory    False: ranks of one machine use torch.distributed too
    ranks_per_node   simulates several nodes on one machine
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
        self._samples = Samples(self._ranks, sampler, group)
        in_step = ("steps_per_epoch" if steps_per_epoch is not None
                   else "a Sampler" if sampler is not None else "")
        self._meetings = Meetings(self._ranks.all, bool(traits.own_pace), in_step)
        self._training = Training(self._ranks, start, scaler, passes)
        announce(start, self._training.running)
        self._checks = Checks(self._ranks, self._training, optimizer, self._wrappers)
        self._result = Result(self._ranks, self._training, optimizer, self._checks)
        self._rates = Rates(name, self._ranks, self._training, optimizer)
        self._samples.watch(start.model, optimizer, passes)
        self._bypass = Bypass(start.model, given, self._training.updates)
        others = {"optimizer": optimizer, "scaler": scaler, "sampler": sampler,
                  "server": self._training.background.server}
        self._parts = state.Parts(name, self._ranks.all, self._meetings, self._epochs,
                                  self._training,
                                  {what: each for what, each in others.items() if each is not None},
                                  library.changed_options(start.setup))
        self._unfinished = Unfinished(self, name, self._training, optimizer, self._ranks)
        self._waits = Waits(name, self._ranks, () if group is None else group.ranks)

    @property
    def next_step_is_local(self) -> bool:
        """Whether the next step waits for no other rank, or with groups for no other group. The
        answer is the same on all ranks."""
        return self._training.running.next_is_local()

    def step(self, closure: Callable[[], Any] | None = None, *, samples: int | None = None,
             loss: Any = None) -> Any:
        """One step, in place of `optimizer.step()`. Returns the loss.

        The gradients are there; or `closure` computes them and returns the loss, and sums overlap
        its backward pass. `samples`: of this rank's batch, where batches differ; 0 if it has none.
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
        progress = library.Progress(step=self._meetings.steps,
                                    learning_rate=self._rates.of_step(self._meetings.steps))
        closure = self._samples.fill(progress, samples, self._waits.around(closure), bool(
            traits.counts_samples and not traits.own_gradients and not is_local))
        self._epochs.fill(progress, self._ranks)
        found = self._training.step(progress, None if samples == 0 else closure)
        self._rates.after_step(progress)
        self._checks.after_step(progress.samples, is_local)
        loss = found if loss is None else loss
        self._epochs.add(loss, progress.samples)
        self._meetings.steps += 1
        self._meetings.stepped = True
        self._unfinished.steps += 1
        if self._group is not None and self._ranks.all.rank == 0 and self._ranks.hold_device():
            tell("the exchange does not overlap the next steps, because two NCCL communicators at "
                 "once can deadlock; set NCCL_LAUNCH_ORDER_IMPLICIT=1, with NCCL 2.26 or later")
        self._waits.after_step()
        return loss

    def take_over(self) -> None:
        """From now on `optimizer.step()` is this method's step, for frameworks that call it."""
        training = self._training
        training.updates.take_over.begin(self.step, lambda: training.gradients.fresh)

    def _join(self) -> None:
        """The end of `with ddp.join():`."""
        self._meetings.join()

    def finish(self) -> None:
        """The end of training: the model then has the weights that the method has trained."""
        self._waits.stop()
        self._training.settle()
        self._training.enter()
        self._meetings.meet("finish()")
        self._result.finish()
        self._unfinished.finish()
        self._bypass.stop()
        self._samples.stop()
        self._wrappers.switch_on()
        self._ranks.close()
        if self._group is not None:
            self._group.close()

    @contextlib.contextmanager
    def averaged(self) -> Iterator[None]:
        """Within it the model has the weights that the method evaluates. All ranks enter it."""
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
                self._unfinished.evaluates = False

    def clip(self, norm: float | None) -> None:
        """From now on what is applied is scaled down to this norm, as by clip_grad_norm_. None
        ends that."""
        if norm is not None and not float(norm) > 0:
            raise ValueError(f"norm is {norm!r}; it must be above 0")
        traits = self._training.traits
        if norm is not None and traits.servers_update and traits.servers > 1:
            raise ValueError("each of several servers has only a part of the gradient; use one "
                             "server, or clip each rank's gradient before method.step()")
        self._training.updates.longest = norm

    def before_update(self, function: Callable[[], Any]) -> None:
        """`function` is called before each update, when `grad` is what will be applied."""
        if not callable(function):
            raise TypeError(f"function is a {type(function).__name__}; give the function itself, "
                            "not its result")
        if self._training.traits.servers_update:
            raise ValueError("a server updates the weights, in a thread of its own; change each "
                             "rank's gradient before method.step(), or use method.clip()")
        self._training.updates.before.append(function)

    def state_dict(self) -> dict[str, Any]:
        """All of this rank's training. Each rank has a state of its own and saves it."""
        self._unfinished.kept = self._unfinished.steps
        self._waits.pause()
        return checkpoint.keyed(self._parts, state.saved(self._parts))

    def load_state_dict(self, saved: dict[str, Any] | None) -> None:
        """Resumes. All ranks call it: each with its own `state_dict()`, or with a `checkpoint()`,
        which ranks other than 0 may leave None."""
        checkpoint.load(self._parts, saved)

    def checkpoint(self) -> dict[str, Any] | None:
        """The training of all ranks, for rank 0 to save; it resumes on any number of ranks. All
        ranks call it, and the others get None."""
        self._unfinished.kept = self._unfinished.steps
        return checkpoint.gathered(self._parts, self.averaged)
