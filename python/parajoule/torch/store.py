"""The store of torch.distributed, where ranks leave notes for each other."""

from __future__ import annotations

import collections
import os
import threading
from concurrent import futures
from typing import Any, Callable

import torch.distributed as dist

from parajoule.logs.store import run_in_daemon
from parajoule.torch.groups import timeout
from parajoule.torch.ranks import Gone
from parajoule.torch.telling import tell

_HOST = "rank 0 or torchrun, which keeps the store of torch.distributed,"
MOST_NOTES = 10_000  # that a process leaves in the store for one check
_notes: collections.Counter[str] = collections.Counter()


def key(*parts: object) -> str:
    """A key for ranks that cannot wait for each other to agree on one, as `Ranks.key` does.

    torchrun keeps its store when it restarts the ranks, after a failure or with other nodes.
    """
    attempt = (os.environ.get(name, "0") for name in ("TORCHELASTIC_RESTART_COUNT", "WORLD_SIZE"))
    return "/".join(["parajoule", *attempt, *map(str, parts)])


def has_room(check: str) -> bool:
    """Counts a note that stays in the store for good. At the limit, rank 0 says which check ends."""
    _notes[check] += 1
    if _notes[check] == MOST_NOTES + 1 and dist.get_rank() == 0:
        tell(f"{check} has ended after {MOST_NOTES} times, so that the store of torch.distributed "
             "stops growing; the training goes on")
    return _notes[check] <= MOST_NOTES


def asked(question: Callable[[Any], Any]) -> Any:
    """What `question(store)` returns. It runs in a thread: if the process with the store is
    stopped, PyTorch waits for ever, and Ctrl-C does not end that."""
    store, seconds = dist.distributed_c10d._get_default_store(), timeout().total_seconds()
    answer: futures.Future[Any] = futures.Future()

    def ask() -> None:
        try:
            answer.set_result(question(store))
        except Exception as error:  # noqa: BLE001 - thrown again in the caller's thread
            answer.set_exception(error)

    thread = threading.Thread(target=run_in_daemon, args=(ask,), daemon=True)
    thread.start()
    thread.join(min(seconds, threading.TIMEOUT_MAX))
    if not answer.done():
        raise Gone(f"waiting for the other ranks failed: {_HOST} did not answer within "
                   f"{seconds:.0f} s")
    try:
        return answer.result()
    except RuntimeError as error:
        raise Gone(f"waiting for the other ranks failed: {_HOST} cannot be reached; if it has "
                   "ended, its own message says why") from error
