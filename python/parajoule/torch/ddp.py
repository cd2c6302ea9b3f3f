"""DistributedDataParallel wrappers that a program keeps while a method trains its model."""

from __future__ import annotations

import contextlib
import functools
import gc
import weakref
from typing import Any, Iterator

import torch
from torch.nn.parallel import DistributedDataParallel

from parajoule.torch import groups
from parajoule.torch.instances import instances
from parajoule.torch.telling import warn

_HOOK = ("the communication hook of DistributedDataParallel would not be called, because the method "
         "does all communication; remove the hook, or train without a Method. To compress "
         'gradients, give Method compression="half" or "powersgd"')


class Wrappers:
    """Those in or around a model, and what the program has told them."""

    def __init__(self, model: Any) -> None:
        self._all: list[Any] = []
        if isinstance(model, torch.nn.Module):  # anything else is refused later, on all ranks
            _begin_replicating(model)
            self._all = [m for m in model.modules() if isinstance(m, DistributedDataParallel)]
            self._all = self._all or _around(model)
        self._off: list[Any] = []
        self._moved: list[tuple[Any, Any]] = []  # into a group, with their own process groups
        self._synced: list[int] = []  # the passes of each that is off, at the last step
        self._reduced: list[int] = []  # the same at the last all-reduce

    @property
    def ignored(self) -> set[int]:
        """The ids of the parameters and buffers that belong to each rank alone."""
        return {id(tensor) for wrapper in self._all
                for name, tensor in [*wrapper.module.named_parameters(),
                                     *wrapper.module.named_buffers()]
                if name in wrapper.parameters_to_ignore}

    @property
    def groups(self) -> list[Any]:
        """Their different process groups."""
        return list({id(each.process_group): each.process_group for each in self._all}.values())

    @property
    def broadcast_buffers(self) -> bool:
        return all(wrapper.broadcast_buffers for wrapper in self._all)

    def broadcast_layers(self, module: torch.nn.Module) -> set[torch.nn.Module]:
        """Those whose buffers DDP broadcasts in each step, or would if it wrapped the model. Of a
        list of models, it would not wrap one that is only a teacher or a moving average."""
        roots = [each for each in self._all if each.broadcast_buffers]
        if not self._all:
            roots = [each for each in (module if type(module) is torch.nn.ModuleList else [module])
                     if any(p.requires_grad for p in each.parameters())]
        return {layer for root in roots for layer in root.modules()}

    @property
    def joined(self) -> bool:
        """Whether the program has entered `with ddp.join():` since they were switched off."""
        return any(wrapper.reducer.joined for wrapper in self._off)

    @property
    def no_sync(self) -> bool:
        """Whether the program is within their `no_sync()`."""
        return bool(self._off) and not any(each.require_backward_grad_sync for each in self._off)

    def would_all_reduce(self) -> bool:
        """Whether one would all-reduce the current backward pass, or the model has none."""
        return not self._off or any(
            each.reducer.passes > (at_step if each.require_backward_grad_sync else at_all_reduce)
            for each, at_step, at_all_reduce in zip(self._off, self._synced, self._reduced))

    def end_all_reduce(self) -> None:
        """DDP decides in the forward pass. So within `no_sync()`, a backward pass all-reduces only
        if a wrapper has been called outside of it since now."""
        self._reduced = [each.reducer.passes for each in self._off]

    def refusal(self) -> str | None:
        """Why they cannot be switched off, in one line; None if they can."""
        has_hook = any(each._get_ddp_logging_data().get("comm_hook") for each in self._all)
        return _HOOK if has_hook else None

    def switch_off(self, at_join: weakref.WeakMethod[Any]) -> None:
        """Stops their communication. `at_join` is called at the end of `with ddp.join():`."""
        self._off = self._all
        for wrapper in self._off:
            if not isinstance(wrapper.reducer, _Idle):
                _switch_off(wrapper)
            wrapper.reducer.users[self] = at_join
        self.end_step()

    def joined_ranks(self, within: tuple[int, ...]) -> list[tuple[int, ...]]:
        """The global ranks of each wrapper, once it is kept `within` a group."""
        return [tuple(rank for rank in groups.members(each) if rank in within)
                for each in self.groups]

    def refusal_within(self, ranks: tuple[int, ...]) -> str | None:
        for wrapper in self._wider_than(ranks):
            own = groups.members(wrapper.process_group)
            if not set(ranks) <= set(own) or wrapper._get_ddp_logging_data().get("comm_hook"):
                return (f"DistributedDataParallel all-reduces over the ranks {list(own)}, but the "
                        f"group is {list(ranks)}; give it the process_group within a group, such as "
                        'mesh["shard"].get_group()')
        return None

    def _wider_than(self, ranks: tuple[int, ...]) -> list[Any]:
        return [each for each in self._all
                if not set(groups.members(each.process_group)) <= set(ranks)]

    def keep_within(self, ranks: tuple[int, ...], process_group: Any) -> None:
        """They go on all-reducing, but only among these ranks, until `switch_on`."""
        for wrapper in self._wider_than(ranks):
            self._moved.append((wrapper, wrapper.process_group))
            wrapper.process_group = process_group
            _rebuild(wrapper)

    def switch_on(self) -> None:
        while self._moved:
            wrapper, own = self._moved.pop()
            wrapper.process_group = own
            _rebuild(wrapper)
        for wrapper in self._off:
            if isinstance(wrapper.reducer, _Idle):
                wrapper.reducer.users.pop(self, None)
                if not wrapper.reducer.users:
                    _switch_on(wrapper)

    def end_step(self) -> None:
        """Only a wrapper that is called again would all-reduce again."""
        self.end_all_reduce()
        self._synced = self._reduced


def is_all_reduced(model: torch.nn.Module) -> bool:
    """Whether a wrapper that is not switched off reads some of the model's gradients."""
    return any(not isinstance(each.reducer, _Idle) for each in _sharing_parameters(model))


def _begin_replicating(model: torch.nn.Module) -> None:
    """`replicate()` makes its DistributedDataParallel only in the first forward pass."""
    for layer in model.modules():
        for hook in list(layer._forward_pre_hooks.values()):
            state: Any = getattr(hook, "__self__", None)
            if type(state).__name__ == "_ReplicateState" and not state.has_initialized:
                state.lazy_init() if hasattr(state, "lazy_init") else state.init_helper()


def _sharing_parameters(model: torch.nn.Module) -> list[Any]:
    """A module does not know its wrapper, so this searches the instances of DDP."""
    own = set(map(id, model.parameters()))
    return [each for each in instances(DistributedDataParallel)
            if "reducer" in vars(each) and not own.isdisjoint(map(id, each.parameters()))]


def _around(model: torch.nn.Module) -> list[Any]:
    if not _sharing_parameters(model):
        return []
    gc.collect()  # a wrapper that the program has dropped does not count
    own, wrappers = set(map(id, model.parameters())), _sharing_parameters(model)
    whole = [each for each in wrappers if own.issuperset(map(id, each.parameters()))]
    if len(whole) < len(wrappers):
        warn("the model is part of a larger one in DistributedDataParallel, which goes on "
             "all-reducing its gradients; give Method the wrapper, and an optimizer of this part")
    return whole


class _Idle:
    """Replaces a wrapper's reducer and logger, which frees its buckets. It only counts passes."""

    def __init__(self) -> None:
        self.passes, self.joined = 0, False
        self.users: weakref.WeakKeyDictionary[Wrappers, weakref.WeakMethod[Any]] = (
            weakref.WeakKeyDictionary())

    def prepare_for_backward(self, *_: Any) -> None:
        self.passes += 1

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__"):
            raise AttributeError(name)
        return _nothing


def _nothing(*_: Any, **__: Any) -> bool:
    return False


@contextlib.contextmanager
def _join(idle: _Idle, *_: Any, **__: Any) -> Iterator[None]:
    idle.joined = True
    yield
    for at_join in list(idle.users.values()):
        (at_join() or _nothing)()


def _join_hook(**_: Any) -> None:
    raise RuntimeError("Join cannot stand in for a method's communication; on a rank without data, "
                       "call method.step(samples=0) until all ranks are done")


def _refuse_hook(*_: Any, **__: Any) -> None:
    raise RuntimeError(_HOOK)


def _overrides(wrapper: Any, idle: _Idle) -> dict[str, Any]:
    """Attributes that hide the methods of the class. A subclass would fail `type(m) is DDP`."""
    return {"will_sync_module_buffers": _nothing, "join": functools.partial(_join, idle),
            "join_hook": _join_hook, "register_comm_hook": _refuse_hook,
            "_get_ddp_logging_data": dict,  # Lightning asks for it after an error
            "__getstate__": functools.partial(_state, weakref.ref(wrapper))}


def _state(reference: Any) -> dict[str, Any]:
    """A copy or a pickle of the wrapper is an ordinary one."""
    wrapper = reference()
    ours = _overrides(wrapper, wrapper.reducer)
    kind: Any = type(wrapper)
    return {name: value for name, value in kind.__getstate__(wrapper).items() if name not in ours}


def _switch_off(wrapper: Any) -> None:
    wrapper.reducer = wrapper.logger = idle = _Idle()
    vars(wrapper).update(_overrides(wrapper, idle))


def _switch_on(wrapper: Any) -> None:
    for name in _overrides(wrapper, wrapper.reducer):
        del vars(wrapper)[name]
    _rebuild(wrapper)


def _rebuild(wrapper: Any) -> None:
    """Builds a new reducer, as DistributedDataParallel does when it is unpickled."""
    wrapper.reducer = wrapper.logger = None  # frees the buckets of the old one first
    parameters, sparse = wrapper._build_params_for_reducer()
    names = wrapper._build_debug_param_to_name_mapping(parameters)
    wrapper._ddp_init_helper(parameters, sparse, names, wrapper.static_graph)
    wrapper.require_forward_param_sync = True
    if wrapper.static_graph:
        wrapper.num_iterations, wrapper._static_graph_delay_allreduce_enqueued = 0, False
        wrapper.reducer._set_static_graph()
    hooks, wrapper._comm_hooks = getattr(wrapper, "_comm_hooks", []), []
    for hook, state in hooks:
        wrapper.register_comm_hook(state, hook)
