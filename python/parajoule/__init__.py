"""The energy of named regions of a Python program, for every device of this node.

    import parajoule

    with parajoule.region("solve"):
        ...

    @parajoule.region("step")
    def step(): ...

If you run the program with `parajoule measure -- python program.py`, the summary and the record
have the energy of each region. To get the numbers within the program, with or without that command,
start the meters there:

    with parajoule.metering():
        with parajoule.region("solve") as solve:
            ...
    print(solve.result())

Regions may nest and overlap, in any threads; beginning and ending one takes microseconds. If the
program uses GPUs through PyTorch, a metered region also synchronises them at its beginning and end,
so that its energy includes the kernels launched in it. Measured and modelled energies are never
added to each other.

This module needs Python 3.7 or later, and libparajoule_meter.so. It loads that library from the
path in the environment variable PARAJOULE_LIBRARY. If the variable is not set, it searches the
module's own folder, the installation of the `parajoule` command, and the system's library path.
Licence: Apache 2.0.
"""

import contextlib
import ctypes
import functools
import os
import shutil
import sys
import threading
import weakref
from collections import namedtuple
from typing import Any

__all__ = ["Error", "Region", "active", "metering", "region", "score", "start", "stop",
           "synchronise_with", "version"]

_NAME = "libparajoule_meter.so.1"
_OK = 0


class Error(RuntimeError):
    """The exception that is raised when a call fails. Its message is one line."""


class Energy(namedtuple("Energy", "device device_kind label covers joules resolution bias"
                                  " covered_seconds counts remarks")):
    """The energy of a region from one source, such as a GPU's energy counter.

    Attributes:
        device: The device's name, such as "package-0" or "GPU 3".
        device_kind: "cpu", "memory", "gpu", "platform" or "node".
        label: "measured" or "modelled".
        covers: What the source measures.
        joules: The energy. If it was not metered, this is None, never 0.
        resolution: The random error, as the half width of a 95 % interval in joules.
        bias: The systematic error of this type of sensor, also as such a half width.
        covered_seconds: How much of the region's time has readings.
        counts: Whether this energy is included in the measured or modelled `Total`. For example, it
            is not if another source already covers it.
        remarks: Problems such as gaps in the readings, one per line.
    """
    __slots__ = ()


class Total(namedtuple("Total", "joules half_width")):
    """A region's energy, summed over either the measured or the modelled sources.

    Attributes:
        joules: The energy.
        half_width: The uncertainty, as in `joules` ± `half_width`. This range is a 95 % interval
            for measured energy, and an assumed range for modelled energy.
    """
    __slots__ = ()

    def __repr__(self):
        prefix = sum(abs(self.joules) >= 1000 ** power for power in (1, 2, 3))
        joules, half_width = (value / 1000 ** prefix for value in self)
        return "%.4g ± %.3g %s" % (joules, half_width, ("J", "kJ", "MJ", "GJ")[prefix])


class Result(namedtuple("Result", "seconds exact_seconds energies measured modelled")):
    """The time and energy of a region.

    Attributes:
        seconds: The length of the region.
        exact_seconds: The additional time spent reading the energy counters because of
            `exact=True`.
        energies: An `Energy` for each source.
        measured: The `Total` of the measured sources, or None if there is none.
        modelled: The `Total` of the modelled sources, or None if there is none.
    """
    __slots__ = ()

    def __repr__(self):
        totals = ["%r %s" % (total, label)
                  for total, label in zip((self.measured, self.modelled), _LABELS.values()) if total]
        seconds = ("%.3g" if self.seconds < 100 else "%.0f") % self.seconds
        said = "%s in %s s" % (" and ".join(totals) or "no energy known", seconds)
        covered = min([each.covered_seconds for each in self.energies if each.counts] or [self.seconds])
        if covered < 0.99 * self.seconds:
            said += "; readings cover only %.3g s" % covered
        return said + ("; no device measured" if totals and not self.measured else "")


class _Options(ctypes.Structure):
    _fields_ = [("size", ctypes.c_size_t), ("hertz", ctypes.c_double)]


class _Energy(ctypes.Structure):
    _fields_ = [("device", ctypes.c_char_p), ("device_kind", ctypes.c_char_p),
                ("covers", ctypes.c_char_p), ("remarks", ctypes.c_char_p),
                ("label", ctypes.c_int), ("counts", ctypes.c_int), ("joules", ctypes.c_double),
                ("resolution", ctypes.c_double), ("bias", ctypes.c_double),
                ("covered_seconds", ctypes.c_double)]


_Wait = ctypes.CFUNCTYPE(None, ctypes.c_void_p)
_LABELS = {1: "measured", 2: "modelled"}


def _places(name, variable):
    if variable in os.environ:
        yield os.environ[variable]
        return
    here = os.path.dirname(os.path.abspath(__file__))
    if os.path.basename(__file__).startswith("__init__."):
        here = os.path.dirname(here)  # where the package lies, as if it were one file
    yield os.path.join(here, name)
    yield os.path.join(here, "parajoule.libs", name)
    yield os.path.normpath(os.path.join(here, "..", "..", "..", "lib", name))
    program = shutil.which("parajoule")
    if program:
        top = os.path.dirname(os.path.dirname(os.path.realpath(program)))
        yield os.path.join(top, "lib", name)
    yield name


def _load(name, variable):
    troubles = []
    for place in _places(name, variable):
        if os.path.sep in place and not os.path.exists(place):
            troubles.append("no " + place)
            continue
        try:
            return ctypes.CDLL(place)
        except OSError as trouble:
            troubles.append(str(trouble))
    raise ImportError("%s is not found; set %s to its path (%s)"
                      % (name.partition(".")[0], variable, "; ".join(troubles)))


def _declared(library):
    region, pointer = ctypes.c_uint64, ctypes.c_void_p
    status, number, double = ctypes.c_int, ctypes.c_size_t, ctypes.c_double
    for name, result, arguments in (
            ("version", ctypes.c_char_p, []),
            ("error", ctypes.c_char_p, []),
            ("start", status, [ctypes.POINTER(_Options)]),
            ("stop", status, []),
            ("active", status, []),
            ("running", status, []),
            ("begin", region, [ctypes.c_char_p]),
            ("begin_exact", region, [ctypes.c_char_p]),
            ("end", status, [region]),
            ("forget", status, [region]),
            ("score", status, [ctypes.c_char_p, double, ctypes.c_int]),
            ("synchronise_with", status, [_Wait, pointer]),
            ("energy_of", status, [region, ctypes.POINTER(pointer)]),
            ("meter_open", status, [pointer, number, ctypes.POINTER(pointer)]),
            ("meter_read", status, [pointer, ctypes.POINTER(pointer)]),
            ("meter_close", status, [pointer, ctypes.POINTER(pointer)]),
            ("meter_claim", status, [pointer, ctypes.c_int, ctypes.c_char_p]),
            ("result_gpu", status, [pointer, number, pointer]),
            ("result_free", None, [pointer]),
            ("result_seconds", double, [pointer]),
            ("result_exact_seconds", double, [pointer]),
            ("result_count", number, [pointer]),
            ("result_energy", status, [pointer, number, ctypes.POINTER(_Energy)]),
            ("result_total", status, [pointer, ctypes.c_int, ctypes.POINTER(double),
                                      ctypes.POINTER(double)])):
        function = getattr(library, "parajoule_" + name)
        function.restype, function.argtypes = result, arguments
    return library


_library = _declared(_load(_NAME, "PARAJOULE_LIBRARY"))
_wait = _Wait()  # what devices are waited for with: must live as long as the library knows it


class _TorchGpus:
    """Waits for the GPUs that this process uses through PyTorch, if it has imported that itself."""

    def __init__(self) -> None:
        self.wanted = True
        self._lock = threading.RLock()  # A capture must not begin during a wait.
        self._capturing: Any = weakref.WeakSet()
        self._watches_captures = False
        self._uncompiled: Any = None

    def wait(self) -> None:
        if self._uncompiled is None:
            disable = getattr(sys.modules.get("torch._dynamo"), "disable", None)
            self._uncompiled = disable and disable(self._wait)
        (self._uncompiled or self._wait)()

    def _wait(self) -> None:
        self.watch_captures()
        torch: Any = sys.modules.get("torch")
        cuda = getattr(torch, "cuda", None)  # It is missing while another thread imports torch.
        if cuda is None or not cuda.is_initialized():  # The child of a fork is not initialised.
            return
        with self._lock:
            used = [gpu for gpu in range(cuda.device_count()) if self._has_context(torch, gpu)]
            # This thread's capture may have begun before it was watched.
            captures = getattr(cuda, "is_current_stream_capturing", lambda: False)
            if self._capturing or (cuda.current_device() in used and captures()):
                return
            for gpu in used:
                cuda.synchronize(gpu)

    @staticmethod
    def _has_context(torch: Any, gpu: int) -> bool:
        """Waiting for a GPU without a context would create one, which takes its memory."""
        try:
            return bool(torch._C._cuda_hasPrimaryContext(gpu))
        except (AttributeError, RuntimeError):  # Something else than CUDA is behind `torch.cuda`.
            return bool(gpu == torch.cuda.current_device())

    def watch_captures(self) -> None:
        """A wait ruins the capture of a CUDA graph in any thread, and CUDA cannot list those."""
        kind = getattr(getattr(sys.modules.get("torch"), "cuda", None), "CUDAGraph", None)
        if self._watches_captures or kind is None:
            return
        self._watches_captures = True
        begin, end = kind.capture_begin, kind.capture_end

        @functools.wraps(begin)
        def capture_begin(graph: Any, *arguments: Any, **named: Any) -> None:
            with self._lock:
                begin(graph, *arguments, **named)
                self._capturing.add(graph)

        @functools.wraps(end)
        def capture_end(graph: Any, *arguments: Any, **named: Any) -> None:
            try:
                end(graph, *arguments, **named)
            finally:
                self._capturing.discard(graph)

        kind.capture_begin, kind.capture_end = capture_begin, capture_end


_gpus = _TorchGpus()


def _error():
    return Error(_library.parajoule_error().decode("utf-8", "replace"))


def _checked(status):
    if status != _OK:
        raise _error()


def _bytes(name):
    raw = name if isinstance(name, bytes) else str(name).encode("utf-8", "surrogateescape")
    if b"\0" in raw:
        raise Error("a name must not contain a zero byte: %r" % (name,))
    return raw


def _text(raw):
    return raw.decode("utf-8", "replace")


def version():
    """The library's name and version, as `parajoule --version` prints them."""
    return _text(_library.parajoule_version())


def active():
    """Returns who meters the regions: "here" for this process, "wrapper" for `parajoule measure`,
    or "no" for nobody."""
    return ("no", "here", "wrapper")[_library.parajoule_active()]


def _start(hertz):
    """False if the meter was running already."""
    if _gpus.wanted:
        _gpus.watch_captures()
    if _library.parajoule_running():
        return False
    options = _Options(ctypes.sizeof(_Options), hertz)
    status = _library.parajoule_start(ctypes.byref(options))
    if not _library.parajoule_running():  # or another thread was first
        _checked(status)
    return status == _OK


def start(hertz=0):
    """Opens all meters of this node and reads them in a thread. Call it in one process per node. If
    metering has already started, it continues unchanged.

    Args:
        hertz: Readings per second, at most 1000. 0 means the default of 10.
    """
    _start(hertz)


def stop():
    """Stops reading the meters. The energies of ended regions are still available."""
    _checked(_library.parajoule_stop())


class metering:
    """A context manager that calls `start(hertz)` and `stop()`. If several such contexts are open,
    metering stops when the last one ends. If you had already called `start()` yourself, metering
    continues after that.

    Args:
        hertz: Readings per second, as for `start`.
    """
    _entered = []  # for each that is open, whether it has to stop the meter

    def __init__(self, hertz=0):
        self._hertz = hertz

    def __enter__(self):
        started = _start(self._hertz)
        self._entered.insert(0 if started else len(self._entered), started)
        return self

    def __exit__(self, *_):
        if self._entered and self._entered.pop():
            stop()


def synchronise_with(wait):
    """Sets the function that regions call at their beginning and end to wait for the GPUs. By
    default, they synchronise the GPUs that PyTorch uses.

    Args:
        wait: A function such as `cupy.cuda.runtime.deviceSynchronize`, or None not to wait at all.
    """
    global _wait
    fresh = _Wait(lambda _: wait()) if wait else _Wait()
    _checked(_library.parajoule_synchronise_with(fresh, None))
    _wait = fresh
    _gpus.wanted = False


class Region:
    """A part of a program's run. Use it with `with`, as a decorator, or by `begin()` and `end()`.

    Args:
        name: Its name in tables and records, of at most 1000 bytes.
        exact: If True, the energy counters are also read when the region begins and ends, which may
            take milliseconds. Use it for regions that are shorter than the time between two regular
            readings, by default 0.1 s.
    """

    def __init__(self, name, exact=False):
        self._name = _bytes(name)
        if not self._name:
            raise Error("a region needs a name")
        self._begin = _library.parajoule_begin_exact if exact else _library.parajoule_begin
        self._exact = exact
        self._id = 0

    def begin(self):
        """Begins the region, and returns it."""
        metered = _library.parajoule_active()
        if metered and _gpus.wanted:
            _gpus.wait()
        self._id = self._begin(self._name)
        # Without a meter 0 is no error.
        if not self._id and (len(self._name) > 1000 or (metered and active() != "no")):
            raise _error()
        return self

    def end(self):
        """Ends the region."""
        try:
            if self._id and _gpus.wanted:
                _gpus.wait()
        finally:
            _checked(_library.parajoule_end(self._id))

    def __enter__(self):
        return self.begin()

    def __exit__(self, *_):
        self.end()

    def __call__(self, function):
        """Decorates a function.

        Args:
            function: Each of its calls becomes one region.
        """
        @functools.wraps(function)
        def called(*arguments, **named):
            with Region(self._name, self._exact):
                return function(*arguments, **named)
        return called

    def forget(self):
        """Frees the memory of this region's meter readings. Afterwards, you cannot call
        `result()`."""
        _checked(_library.parajoule_forget(self._id))

    def result(self):
        """Returns the region's `Result`. It may first wait for the next two readings of the meters.
        If the region has not ended, the result covers the time up to now."""
        return _result(_library.parajoule_energy_of, self._id)


region = Region

_RANK_VARIABLES = ("RANK", "OMPI_COMM_WORLD_RANK", "PMI_RANK", "SLURM_PROCID")
_has_refused_score = False


def score(**values: Any) -> None:
    """Records how good the model is now, as in `score(validation_loss=0.31)`, so that two versions
    of a job can be compared after the same number of tokens or samples. It does nothing outside
    `parajoule measure`. If several ranks report the same score, only the lowest rank's value is
    recorded.

    Args:
        values: Numbers, or tensors and arrays with one element. A value of None is skipped. An
            invalid value raises no exception and is skipped too; the first one prints a warning on
            standard error.
    """
    global _has_refused_score
    if "PARAJOULE_REGIONS" not in os.environ:
        return
    for name, value in values.items():
        try:
            if value is not None:
                number = float(value.item() if hasattr(value, "item") else value)
                _checked(_library.parajoule_score(_bytes(name), number, _rank()))
        # Other exceptions may be those of the program's signal handlers.
        except (ArithmeticError, AttributeError, RuntimeError, TypeError, ValueError) as error:
            line = "parajoule: the score %.80a is not recorded: %.200a\n" % (name, error)
            if not _has_refused_score:
                with contextlib.suppress(OSError):
                    os.write(2, line.encode())
            _has_refused_score = True


def _rank() -> int:
    distributed: Any = sys.modules.get("torch.distributed")
    if getattr(distributed, "is_initialized", bool)():
        return int(distributed.get_rank())
    ranks = (os.environ.get(name, "") for name in _RANK_VARIABLES)
    return next((int(rank) for rank in ranks if rank.isdecimal()), 0)


def _number(value):
    return None if value != value else value


def _result(function, subject):
    result = ctypes.c_void_p()
    _checked(function(subject, ctypes.byref(result)))
    try:
        return Result(_library.parajoule_result_seconds(result),
                      _library.parajoule_result_exact_seconds(result),
                      _energies(result), _total(result, 1), _total(result, 2))
    finally:
        _library.parajoule_result_free(result)


def _energies(result):
    found = []
    for index in range(_library.parajoule_result_count(result)):
        raw = _Energy()
        _checked(_library.parajoule_result_energy(result, index, ctypes.byref(raw)))
        found.append(Energy(_text(raw.device), _text(raw.device_kind), _LABELS[raw.label],
                            _text(raw.covers), _number(raw.joules), raw.resolution, raw.bias,
                            raw.covered_seconds, bool(raw.counts), _text(raw.remarks)))
    return found


def _total(result, label):
    joules, half_width = ctypes.c_double(), ctypes.c_double()
    _checked(_library.parajoule_result_total(result, label, ctypes.byref(joules),
                                             ctypes.byref(half_width)))
    return None if _number(joules.value) is None else Total(joules.value, half_width.value)
