"""What must not get out: secrets of a command line, and the rights of the program's file."""

from __future__ import annotations

import json
import os
import pathlib
import shutil
import struct
import subprocess
import sys
import tempfile
from collections.abc import Callable

from bench import Bench, Record

SHELL = "/bin/sh"
SOMEONE = 54321
CAP_DAC_READ_SEARCH = 2


def output_of(bench: Bench, *words: str) -> bytes:
    status, output, errors = bench.run([], words=[bench.program, *words])
    assert status == 0, (words, errors)
    return bytes(output + errors)


def secrets(bench: Bench) -> None:
    """The command gets its secrets, and no file or output has them. Other arguments stay."""
    shown = b""
    for letter in "AB":
        words = ["--hub_token", f"MadeUp{letter}", "hf_" + f"MadeUp{letter}" * 5,
                 f"--db=postgresql://me:MadeUp{letter}@host/runs", "--max_tokens", "4711",
                 "sh", "-c", f"HF_TOKEN=MadeUp{letter} train --tokenizer gpt2"]
        status, output, errors = bench.run(
            [sys.executable, "-c", "import sys; print(sys.argv[1:])", *words],
            ["--json", "out.json", "--csv", "out.csv"],
            environment={"SLURM_JOB_ID": "1", "SLURM_JOB_NAME": "train --api-key=MadeUp"})
        assert (status, output.decode().strip()) == (0, repr(words)), (status, output, errors)
        shown += errors
    shown += output_of(bench, "report", "records", "-o", "page")
    for more in (["list"], ["show", "last"], ["export", "--json"]):
        shown += output_of(bench, "runs", *more)
    assert b"MadeUp" not in shown, shown
    for file in bench.folder.rglob("*"):
        assert file.is_dir() or b"MadeUp" not in file.read_bytes(), file
    command = json.loads((bench.folder / "out.json").read_text())["command"]
    assert command.endswith(
        " --hub_token REDACTED REDACTED --db=postgresql://me:REDACTED@host/runs --max_tokens 4711"
        " sh -c 'HF_TOKEN=REDACTED train --tokenizer gpt2'"), command


def secrets_in_errors(bench: Bench) -> None:
    """A message that repeats a mistaken command line leaves out its secrets."""
    for command, options in ((["HF_TOKEN=MadeUp", "true"], []), (["train --token MadeUp"], []),
                             (["true"], ["--hub_token=MadeUp"])):
        status, _, errors = bench.run(command, options)
        assert status != 0 and b"REDACTED" in errors and b"MadeUp" not in errors, errors


def secrets_after_requeue(bench: Bench) -> None:
    """A requeued job finds the earlier run of its command, also with a new token."""
    for restarts in (0, 1):
        bench.run(["true", f"--token=MadeUp{restarts}"],
                  environment={"SLURM_JOB_ID": "1", "SLURM_RESTART_COUNT": str(restarts)})
    first, second = bench.records()
    assert Record(second).settings["continues"].decode() in first.name


def give_capability(file: str) -> None:
    """Lets the program read any file. The layout is that of <linux/capability.h>."""
    revision_2, effective = 0x02000000, 1
    os.setxattr(file, "security.capability",
                struct.pack("<5I", revision_2 | effective, 1 << CAP_DAC_READ_SEARCH, 0, 0, 0))


def check_privilege(bench: Bench, folder: pathlib.Path, give: Callable[[str], None]) -> None:
    def run(program: str, *words: str) -> subprocess.CompletedProcess[str]:
        copy = shutil.copy(program, folder)
        give(copy)
        done = subprocess.run([copy, *words], cwd=folder, env=bench.environment(), user=SOMEONE,
                              group=SOMEONE, extra_groups=[], capture_output=True, text=True,
                              check=False)
        os.remove(copy)
        return done

    assert run("/bin/cat", "closed").stdout == "closed\n", "this file system ignores the privilege"
    assert "Permission denied" in run(bench.program, "import", "closed").stderr
    spawn = pathlib.Path(bench.program).parents[1] / "libexec/parajoule/parajoule-spawn"
    for starter in ([bench.program, "measure", "--"], [str(spawn), "1"]):
        done = run(*starter, SHELL, "-c", "cat /proc/$PPID/status")
        assert done.returncode == 0, done.stderr
        status = {key: values for key, *values in map(str.split, done.stdout.splitlines())}
        assert status["Name:"][0].startswith("parajoule"), status
        assert status["Uid:"] == status["Gid:"] == [str(SOMEONE)] * 4, status
        assert status["CapPrm:"] == status["CapEff:"] == ["0" * 16], status


def privileged_file(bench: Bench) -> None:
    """A copy with setuid, setgid or a capability has only its user's rights. Needs root."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as name:  # /tmp is often mounted nosuid.
        folder = pathlib.Path(name)
        os.chown(folder, SOMEONE, SOMEONE)
        (folder / "closed").write_text("closed\n")
        (folder / "closed").chmod(0o640)
        check_privilege(bench, folder, lambda file: os.chmod(file, 0o4755))
        check_privilege(bench, folder, lambda file: os.chmod(file, 0o2755))
        check_privilege(bench, folder, give_capability)


CASES = {
    "secrets": secrets,
    "secrets_in_errors": secrets_in_errors,
    "secrets_after_requeue": secrets_after_requeue,
    "privileged_file": privileged_file,
}
