"""Marks what torch.compile and CUDA graphs do once, and the replays of those graphs."""

from __future__ import annotations

import functools
import sys
from threading import get_ident
from time import monotonic
from typing import Any, Callable, Iterator

from .course import Course
from .graphs import Graph
from .recorder import ANY_THREAD, Recorder
from .stacks import module_of
from .table import COMPILATION, REPLAY

DEPTH = 2  # of lists and dictionaries in which a compiled function's arguments are looked for
MOST_ARGUMENTS = 64


def _prepare(recorder: Recorder, graph: Graph) -> None:
    graph.mark = recorder.stacks.mark(COMPILATION)
    recorder.add((monotonic(), recorder.marking_thread(), Course.prepare, graph))


def attach_frames(convert_frame: Any, recorder: Recorder) -> None:
    """Each compilation of a Python function passes through `_compile`."""
    inner = getattr(convert_frame, "_compile", None)
    if inner is None:
        return

    @functools.wraps(inner)
    def _compile(*arguments: Any, **named: Any) -> Any:
        recorder.safely(_prepare, recorder, Graph())
        begin = monotonic()
        # PyTorch 2.1 empties the dictionary of the variables when it has compiled.
        forms = recorder.safely(_forms_of, arguments[2]) if len(arguments) > 2 else None
        try:
            return inner(*arguments, **named)
        finally:
            recorder.add((monotonic(), recorder.marking_thread(), Course.prepared, None))
            if forms is not None:
                recorder.safely(recorder.compilations.add, arguments[0], forms, monotonic() - begin)
            recorder.trim()

    convert_frame._compile = _compile


def _forms_of(variables: Any) -> dict[str, Any]:
    forms = (form for name, value in [*variables.items()] for form in _forms(name, value, DEPTH))
    return dict(form for form, _ in zip(forms, range(MOST_ARGUMENTS)))


def _forms(name: str, value: Any, depth: int) -> Iterator[tuple[str, Any]]:
    """Yields the names of tensors with their shapes, and those of numbers with their values."""
    if type(value) is sys.modules["torch"].Tensor and not value.is_nested:
        shape = tuple(value.shape)
        if all(type(size) is int for size in shape):
            yield name, shape
    elif type(value) in (int, float, str):
        yield name, repr(value)[:100]
    elif depth and type(value) is dict:
        for key, each in value.items():
            yield from _forms(key if type(key) is str else name, each, depth - 1)
    elif depth and type(value) in (list, tuple):
        for place, each in enumerate(value):
            yield from _forms(f"{name}[{place}]", each, depth - 1)


def attach_callbacks(callback: Any, recorder: Recorder) -> None:
    """These also surround the compilation of a backward pass, and the tuning of kernels. Callbacks
    of our own would not do, because `torch._dynamo.reset()` removes them."""
    handler = getattr(callback, "CompilationCallbackHandler", None)
    if not (hasattr(handler, "run_start_callbacks") and hasattr(handler, "run_end_callbacks")):
        return
    start, end = handler.run_start_callbacks, handler.run_end_callbacks  # type: ignore[union-attr]
    threads: list[int] = []  # Of compilations that overlap, the first begins and the last ends.

    @functools.wraps(start)
    def run_start_callbacks(*arguments: Any, **named: Any) -> Any:
        found = start(*arguments, **named)
        threads.append(recorder.marking_thread())
        recorder.safely(_prepare, recorder, Graph())
        return found

    @functools.wraps(end)
    def run_end_callbacks(*arguments: Any, **named: Any) -> Any:
        if threads:
            recorder.add((monotonic(), threads.pop(), Course.prepared, None))
        return end(*arguments, **named)

    for replacement in (run_start_callbacks, run_end_callbacks):
        setattr(handler, replacement.__name__, replacement)


def attach_graphs(kind: Any, recorder: Recorder, inside: set[int]) -> None:
    """`inside`: the threads that are within a model, where a replay is a part of its passes."""
    begin, end = kind.capture_begin, kind.capture_end

    @functools.wraps(begin)
    def capture_begin(self: Any, *arguments: Any, **named: Any) -> Any:
        graph = vars(self)["_parajoule_graph"] = Graph()
        found = begin(self, *arguments, **named)
        recorder.safely(_prepare, recorder, graph)
        return found

    @functools.wraps(end)
    def capture_end(self: Any, *arguments: Any, **named: Any) -> Any:
        try:
            return end(self, *arguments, **named)
        finally:
            recorder.add((monotonic(), recorder.marking_thread(), Course.prepared, None))

    kind.capture_begin, kind.capture_end = capture_begin, capture_end
    kind.replay = _marked_replay(kind.replay, recorder, inside)


def _marked_replay(inner: Callable[[Any], Any], recorder: Recorder, inside: set[int]) -> Any:
    unknown = Graph()

    @functools.wraps(inner)
    def replay(self: Any) -> Any:
        thread, caller = get_ident(), recorder.safely(module_of, sys._getframe().f_back) or ""
        in_pass = thread in inside or recorder.marking_thread() == ANY_THREAD
        if in_pass or caller.startswith("torch._inductor."):
            return inner(self)
        if recorder.trains:  # The last pass was on the stream of the warm-up or the capture.
            recorder.safely(recorder.succeeds)
            recorder.safely(recorder.follow, None)
        graph = vars(self).get("_parajoule_graph", unknown)
        mark = recorder.safely(recorder.stacks.mark, REPLAY)
        recorder.add((monotonic(), thread, Course.replay, (graph, mark)))
        try:
            return inner(self)
        finally:
            now = monotonic()
            recorder.add((now, thread, Course.replayed, graph))
            if now > recorder.due:
                recorder.hand_on()

    return replay
