"""Marks where a rank waits for others, and shows what it sends to `Sharing`.

Whatever a library calls ends in a method of ProcessGroup, or in an operator of the functional
collectives, which DTensor and compiled code use. A rank waits there, or later for the Work or the
Future that it has got.
"""

from __future__ import annotations

import functools
import inspect
import sys
from threading import get_ident
from time import monotonic
from typing import Any, Callable

from .collectives import METHODS, replace_method
from .course import Course
from .recorder import Recorder
from .stacks import module_of
from .table import WAIT

# The operators have their input first, and their group last.
OPERATORS = {"all_reduce": "sum", "reduce_scatter": "sum", "all_gather": "gather",
             "all_to_all": "all_to_all", "wait_tensor": ""}


class Communication:
    def __init__(self, torch: Any, recorder: Recorder, inside: set[int]) -> None:
        """`inside`: the threads that are within a model."""
        self._torch, self._recorder, self._inside = torch, recorder, inside
        c10d = torch._C._distributed_c10d
        c10d.Work.wait = self._waiting(c10d.Work.wait)
        for name in ("synchronize", "block_current_stream"):
            if hasattr(c10d.Work, name):
                replace_method(c10d.Work, name, self._waiting(getattr(c10d.Work, name)))
        self._attach_futures(torch._C.Future)
        # DistributedDataParallel broadcasts its buffers with this, before the forward pass.
        torch.distributed._broadcast_coalesced = self._waiting(c10d._broadcast_coalesced)
        for name in METHODS:
            if hasattr(c10d.ProcessGroup, name):
                self._attach_method(c10d.ProcessGroup, name)
        self._attach_streams(torch.cuda.Stream)
        if "with_keyset" in inspect.signature(torch.library.Library.impl).parameters:
            self._attach_operators()

    def _enter(self) -> None:
        """Within a pass, a wait has the stack of that pass."""
        recorder = self._recorder
        if recorder.sharing.depth or get_ident() in self._inside:
            recorder.add((monotonic(), recorder.marking_thread(), Course.enter, (WAIT, None)))
        else:
            recorder.enter(WAIT)

    def _leave(self) -> None:
        recorder = self._recorder
        recorder.add((monotonic(), recorder.marking_thread(), Course.leave, WAIT))
        if not recorder.trains:
            recorder.trim()

    def _waiting(self, inner: Callable[..., Any]) -> Callable[..., Any]:
        safely = self._recorder.safely

        @functools.wraps(inner)
        def wait(*arguments: Any, **named: Any) -> Any:
            safely(self._enter)
            try:
                return inner(*arguments, **named)
            finally:
                safely(self._leave)

        return wait

    def _attach_method(self, kind: Any, name: str) -> None:
        inner, recorder, see = getattr(kind, name), self._recorder, self._see
        enter, leave = self._enter, self._leave
        what, sent = METHODS[name]

        def method(self: Any, *arguments: Any, **named: Any) -> Any:
            if what and recorder.sharing.active and len(arguments) > sent:
                recorder.safely(see, what, self, arguments[sent:])
            # NCCL puts a call without async_op on the program's own stream, before any wait for it.
            recorder.safely(enter)
            try:
                return inner(self, *arguments, **named)
            finally:
                recorder.safely(leave)

        replace_method(kind, name, method)

    def _attach_futures(self, kind: Any) -> None:
        """`then` and `wait_all` make futures of this class too. Without peers, a future stands for
        something else, such as a forked computation."""
        inner, recorder = kind.wait, self._recorder
        waiting = self._waiting(inner)

        @functools.wraps(inner)
        def wait(*arguments: Any, **named: Any) -> Any:
            return (waiting if recorder.safely(recorder.has_peers) else inner)(*arguments, **named)

        kind.wait = wait

    def _attach_streams(self, kind: Any) -> None:
        """FSDP communicates on streams of its own, for whose events the training's stream waits."""
        inner = kind.wait_event
        waiting = self._waiting(inner)

        @functools.wraps(inner)
        def wait_event(stream: Any, event: Any) -> Any:
            caller = sys._getframe().f_back
            if caller and caller.f_code.co_name == "wait_stream":
                caller = caller.f_back
            marked = (self._recorder.safely(module_of, caller) or "").startswith("torch.distributed.")
            waits = marked and self._recorder.safely(self._recorder.trains_on, stream)
            return (waiting if waits else inner)(stream, event)

        kind.wait_event = wait_event

    def _attach_operators(self) -> None:
        """A kernel for BackendSelect sees each real call, below autograd and the compiler."""
        torch = self._torch
        self._library = torch.library.Library("_c10d_functional", "IMPL")
        for each in torch._C._dispatch_get_all_op_names():
            space, _, name = each.partition("::")
            if space == "_c10d_functional" and name.startswith((*OPERATORS,)) and "." not in name:
                self._library.impl(name, self._kernel(name), "BackendSelect", with_keyset=True)

    def _kernel(self, name: str) -> Callable[..., Any]:
        torch, recorder = self._torch, self._recorder
        what = next(what for begin, what in OPERATORS.items() if name.startswith(begin))
        below = torch._C._dispatch_keyset_full_after(torch._C.DispatchKey.BackendSelect)
        # Gloo does some of them at once, and not in their wait.
        inner = self._waiting(getattr(torch.ops._c10d_functional, name).default.redispatch)

        def kernel(keys: Any, *arguments: Any, **named: Any) -> Any:
            if what and recorder.sharing.active and arguments:
                recorder.safely(self._see, what, arguments[-1], arguments, True)
            return inner(keys & below, *arguments, **named)

        return kernel

    def _see(self, what: str, group: Any, arguments: Any, functional: bool = False) -> None:
        torch, sharing, tensor = self._torch, self._recorder.sharing, arguments[0]
        while isinstance(tensor, (list, tuple)) and tensor:
            tensor = tensor[0]
        if not torch.is_tensor(tensor) or not tensor.is_floating_point() or tensor.is_meta:
            return
        c10d = torch.distributed.distributed_c10d
        if isinstance(group, str):
            group = c10d._resolve_process_group(group)
        ranks = tuple(c10d._pg_group_ranks.get(group, ()))  # a private group has no global ranks
        if len(ranks) < 2 or tensor.layout != torch.strided:
            return
        within = get_ident() in self._inside
        if what not in ("send", "recv"):
            sharing.collective(what, tensor, tuple(sorted(ranks)), within)
        elif len(arguments) > 1 and arguments[1] in range(len(ranks)):
            sharing.message(what, tensor, (ranks[group.rank()], ranks[arguments[1]]), within)
        if functional:
            sharing.functional(tensor, tuple(sorted(ranks)))
