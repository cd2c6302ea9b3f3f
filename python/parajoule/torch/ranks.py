"""The other ranks, over torch.distributed as the program has initialised it."""

from __future__ import annotations

import contextlib
import ctypes
import datetime
import os
import pickle
import re
import secrets
import socket
import time
import weakref
from collections import deque
from typing import Any, Callable, Iterator, NamedTuple, Sequence

import torch
import torch.distributed as dist

from parajoule.torch import groups, library
from parajoule.torch.groups import timeout

_SECOND = datetime.timedelta(seconds=1)
_MESSAGES = (library.SEND, library.RECEIVE)
_PIECE = 1 << 21  # elements of a 16-bit sum that are widened at a time
# The latest collectives, one for each thread of gloo. A thread that is the last to let go of one needs
# the GIL to free its tensors, and aborts the process if Python begins to exit while it waits for that.
_latest: deque[Any] = deque(maxlen=2)
_alive: weakref.WeakSet[Ranks] = weakref.WeakSet()  # those of all methods share one GPU


def place(group: Any = None) -> tuple[int, int]:
    """This rank, and how many there are."""
    if dist.is_available() and dist.is_initialized():
        return dist.get_rank(group), dist.get_world_size(group)
    if int(os.environ.get("WORLD_SIZE", "1")) > 1:
        raise RuntimeError("WORLD_SIZE is above 1, but torch.distributed is not initialised; first "
                           'call torch.distributed.init_process_group("gloo"), or "nccl" for GPUs')
    return 0, 1


class _Group(NamedTuple):
    """NCCL moves no memory of the host, so small numbers take a way of their own."""

    of_devices: Any
    of_hosts: Any

    def over(self, values: torch.Tensor) -> Any:
        return self.of_hosts if values.device.type == "cpu" else self.of_devices


class _Transfer(NamedTuple):
    kind: int
    work: Any
    values: torch.Tensor
    group: Any
    staged: torch.Tensor | None = None  # a message's copy on the host


class Ranks:
    """Collectives and messages, each under a number until it has been waited for.

    With a process `group`, these are its ranks, numbered within it. All processes make their Ranks
    together, each with the group that it is in. `everyone`: all ranks of the method, if it runs
    across groups.
    """

    def __init__(self, group: Any = None, everyone: Ranks | None = None) -> None:
        self.rank, self.count = place(group)
        self._everyone = everyone
        self.overdue: Callable[[], None] = lambda: None  # called while others are waited for
        self.ended: Callable[[], list[int]] = list  # called after a failure: who has caused it
        self.timeout = timeout(group)
        self.key = ""  # below which they write to the store; no other method or restart has it
        self._made = groups.Groups(group)
        self._members: tuple[int, ...] = (0,)  # their global ranks
        self._backends: dict[str, str] = {}
        self._groups = [_Group(None, None)]  # the first has all ranks
        self._numbers: dict[tuple[Any, ...], int] = {}  # of the groups, by what each rank wanted
        self._world: Any = None  # a gloo group of all processes, if these ranks are only some
        self._under_way: dict[int, _Transfer] = {}
        self._queued: list[tuple[int, Any]] = []  # messages between devices
        self._last = 0
        self._looked = time.monotonic()
        if place()[1] > 1:
            self._join(None if group is dist.group.WORLD else group)
        if everyone is not None:
            members = self._members
            self.overdue = lambda: everyone.overdue()  # which is set later
            self.ended = lambda: [members.index(each) for each in everyone.ended() if each in members]
        _alive.add(self)

    @property
    def all(self) -> Ranks:
        """The ranks of all groups; without groups, these."""
        return self._everyone or self

    @property
    def global_ranks(self) -> tuple[int, ...]:
        return self._members

    def with_global_ranks(self, message: str) -> str:
        """The library numbers the ranks that it knows, which across groups are only the peers."""
        names = {str(own): str(rank) for own, rank in enumerate(self._members)}
        return re.sub(r"\branks? \d+((, | and )\d+)*", lambda listed: re.sub(
            r"\d+", lambda own: names.get(own[0], own[0]), listed[0]), message)

    def process_group(self, values: torch.Tensor) -> Any:
        return self._groups[0].over(values)

    def _join(self, group: Any) -> None:
        self._members, self._backends = groups.members(group), groups.backends(group)
        parts = [self._members]
        if self.count < place()[1]:
            self._world = self._over_gloo([groups.members(None)])
            parts = self._told(self._members, self._world)
        else:
            self._numbers[(self._members,) * self.count] = 0
        for part in parts:
            if list(part) != sorted(part) or (self._world is not None
                                              and any(parts[each] != part for each in part)):
                raise ValueError(f"a model's process_group has the ranks {list(part)}; they must be "
                                 "in ascending order, and all of them must use that group")
        self._groups = [_Group(group, self._over_gloo(parts) if self._needs_hosts() else group)]
        self.key = f"parajoule/{self.told(secrets.token_hex(8))[0]}"

    def _needs_hosts(self) -> bool:
        """Whether values on the host need gloo groups of their own. Equal on all processes."""
        return self._world is not None or self._backends.get("cpu") not in ("gloo", "mpi")

    def _over_gloo(self, parts: Sequence[tuple[int, ...]]) -> Any:
        with _connecting():
            return self._made.divided(parts, "gloo")

    # All ranks call each of these together.

    def told(self, own: Any) -> list[Any]:
        """What each rank tells."""
        return [own] if self.count == 1 else self._told(own, self._groups[0].of_hosts)

    def _told(self, own: Any, group: Any) -> list[Any]:
        data = bytearray(pickle.dumps(own, pickle.HIGHEST_PROTOCOL))
        sizes = [int(each) for each in self._rows(torch.tensor([len(data)], device="cpu"), group)]
        data.extend(bytes(max(sizes) - len(data)))
        rows = self._rows(torch.frombuffer(data, dtype=torch.uint8), group)
        return [pickle.loads(memoryview((ctypes.c_char * size).from_address(row.data_ptr())))
                for row, size in zip(rows, sizes)]

    def sum(self, values: torch.Tensor) -> None:
        if self.count > 1:
            group = self._ready(0, values)
            with self._peers():
                self._wait_for(dist.all_reduce(values, group=group, async_op=True), values)

    def broadcast(self, values: torch.Tensor, source: int = 0) -> None:
        """In place, also into a parameter or a tensor that is not contiguous."""
        if self.count == 1:
            return
        flat = values.data.contiguous()
        group, source = self._ready(0, flat), self._members[source]
        with self._peers():
            self._wait_for(dist.broadcast(_bytes(flat), source, group=group, async_op=True), flat)
        if flat.data_ptr() != values.data_ptr():
            values.data.copy_(flat)

    def gathered(self, values: torch.Tensor, private: Any = None) -> torch.Tensor:
        """Those of each rank, in a row each; over a group from `private_group` if one is given."""
        if self.count == 1:
            return torch.stack([values])
        if private is None:
            return torch.stack(self._rows(values, self._ready(0, values)))
        rows = _like(values, self.count)
        with self._peers():
            self._wait_for(private.allgather([rows], [values]), values)
        return torch.stack(rows)

    def start_sum(self, values: torch.Tensor, private: Any) -> Any:
        """Begins an all-reduce on the host, over a group from `private_group`. Returns its work."""
        with self._peers():
            return private.allreduce([values])

    def wait_for_sum(self, work: Any, values: torch.Tensor) -> None:
        with self._peers():
            self._wait_for(work, values)

    def _rows(self, values: torch.Tensor, group: Any) -> list[torch.Tensor]:
        rows = _like(values, dist.get_world_size(group))
        with self._peers():
            self._wait_for(dist.all_gather(rows, values, group=group, async_op=True), values)
        return rows

    def private_group(self) -> Any:
        """A new gloo group of these ranks, in which no other transfer can be mistaken for one's
        own. It has functions such as `send` and `recv`; torch.distributed does not know it."""
        with _connecting():
            return self._made.private(self.key, self.rank, self.count)

    def close(self) -> None:
        """Destroys the groups that were made for these ranks, with their sockets and threads."""
        if self not in _alive:
            return
        _alive.discard(self)
        self.overdue, self.ended = lambda: None, list
        # Gloo drops what it has not sent when a group is destroyed. Whoever gets through this has
        # seen that all ranks are done, and may cut it short for the others.
        with contextlib.suppress(Gone):
            self.gathered(torch.zeros(1, device="cpu"))
        program = self._groups[0].of_devices
        self._groups, self._numbers, self._world = [_Group(program, program)], {}, None
        self._under_way.clear()
        self._made.close()

    # What a method asks for.

    def group(self, ranks: Sequence[int]) -> int:
        """A group of these; each rank asks at the same time for the one that it is in. A method
        that loads a state asks again, and gets the same groups."""
        wanted = tuple(self._members[rank] for rank in ranks)
        parts = tuple(self.told(wanted))
        if parts not in self._numbers:
            self._numbers[parts] = len(self._groups)
            self._groups.append(
                self._divided(parts if self._world is None else self._told(wanted, self._world)))
        return self._numbers[parts]

    def _divided(self, parts: Sequence[tuple[int, ...]]) -> _Group:
        if not self._backends:  # one process
            return self._groups[0]
        program = self._groups[0].of_devices
        with self._peers():
            made = self._made.divided(parts, None if program is None else dist.get_backend(program))
        return _Group(made, self._over_gloo(parts) if self._needs_hosts() else made)

    def start(self, request: library.Request, values: torch.Tensor) -> int:
        """The transfer's number."""
        self._last += 1
        with self._peers():
            begin = self._message if request.kind in _MESSAGES else self._collective
            self._under_way[self._last] = begin(request, values)
        return self._last

    def _message(self, request: library.Request, values: torch.Tensor) -> _Transfer:
        act = dist.isend if request.kind == library.SEND else dist.irecv
        peer, group = self._members[request.peer], self._groups[request.group]
        if self._in_stream(values):
            self._queued.append((self._last,
                                 dist.P2POp(act, _bytes(values), peer, group.of_devices)))
            return _Transfer(request.kind, None, values, group.of_devices)
        staged = None
        if values.device.type != "cpu":  # gloo would hand the device's address to a socket
            with torch.inference_mode(False):
                staged = (values.cpu() if request.kind == library.SEND
                          else torch.empty_like(values, device="cpu"))
        work = act(_bytes(values if staged is None else staged), peer, group=group.of_hosts,
                   tag=request.tag)
        return _Transfer(request.kind, work, values, group.of_hosts, staged)

    def _collective(self, request: library.Request, values: torch.Tensor) -> _Transfer:
        group, work = self._ready(request.group, values), None
        if request.kind == library.SUM:
            if request.operation == library.ADD or not self._adds(values):
                self._sum_in_float32(values, request.number, self._groups[request.group])
            else:
                work = dist.all_reduce(values, group=group, async_op=True)
        elif request.kind == library.BROADCAST:
            work = dist.broadcast(_bytes(values), self._members[request.peer], group=group,
                                  async_op=True)
        elif request.kind == library.ALL_GATHER:
            rows = list(_bytes(values).chunk(dist.get_world_size(group)))
            work = dist.all_gather(rows, rows[dist.get_rank(group)].clone(), group=group,
                                   async_op=True)
        elif request.kind == library.BARRIER:
            work = dist.barrier(group=group, async_op=True)
        else:  # gloo's own minimum and maximum may lose what is not a number
            choose = torch.amin if request.kind == library.MINIMUM else torch.amax
            values.copy_(choose(torch.stack(self._rows(values, group)), 0))
        if (request.group or self._everyone) and self._holds_device(values):
            _wait_for_all(work)  # the program's next collective is in another communicator
        return _Transfer(request.kind, work, values, group)

    def _holds_device(self, values: torch.Tensor) -> bool:
        return self._in_stream(values) and not _nccl_orders_launches()

    def hold_device(self) -> bool:
        """Whether a transfer is under way that another communicator must not overlap."""
        return any(self._holds_device(each.values) for each in self._under_way.values())

    def _adds(self, values: torch.Tensor) -> bool:
        """Whether the back end has an all-reduce for this type."""
        backend = self._backends.get(values.device.type)
        if backend == "gloo" and values.dtype == torch.bfloat16:
            return groups.gloo_adds_bfloat16()
        return backend != "mpi" or values.dtype not in (torch.float16, torch.bfloat16)

    def _sum_in_float32(self, values: torch.Tensor, factor: float, group: _Group) -> None:
        """An all-reduce of 16-bit floats that sends 16 bits and rounds once: each rank adds up one
        share of every piece. `factor` is this rank's weight."""
        own = torch.tensor([factor], dtype=torch.float64, device="cpu")
        factors = [float(each) for each in self._rows(own, group.of_hosts)]
        device = values.device if self._in_stream(values) else torch.device("cpu")
        for piece in values.split(_PIECE):
            share = -(-len(piece) // len(factors))
            with torch.inference_mode(False):
                sent = torch.zeros(len(factors) * share, dtype=values.dtype, device=device)
                received = torch.empty_like(sent)
            sent[:len(piece)].copy_(piece)
            self._wait_for(dist.all_to_all_single(_bytes(received), _bytes(sent),
                                                  group=group.over(sent), async_op=True), sent)
            total = torch.zeros(share, dtype=torch.float32, device=device)
            for part, weight in zip(received.split(share), factors):
                total.add_(part.float().mul_(weight))
            shares = self._rows(_bytes(total.to(values.dtype)), group.over(sent))
            piece.copy_(torch.cat(shares).view(values.dtype)[:len(piece)])

    def _in_stream(self, values: torch.Tensor) -> bool:
        """Whether the device moves them, as with NCCL, while the host goes on."""
        return values.device.type != "cpu" and self._backends.get(values.device.type) != "gloo"

    def _ready(self, number: int, values: torch.Tensor) -> Any:
        """The process group in which a collective on these values may start now."""
        group = self._groups[number].over(values)
        if self._in_stream(values):
            self.send_queued()
            self._one_group(group)
        return group

    def _one_group(self, group: Any) -> None:
        """NCCL must not have two groups at work at once: the others' transfers come first."""
        for ranks in _alive:
            for transfer in ranks._under_way.values():
                if transfer.group is not group and ranks._in_stream(transfer.values):
                    _wait_for_all(transfer.work)

    def send_queued(self) -> None:
        """Together: one by one, NCCL would let two ranks wait for each other for ever."""
        if not self._queued:
            return
        queued, self._queued = self._queued, []
        self._one_group(self._under_way[queued[0][0]].group)
        with self._peers():
            works = dist.batch_isend_irecv([message for _, message in queued])
        for number, _ in queued:
            self._under_way[number] = self._under_way[number]._replace(work=works)

    def done(self, transfer: int) -> bool:
        self.send_queued()
        work = self._under_way[transfer].work
        works = work if isinstance(work, list) else [work]
        return all(work is None or bool(work.is_completed()) for work in works)

    def wait(self, transfer: int) -> None:
        self.send_queued()
        kind, work, values, _, staged = self._under_way.pop(transfer)
        with self._peers():
            if kind in _MESSAGES:
                _wait_for_all(work)  # after its time has run out gloo would close the connection
            elif work is not None:
                self._wait_for(work, values)
        if kind == library.RECEIVE and staged is not None:
            values.copy_(staged)

    def _wait_for(self, collective: Any, values: torch.Tensor) -> None:
        """Looks every second whether the others still come, and whether somebody interrupts."""
        if self._in_stream(values):
            collective.wait()  # only the device waits; with a time the host would
            return
        _latest.append(collective)
        try:
            self._keep_looking(collective)
        except BaseException:
            if not collective.is_completed():
                groups.abandon(collective)
            raise

    def _keep_looking(self, collective: Any) -> None:
        while True:
            try:
                collective.wait(_SECOND)
                return
            except RuntimeError:
                if collective.is_completed():  # it has failed, or come just after the second
                    collective.wait()
                    return
            self.overdue()

    def look(self) -> None:
        """Once a second, between two steps: whether the others still come. Where a device waits for
        them, nobody else notices."""
        if self.count > 1 and time.monotonic() > self._looked + 1:
            self._looked = time.monotonic()
            with self._peers():
                self.overdue()

    @contextlib.contextmanager
    def _peers(self) -> Iterator[None]:
        try:
            yield
        except Gone:
            raise
        except RuntimeError as error:
            if "OutOfMemory" in type(error).__name__:
                raise
            reason = _first_line(error)
            # After a timeout gloo has closed all connections, so they tell nothing.
            ended = [] if re.search("(?i)time[d ]*out", reason) else self.ended()
            if not ended:
                raise Gone(f"waiting for the other ranks failed ({reason}); if one of them has "
                           "ended, its own message says why") from error
            names = " and ".join(f"rank {self._members[rank]}" for rank in ended)
            raise Gone(f"waiting for the other ranks failed: {names} ended or lost the connection; "
                       "a rank without an error message of its own was killed") from error


def throw_first(reasons: Sequence[str | None]) -> None:
    """On all ranks alike, as each knows the reasons of all."""
    for rank, reason in enumerate(reasons):
        if reason is not None:
            alone = any(each != reason for each in reasons)
            raise ValueError(f"rank {rank}: {reason}" if alone else reason)


class Gone(RuntimeError):
    """Another rank is waited for in vain."""


@contextlib.contextmanager
def _connecting() -> Iterator[None]:
    try:
        yield
    except RuntimeError as error:
        raise Gone(f"the ranks cannot connect over gloo ({_first_line(error)}); if none of them has "
                   "ended, set GLOO_SOCKET_IFNAME to the network interface between their machines, "
                   "even if you use NCCL") from error


def _first_line(error: Exception) -> str:
    return str(error).strip().partition("\n")[0] or "no reason given"


def _nccl_orders_launches() -> bool:
    """Whether NCCL itself keeps two communicators from blocking each other (its user guide, "Using
    multiple NCCL communicators concurrently")."""
    return (os.environ.get("NCCL_LAUNCH_ORDER_IMPLICIT") == "1" and dist.is_nccl_available()
            and torch.cuda.nccl.version() >= (2, 26))


def _wait_for_all(work: Any) -> None:
    for each in work if isinstance(work, list) else [work]:
        if each is not None:
            each.wait()


def _like(values: torch.Tensor, count: int) -> list[torch.Tensor]:
    with torch.inference_mode(False):  # a thread of gloo fills them, outside of that mode
        return [torch.empty_like(values) for _ in range(count)]


def _bytes(values: torch.Tensor) -> torch.Tensor:
    """The same memory: gloo does not know all types, and needs to only where it computes."""
    return values.view(-1).view(torch.uint8)


def node_name() -> str:
    """Equal on ranks that share memory."""
    try:
        with open("/proc/sys/kernel/random/boot_id") as file:
            machine = file.read()
    except OSError:
        machine = socket.gethostname()
    return f"{machine} {os.environ.get('PARAJOULE_NODE', '')}"
