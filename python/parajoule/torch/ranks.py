"""The other ranks, over torch.distributed as the program has initialised it."""

from __future__ import annotations

import contextlib
import ctypes
import datetime
import os
import pickle
import socket
import time
from collections import deque
from typing import Any, Callable, Iterator, NamedTuple, Sequence

import torch
import torch.distributed as dist

from parajoule.torch import library

_SECOND = datetime.timedelta(seconds=1)
_MESSAGES = (library.SEND, library.RECEIVE)
# The latest collectives, one for each thread of gloo. A thread that is the last to let go of one needs
# the GIL to free its tensors, and aborts the process if Python begins to exit while it waits for that.
_latest: deque[Any] = deque(maxlen=2)


def place() -> tuple[int, int]:
    """This rank, and how many there are."""
    if dist.is_available() and dist.is_initialized():
        return dist.get_rank(), dist.get_world_size()
    if int(os.environ.get("WORLD_SIZE", "1")) > 1:
        raise RuntimeError("WORLD_SIZE is above 1, but torch.distributed is not initialised; "
                           "first call torch.distributed.init_process_group(\"gloo\")")
    return 0, 1


def timeout() -> datetime.timedelta:
    """That of init_process_group; 30 minutes where the back end has none, as MPI."""
    group = dist.group.WORLD if dist.is_available() else None
    backends = [group._get_backend(device) for device in getattr(group, "_device_types", [])
                if group is not None]
    for each in [*backends, group]:  # before PyTorch 2 the group is its own back end
        found = getattr(getattr(each, "options", None), "_timeout", None)
        if isinstance(found, datetime.timedelta):
            return found
    return datetime.timedelta(minutes=30)


def new_group(members: list[int] | None = None, backend: str | None = None) -> Any:
    """One that waits as long as the program's own."""
    with _peers():
        return dist.new_group(members, timeout=timeout(), backend=backend)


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
    group: int


class Ranks:
    """Collectives and messages, each under a number until it has been waited for."""

    def __init__(self) -> None:
        self.rank, self.count = place()
        self.overdue: Callable[[], None] = lambda: None  # called while others are waited for
        self._groups = [_Group(None, None)]  # the first is the program's own
        self._needs_hosts = self.count > 1 and dist.get_backend() not in (
            "gloo", "mpi", "undefined")  # the last has one back end for each kind of device
        if self._needs_hosts:
            self._groups = [_Group(None, new_group(backend="gloo"))]
        self._under_way: dict[int, _Transfer] = {}
        self._queued: list[tuple[int, Any]] = []  # messages between devices
        self._last = 0
        self._looked = time.monotonic()

    # All ranks call each of these together.

    def told(self, own: Any) -> list[Any]:
        """What each rank tells."""
        if self.count == 1:
            return [own]
        data = pickle.dumps(own)
        sizes = self.gathered(torch.tensor([len(data)]))
        padded = torch.frombuffer(bytearray(data.ljust(int(sizes.max()))), dtype=torch.uint8)
        rows = self.gathered(padded)
        return [pickle.loads(bytes(row.tolist())) for row in rows]  # what follows is not read

    def sum(self, values: torch.Tensor) -> None:
        if self.count > 1:
            group = self._groups[0].over(values)
            with _peers():
                self._wait_for(dist.all_reduce(values, group=group, async_op=True), values)

    def broadcast(self, values: torch.Tensor, source: int = 0) -> None:
        if self.count > 1:
            group = self._groups[0].over(values)
            with _peers():
                self._wait_for(dist.broadcast(_bytes(values), source, group=group, async_op=True),
                               values)

    def gathered(self, values: torch.Tensor, group: Any = None) -> torch.Tensor:
        """Those of each rank, in a row each."""
        if group is None:
            group = self._groups[0].over(values)
        with torch.inference_mode(False):  # a thread of gloo fills them, outside of that mode
            rows = [torch.empty_like(values) for _ in range(dist.get_world_size(group))]
        with _peers():
            self._wait_for(dist.all_gather(rows, values, group=group, async_op=True), values)
        return torch.stack(rows)

    # What a method asks for.

    def start(self, request: library.Request, values: torch.Tensor) -> int:
        """The transfer's number."""
        self._last += 1
        on_device = values.device.type != "cpu"
        if on_device and request.kind in _MESSAGES:
            self._queue(request, values)
            return self._last
        if on_device:
            self.send_queued()
            self._one_group(request.group)
        with _peers():
            work = self._started(request, values)
        self._under_way[self._last] = _Transfer(request.kind, work, values, request.group)
        return self._last

    def _started(self, request: library.Request, values: torch.Tensor) -> Any:
        group = self._groups[request.group].over(values)
        if request.kind == library.SUM:
            return dist.all_reduce(values, group=group, async_op=True)
        if request.kind == library.BROADCAST:
            return dist.broadcast(_bytes(values), request.peer, group=group, async_op=True)
        if request.kind == library.SEND:
            return dist.isend(_bytes(values), request.peer, group=group, tag=request.tag)
        if request.kind == library.RECEIVE:
            return dist.irecv(_bytes(values), request.peer, group=group, tag=request.tag)
        if request.kind == library.BARRIER:
            return dist.barrier(group=group, async_op=True)
        # gloo's own minimum and maximum may lose what is not a number.
        choose = torch.amin if request.kind == library.MINIMUM else torch.amax
        values.copy_(choose(self.gathered(values, group), 0))
        return None

    def _one_group(self, group: int) -> None:
        """NCCL must not have two groups at work at once: the others' transfers come first."""
        for transfer in self._under_way.values():
            if transfer.group != group and transfer.values.device.type != "cpu":
                _wait_for_all(transfer.work)

    def _queue(self, request: library.Request, values: torch.Tensor) -> None:
        act = dist.isend if request.kind == library.SEND else dist.irecv
        group = self._groups[request.group].of_devices
        self._queued.append((self._last, dist.P2POp(act, _bytes(values), request.peer, group)))
        self._under_way[self._last] = _Transfer(request.kind, None, values, request.group)

    def send_queued(self) -> None:
        """Together: one by one, NCCL would let two ranks wait for each other for ever."""
        if not self._queued:
            return
        queued, self._queued = self._queued, []
        self._one_group(self._under_way[queued[0][0]].group)
        with _peers():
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
        kind, work, values, _ = self._under_way.pop(transfer)
        with _peers():
            if kind in _MESSAGES:
                _wait_for_all(work)  # after its time has run out gloo would close the connection
            elif work is not None:
                self._wait_for(work, values)

    def _wait_for(self, collective: Any, values: torch.Tensor) -> None:
        """Looks every second whether the others still come, and whether somebody interrupts."""
        if values.device.type != "cpu":
            collective.wait()  # only the device waits; with a time the host would
            return
        _latest.append(collective)
        try:
            self._keep_looking(collective)
        except BaseException:
            if not collective.is_completed():
                _abandon(collective)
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
            with _peers():
                self.overdue()

    def group(self, ranks: Sequence[int]) -> int:
        """A group of these; each rank asks at the same time for the one that it is in."""
        wanted = tuple(ranks)
        for members in sorted(set(self.told(wanted))):  # every rank has to make every group
            made = new_group(list(members))
            hosts = new_group(list(members), backend="gloo") if self._needs_hosts else made
            if members == wanted:
                self._groups.append(_Group(made, hosts))
        return len(self._groups) - 1


def _abandon(collective: Any) -> None:
    """The destructor of a gloo group waits for its collectives, so Python would not exit before
    their timeout. These references are never given back."""
    for each in (collective, *dist.distributed_c10d._pg_map):
        ctypes.pythonapi.Py_IncRef(ctypes.py_object(each))


def _wait_for_all(work: Any) -> None:
    for each in work if isinstance(work, list) else [work]:
        if each is not None:
            each.wait()


def _bytes(values: torch.Tensor) -> torch.Tensor:
    """The same memory: gloo does not know all types, and needs to only where it computes."""
    return values.view(-1).view(torch.uint8)


class Gone(RuntimeError):
    """Another rank is waited for in vain."""


@contextlib.contextmanager
def _peers() -> Iterator[None]:
    try:
        yield
    except Gone:
        raise
    except RuntimeError as error:
        reason = str(error).strip().splitlines() or ["no reason given"]
        raise Gone(f"waiting for the other ranks failed ({reason[0]}); if one of them has ended, "
                   "its own message says why") from error


def node_name() -> str:
    """Equal on ranks that share memory."""
    try:
        with open("/proc/sys/kernel/random/boot_id") as file:
            machine = file.read()
    except OSError:
        machine = socket.gethostname()
    return f"{machine} {os.environ.get('PARAJOULE_NODE', '')}"
