"""Threads that carry a method's messages to and from other machines while the program computes."""

from __future__ import annotations

import ctypes
import datetime
import threading
import time
from typing import Any, Callable, Sequence

import torch

from parajoule.torch.library import Running
from parajoule.torch.ranks import Ranks

# A connection may be idle for any time. The method itself gives up on a rank that does not answer.
_NO_LIMIT = datetime.timedelta(days=3650)
_GOODBYE_SECONDS = 5.0


class Relay:
    """Two threads for each peer, because gloo cannot be asked whether a message has come, and a
    slow peer must not hold up the others. All ranks make it together."""

    def __init__(self, running: Running, peers: Sequence[int], ranks: Ranks) -> None:
        self._running = running
        group = ranks.private_group()  # works after destroy_process_group(), for the goodbye
        ways = ((running.outgoing, group.send), (running.incoming, group.recv))
        self._threads = [
            threading.Thread(target=self._carry, args=(piece, move, peer), daemon=True,
                             name=f"parajoule {piece.__name__} {peer}")
            for peer in peers for piece, move in ways]
        for thread in self._threads:
            thread.start()

    def _carry(self, piece: Callable[[int], tuple[int, int]], move: Any, peer: int) -> None:
        try:
            for address, size in iter(lambda: piece(peer), (0, 0)):
                block = (ctypes.c_char * size).from_address(address)
                move([torch.frombuffer(block, dtype=torch.uint8)], peer, 0).wait(_NO_LIMIT)
        except Exception as error:  # noqa: BLE001 - thrown again where the method waits
            self._running.lost(peer, str(error).strip().partition("\n")[0])

    def close(self) -> None:
        """A thread that returns from gloo while Python exits would abort the process."""
        self._running.close()
        end = time.monotonic() + _GOODBYE_SECONDS
        for thread in self._threads:
            if thread is not threading.current_thread():  # it may have collected the method
                thread.join(max(0.0, end - time.monotonic()))
