"""The numbers of a training's logs, from the reports of its ranks."""

from __future__ import annotations

import collections
import math
import numbers
import os
import time
import weakref
from typing import Any, Mapping

from parajoule.logs.exchange import Exchange, Report, Work
from parajoule.logs.guard import guarded, warn
from parajoule.logs.node import Device

JOULES_PER_KILOWATT_HOUR = 3.6e6
_LABELS = ("measured", "modelled")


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
    within a second of each other get the same answer."""

    def __init__(self) -> None:
        self._count = self._seconds = self._rate = 0.0

    def __call__(self, count: float, seconds: float) -> float:
        passed = seconds - self._seconds
        if passed >= 1 or (self._seconds == 0 and passed > 0):
            self._rate = max(count - self._count, 0) / passed
        if passed >= 1:
            self._count, self._seconds = count, seconds
        return self._rate


def _devices(reports: Mapping[int, Report]) -> dict[str, tuple[Device, float]]:
    """Each device once, with the seconds for which it was metered."""
    readings = [report.reading for report in reports.values()]
    contained = {key for reading in readings for key in reading.contained}
    return {key: (device, reading.seconds) for reading in reversed(readings)
            for key, device in reading.devices.items() if key not in contained}


def _lacking(reports: Mapping[int, Report], ranks: int) -> list[int]:
    return [rank for rank in range(ranks)
            if rank not in reports or not reports[rank].reading.complete]


class EnergyLog:
    """Meters all nodes of a training from now on. Create it on every rank; rank 0 gets the sums.

    `carbon` is the grid's grams of CO2 per kWh; without it, no emissions are given. `pue` is the
    building's power usage effectiveness, and applies only to emissions. After the constructor has
    accepted these, a failure is a warning and never an exception.
    """

    def __init__(self, carbon: float | None = None, pue: float = 1.0) -> None:
        check_factors(carbon, pue)
        self.carbon, self.pue = None if carbon is None else float(carbon), float(pue)
        self._id = os.urandom(8).hex()
        self._start = time.monotonic()
        self._earlier: dict[str, float] = {}  # the totals before this run was resumed
        self._rates: dict[object, _Rate] = collections.defaultdict(_Rate)
        self._exchange: Exchange | None = None
        with guarded("starting the energy log"):
            self._exchange = Exchange()
            weakref.finalize(self, self._exchange.close)

    def step(self, samples: float = 0, tokens: float = 0) -> None:
        """Counts this rank's batch. Ranks that see the same batch each give their share of it."""
        if self._exchange:
            with guarded("counting samples"):
                work = self._exchange.work
                self._exchange.work = Work(work.samples + float(samples),
                                           work.tokens + float(tokens),
                                           time.monotonic() - self._start)

    def metrics(self) -> dict[str, float]:
        """The totals, and the rates since the previous call. It never waits, and is empty except on
        rank 0."""
        return self._metrics(final=False)

    def finish(self) -> dict[str, float]:
        """Stops metering, and gives the totals with the mean rates. Call it on every rank."""
        if self._exchange:
            with guarded("ending the energy log"):
                self._exchange.finish()
        return self._metrics(final=True)

    def close(self) -> None:
        """Stops metering without waiting for other ranks, as is right after an exception."""
        if self._exchange:
            with guarded("ending the energy log"):
                self._exchange.close()

    def state_dict(self, step: int | None = None) -> dict[str, Any]:
        """The totals for a checkpoint; empty except on rank 0.

        If all ranks call it with the same `step`, rank 0 waits for fresh readings of the other
        nodes. Otherwise these may be a second old.
        """
        if self._exchange:
            with guarded("saving the energy"):
                if step is not None:
                    self._exchange.flush(step)
                reports = self._exchange.reports()
                return {"version": 1, "id": self._id, **self._totals(reports)} if reports else {}
        return {}

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """Continues the totals of rank 0's state."""
        with guarded("reading the energy of the checkpoint"):
            if not state:
                if self._exchange and self._exchange.rank == 0:
                    warn("the checkpoint has no energy, so the logged totals begin at zero")
                return
            if state.get("version") != 1:
                raise ValueError(f"it has the version {state.get('version')!r}, not 1")
            names = [f"{label}_{unit}" for label in _LABELS for unit in ("joules", "co2_grams")]
            totals = {name: float(state[name]) for name in names if name in state}
            if not all(0 <= value < math.inf for value in totals.values()):
                raise ValueError(f"it has impossible totals: {totals}")
            if state.get("id") != self._id:  # this log has counted its own checkpoints already
                self._earlier = totals

    def gpus(self) -> collections.Counter[str]:
        """How many GPUs of each model are measured."""
        reports = self._exchange.reports() if self._exchange else {}
        return collections.Counter(device.gpu for device, _ in _devices(reports).values()
                                   if device.gpu)

    def complete(self) -> bool:
        """Whether every rank has reported, and no meter has failed."""
        return self._exchange is not None and not _lacking(self._exchange.reports(),
                                                           self._exchange.ranks)

    def _totals(self, reports: Mapping[int, Report]) -> dict[str, float]:
        totals, devices = {}, [device for device, _ in _devices(reports).values()]
        for label in _LABELS:
            own = [device.joules for device in devices if device.label == label]
            earlier = self._earlier.get(f"{label}_joules")
            if not own and earlier is None:
                continue
            totals[f"{label}_joules"] = sum(own) + (earlier or 0.0)
            if self.carbon is not None:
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
                all_ranks = len(reports) == self._exchange.ranks
                found.update(self._means(reports, all_ranks) if final
                             else self._recent(reports, all_ranks))
                found.update(self._incomplete(reports, self._exchange.ranks, final))
        return {f"energy/{name}": value for name, value in found.items()}

    def _recent(self, reports: Mapping[int, Report], all_ranks: bool) -> dict[str, float]:
        watts: dict[str, float] = collections.defaultdict(float)
        for key, (device, seconds) in _devices(reports).items():
            watts[device.label] += self._rates[key](device.joules, seconds)
        found = {f"{label}_watts": value for label, value in watts.items()}
        for unit in ("sample", "token"):
            speed = sum(self._rates[rank, unit](getattr(report.work, unit + "s"), report.work.seconds)
                        for rank, report in reports.items())
            if all_ranks and speed > 0 and all(report.work.seconds for report in reports.values()):
                found.update({f"{label}_joules_per_{unit}": value / speed
                              for label, value in watts.items()})
        return found

    def _means(self, reports: Mapping[int, Report], all_ranks: bool) -> dict[str, float]:
        found: dict[str, float] = collections.defaultdict(float)
        counts = {"sample": sum(report.work.samples for report in reports.values()),
                  "token": sum(report.work.tokens for report in reports.values())}
        for device, seconds in _devices(reports).values():
            found[f"{device.label}_mean_watts"] += device.joules / seconds
            for unit, count in counts.items():
                if all_ranks and count > 0:
                    found[f"{device.label}_mean_joules_per_{unit}"] += device.joules / count
        return found

    def _incomplete(self, reports: Mapping[int, Report], ranks: int, final: bool) -> dict[str, float]:
        lacking = _lacking(reports, ranks)
        if lacking and (final or time.monotonic() - self._start > 30):
            warn(f"the logged energy may be too low: {len(lacking)} of {ranks} ranks, first rank "
                 f"{lacking[0]}, have no energy log or a failing meter", "incomplete")
        return {"incomplete_ranks": float(len(lacking))} if lacking else {}
