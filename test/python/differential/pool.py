"""Runs many jobs on one set of forked ranks, and forks new ranks after a job that fails."""

from __future__ import annotations

import os
import pathlib
import pickle
import signal
import tempfile
import time
import traceback
import warnings
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import ranks

PATIENCE = 20  # seconds after which a job hangs
_JOBS = 30  # for one set of ranks, which must end within ranks.PATIENCE
_GRACE = 1.0  # seconds that a rank with an error stays, so that the others can raise their own


class Result(NamedTuple):
    """Of a job on one rank."""

    value: Any
    error: str
    warnings: list[str]


LOST = Result(None, "the rank hung or died", [])


def results(count: int, body: Callable[..., Any], jobs: Sequence[Any]) -> list[list[Result]]:
    """For each job, the result of body(*job) on each of `count` ranks."""
    found: list[list[Result]] = []
    while len(found) < len(jobs):
        some = jobs[len(found):len(found) + _JOBS]
        with tempfile.TemporaryDirectory() as name:
            for outcome in ranks.run(count, _work, count, pathlib.Path(name), body, some):
                assert outcome == ranks.DIED or not outcome.error, outcome.error
            for number in range(len(some)):
                found.append([pickle.loads(file.read_bytes()) if file.exists() else LOST
                              for file in _files(pathlib.Path(name), number, count)])
                if any(result.error for result in found[-1]):
                    break
    return found


def _files(folder: pathlib.Path, number: int, count: int) -> list[pathlib.Path]:
    return [folder / f"{number}-{rank}" for rank in range(count)]


def _work(rank: int, count: int, folder: pathlib.Path, body: Callable[..., Any],
          jobs: Sequence[Any]) -> None:
    if not os.environ.get("PARAJOULE_TRACEBACK"):
        os.dup2(os.open(os.devnull, os.O_WRONLY), 2)
    for number, job in enumerate(jobs):
        signal.alarm(PATIENCE)  # which ends the process, wherever it waits
        result = _result(body, job)
        files = _files(folder, number, count)
        part = folder / f"part{rank}"
        part.write_bytes(pickle.dumps(result))
        part.rename(files[rank])
        if result.error or number == len(jobs) - 1:
            end = time.monotonic() + _GRACE
            while time.monotonic() < end and not all(file.exists() for file in files):
                time.sleep(0.002)
            return


def _result(body: Callable[..., Any], job: Any) -> Result:
    value, error = None, ""
    with warnings.catch_warnings(record=True) as seen:
        warnings.simplefilter("always")
        try:
            value = body(*job)
        except Exception as raised:  # noqa: BLE001 - the caller judges it
            if os.environ.get("PARAJOULE_TRACEBACK"):
                traceback.print_exc()
            error = f"{type(raised).__name__}: {raised}"
    return Result(value, error, [str(each.message) for each in seen])
