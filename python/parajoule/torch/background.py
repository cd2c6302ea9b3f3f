"""The threads of a method whose ranks answer each other."""

from __future__ import annotations

import os

from parajoule.torch.library import Running
from parajoule.torch.relay import Relay
from parajoule.torch.server import Server

_ENDED = "has ended without method.finish(); if it has failed, its own message says why"


class Background:
    """Ends them in their order, also if the program does not finish the method."""

    def __init__(self, running: Running) -> None:
        self.relay: Relay | None = None
        self.server: Server | None = None
        self._running, self._process = running, os.getpid()

    def close(self) -> None:
        if os.getpid() != self._process:  # a forked process has none of the threads
            return
        self._running.fail(_ENDED)
        if self.server is not None:
            self.server.stop(_ENDED)
        if self.relay is not None:
            self.relay.close()
