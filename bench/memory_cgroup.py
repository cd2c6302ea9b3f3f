"""Runs ranks on this host, each in a memory control group of its own. That needs root."""

from __future__ import annotations

import contextlib
import os
import secrets
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path


@contextlib.contextmanager
def limited(limit: int) -> Iterator[list[str]]:
    """Gives the words that start a command under the limit, without swap."""
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    if "memory" not in own:  # version 2, in which systemd hands out the groups
        yield ["systemd-run", "--quiet", "--scope", f"-pMemoryMax={limit}", "-pMemorySwapMax=0"]
        return
    group = Path(tempfile.mkdtemp(dir="/sys/fs/cgroup/memory" + own["memory"]))
    try:
        (group / "memory.limit_in_bytes").write_text(str(limit))
        (group / "memory.swappiness").write_text("0")
        yield ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group / "cgroup.procs")]
    finally:
        group.rmdir()


def runs_within(limit: int, ranks: int, words: list[str]) -> bool:
    """Whether the ranks finish; false if the kernel kills one. Any other failure ends the script."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    with contextlib.ExitStack() as stack:
        secret = stack.enter_context(tempfile.NamedTemporaryFile(buffering=0))
        secret.write(secrets.token_hex().encode())
        meeting = os.environ | {"WORLD_SIZE": str(ranks), "MASTER_ADDR": "127.0.0.1",
                                "MASTER_PORT": str(port), "PARAJOULE_SECRET_FILE": secret.name}
        started = [subprocess.Popen([*stack.enter_context(limited(limit)), *words], text=True,
                                    env=meeting | {"RANK": str(rank)}, stdout=subprocess.DEVNULL,
                                    stderr=subprocess.PIPE) for rank in range(ranks)]
        errors = "".join(process.communicate()[1] for process in started)
    statuses = [process.returncode for process in started]
    if any(statuses) and -9 not in statuses:
        sys.exit(f"statuses {statuses} of {' '.join(words)}\n{errors}")
    return not any(statuses)
