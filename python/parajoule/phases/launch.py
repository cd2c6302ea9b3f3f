"""Identifies the torchrun agent that started this process, so that its restarts form one job."""

from __future__ import annotations

import os
import re
import zlib
from pathlib import Path


def launch_id() -> str | None:
    """The run id will not do: users choose it, and its default is "none"."""
    if "TORCHELASTIC_RUN_ID" not in os.environ:
        return None
    # Each agent makes one folder with a random name for the logs of all its attempts.
    logs = re.fullmatch(r"(.+)/attempt_\d+/\d+/error\.json",
                        os.environ.get("TORCHELASTIC_ERROR_FILE", ""))
    return f"{zlib.crc32(os.fsencode(logs[1])):08x}" if logs else _agent_process()


def _agent_process() -> str | None:
    """Returns the id and start time of the nearest ancestor that is no worker. This serves where
    there is no folder, as with --log-dir /dev/null."""
    process = os.getppid()
    try:
        while True:
            fields = Path(f"/proc/{process}/stat").read_bytes().rpartition(b")")[2].split()
            if b"TORCHELASTIC_RESTART_COUNT=" not in Path(f"/proc/{process}/environ").read_bytes():
                return f"{process}-{int(fields[19])}"
            process = int(fields[1])
    except OSError:
        return None
