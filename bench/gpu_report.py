"""Copies the output of bench/gpu.sh without the names of hosts and people, which errors may have.

    gpu_report.py <OUTPUT >FILE
"""

from __future__ import annotations

import contextlib
import os
import pwd
import re
import socket
import subprocess
import sys

VARIABLES = ["USER", "LOGNAME", "SUDO_USER", "HOSTNAME", "MASTER_ADDR", "SLURMD_NODENAME",
             "SLURM_JOB_NODELIST", "SLURM_SUBMIT_HOST", "SLURM_CLUSTER_NAME", "SLURM_JOB_ACCOUNT",
             "SLURM_JOB_PARTITION"]
PATTERNS = {
    "PATH": r"(?<=')/[^'\n]*(?=')|(?<!\w)(~\w*)?/[^\s:;,]+",
    "UUID": r"\b(GPU-|MIG-)?[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}",
    "ADDRESS": r"\S+@\S+|\b\d+(\.\d+){3}\b|(?<!\w)([\da-f]{0,4}:){2,7}[\da-f]{1,4}\b(%\w+)?",
    "HOST": r"\b[a-z][\w-]*(\.[\w-]+)+\.[a-z]{2,}\b|\b[a-z][\w.-]*(?=<\d+>|:\d{4,5}\b)",
}


def own_names() -> set[str]:
    host = socket.gethostname()
    names = {host, host.split(".")[0], *(os.environ.get(name, "") for name in VARIABLES)}
    with contextlib.suppress(KeyError):  # A container's user may have no entry.
        user = pwd.getpwuid(os.getuid())
        names |= {user.pw_name, *re.findall(r"[^\W\d]{2,}", user.pw_gecos.split(",")[0])}
    if nodes := os.environ.get("SLURM_JOB_NODELIST"):
        with contextlib.suppress(OSError, subprocess.SubprocessError):
            names.update(subprocess.check_output(["scontrol", "show", "hostnames", nodes],
                                                 text=True, timeout=20).split())
    return names - {"", "root", "gpu", "all"}  # These name nobody, and the table has such words.


def anonymous(text: str, names: set[str]) -> str:
    for word, pattern in PATTERNS.items():
        text = re.sub(pattern, word, text)
    text = re.sub(r"(rank \d+ (on|at)) [^\s:;,]+", r"\1 HOST", text)
    for name in sorted(names, key=len, reverse=True):
        text = re.sub(rf"(?<![^\W_]){re.escape(name)}(?![^\W_])(\.[\w-]+)*", "NAME", text)
    return text


if __name__ == "__main__":
    sys.stdout.write(anonymous(sys.stdin.read(), own_names()))
