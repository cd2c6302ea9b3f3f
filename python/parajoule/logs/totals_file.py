"""A job's latest totals on disk, so that the energy after its last checkpoint outlives a kill."""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import threading
import weakref
from typing import Any, Callable

from parajoule.logs import exchange
from parajoule.logs.guard import guarded


class TotalsFile:
    """A thread of its own writes it: no step waits for the disk, and the energy of a job that hangs
    counts too, even if its store is frozen."""

    def __init__(self, folder: str | os.PathLike[str], state: Callable[[], dict[str, Any]]) -> None:
        """`state` is a method, whose object is not kept alive."""
        if "://" in os.fspath(folder):
            raise ValueError(f"{folder} is not a local folder")
        self._folder, self._state = pathlib.Path(folder).absolute(), weakref.WeakMethod(state)
        self._thread: threading.Thread | None = None
        self._stop = threading.Event()
        self._finished = False

    def read(self, job: str) -> dict[str, Any]:
        try:
            return dict(json.loads(self._path(job).read_text()))
        except FileNotFoundError:
            return {}

    def start(self, period: float) -> None:
        if not self._thread and not self._stop.is_set():
            self._thread = threading.Thread(target=self._run, args=(period,), daemon=True,
                                            name="parajoule totals")
            self._thread.start()

    def finish(self) -> None:
        """Removes the file: the job has logged its totals."""
        self._finished = True
        self.close()

    def close(self) -> None:
        """Writes the file a last time."""
        if self._stop.is_set():
            return
        self._stop.set()
        if self._thread and self._thread is not threading.current_thread():
            self._thread.join(exchange.PATIENCE)

    def _path(self, job: str) -> pathlib.Path:
        """The underscore keeps the file out of the Trainer's push_to_hub()."""
        return self._folder / f"_parajoule_energy_{job}.json"

    def _run(self, period: float) -> None:
        last = False
        while not last:
            last = self._stop.wait(period)
            with guarded("keeping the energy since the last checkpoint"):
                self._update()

    def _update(self) -> None:
        state = (self._state() or dict)()
        if not state:
            return
        path = self._path(state["job"])
        if self._finished:
            with contextlib.suppress(FileNotFoundError):
                path.unlink()
            return
        self._folder.mkdir(parents=True, exist_ok=True)
        part = path.with_suffix(".part")
        part.write_text(json.dumps(state))
        part.replace(path)
