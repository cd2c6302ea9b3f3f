"""The C interface of the methods: src/parallel/capi/parajoule_method.h says what each name means."""

from __future__ import annotations

import ctypes
import re
from typing import Any, Iterator, NamedTuple, Sequence

import parajoule

FAILED, OVER, ALLOCATE, GRADIENTS, UPDATE, SUM, MINIMUM, MAXIMUM, BROADCAST = range(-1, 8)
(ALL_GATHER, SEND, RECEIVE, BARRIER, DONE, WAIT, PAUSE, GROUP, OPERATE, KERNEL, SETTLE,
 RELAY) = range(8, 20)
(COPY, FILL, SCALE, ADD, LERP, MULTIPLY, DOT, TOTAL, TOTAL_MAGNITUDE, LARGEST_MAGNITUDE,
 FINITE) = range(11)
MAKE, STEP, EVALUATE, SAVE, LOAD, FINISH, ENTER, SERVE = range(8)
WEIGHTS, GRADIENT_VECTOR, BUFFERS, EVALUATED_WEIGHTS = range(4)

_Text, _Pointer, _Double = ctypes.c_char_p, ctypes.c_void_p, ctypes.c_double
_Int, _Long, _Size = ctypes.c_int32, ctypes.c_int64, ctypes.c_uint64


class _Matrix(ctypes.Structure):
    _fields_ = [("values", _Pointer), ("element", _Int), ("count", _Size), ("rows", _Size),
                ("begin", _Size), ("end", _Size)]


class Request(ctypes.Structure):
    _fields_ = [("kind", _Int), ("element", _Int), ("group", _Int), ("peer", _Int), ("tag", _Int),
                ("sums", _Int), ("transfer", _Long), ("values", _Pointer),
                ("gradients", _Pointer), ("count", _Size), ("begin", _Size), ("end", _Size),
                ("ranks", ctypes.POINTER(_Int)), ("text", _Text), ("operation", _Int),
                ("other_element", _Int), ("others", _Pointer), ("number", _Double),
                ("operands", ctypes.POINTER(_Matrix)), ("parts", ctypes.POINTER(_Size)),
                ("part_count", _Size)]


class _Setup(ctypes.Structure):
    _fields_ = [("size", ctypes.c_size_t), ("method", _Text), ("keys", ctypes.POINTER(_Text)),
                ("values", ctypes.POINTER(_Text)), ("options", _Int), ("rank", _Int),
                ("ranks", _Int), ("node", ctypes.POINTER(_Int)),
                ("machine", ctypes.POINTER(_Int)), ("shared", _Text),
                ("on_device", _Int), ("knows_epochs", _Int), ("momentum", _Double),
                ("element", _Int), ("parameters", _Int), ("names", ctypes.POINTER(_Text)),
                ("ends", ctypes.POINTER(_Size)), ("rows", ctypes.POINTER(_Size)),
                ("buffers", _Size), ("timeout", _Double), ("grouped", _Int), ("sharded", _Int)]


class Traits(ctypes.Structure):
    _fields_ = [("answers", _Int), ("own_pace", _Int), ("counts_samples", _Int), ("servers", _Int),
                ("servers_update", _Int), ("server", _Int), ("fences", _Int),
                ("needs_rates", _Int), ("gradients_only", _Int), ("reads_no_weights", _Int),
                ("scratch_gradients", _Int), ("outer_optimizer", _Int), ("own_gradients", _Int),
                ("period", _Long)]


class Progress(ctypes.Structure):
    _fields_ = [("step", _Long), ("epoch", _Long), ("epochs", _Long), ("last_of_epoch", _Long),
                ("samples", _Long), ("samples_of_all", _Long), ("batch", _Long),
                ("learning_rate", _Double), ("loss", _Double)]


class _Entry(ctypes.Structure):
    _fields_ = [("name", _Text), ("element", _Int), ("dimensions", _Int),
                ("shape", ctypes.POINTER(_Long)), ("data", _Pointer), ("bytes", _Size)]


class Entry(NamedTuple):
    """One of a method's saved state."""

    element: int
    shape: tuple[int, ...]
    data: bytes


class Setup(NamedTuple):
    """How and on what a method trains."""

    method: str
    options: dict[str, str]
    rank: int
    node: Sequence[int]
    machine: Sequence[int]
    shared: str | None
    on_device: bool
    knows_epochs: bool
    momentum: float | None
    element: int
    names: Sequence[str]
    ends: Sequence[int]
    rows: Sequence[int]
    buffers: int
    timeout: float
    grouped: bool = False
    sharded: bool = False

    def in_c(self) -> _Setup:
        momentum = float("nan") if self.momentum is None else self.momentum
        return _Setup(
            ctypes.sizeof(_Setup), self.method.encode(), _texts(self.options),
            _texts(self.options.values()), len(self.options), self.rank, len(self.node),
            (_Int * len(self.node))(*self.node), (_Int * len(self.machine))(*self.machine),
            self.shared and self.shared.encode(), self.on_device, self.knows_epochs, momentum,
            self.element, len(self.names), _texts(self.names),
            (_Size * len(self.ends))(*self.ends), (_Size * len(self.rows))(*self.rows),
            self.buffers, self.timeout, self.grouped, self.sharded)


def _texts(texts: Any) -> Any:
    raw = [text.encode("utf-8", "surrogateescape") for text in texts]
    return (_Text * len(raw))(*raw)


def _declared(library: ctypes.CDLL) -> ctypes.CDLL:
    request = ctypes.POINTER(Request)
    for name, result, arguments in (
            ("name", _Text, [_Int]),
            ("refusal", _Text, [ctypes.POINTER(_Setup)]),
            ("options", _Text, [ctypes.POINTER(_Setup)]),
            ("note", _Text, [ctypes.POINTER(_Setup)]),
            ("new", _Pointer, [ctypes.POINTER(_Setup)]),
            ("traits", None, [ctypes.POINTER(_Setup), ctypes.POINTER(Traits)]),
            ("server", _Pointer, [_Pointer]),
            ("fail", None, [_Pointer, _Text]),
            ("outgoing", _Pointer, [_Pointer, _Int, ctypes.POINTER(_Size)]),
            ("incoming", _Pointer, [_Pointer, _Int, ctypes.POINTER(_Size)]),
            ("lost", None, [_Pointer, _Int, _Text]),
            ("close", None, [_Pointer]),
            ("free", None, [_Pointer]),
            ("begin", request, [_Pointer, _Int, ctypes.POINTER(Progress)]),
            ("answer", request, [_Pointer, _Long]),
            ("ready", request, [_Pointer, _Size, _Size]),
            ("shares", ctypes.c_int, [_Pointer]),
            ("apart", ctypes.c_int, [_Pointer]),
            ("local", ctypes.c_int, [_Pointer]),
            ("vector", _Pointer, [_Pointer, _Int]),
            ("entry", ctypes.c_int, [_Pointer, _Size, ctypes.POINTER(_Entry)]),
            ("put", None, [_Pointer, ctypes.POINTER(_Entry)])):
        function = getattr(library, "parajoule_method_" + name)
        function.restype, function.argtypes = result, arguments
    return library


_library = _declared(parajoule._load("libparajoule_method.so.1", "PARAJOULE_METHOD_LIBRARY"))


def names() -> Iterator[str]:
    """Of all methods."""
    number = 0
    while True:
        name = _library.parajoule_method_name(number)
        if name is None:
            return
        yield name.decode()
        number += 1


def usual_setup(method: str, momentum: float | None = None, on_device: bool = False) -> Setup:
    """On four ranks of two nodes, with the method's usual options."""
    return Setup(
        method=method, options={}, rank=0, node=[0, 0, 1, 1], machine=[0, 0, 1, 1], shared=None,
        on_device=on_device, knows_epochs=True, momentum=momentum, element=0, names=["weight"],
        ends=[8], rows=[1], buffers=0, timeout=1)


def refusal(setup: Setup) -> str | None:
    """Why the method does not run so, the same on all ranks; None if it does."""
    why = _library.parajoule_method_refusal(ctypes.byref(setup.in_c()))
    return None if why is None else why.decode("utf-8", "replace")


def options(setup: Setup) -> str:
    """The method's own options and others that are not at their defaults, such as `period=8`."""
    return str(_library.parajoule_method_options(ctypes.byref(setup.in_c())).decode())


def note(setup: Setup) -> str:
    """A line that the user should read, or nothing."""
    return str(_library.parajoule_method_note(ctypes.byref(setup.in_c())).decode())


def has_option(method: Any, option: str) -> bool:
    return method in names() and f" {option}=" in f" {options(usual_setup(method))}"


def changed_options(setup: Setup) -> str:
    """Only those that are not at their defaults, so a new option leaves the text as it is."""
    given, usual = (re.split(r", (?=\w+=)", options(each))
                    for each in (setup, setup._replace(options={})))
    return ", ".join(each for each in given if each and each not in usual)


def traits(setup: Setup) -> Traits:
    found = Traits()
    _library.parajoule_method_traits(ctypes.byref(setup.in_c()), ctypes.byref(found))
    return found


def _request(pointer: Any) -> Request:
    found = pointer.contents
    assert isinstance(found, Request), "that is what is declared"
    return found


class Running:
    """A method that asks for what it needs."""

    def __init__(self, setup: Setup | Running) -> None:
        self._free = _library.parajoule_method_free  # at exit, this module may be cleared first
        self._method: int | None = (
            _library.parajoule_method_server(setup._method) if isinstance(setup, Running)
            else _library.parajoule_method_new(ctypes.byref(setup.in_c())))

    def __del__(self) -> None:
        if self._method:
            self._free(self._method)

    def server(self) -> Running:
        """The one that this rank runs."""
        return Running(self)

    def fail(self, why: str) -> None:
        _library.parajoule_method_fail(self._method, why.encode("utf-8", "replace"))

    # For the threads of a relay. A piece is an address and a number of bytes; (0, 0) at the end.

    def outgoing(self, peer: int) -> tuple[int, int]:
        size = _Size()
        address = _library.parajoule_method_outgoing(self._method, peer, ctypes.byref(size))
        return address or 0, size.value

    def incoming(self, peer: int) -> tuple[int, int]:
        size = _Size()
        address = _library.parajoule_method_incoming(self._method, peer, ctypes.byref(size))
        return address or 0, size.value

    def lost(self, peer: int, why: str) -> None:
        _library.parajoule_method_lost(self._method, peer, why.encode("utf-8", "replace"))

    def close(self) -> None:
        _library.parajoule_method_close(self._method)

    # A request is valid until the next call of any of these.

    def begin(self, task: int, progress: Progress | None = None) -> Request:
        told = None if progress is None else ctypes.byref(progress)
        return _request(_library.parajoule_method_begin(self._method, task, told))

    def answer(self, answer: int) -> Request:
        return _request(_library.parajoule_method_answer(self._method, answer))

    def ready(self, begin: int, end: int) -> Request:
        return _request(_library.parajoule_method_ready(self._method, begin, end))

    def shares(self) -> bool:
        """Whether the ranks of a machine use shared memory."""
        return bool(_library.parajoule_method_shares(self._method))

    def apart(self) -> bool:
        """Whether the ranks may have different weights."""
        return bool(_library.parajoule_method_apart(self._method))

    def next_is_local(self) -> bool:
        """Whether the next step waits for no other rank."""
        return bool(_library.parajoule_method_local(self._method))

    def vector(self, which: int) -> int:
        return _library.parajoule_method_vector(self._method, which) or 0

    def saved(self) -> dict[str, Entry]:
        entries: dict[str, Entry] = {}
        raw = _Entry()
        while _library.parajoule_method_entry(self._method, len(entries), ctypes.byref(raw)):
            entries[raw.name.decode()] = Entry(raw.element, tuple(raw.shape[:raw.dimensions]),
                                               ctypes.string_at(raw.data, raw.bytes))
        return entries

    def put(self, entries: dict[str, Entry]) -> None:
        """What the task LOAD takes."""
        for name, entry in entries.items():
            shape = (_Long * len(entry.shape))(*entry.shape)
            data = ctypes.cast(ctypes.c_char_p(entry.data), _Pointer)
            _library.parajoule_method_put(self._method, ctypes.byref(_Entry(
                name.encode(), entry.element, len(entry.shape), shape, data, len(entry.data))))
