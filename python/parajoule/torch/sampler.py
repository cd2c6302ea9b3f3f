"""Which samples a rank trains on, and how far it has come."""

from __future__ import annotations

import collections
import contextlib
import itertools
import operator
import random
import sys
import threading
import weakref
from typing import Any, Callable, Iterator, Sequence

import torch
from torch.utils.data import DataLoader

from parajoule.logs.store import compare_set
from parajoule.torch import loop_source
from parajoule.torch.load_balancing import LoadBalancing
from parajoule.torch.passes import Passes
from parajoule.torch.ranks import Ranks, place
from parajoule.torch.shares import Batch, Position, Shares
from parajoule.torch.store import asked, has_room, key
from parajoule.torch.telling import warn
from parajoule.torch.tracker import NO_BATCH, Tracker

_VERSION = 1
_FIELDS = ("samples", "seed", "shuffle", "epoch", "taken", "order")
_numbers = itertools.count()  # of the samplers of this process, equal on all ranks
_asking = threading.local()  # `indices`: of the iteration that a loader of ours is beginning
_LOAD_BALANCING = ("auto", "fixed", "dynamic")


class Sampler(torch.utils.data.Sampler):
    """Makes batches so that all ranks together train on each sample of an epoch exactly once.
    Give it to the `Method`, and loop over its `loader()`: docs/pytorch-data.md.

    Args:
        data: The data set, which needs a length.
        batch_size: Samples per rank. The global batch is this times the number of ranks.
        seed: Determines each epoch's order, which does not depend on the number of ranks.
        shuffle: If False, the samples keep the data set's order.
        drop_last: Leaves out an epoch's last global batch if it is not full. Set it if your model
            has BatchNorm and that batch would leave a rank with a single sample.
        speeds: The relative speed of each rank, such as `[3, 1]`. The global batch is divided among
            the ranks in proportion to their speeds.
        load_balancing: Whether, with an asynchronous method, fast ranks take over batches from slow
            ones. With "dynamic" they always do, and with "fixed" never. With "auto" they do, unless
            the program seems to rely on equal numbers of steps, for example because it calls
            `len(loader)`.
        rank, ranks: This rank's index, and the number of ranks among which the data is divided. By
            default, both come from `torch.distributed`. Give `rank=0, ranks=1` if each rank has its
            own data set. If the two values differ from the `Method`'s rank and number of ranks, the
            ranks communicate in each step to add up their sample counts.
    """

    def __init__(self, data: Any, batch_size: int, *, seed: int = 0, shuffle: bool = True,
                 drop_last: bool = False, speeds: Sequence[float] | None = None,
                 load_balancing: str = "auto", rank: int | None = None,
                 ranks: int | None = None) -> None:
        batch_size = _whole("batch_size", batch_size, 1)
        if len(data) == 0:
            raise ValueError("the data set has no samples")
        if load_balancing not in _LOAD_BALANCING:
            raise ValueError(f"load_balancing is {load_balancing!r}; it must be one of "
                             f"{', '.join(_LOAD_BALANCING)}")
        if (rank is None) != (ranks is None):
            raise ValueError("give both rank and ranks, or neither")
        self._finds_out = rank is None
        rank, ranks = place() if rank is None or ranks is None else (rank, ranks)
        rank, ranks = _whole("rank", rank, 0), _whole("ranks", ranks, 1)
        if rank >= ranks:
            raise ValueError(f"rank is {rank}; it must be from 0 to {ranks - 1}")
        self._data, self._count, self._shuffle = data, len(data), bool(shuffle)
        # The state has only plain numbers, as weights_only=True refuses those of NumPy.
        self._seed = operator.index(seed) if hasattr(seed, "__index__") else seed
        self._shares = Shares(self._count, batch_size, (rank, ranks), speeds=speeds,
                              drop_last=bool(drop_last))
        self._tracker = Tracker(self._shares)
        self._passes = Passes(self._tracker)
        self._foreign = False  # a DataLoader of the program's own has iterated
        self._number = next(_numbers)
        self._compared: collections.Counter[str] = collections.Counter()  # by occasion
        self._load_balancing = load_balancing
        self._balancing: Callable[[], LoadBalancing | None] = type(None)  # A Method keeps it.
        self._has_told_length = False

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "_balancing": type(None)}

    @property
    def epoch(self) -> int:
        """The current epoch, counted from 0. Between two epochs, it is the next one. You may set
        it."""
        return self._tracker.position.epoch

    @epoch.setter
    def epoch(self, epoch: int) -> None:
        epoch = _whole("epoch", epoch, 0)
        balancing = self._balancing()
        if balancing is not None and epoch < self.epoch:
            balancing.repeat(self.epoch - epoch)
        if epoch != self.epoch:
            self._tracker.seek(Position(epoch, self._tracker.position.taken), loaded=False)

    def __len__(self) -> int:
        """The number of batches in a whole epoch, which is the same on all ranks."""
        caller: Any = sys._getframe(1)
        while caller.f_back and caller.f_code.co_name == "__len__":
            caller = caller.f_back
        if not caller.f_globals.get("__name__", "").startswith("tqdm."):  # which only shows it
            self._has_told_length = True
            self._keep_shares(loop_source.LENGTH)
            balancing = self._balancing()
            if balancing is not None and balancing.has_moved_batches and self._load_balancing == "auto":
                warn("len(loader) is not the number of batches that this rank has had in the last "
                     'epoch, because load was balanced; count them, or give load_balancing="fixed"')
        return len(self._shares)

    def __iter__(self) -> Iterator[list[int]]:
        """Yields a list of sample indices for each of this rank's remaining batches in this
        epoch."""
        if len(self._data) != self._count:
            raise RuntimeError(f"the data set has {len(self._data)} samples now, but the sampler "
                               f"draws from the {self._count} that it had at first; make a new "
                               "Sampler")
        indices: Iterator[list[int]] | None = getattr(_asking, "indices", None)
        if indices is not None:
            return indices
        start, self._foreign = self._tracker.begin_foreign(), True
        self._compare_loop(start)
        return self._indices(self._shares.batches(start))

    def _indices(self, batches: Iterator[Batch]) -> Iterator[list[int]]:
        for epoch, of_epoch in itertools.groupby(batches, lambda batch: batch.start.epoch):
            order = self._order(epoch)
            for batch in of_epoch:
                first = batch.start.taken + (batch.offset if batch.own else 0)
                yield order[first:first + max(batch.own, 1)].tolist()

    def _balance(self, ranks: Ranks, optimizer: Any, obstacle: str) -> LoadBalancing | None:
        """Called on all ranks by a new Method. `obstacle`: why that needs equal numbers of steps."""
        if self._shares.speeds is not None or self._shares.ranks != ranks.count:
            obstacle = obstacle or "a Sampler with `speeds`, or for other ranks than the Method's"
        if self._tracker.stepping:
            obstacle = obstacle or "two Methods that share a Sampler"
            self._keep_shares("two Methods share the Sampler")
        told = ranks.told(self._load_balancing)
        if len(set(told)) > 1:
            raise ValueError(f"the ranks' samplers differ in load_balancing: {', '.join(told)}")
        if obstacle and self._load_balancing == "dynamic":
            raise ValueError(f'load_balancing is "dynamic", which cannot work with {obstacle}')
        if obstacle or self._load_balancing == "fixed" or ranks.count == 1:
            return None
        balancing = LoadBalancing(ranks, self._tracker, optimizer, self._load_balancing == "dynamic")
        self._balancing = weakref.ref(balancing)
        if self._has_told_length:
            balancing.object(loop_source.LENGTH)
        return balancing

    def _keep_shares(self, reason: str) -> None:
        balancing = self._balancing()
        if balancing is not None:
            balancing.object(reason)

    def _order(self, epoch: int) -> torch.Tensor:
        if not self._shuffle:
            return torch.arange(self._count)
        chance = torch.Generator()
        chance.manual_seed(random.Random(f"{self._seed} {epoch}").getrandbits(63))
        return torch.randperm(self._count, generator=chance)

    def loader(self, **options: Any) -> DataLoader[Any]:
        """Returns a `DataLoader` of these batches.

        Args:
            **options: Arguments for the `DataLoader`, such as `num_workers=4`. `drop_last=True` and
                `in_order=False` are not allowed.
        """
        if not options.get("in_order", True):
            raise ValueError("in_order is False, but the sampler counts batches in their order")
        if options.get("drop_last"):
            raise ValueError("give drop_last to the Sampler, not to its loader")
        return _Loader(self._data, batch_sampler=self, **options)

    def advance(self) -> None:
        """Reports that the training loop has received its next batch. If you build your own
        `DataLoader`, you must call this for each batch. With `loader()` the call is optional. If
        you make it, the sampler counts your calls instead of the batches that it has handed out."""
        self._tracker.advance()

    def end_epoch(self) -> None:
        """Reports that the loop over your own `DataLoader` has ended."""
        self._tracker.end_epoch()

    def samples_of_step(self) -> tuple[int, int]:
        """Returns two numbers: this rank's samples in the `Method`'s last step, and the sum over
        all ranks. Without a `Method`, it counts the samples since your previous call."""
        own, of_all = self._tracker.samples_of_step()
        if of_all == 0:
            raise RuntimeError(NO_BATCH)
        return own, of_all

    def state_dict(self) -> dict[str, Any]:
        """Returns the sampler's position in the data after the latest step. The position is the
        same on all ranks."""
        if self._foreign and not self._tracker.moved:
            raise RuntimeError("nobody has told the sampler which batches were taken; loop over "
                               "sampler.loader(), or call sampler.advance() for each batch")
        balancing = self._balancing()
        epoch, taken = self._tracker.position if balancing is None else balancing.position()
        return {"version": _VERSION, "samples": self._count, "seed": self._seed,
                "shuffle": self._shuffle, "epoch": epoch, "taken": taken,
                "order": _mark(self._order(epoch))}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Continues from a saved position. Call it before the loop.

        Args:
            state: What `state_dict()` returned. The number of ranks, the batch size and `speeds`
                may have changed since then.
        """
        if not isinstance(state, dict) or not any(name in state for name in _FIELDS):
            raise ValueError("the state is not from sampler.state_dict()")
        if state.get("version") != _VERSION:
            raise ValueError(f"a state of version {state.get('version')}; this release reads "
                             f"version {_VERSION}")
        for name in _FIELDS:
            if name not in state:
                raise ValueError(f"the state is damaged: {name!r} is missing")
        if state["samples"] != self._count:
            raise ValueError(f"the state is of a data set of {state['samples']} samples, but this "
                             f"one has {self._count}")
        if not hasattr(state["epoch"], "__index__") or state["epoch"] < 0:
            raise ValueError(f"the state is damaged: its epoch is {state['epoch']!r}")
        if state["taken"] not in range(self._count + 1):
            raise ValueError(f"the state is damaged: {state['taken']!r} of {self._count} samples "
                             "are taken")
        position = Position(int(state["epoch"]), int(state["taken"]))
        same = (state["seed"], state["shuffle"], position) == (
            self._seed, self._shuffle, self._tracker.position)
        self._seed, self._shuffle = state["seed"], state["shuffle"]
        if not same or self._shares.ends_at(position):  # else a loop under way may go on
            self._tracker.seek(position, loaded=True)
        balancing = self._balancing()
        if balancing is not None:
            balancing.restart()
        if _mark(self._order(position.epoch)) != state["order"]:
            raise ValueError("the state's seed or epoch was edited, or this version of PyTorch "
                             "shuffles in another order than the one that saved the state; then go "
                             "on with that one until the epoch ends")

    def _compare_loop(self, start: Position) -> None:
        """With a Method, steps are compared instead, so one rank alone may look at the data."""
        if self._finds_out and not self._tracker.stepping:
            self._compare(f"{self._number}/loop", start)

    def _compare_step(self, start: Position, method: str) -> None:
        """`method`: the key of the Method's ranks; empty unless they are the sampler's."""
        if method or self._finds_out:
            self._compare(f"{method or self._number}/step", start)

    def _compare(self, occasion: str, position: Position) -> None:
        """Throws unless this rank divides the same samples in the same order as the first to come.

        The ranks write it down in the store of torch.distributed, so none waits for another. That
        store outlives a restart by torchrun, so the key names the attempt.
        """
        shares = self._shares
        if shares.ranks == 1 or not has_room("comparing the ranks' samplers"):
            return
        self._compared[occasion] += 1
        own = (f"seed {self._seed}, epoch {position.epoch}, {position.taken} of {self._count} "
               f"samples taken, global batch {shares.size}, shuffle {self._shuffle}, drop_last "
               f"{shares.drop_last}, speeds {shares.speeds}")
        name = key("sampler", shares.ranks, occasion, self._compared[occasion])
        first = asked(lambda store: compare_set(store, name, "", own))
        if first.decode() != own:
            raise RuntimeError(f"rank {shares.rank} would train on samples of other ranks: its "
                               f"sampler has {own}; another rank's has {first.decode()}")


class _Loader(DataLoader):
    """Tells the sampler's tracker who reads which batch."""

    _loops = 0  # under way

    def __iter__(self) -> Any:
        sampler = self.batch_sampler
        assert isinstance(sampler, Sampler), "it has been made so"
        tracker = sampler._tracker
        reader = tracker.open(sys._getframe(1))
        if reader is None:
            start = Position(sampler.epoch, 0)
        else:
            start = reader.start
            sampler._compare_loop(start)
        balancing = sampler._balancing() if torch.is_grad_enabled() else None
        loop = None if balancing is None or reader is None else balancing.begin(reader)
        parts = (iter([sampler._shares.batches(start)]) if balancing is None or loop is None
                 else balancing.parts(loop))
        self._loops += 1
        try:
            for part in parts:
                asked_for, batches = itertools.tee(part)
                for data in self._begin(sampler._indices(asked_for)):
                    # The tracker sees a batch from another share as the next of this rank's.
                    batch = next(batches)._replace(start=start)
                    start = batch.end
                    if loop is not None:
                        loop.served += 1
                    if reader is not None:
                        tracker.serve(reader, batch, sys._getframe(1))
                    yield data
            if reader is not None:
                tracker.end(reader, sys._getframe(1))
        finally:
            self._loops -= 1
            if reader is not None:
                tracker.leave(reader)

    def _begin(self, indices: Iterator[list[int]]) -> Any:
        if self._loops > 1:
            self._iterator = None  # persistent workers serve one loop; DataLoader would reset it
        _asking.indices = indices
        try:
            return super().__iter__()
        finally:
            _asking.indices = None


def _whole(name: str, value: Any, least: int) -> int:
    with contextlib.suppress(TypeError):
        if operator.index(value) >= least:
            return operator.index(value)
    raise ValueError(f"{name} is {value!r}; it must be a whole number from {least} on")


def _mark(order: torch.Tensor) -> int:
    """Another one for nearly every other order."""
    return int((order * torch.arange(1, len(order) + 1)).sum())
