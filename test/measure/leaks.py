"""What must not get out: secrets of a command line, and the rights of the program's file."""

from __future__ import annotations

import itertools
import json
import os
import pathlib
import random
import shutil
import stat
import string
import struct
import subprocess
import sys
import tempfile
from collections.abc import Callable

from bench import Bench, Record

SHELL = "/bin/sh"
SOMEONE = 54321
CAP_DAC_READ_SEARCH = 2
ONE_STEP = """import os, sys, time
begin = time.monotonic()
with open(os.environ["PARAJOULE_REGIONS"] + "/rank", "w") as file:
    end = time.monotonic()
    print("R 0 - 1", f"P {begin} {end} forward", f"S {end} 10 0", sep="\\n", file=file)
sys.exit(int(sys.argv[1]))
"""
SECRET_FORMS = [  # A secret takes the place of <>.
    ["--hub_token", "<>"], ["--api-key=<>"], ["--wandb.apiKey", "<>"],
    ["--password", "a 'b' <>"], ["--key", "<>"], ["WANDB_API_KEY=<>"],
    ["AWS_SECRET_ACCESS_KEY=<>"], ["+logger.token=<>"], ["hf_<>"], ["--from=ghp_<>"],
    ["sk-<>"], ["https://me:<>@example.org/data"], ["https://example.org/x?a=1&token=<>"],
    ["-H", "Authorization: Bearer <>"], ["-u", "me:<>"], ["sshpass", "-p", "<>"],
    ["--config", '{"lr": 0.1, "access_token": "<>"}'],
    ["bash", "-lc", "export HF_TOKEN='<>'; train"], ["sh", "-c", "wandb login <> && train"],
    ["python", "-c", 'import os; os.environ["HF_TOKEN"] = "<>"']]
ORDINARY = [["--tokenizer", "gpt2"], ["--max-tokens", "4711"], ["--max_new_tokens=64"],
            ["--pad_token", "eos"], ["--key", "text"], ["--tokenizer=org/model-7b"]]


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


def seeded_secrets(bench: Bench) -> None:
    """Random commands have secrets in many forms. No record, export, page or output has one.

    SEEDED_SECRETS=N gives another seed.
    """
    chance = random.Random(int(os.environ.get("SEEDED_SECRETS", "0")))
    hidden: list[str] = []
    shown = b""
    for number in range(4):
        parts = list(ORDINARY)
        for form in SECRET_FORMS:
            secret = random_secret(chance, hidden)
            parts.append([word.replace("<>", secret) for word in form])
        chance.shuffle(parts)
        options = [word for kind in ("json", "csv", "output", "prometheus")
                   for word in (f"--{kind}", f"{number}.{kind}")]
        status, output, errors = bench.run(
            [sys.executable, "-c", ONE_STEP, str(number % 2), *itertools.chain(*parts)], options,
            environment={"HF_TOKEN": random_secret(chance, hidden)})
        assert status == number % 2, errors
        shown += output + errors
        command = json.loads((bench.folder / f"{number}.json").read_text())["command"]
        assert all(" ".join(part) in command for part in ORDINARY), command
    for words in ("report records -o page", "report last -o last", "runs list", "runs show last",
                  "runs show last --json", "runs watch --once", "runs export --json",
                  "runs export --csv --to tables", "runs export --timeline timeline.json",
                  "runs export --tensorboard board", "runs export --perun perun.hdf5"):
        shown += output_of(bench, *words.split())
    places = {str(file): bytes(file) + (file.read_bytes() if file.is_file() else b"")
              for file in bench.folder.rglob("*")}
    for place, content in {"the terminal": shown, **places}.items():
        assert not [secret for secret in hidden if secret.encode() in content], place


def random_secret(chance: random.Random, hidden: list[str]) -> str:
    """A new secret, whose ends are added to `hidden`: a part of it must not show either."""
    secret = "k7" + "".join(chance.choices(string.ascii_letters + string.digits, k=36))
    hidden += [secret[:12], secret[-12:]]
    return secret


def private_spare_record(bench: Bench) -> None:
    """Nothing that a run puts into a shared temporary folder is open to other users."""
    shared = bench.folder / "shared"
    shared.mkdir()
    shared.chmod(0o1777)
    (bench.folder / "file").touch()
    modes = 'stat -c %a "$TMPDIR"/* "$PARAJOULE_REGIONS"'
    # The first record has no folder from the start, and the second loses it.
    for records, script in (("file/records", modes), ("records", f"{modes}; rm -r records")):
        status, output, errors = bench.run([SHELL, "-c", script], ["--records", records],
                                           environment={"TMPDIR": str(shared)}, umask=0o022)
        assert status == 0 and set(output.split()) == {b"600", b"700"}, (output, errors)
    assert [stat.S_IMODE(file.stat().st_mode) for file in shared.iterdir()] == [0o600] * 2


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
    "seeded_secrets": seeded_secrets,
    "private_spare_record": private_spare_record,
    "secrets_in_errors": secrets_in_errors,
    "secrets_after_requeue": secrets_after_requeue,
    "privileged_file": privileged_file,
}
