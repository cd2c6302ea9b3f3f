"""The numbers of a training's logs, from the reports of its ranks."""

from __future__ import annotations

import collections
import math
import numbers
import os
import time
import weakref
from typing import Any, Iterator, Mapping

from parajoule.logs.exchange import Exchange, Report, Work
from parajoule.logs.guard import guarded, warn
from parajoule.logs.node import IDLE, JOB, OTHERS, Device
from parajoule.logs.totals_file import TotalsFile
from parajoule.phases.counting import UNKNOWN

JOULES_PER_KILOWATT_HOUR = 3.6e6
_LABELS, _UNITS = ("measured", "modelled"), ("sample", "token")
_APART = {IDLE: "idle_gpus", OTHERS: "other_gpus"}  # the labels of energy that is not the job's


def check_factors(carbon: float | None, pue: float) -> None:
    """Raises ValueError for arguments that EnergyLog would refuse."""
    def within(value: object, least: float, most: float) -> bool:
        return isinstance(value, numbers.Real) and least <= float(value) <= most
    if carbon is not None and not within(carbon, 0, 5000):
        raise ValueError(f"carbon={carbon!r}: expected a number of grams of CO2 per kWh, 0 to 5000")
    if not within(pue, 1, 10):
        raise ValueError(f"pue={pue!r}: expected a number from 1 to 10")


class _Rate:
    """The growth of a count per second since the previous look. Meters count in steps, so looks
    within a second of each other get the same answer, and the first second gives NaN."""

    def __init__(self) -> None:
        self._count, self._seconds, self._rate = 0.0, 0.0, math.nan

    def __call__(self, count: float, seconds: float) -> float:
        if math.isnan(count):
            return math.nan
        if seconds - self._seconds >= 1:
            self._rate = max(count - self._count, 0) / (seconds - self._seconds)
            self._count, self._seconds = count, seconds
        return self._rate


def _devices(reports: Mapping[int, Report]) -> dict[str, list[Report]]:
    """Each device that counts, with the reports that have it, in the order of the ranks."""
    contained = {key for report in reports.values() for key in report.reading.contained}
    found = collections.defaultdict(list)
    for report in reports.values():
        for key in report.reading.devices.keys() - contained:
            found[key].append(report)
    return found


def _label(key: str, having: list[Report]) -> str:
    """A GPU is set apart only if no rank has used it, and all that still meter it agree."""
    devices = [(report.reading.devices[key], report.meters) for report in having]
    user = min((device.user for device, meters in devices if meters or device.user == JOB), default=JOB)
    return _APART.get(user, devices[0][0].label)


def _longest(reports: Mapping[int, Report]) -> Iterator[tuple[Device, Report]]:
    """Each device once, as the rank that has counted the most energy knows it."""
    for key, having in _devices(reports).items():
        device, report = max(((report.reading.devices[key], report) for report in having),
                             key=lambda pair: pair[0].joules)
        yield device._replace(label=_label(key, having)), report


def _lacking(reports: Mapping[int, Report], ranks: int) -> list[int]:
    def starting(report: Report) -> bool:
        return report.meters and not report.ended and not report.reading.devices
    return [rank for rank in range(ranks) if rank not in reports
            or not reports[rank].reading.complete or (rank > 0 and starting(reports[rank]))]


def _totals_in(state: Mapping[str, Any]) -> dict[str, float]:
    """Raises an exception if the state is damaged."""
    if state.get("version") != 1:
        raise ValueError(f"it has the version {state.get('version')!r}, not 1")
    names = [f"{label}_{unit}" for label in _LABELS for unit in ("joules", "co2_grams")]
    apart = [f"{label}_joules" for label in _APART.values()]
    totals = {name: float(state[name]) for name in names + apart if name in state}
    if not all(0 <= value < math.inf for value in totals.values()):
        raise ValueError(f"it has impossible totals: {totals}")
    return totals


def _all_joules(state: Mapping[str, Any]) -> float:
    return sum(value for name, value in _totals_in(state).items() if name.endswith("joules"))


class EnergyLog:
    """Meters all nodes of a training from now on. Create it on every rank; rank 0 gets the sums.
    Invalid arguments here raise an exception. Any later failure only gives a warning.

    Args:
        carbon: Your grid's grams of CO2 per kWh, 0 to 5000. Without it, no emissions are given.
        pue: The building's power usage effectiveness, 1 to 10. It multiplies only the emissions.
        folder: Where rank 0 keeps the latest totals, so that a resumed run also counts the energy
            between its checkpoint and the interruption. Without a folder, no file is written.
    """

    def __init__(self, carbon: float | None = None, pue: float = 1.0,
                 folder: str | os.PathLike[str] | None = None) -> None:
        check_factors(carbon, pue)
        self.carbon, self.pue = None if carbon is None else float(carbon), float(pue)
        self._id = os.urandom(8).hex()
        self._job = self._id  # the id of the first launch
        self._start = time.monotonic()
        self._steps = 0
        self._counting = guarded("counting samples")
        self._first_step: float | None = None  # when it ended
        self._latest: dict[str, float] = {}
        self._latest_time = -math.inf
        self._earlier_complete = True
        self._earlier: dict[str, float] = {}  # the totals before this run was resumed
        self._rates: dict[object, _Rate] = collections.defaultdict(_Rate)
        self._exchange: Exchange | None = None
        with guarded("starting the energy log"):
            self._exchange = Exchange()
            weakref.finalize(self, self._exchange.close)
        self._file: TotalsFile | None = None
        if folder is not None:
            with guarded("keeping the energy since the last checkpoint"):
                self._file = TotalsFile(folder, self._state)
                weakref.finalize(self, self._file.close)

    def __getstate__(self) -> dict[str, Any]:
        """A copy meters nothing, but does not keep its owner from being copied."""
        return {**self.__dict__, "_exchange": None, "_file": None, "_counting": None}

    def step(self, samples: float = 0, tokens: float = 0, unpadded_tokens: float = 0) -> None:
        """Counts the samples and tokens of this rank's batch. If N ranks process the same batch, as
        in tensor parallelism, each passes its counts divided by N.

        Args:
            samples: The batch's number of samples, for the joules per sample.
            tokens: Its number of tokens, for the joules per token.
            unpadded_tokens: Its number of tokens without padding.
        """
        if self._exchange:
            self._counting.call(self._add_work, self._exchange, samples, tokens, unpadded_tokens)
            if not self._counting.works:  # Sums with a gap would give too many joules per sample.
                self._exchange.work = Work(counts=UNKNOWN)
            self._steps += 1
            if self._steps & (self._steps - 1) == 0:  # at the steps 1, 2, 4, 8, ...
                guarded("finding this rank's GPUs").call(self._exchange.claim_gpus)

    def _add_work(self, exchange: Exchange, *batch: float) -> None:
        work, now = exchange.work, time.monotonic()
        counts = [total + float(count) for total, count in zip(work.counts, batch)]
        first = work.first if self._first_step else counts
        self._first_step = self._first_step or now
        exchange.work = Work(counts, first, now - self._first_step)

    def metrics(self) -> dict[str, float]:
        """Returns a dictionary with the totals so far, and with the power and the joules per sample
        or token since the previous call. The dictionary is empty except on rank 0. The call never
        waits for other ranks. To keep short steps fast, the values are recomputed at most every
        half second."""
        now = time.monotonic()
        if now - self._latest_time >= 0.5:
            self._latest, self._latest_time = self._metrics(final=False), now
        return dict(self._latest)

    def finish(self) -> dict[str, float]:
        """Stops metering. Returns the totals, the mean power and the mean joules per sample or
        token. Call it on every rank."""
        if self._exchange:
            with guarded("ending the energy log"):
                self._exchange.finish()
        if self._file:
            guarded("ending the energy log").call(self._file.finish)
        self._latest_time = -math.inf
        return self._metrics(final=True)

    def close(self) -> None:
        """Stops metering without waiting for other ranks. Use it after an exception."""
        if self._exchange:
            with guarded("ending the energy log"):
                self._exchange.close()
        if self._file:
            guarded("ending the energy log").call(self._file.close)

    def state_dict(self) -> dict[str, Any]:
        """The totals for a checkpoint; empty except on rank 0. It never waits."""
        state: dict[str, Any] = {}
        with guarded("saving the energy"):
            self._start_file()
            state = self._state()
        return state

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """Continues the totals of a checkpoint.

        Args:
            state: What `state_dict()` returned on rank 0.
        """
        with guarded("reading the energy of the checkpoint"):
            if not state:
                if self._exchange and self._exchange.rank == 0:
                    warn("the checkpoint has no energy, so the logged totals begin at zero")
                return
            job = str(state.get("job", state.get("id", "")))
            job = job if job.isalnum() else self._job  # It becomes a part of a file's name.
            state = self._latest_state(state, job)
            totals = _totals_in(state)
            # Going back to an older checkpoint takes no energy back.
            known = state.get("id") == self._id or any(
                totals.get(name, 0) < self._earlier.get(name, 0)
                for name in (f"{label}_joules" for label in _LABELS))
            if not known:
                self._earlier, self._earlier_complete = totals, bool(state.get("complete", True))
                self._job, self._latest_time = job, -math.inf
                self._start_file()

    def gpus(self) -> collections.Counter[str]:
        """Returns how many GPUs the job uses, as a `Counter` with an entry for each GPU model."""
        reports = self._exchange.reports() if self._exchange else {}
        return collections.Counter(device.gpu for device, _ in _longest(reports)
                                   if device.gpu and device.label in _LABELS)

    def complete(self) -> bool:
        """Returns whether the totals are complete. They are not if a rank or a meter failed, or if
        a resumed run had a power meter in some of its launches but not in others."""
        if not self._exchange or not self._earlier_complete:
            return False
        reports = self._exchange.reports()
        labels = {device.label for device, _ in _longest(reports)}
        if self._earlier and labels and ("measured" in labels) != ("measured_joules" in self._earlier):
            return False
        return not _lacking(reports, self._exchange.ranks)

    def _state(self) -> dict[str, Any]:
        job = self._job  # first, so that a job's file never gets totals from before it was loaded
        reports = self._exchange.reports() if self._exchange else {}
        if not self._exchange or not reports:
            return {}
        totals = self._totals(reports, bridged=2 * self._exchange.period())
        return {"version": 1, "id": self._id, "job": job, "complete": self.complete(), **totals}

    def _start_file(self) -> None:
        """The file begins with the first checkpoint, because only that can lead to it."""
        if self._file and self._exchange and self._exchange.rank == 0:
            self._file.start(2 * self._exchange.period())

    def _latest_state(self, saved: Mapping[str, Any], job: str) -> Mapping[str, Any]:
        """Returns the state in the job's file, unless that of the checkpoint is later."""
        joules = _all_joules(saved)
        if self._file and self._exchange and self._exchange.rank == 0 and saved.get("id") != self._id:
            with guarded("reading the energy since the last checkpoint"):
                kept = self._file.read(job)
                if kept and _all_joules(kept) > joules:
                    return kept
        return saved

    def _totals(self, reports: Mapping[int, Report], bridged: float = 0) -> dict[str, float]:
        """Other ranks' readings are continued at their mean power, by up to `bridged` seconds."""
        joules = collections.defaultdict(list)
        for device, report in _longest(reports):
            age = min(max(time.time() - report.sent, 0), bridged)
            running = report.meters and not report.ended and report is not reports.get(0)
            joules[device.label].append(device.joules * (1 + running * age / report.reading.seconds))
        totals = {}
        for label in (*_LABELS, *_APART.values()):
            own = joules[label]
            earlier = self._earlier.get(f"{label}_joules")
            if not own and earlier is None:
                continue
            totals[f"{label}_joules"] = sum(own) + (earlier or 0.0)
            if self.carbon is not None and label in _LABELS:
                factor = self.carbon * self.pue / JOULES_PER_KILOWATT_HOUR
                totals[f"{label}_co2_grams"] = factor * sum(own) + self._earlier.get(
                    f"{label}_co2_grams", factor * (earlier or 0.0))
        return totals

    def _metrics(self, final: bool) -> dict[str, float]:
        found: dict[str, float] = {}
        with guarded("reading the energy"):
            reports = self._exchange.reports() if self._exchange else {}
            if self._exchange and reports:
                found = self._totals(reports)
                all_ranks = not _lacking(reports, self._exchange.ranks)
                found.update(self._means(reports, all_ranks) if final
                             else self._recent(reports, all_ranks))
                found.update(self._incomplete(reports, self._exchange.ranks, final))
        return {f"energy/{name}": value for name, value in found.items()}

    def _recent(self, reports: Mapping[int, Report], all_ranks: bool) -> dict[str, float]:
        watts: dict[str, float] = collections.defaultdict(float)
        for key, having in _devices(reports).items():
            reading = max(having, key=lambda report: report.meters).reading
            device = reading.devices[key]
            watts[_label(key, having)] += self._rates[key](device.joules, reading.seconds)
        found = {f"{label}_watts": value for label, value in watts.items()}
        for place, unit in enumerate(_UNITS):
            speed = sum(self._rates[rank, unit](work.counts[place] - work.first[place], work.seconds)
                        for rank, (_, work, *_) in reports.items())
            if all_ranks and speed > 0:
                found.update({f"{label}_joules_per_{unit}": value / speed
                              for label, value in watts.items() if label in _LABELS})
        return {name: value for name, value in found.items() if not math.isnan(value)}

    def _means(self, reports: Mapping[int, Report], all_ranks: bool) -> dict[str, float]:
        found: dict[str, float] = collections.defaultdict(float)
        counts = {unit: sum(report.work.counts[place] for report in reports.values())
                  for place, unit in enumerate((*_UNITS, "unpadded_token"))}
        for device, report in _longest(reports):
            found[f"{device.label}_mean_watts"] += device.joules / report.reading.seconds
            for unit, count in counts.items():
                if all_ranks and count > 0 and device.label in _LABELS:
                    found[f"{device.label}_mean_joules_per_{unit}"] += device.joules / count
        return found

    def _incomplete(self, reports: Mapping[int, Report], ranks: int, final: bool) -> dict[str, float]:
        lacking = _lacking(reports, ranks)
        if lacking and (final or time.monotonic() - self._start > 30):
            warn(f"the logged energy may be too low: {len(lacking)} of {ranks} ranks, first rank "
                 f"{lacking[0]}, are silent or have a failing meter", "incomplete")
        return {"incomplete_ranks": float(len(lacking))} if lacking else {}
