"""Marks the calls of a program's models, with the size of their input.

A model is a module that has parameters and is not called by another one. A frozen one infers.
Nothing here waits for a GPU, or is attached to the modules, which programs copy and pickle.
"""

from __future__ import annotations

import ctypes
import functools
import os
from threading import get_ident
from time import monotonic
from typing import Any, Callable, Iterator, NamedTuple

from . import table as kinds
from .counting import Batch, Lookups, are_alike, entries_in, holds_indices, may_be_sample
from .course import Course
from .flops import Uses
from .guard import tolerated
from .identity import forgetting_reference
from .layers import is_replica
from .padding import Padding
from .recorder import ANY_THREAD, Recorder
from .sites import text
from .steps import Input
from .table import Mark
from .tables import tables_of
from .weights import Weights

MOST_FORMS = 16  # of a model's arguments, for each of which one call is watched
_After = Callable[[Any], None]  # It gets the result of a call, or None if that has failed.
_Masked = Callable[[], Any]  # It returns a call's texts with their masks, and the padding index.


class _Encoded(NamedTuple):
    """What a frozen model has made of a text. It keeps neither that model nor its result alive."""
    rows: int
    width: int | None  # of the result; None if there are several
    tokens: int
    texts: list[tuple[Any, Any]]  # each with its mask
    padding_index: int | None


class _Module:
    """What is known of a module that the program calls."""

    __slots__ = ("axis", "calls", "has_weights", "reference", "texts", "undecided", "uses",
                 "usual", "weights")

    def __init__(self, reference: Any, has_weights: bool, sequence_first: bool) -> None:
        self.reference = reference
        self.has_weights = has_weights
        self.calls = 0
        self.axis: int | None = 0  # of the input, along which the samples lie; None: not known
        self.undecided = sequence_first  # the input may be (sequence, batch)
        self.weights = Weights()
        # The places of the texts among a batch's candidates, by the names of those.
        self.texts: dict[tuple[str, ...], list[int]] = {}
        self.uses: Uses | None = None  # of its layers, in its first call
        # The last input and its shape, if that call had nothing else to show.
        self.usual: tuple[Input, tuple[int, ...]] | None = None


class Models:
    def __init__(self, torch: Any, recorder: Recorder) -> None:
        self.inside = recorder.inside
        self.observers: list[Any] = []  # of the layers that a model calls
        self._call = Mark(kinds.CALL, ()), _Module(None, False, False)  # the last one with a mark
        self._is_timed = False  # The layers of this call get marks.
        self._torch, self._recorder = torch, recorder
        self._inner = torch.nn.Module.__call__
        self._known: dict[int, _Module] = {}
        self._watched: dict[int, list[int]] = {}  # by thread: batch sizes that layers have seen
        self._lookups: Lookups | None = None  # of the call that is being watched
        self._encoded: _Encoded | None = None  # since the last call of a model
        self._padding = Padding()
        self._first = (-1, 0)  # the backward passes so far, and the first model called since
        os.register_at_fork(after_in_child=self._forked)

    def _forked(self) -> None:
        if self._padding.is_awaited():  # Destroying an event of CUDA would abort the process.
            ctypes.pythonapi.Py_IncRef(ctypes.py_object(self._padding))
        self._padding, self._first = Padding(), (-1, 0)
        # The other threads are gone, and new ones get their identifiers.
        self.inside &= {get_ident()}
        self._watched = {key: seen for key, seen in self._watched.items() if key == get_ident()}

    def call(self, module: Any, arguments: Any, named: Any) -> Any:
        """Calls a module that is within no model."""
        thread, safely = get_ident(), self._recorder.safely
        if thread in self._watched:
            safely(self._watch, module, arguments or named, thread)
            if self._lookups is not None:
                safely(self._lookups.note, module, arguments)
            return self._inner(module, *arguments, **named)
        afterwards = found = None
        try:
            afterwards = safely(self._begin_call, module, arguments, named)
            found = self._inner(module, *arguments, **named)
            return found
        finally:
            self.inside.discard(thread)
            if thread == self._recorder.thread:
                self.observers.clear()
                self._is_timed = False
            for after in afterwards or ():
                safely(after, found)

    def call_layer(self, layer: Any, arguments: Any, named: Any) -> Any:
        """Calls a module within a model that has `observers`."""
        for observe in self.observers:
            observe(layer, arguments)
        if not self._is_timed or get_ident() != self._recorder.thread:
            return self._inner(layer, *arguments, **named)
        found = None
        self._recorder.add((monotonic(), get_ident(), Course.enter_layer, None))
        try:
            found = self._inner(layer, *arguments, **named)
            return found
        finally:
            self._recorder.safely(self._leave_layer, layer, found)

    def _leave_layer(self, layer: Any, result: Any) -> None:
        """A reentrant checkpoint gets its gradients later."""
        now, recorder = monotonic(), self._recorder
        has_gradients = next(self.tensors_in(result), None) is None or (
            self._needs_gradients(result)
            or recorder.recomputes and not self._torch.is_grad_enabled())
        recorder.add((now, get_ident(), Course.leave_layer,
                      (text(type(layer).__name__), has_gradients, self._call[0])))

    def _begin_call(self, module: Any, arguments: Any, named: Any) -> list[_After] | None:
        thread, recorder = get_ident(), self._recorder
        has_gradients = self._torch.is_grad_enabled()
        if recorder.sharing.depth and recorder.marking_thread() in (ANY_THREAD, recorder.thread):
            recorder.recomputes = True
            self.inside.add(thread)
            recorder.add((monotonic(), ANY_THREAD, Course.enter, (kinds.RECOMPUTATION, None)))
            return [self._end_recomputation]
        if thread != recorder.thread and (is_replica(module) or recorder.trains and not (
                has_gradients and recorder.succeeds())):
            self._begin_in_background(module)
            return None
        known = self._count_call(module)
        if not known.has_weights:  # a loss or a transform
            return None
        now = monotonic()
        if now > recorder.due:
            recorder.hand_on()
        self.inside.add(thread)
        mark = recorder.stacks.mark(
            kinds.CALL_WITHOUT_GRADIENTS if not has_gradients else
            kinds.CALL if getattr(module, "training", True) else kinds.CALL_IN_EVAL_MODE, 5)
        mark.callee, returns, self._call = type(module).__name__, recorder.returns, (mark, known)
        recorder.gradients.cut(mark)
        if not has_gradients:
            if thread == recorder.thread and returns.wants(mark, recorder.conditions.updates):
                returns.add(mark, Batch((*arguments, named), None).first.tensor)
            self._encoded = None
            recorder.add((now, thread, Course.infer, mark))
            return [self._end_inference]
        if recorder.follows:
            recorder.follow(None if recorder.trains else self._weight(module))
        if known.usual and not returns.searches and self._is_usual(module, known, mark, arguments):
            self._add_call(now, module, known.usual[0])
            return [self._end_call]
        return self._examine_call(now, module, (mark, known), (arguments, named))

    def _is_usual(self, module: Any, known: _Module, mark: Mark, arguments: Any) -> bool:
        tensor: Any = arguments[0] if arguments else None
        return bool(known.usual and known.usual[0].mark is mark and self._encoded is None
                    and type(tensor) is self._torch.Tensor and not tensor.is_nested
                    and tensor.shape == known.usual[1] and not known.weights.are_frozen(module))

    def _add_call(self, now: float, module: Any, given: Input) -> None:
        self._recorder.add((now, get_ident(), Course.call, given))
        if self._recorder.peers:
            self._recorder.conditions.call(module)

    def _examine_call(self, now: float, module: Any, called: tuple[Mark, _Module],
                      inputs: tuple[Any, Any]) -> list[_After] | None:
        """Gradients are enabled. `inputs` are the arguments, and the named ones."""
        (mark, known), (arguments, named) = called, inputs
        thread, recorder, returns = get_ident(), self._recorder, self._recorder.returns
        given, batch = self.input_of(module, arguments, named)
        given.mark, tensor, known.usual = mark, batch.first.tensor, None
        if type(tensor) is self._torch.Tensor and tensor.is_meta:  # a dry run
            return None
        if thread == recorder.thread and (returns.searches if mark.is_trained
                                          else returns.wants(mark, recorder.conditions.updates)):
            returns.add(None if mark.is_trained else mark, tensor)
        if recorder.sharing.active:
            self._gather_evidence(module, known, given, tensor)
        masked = functools.partial(_masked_texts, module, batch, arguments, named)
        if known.weights.are_frozen(module) and not self._needs_gradients(inputs):
            recorder.add((now, thread, Course.infer, mark))
            return [self._end_inference, functools.partial(self._end_frozen, known, given, masked)]
        self._add_call(now, module, given)
        afterwards = [self._end_call, *self._count_tokens(known, given, batch, masked)]
        if known.calls > 2 and (known.calls - 1) & (known.calls - 2) == 0:  # calls 3, 5, 9, 17 ...
            self._is_timed = True
            self.observers.append(lambda *_: None)
            recorder.add((now, thread, Course.enter_layer, None))
            afterwards.insert(0, functools.partial(self._leave_layer, module))
        if given.packed and len(batch.shape) == 1 and not given.tokens:
            afterwards.append(functools.partial(_count_scores, given, batch.shape))
        elif (known.undecided or known.axis != 0) and len(batch.shape) in (2, 3):
            given.rows = 0
            if known.undecided:
                self._watched[thread] = []
                self.inside.discard(thread)
                self._watch(module, arguments or named, thread)
            afterwards.append(functools.partial(self._count_along_axis, known, given, batch.shape))
        elif mark.is_trained and not (recorder.sharing.active or batch.may_be_text or given.tokens):
            is_first = bool(arguments) and arguments[0] is tensor and given.rows > 0
            known.usual = (given, batch.shape) if is_first else None
        return afterwards

    def _gather_evidence(self, module: Any, known: _Module, given: Input, tensor: Any) -> None:
        """A frozen model's FLOPs and communication belong to the step too."""
        recorder = self._recorder
        if known.uses is None:
            known.uses = Uses()
            known.uses.texts, known.uses.tokens = given.texts, given.tokens
            self.observers += [known.uses.note,
                               functools.partial(recorder.safely, recorder.conditions.layer)]
        recorder.models[id(module)] = known.reference, known.uses
        recorder.sharing.call(given, tensor, recorder.has_peers())

    def look_inside(self) -> None:
        """The model runs a backward pass itself, so from now on, the modules within it are models."""
        mark, known = self._call
        mark.is_trained, known.has_weights = True, False

    def _end_call(self, _result: Any) -> None:
        mark, recorder = self._call[0], self._recorder
        recorder.gradients.cut(mark, True)
        recorder.add((monotonic(), get_ident(), Course.leave, mark.kind))

    def _end_inference(self, _result: Any) -> None:
        self._recorder.add((monotonic(), get_ident(), Course.leave, self._call[0].kind))

    def _end_recomputation(self, _result: Any) -> None:
        self._recorder.add((monotonic(), ANY_THREAD, Course.leave, kinds.RECOMPUTATION))

    def _begin_in_background(self, module: Any) -> None:
        """A thread that does not train gets no marks, but its GPU belongs to the rank."""
        if is_replica(module):
            self._recorder.gpus.add_current()
        else:
            self._count_call(module)
        self.inside.add(get_ident())

    def _count_call(self, module: Any) -> _Module:
        """A model may move, so its GPUs are looked up in calls 1, 2, 4, 8 and so on."""
        known = self._known.get(id(module)) or self._examine(module)
        known.calls += 1
        if known.calls & (known.calls - 1) == 0 and known.has_weights:
            self._recorder.gpus.add_model(module)
        elif (known.calls - 1) & (known.calls - 2) == 0:  # Its layers are timed.
            known.usual = None
        return known

    def input_of(self, module: Any, arguments: Any, named: Any) -> tuple[Input, Batch]:
        """Returns the size of a call's input, and what was found in that."""
        has_text = named.get("input_ids") is not None
        batch = Batch((named, *arguments) if has_text else (*arguments, named), module)
        given, shape, tensor = Input(id(module), 0, 0), batch.shape, batch.first.tensor
        if not shape or arguments and type(arguments[0]) is list and (
                may_be_sample(tensor) and are_alike(arguments[0], tensor)):
            batch.texts, batch.may_be_text = [], False
            return given, batch
        if len(shape) > 1:
            given.rows, given.is_empty = shape[0], shape[0] == 0
            given.packed = shape[0] == 1 and "position_ids" in named and batch.may_be_text
        else:  # A vector of numbers may be one sample as well as many.
            given.packed = holds_indices(tensor)
        if batch.may_be_text:
            known = self._known.get(id(module)) or self._examine(module)
            _choose_texts(given, batch, known.texts.get(_form_of(batch)))
        return given, batch

    def tensors_in(self, value: Any) -> Iterator[Any]:
        return (each.tensor for each in entries_in(value))

    def _weight(self, module: Any) -> Any:
        return next(self._torch.nn.Module.parameters(module), None)

    def _examine(self, module: Any) -> _Module:
        key = id(module)
        has_weights = sequence_first = False
        with tolerated:  # A module that is not initialised is the program's matter.
            has_weights = self._weight(module) is not None
            sequence_first = has_weights and any(map(self._is_sequence_first, module.modules()))
        reference = forgetting_reference(module, self._known)
        known = self._known[key] = _Module(reference, has_weights, sequence_first)
        own = vars(module)
        scatters = isinstance(module, self._torch.nn.DataParallel) and own.get("dim") in (0, 1)
        if scatters and len(own.get("device_ids", ())) > 1:
            known.axis, known.undecided = own["dim"], False
        return known

    # ---- tokens ----

    def _count_tokens(self, known: _Module, given: Input, batch: Batch,
                      masked: _Masked) -> list[_After]:
        """The first call with each form of arguments shows which of them are texts."""
        encoded, self._encoded = self._encoded, None
        if not batch.may_be_text:
            # A model that gets the features of a text is trained on its tokens.
            if encoded is not None and len(batch.shape) in (2, 3) and (
                    batch.shape[0], batch.shape[-1]) == (encoded.rows, encoded.width):
                given.tokens = encoded.tokens
                self._sample_padding(given, lambda: (encoded.texts, encoded.padding_index))
            return []
        if _form_of(batch) in known.texts or len(known.texts) >= MOST_FORMS:
            self._sample_padding(given, masked)
            return []
        lookups = self._lookups = Lookups(batch, known.reference())
        self.observers.append(functools.partial(self._recorder.safely, lookups.note))

        def learn(result: Any) -> None:
            self._lookups, places = None, lookups.places()
            if result is not None:
                known.texts[_form_of(batch)] = places
            _choose_texts(given, batch, places)
            if known.uses is not None and known.calls == 1:
                known.uses.texts, known.uses.tokens = given.texts, given.tokens
            self._sample_padding(given, masked)

        return [learn]

    def _sample_padding(self, given: Input, masked: _Masked) -> None:
        """Only the first model of a forward pass has tokens that count."""
        recorder, padding = self._recorder, self._padding
        if given.mark.kind == kinds.CALL_IN_EVAL_MODE and not given.mark.is_trained:
            return  # An evaluation need not disable gradients.
        if self._first[0] != recorder.conditions.passes and not recorder.sharing.depth:
            self._first = recorder.conditions.passes, given.model
        if recorder.sharing.depth or self._first[1] != given.model or not given.tokens:
            return
        weight = padding.next_weight()
        if weight:
            padding.add(weight, *masked())
        elif not padding.is_awaited():
            return
        share = padding.share()
        if share is not None:
            recorder.facts.update(padding=f"{share:.3f}",
                                  padded_length="fixed" if padding.is_fixed() else "varies")
        elif "padding" in recorder.facts:  # A fact that was written cannot be taken back.
            recorder.facts.update(padding="?", padded_length="?")

    # ---- frozen models ----

    def _needs_gradients(self, value: Any) -> bool:
        with tolerated:  # Containers may throw.
            return any(each.tensor.requires_grad for each in entries_in(value)) or (
                isinstance(value, self._torch.Tensor) and value.requires_grad)
        return True

    def _end_frozen(self, known: _Module, given: Input, masked: _Masked, result: Any) -> None:
        if self._needs_gradients(result):  # It has got a new layer, or an input that is hidden.
            known.weights.revise(known.reference())
            self._recorder.add((monotonic(), get_ident(), Course.call, given))
            self._end_call(result)
        elif given.tokens:
            shape = Batch(result, None).shape
            width = shape[-1] if shape and self._encoded is None else None
            self._encoded = _Encoded(given.rows, width, given.tokens, *masked())

    # ---- inputs of the form (sequence, batch) ----

    def _is_sequence_first(self, layer: Any) -> bool:
        nn = self._torch.nn
        return isinstance(layer, (nn.RNNBase, nn.MultiheadAttention)) and not layer.batch_first

    def _count_along_axis(self, known: _Module, given: Input, shape: tuple[int, ...],
                          _result: Any) -> None:
        """Until a model's axis is known, its call shows which of the input's sizes arrives at a
        recurrent or attention layer as the batch size."""
        seen = self._watched.pop(get_ident(), None)
        if seen is not None and shape[0] != shape[1]:
            known.undecided = False
            known.axis = int(seen[0] == shape[1]) if seen else None
        given.rows = 0 if known.axis is None else shape[known.axis]

    def _watch(self, layer: Any, given: Any, thread: int) -> None:
        if not self._is_sequence_first(layer):
            return
        self.inside.add(thread)
        tensor = next(self.tensors_in(given), None)
        if tensor is not None and tensor.dim() == 3 and type(tensor.shape[1]) is int:
            self._watched[thread].append(tensor.shape[1])


def _count_scores(given: Input, shape: tuple[int, ...], result: Any) -> None:
    if getattr(result, "shape", None) in (shape, (*shape, 1)):  # a score for each sample
        given.rows = shape[0]


def _form_of(batch: Batch) -> tuple[str, ...]:
    return tuple([each.name for each in batch.candidates])


def _choose_texts(given: Input, batch: Batch, places: list[int] | None) -> None:
    if places is not None:
        batch.texts = [batch.candidates[place] for place in places]
    given.tokens, given.texts = batch.tokens(), batch.sequences()


def _masked_texts(module: Any, batch: Batch, arguments: Any,
                  named: Any) -> tuple[list[tuple[Any, Any]], int | None]:
    tables, mask = tables_of(module), named.get("attention_mask")
    if tables.mask_place is not None and tables.mask_place < len(arguments):
        mask = arguments[tables.mask_place]
    return batch.masked_texts(mask), tables.padding_index
