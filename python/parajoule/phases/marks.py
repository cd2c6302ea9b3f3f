"""Where PyTorch comes by the turning points of a training: the loader's next batch, the call of
the model, the backward pass, the optimizer's step, and a few more. Each is wrapped once, and does
what it did before: nothing here may consume what the program still needs, and whatever does more
than add a mark runs under the recorder's guard. A function that torch.compile can put into a graph
gets its marks only `_outside_graphs`.
"""

from __future__ import annotations

import functools
import os
import sys
from collections import deque
from threading import get_ident
from time import monotonic
from types import ModuleType
from typing import Any, Callable

from . import calls, compilation, import_seconds, loading, scores
from . import table as kinds
from .communication import Communication
from .counting import is_ready_batch
from .course import Course
from .guard import tolerated
from .identity import serial_number
from .models import Models
from .recorder import ANY_THREAD, Recorder
from .stacks import module_of
from .steps import Pass

MOST_ADDED_FRAMES = 4000  # to the limit of recursion, for which the stack of C has room

_recorder: Recorder | None = None  # of this process, since PyTorch is there
_models: Models | None = None


def _there() -> tuple[Recorder, Models]:
    assert _recorder is not None and _models is not None, "torch comes before what is built on it"
    return _recorder, _models


def _compiling() -> Callable[[], bool]:
    """The returned function is false unless torch.compile traces it. PyTorch 1 has no compiler."""
    torch = sys.modules["torch"]
    return (getattr(getattr(torch, "compiler", None), "is_dynamo_compiling", None)
            or getattr(torch._utils, "is_compiling", bool))


def _outside_graphs(marked: Callable[..., Any], inner: Callable[..., Any]) -> Callable[..., Any]:
    return calls.outside_graphs(marked, inner, _compiling())


class _Between:
    """Calls `step` between `before` and `after`, which both get its first argument.

    It may lie in a class of the program, which cloudpickle sends to other processes by value. So
    it is pickled as `step` alone.
    """

    def __init__(self, before: Callable[..., Any], step: Callable[..., Any],
                 after: Callable[..., Any]) -> None:
        self._before, self._step, self._after = before, step, after

    def __call__(self, *arguments: Any, **named: Any) -> Any:
        self._before(arguments[0])
        try:
            return self._step(*arguments, **named)
        finally:
            self._after(arguments[0])

    def __reduce__(self) -> tuple[Any, ...]:
        return functools.partial, (self._step,)


def _between(before: Callable[[Any], None], step: Callable[..., Any],
             after: Callable[[Any], None]) -> Callable[..., Any]:
    """Returns a method that calls both under the guard. Its attribute `parajoule` shows that."""
    guarded = _Between(functools.partial(_there()[0].safely, before), step,
                       functools.partial(_there()[0].safely, after))
    method: Any = _outside_graphs(guarded, step)
    method.parajoule = guarded
    return method  # type: ignore[no-any-return]


def _attach_torch(torch: Any) -> None:
    global _recorder, _models
    _recorder = Recorder(torch, os.environ["PARAJOULE_REGIONS"], import_seconds.get("torch", 0.0))
    _models = Models(torch, _recorder)
    _attach_models(torch, _models)
    _attach_loader(torch, _recorder, _models)
    _attach_engine(torch, _recorder, _models)
    _attach_optimizers(torch, _recorder)
    _attach_search(torch.optim.LBFGS, _recorder)
    _attach_scaler(getattr(torch.amp, "GradScaler", None) or torch.cuda.amp.GradScaler, _recorder)
    compilation.attach_graphs(torch.cuda.CUDAGraph, _recorder, _models.inside)
    _attach_exit(_recorder)
    _attach_exec("execv", _recorder)
    _attach_exec("execve", _recorder)
    _attach_save(torch, _recorder)
    if torch.distributed.is_available():
        Communication(torch, _recorder, _models.inside)


def _attach_save(torch: Any, recorder: Recorder) -> None:
    """PyTorch also pickles a tensor by saving it to a buffer."""
    inner = torch.save

    @functools.wraps(inner)
    def save(*arguments: Any, **named: Any) -> Any:
        if recorder.safely(module_of, sys._getframe().f_back) == "torch.storage":
            return inner(*arguments, **named)
        recorder.safely(recorder.enter, kinds.SAVE)
        try:
            return inner(*arguments, **named)
        finally:
            recorder.add((monotonic(), get_ident(), Course.leave, kinds.SAVE))
            recorder.trim()

    torch.save = torch.serialization.save = save


def _attach_exit(recorder: Recorder) -> None:
    """`os._exit` skips what atexit knows. Another thread that calls it may be a watchdog, which
    must not touch a GPU that hangs."""
    inner = os._exit

    @functools.wraps(inner, assigned=("__doc__",))
    def _exit(status: int) -> Any:
        if get_ident() == recorder.thread:
            recorder.finish()
        inner(status)

    _exit.__module__, _exit.__qualname__ = "os", "_exit"  # where pickle looks for it
    os._exit = _exit


def _attach_exec(name: str, recorder: Recorder) -> None:
    """An exec skips what atexit knows too. The other `os.exec*` call these two."""
    inner = getattr(os, name)

    @functools.wraps(inner, assigned=("__doc__", "__name__"))
    def execute(*arguments: Any, **named: Any) -> Any:
        if get_ident() != recorder.thread:
            return inner(*arguments, **named)
        recorder.finish()
        try:
            return inner(*arguments, **named)
        finally:
            recorder.safely(recorder.begin_again)

    execute.__module__, execute.__qualname__ = "os", name  # where pickle looks for it
    setattr(os, name, execute)
    if inner in os.supports_fd:
        os.supports_fd.add(execute)


def _attach_models(torch: Any, models: Models) -> None:
    """Our frames come on top of those of each call, which a recursive model may nest deeply."""
    module, limit = torch.nn.Module, sys.getrecursionlimit()
    sys.setrecursionlimit(limit + min(limit, MOST_ADDED_FRAMES))
    module.__call__ = calls.wrap(module.__call__, _compiling(), models.inside, models.call,
                                 models.observers, models.call_layer)


def _attach_loader(torch: Any, recorder: Recorder, models: Models) -> None:
    from torch.utils.data import dataloader
    iterator = dataloader._BaseDataLoaderIter
    begin, inner = dataloader.DataLoader.__iter__, iterator.__next__

    def take(way: Pass) -> None:
        mark = recorder.stacks.mark(kinds.LOADER, 4)
        recorder.gradients.cut()
        recorder.add((monotonic(), get_ident(), Course.take, (way, mark)))

    def note_batch(batch: Any) -> None:
        if recorder.has_peers():
            recorder.sharing.load(models.tensors_in(batch))

    @functools.wraps(begin)
    def __iter__(self: Any) -> Any:
        own = vars(self)
        way = Pass(torch.is_grad_enabled(), own.get("num_workers"),
                   bool(own.get("persistent_workers")))
        way.dataset = serial_number(own.get("dataset"))
        way.starts_workers = bool(way.workers) and own.get("_iterator") is None
        if way.starts_workers:
            with tolerated:  # The process may have no memory to map.
                loading.watch_workers(way)
        recorder.safely(take, way)
        try:
            # With workers that are kept, it is the iterator of the way before.
            getattr(own.get("_iterator"), "__dict__", {}).pop("_parajoule_sizes", None)
            found = begin(self)
            getattr(found, "__dict__", {})["_parajoule_pass"] = way
            return found
        finally:
            recorder.add((monotonic(), get_ident(), Course.opened, None))

    @functools.wraps(inner)
    def __next__(self: Any) -> Any:
        own = self.__dict__
        way = own.get("_parajoule_pass") or own.setdefault("_parajoule_pass", Pass())
        samples = None
        recorder.safely(take, way)
        try:
            batch = inner(self)
            if way.first_fetch is not None:
                recorder.safely(loading.note_first_batch, way)
            sizes = own.get("_parajoule_sizes")
            samples = sizes.popleft() if sizes else 0
            if samples == 1 and recorder.safely(is_ready_batch, batch):
                samples = 0
            if not recorder.trains and samples and way.gradients:
                recorder.safely(note_batch, batch)
            return batch
        except Exception:
            if own.get("_parajoule_sizes"):  # The program may skip a batch that has failed.
                own["_parajoule_sizes"].popleft()
            raise
        finally:
            now = monotonic()
            recorder.add((now, get_ident(), Course.taken, samples))
            if now > recorder.due:
                recorder.hand_on()

    dataloader.DataLoader.__iter__ = __iter__
    iterator.__next__ = __next__
    _attach_sizes(iterator, recorder)
    _attach_workers(dataloader, recorder)


def _attach_workers(dataloader: Any, recorder: Recorder) -> None:
    """A worker makes its fetcher when it has started, and has run `worker_init_fn`."""
    inner = dataloader._DatasetKind.create_fetcher

    @functools.wraps(inner)
    def create_fetcher(*arguments: Any, **named: Any) -> Any:
        begin = monotonic()
        fetcher = inner(*arguments, **named)
        with tolerated:
            worker = dataloader.get_worker_info()
            if worker is not None:
                recorder.ticker.stop()
                if worker.id == 0:
                    loading.time_first_fetch(fetcher, monotonic() - begin)
        return fetcher

    dataloader._DatasetKind.create_fetcher = staticmethod(create_fetcher)


def _attach_sizes(iterator: Any, recorder: Recorder) -> None:
    """How many samples a batch has, its indices say: what it is made of may have any form."""
    next_index = iterator._next_index

    def note_size(self: Any, index: Any) -> None:
        # Without batches of the loader's own, nobody knows what the data set makes of an index.
        size = len(index) if self._auto_collation and hasattr(index, "__len__") else 0
        try:
            self.__dict__["_parajoule_sizes"].append(size)
        except KeyError:
            self.__dict__["_parajoule_sizes"] = deque([size])

    @functools.wraps(next_index)
    def _next_index(self: Any) -> Any:
        index = next_index(self)
        recorder.safely(note_size, self, index)
        return index

    iterator._next_index = _next_index


def _attach_engine(torch: Any, recorder: Recorder, models: Models) -> None:
    """Every pass ends up at autograd's engine, which Megatron-LM calls directly."""
    inner = torch._C._ImperativeEngine.run_backward

    def begin_pass(roots: Any, accumulates: bool) -> tuple[int, Any] | None:
        """Returns the thread of its marks, and a hook to remove."""
        thread = recorder.marking_thread()
        if not roots or getattr(roots[0], "is_meta", False) or (
                not accumulates and thread in models.inside):  # a part of a forward pass
            return None
        mark = recorder.stacks.mark(kinds.BACKWARD if accumulates else kinds.GRADIENT, 4)
        if accumulates and recorder.follows:
            recorder.follow(roots[0])
            if not recorder.trains:
                recorder.begin_training()
        if accumulates and thread != ANY_THREAD:
            recorder.count_backward()
        if thread == recorder.thread:
            if thread in models.inside:
                models.look_inside()
            recorder.gradients.walk(mark, roots)
        recorder.differentiated |= not accumulates
        begin = Course.backward if accumulates else Course.differentiate
        recorder.add((monotonic(), thread, begin, mark))
        recorder.begin_backward()
        return thread, recorder.hook(roots[0]) if accumulates and recorder.peers else None

    class Engine(torch._C._ImperativeEngine):  # type: ignore[misc]
        def run_backward(self, *arguments: Any, **named: Any) -> Any:
            accumulates = bool(named.get("accumulate_grad", arguments[6:7] == (True,)))
            begun = recorder.safely(begin_pass, arguments[0] if arguments else named.get("tensors"),
                                    accumulates)
            if begun is None:
                return inner(self, *arguments, **named)
            recorder.sharing.depth += 1  # No signal's handler can run before the next line.
            try:
                return inner(self, *arguments, **named)
            finally:
                recorder.sharing.depth -= 1
                if begun[1] is not None:
                    begun[1].remove()
                recorder.add((monotonic(), begun[0], Course.passed if accumulates else Course.leave,
                              kinds.GRADIENT))
                if not accumulates:
                    recorder.trim()

    torch.autograd.Variable._execution_engine = Engine()


def _begin_update(recorder: Recorder, kind: str, _optimizer: Any) -> None:
    recorder.add((monotonic(), get_ident(), Course.update, recorder.stacks.mark(kind, 5)))


def _end_update(recorder: Recorder, optimizer: Any) -> None:
    now = monotonic()
    recorder.gradients.cut()
    recorder.add((now, get_ident(), Course.updated, serial_number(optimizer)))
    if now > recorder.due:
        recorder.hand_on()


def _attach_scaler(scaler: Any, recorder: Recorder) -> None:
    """Its `step` ends a step also where it skips that of the optimizer."""
    inner = scaler.step

    def step(self: Any, optimizer: Any, *arguments: Any, **named: Any) -> Any:
        recorder.safely(_begin_update, recorder, kinds.UPDATE, optimizer)
        try:
            return inner(self, optimizer, *arguments, **named)
        finally:
            recorder.safely(_end_update, recorder, optimizer)

    scaler.step = _outside_graphs(step, inner)


def _attach_optimizers(torch: Any, recorder: Recorder) -> None:
    """PyTorch changes an optimizer's class when it makes the first one, and so do we, just before.
    Its global hooks would not do: the compiler traces them even where it cannot trace the step."""
    base = torch.optim.Optimizer
    name = "_patch_step_function" if hasattr(base, "_patch_step_function") else "_hook_for_profile"
    patch, before = getattr(base, name), functools.partial(_begin_update, recorder, kinds.UPDATE)

    def after(optimizer: Any) -> None:
        if recorder.differentiated and not recorder.trains:
            recorder.begin_training()
        recorder.updated(optimizer)
        _end_update(recorder, optimizer)

    def mark_steps(kind: Any) -> None:
        if not isinstance(getattr(kind.step, "parajoule", None), _Between):
            kind.step = _between(before, kind.step, after)

    def mark_and_patch(self: Any) -> None:
        recorder.has_optimizer = True
        recorder.safely(mark_steps, type(self))
        patch(self)

    setattr(base, name, _outside_graphs(mark_and_patch, patch))


def _attach_search(optimizer: Any, recorder: Recorder) -> None:
    """L-BFGS gathers the gradients after each call of its closure."""
    inner = optimizer._gather_flat_grad

    def gather(self: Any) -> Any:
        recorder.add((monotonic(), get_ident(), Course.search, None))
        return inner(self)

    optimizer._gather_flat_grad = _outside_graphs(gather, inner)


def _attach_compiler(rules: Any) -> None:
    """torch.compile leaves our files out of what it compiles, as it does those of PyTorch."""
    for name in [*sys.modules]:
        if name.startswith(f"{__package__}.") and name != calls.__name__:
            rules.add(name)


def _attach_frames(frames: Any) -> None:
    """Nor does it begin to compile at our replacements, whose code many functions share."""
    for code in calls.CODES:
        frames.skip_code(code)


def _attach_pipeline(module: Any) -> None:
    """A stage runs its passes in the order of a schedule, and some by autograd.grad."""
    (recorder, models), stage = _there(), module._PipelineStageBase
    inner = stage.forward_one_chunk

    def kind_of(self: Any) -> str:
        return kinds.CALL if self.has_backward else kinds.CALL_WITHOUT_GRADIENTS

    def begin_chunk(self: Any, fwd_chunk_id: int, args: Any, kwargs: Any = None, *_: Any,
                    **__: Any) -> None:
        mark = recorder.stacks.mark(kind_of(self))
        if self.has_backward:
            given = models.input_of(self.submod, args or (), kwargs or {})[0]
            given.mark, mark.is_trained = mark, True
            about = self.stage_index, fwd_chunk_id, given
            recorder.add((monotonic(), get_ident(), Course.microbatch, about))
        else:
            recorder.add((monotonic(), get_ident(), Course.infer, mark))

    @functools.wraps(inner)
    def forward_one_chunk(self: Any, *arguments: Any, **named: Any) -> Any:
        recorder.safely(functools.partial(begin_chunk, self, *arguments, **named))
        try:
            return inner(self, *arguments, **named)
        finally:
            recorder.add((monotonic(), get_ident(), Course.leave, kind_of(self)))

    def before(self: Any) -> None:
        if self.has_backward:
            if not recorder.trains:
                recorder.begin_training()
            mark = recorder.stacks.mark(kinds.BACKWARD)
            recorder.add((monotonic(), get_ident(), Course.backward, mark))

    def after(self: Any) -> None:
        if self.has_backward:
            recorder.add((monotonic(), get_ident(), Course.passed, None))

    stage.forward_one_chunk = forward_one_chunk
    for name in ("backward_one_chunk", "backward_weight_one_chunk"):
        if hasattr(stage, name):
            setattr(stage, name, _between(before, getattr(stage, name), after))


def _attach_method(module: Any) -> None:
    """`step` of our own methods makes the optimizer's step, and otherwise waits for the ranks."""
    recorder = _there()[0]

    def before(method: Any) -> None:
        recorder.facts["library"] = "parajoule"
        recorder.facts["period"] = method._training.traits.period
        recorder.facts["method"] = method._name_and_options
        recorder.facts["replicas"] = method._ranks.count
        _begin_update(recorder, kinds.EXCHANGE if recorder.has_peers() else kinds.UPDATE, method)

    module.Method.step = _between(before, module.Method.step,
                                  functools.partial(_end_update, recorder))


ATTACH: dict[str, Callable[[ModuleType], None]] = {
    "torch": _attach_torch,
    "torch._dynamo.trace_rules": _attach_compiler,
    "torch._dynamo.skipfiles": _attach_compiler,  # its name before PyTorch 2.2
    "torch._dynamo.eval_frame": _attach_frames,
    "torch._dynamo.convert_frame": lambda module: compilation.attach_frames(module, _there()[0]),
    "torch._dynamo.callback": lambda module: compilation.attach_callbacks(module, _there()[0]),
    "torch.distributed.pipelining.stage": _attach_pipeline,
    "parajoule.torch.method": _attach_method,
    "transformers.trainer_callback": scores.attach_transformers,
    "lightning.pytorch.trainer.connectors.logger_connector.logger_connector": scores.attach_lightning,
    "pytorch_lightning.trainer.connectors.logger_connector.logger_connector": scores.attach_lightning}
