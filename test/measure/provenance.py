"""Who started a run, where, and with which code: what a record says, and who gets to see it."""

from __future__ import annotations

import os
import pathlib
import pwd
import re
import shlex
import shutil
import subprocess
import sys

from leaks import ONE_STEP, output_of

from bench import Bench, Record, wait_for

GIT = {"GIT_CONFIG_GLOBAL": "/dev/null", "GIT_CONFIG_NOSYSTEM": "1"}


def git(folder: pathlib.Path, *words: str) -> str:
    return subprocess.check_output(
        ["git", "-c", "user.name=Anna", "-c", "user.email=anna@example.org", *words], cwd=folder,
        env=os.environ | GIT, text=True).strip()


def repository(bench: Bench) -> pathlib.Path:
    folder: pathlib.Path = bench.folder / "speech-project"
    (folder / "jobs").mkdir(parents=True)
    (folder / "train.py").write_text("rate = 1\n")
    (folder / "weights").write_bytes(b"\0a")
    (folder / ".gitattributes").write_text("* filter=ours diff=ours\n")
    git(folder, "init", "--quiet")
    git(folder, "add", ".")
    git(folder, "commit", "--quiet", "--message=Begin")
    return folder


def settings_with(bench: Bench, key: str, folder: pathlib.Path, environment: dict[str, str],
                  script: str = "") -> dict[str, str]:
    """The settings of a job that runs `script`, and goes on until its record has `key`."""
    known = set(bench.records())
    job = bench.start(["/bin/sh", "-c", f"{script}\necho; /bin/cat"],
                      ["--records", str(bench.folder / "records")], cwd=folder,
                      environment=GIT | environment, stdin=subprocess.PIPE)
    job.stdout.readline()
    file, = wait_for("the record", lambda: set(bench.records()) - known)
    wait_for(key, lambda: key in Record(file).settings)
    errors = job.communicate()[1]
    assert job.returncode == 0 and not re.search(b"parajoule:|still running", errors), errors
    return {name: value.decode() for name, value in Record(file).settings.items()}


def git_commit(bench: Bench) -> None:
    """The commit tells each state of the code apart, and no program of the repository runs."""
    folder = repository(bench)
    head = git(folder, "rev-parse", "HEAD")
    program = folder / ".git/hooks/post-index-change"
    program.parent.mkdir(exist_ok=True)
    program.write_text(f"#!/bin/sh\ntouch '{bench.folder}/ran'\n")
    program.chmod(0o755)
    for key in ("core.fsmonitor", "diff.external", "diff.ours.command", "diff.ours.textconv",
                "filter.ours.clean", "filter.ours.process"):
        git(folder, "config", key, str(program))
    git(folder, "config", "filter.ours.required", "true")
    index = (folder / ".git/index").read_bytes()

    def commit_with(name: str, content: bytes) -> str:
        (folder / name).write_bytes(content)
        return settings_with(bench, "git_commit", folder / "jobs", {})["git_commit"]

    (folder / "untracked").touch()
    os.utime(folder / "weights", (0, 0))
    assert commit_with("train.py", b"rate = 1\n") == head
    changed = [commit_with("train.py", b"rate = 2\n"), commit_with("weights", b"\0b"),
               commit_with("weights", b"\0c")]
    assert all(re.fullmatch(head + r"-dirty\.[0-9a-f]{16}", each) for each in changed), changed
    assert len(set(changed)) == 3 and commit_with("weights", b"\0a") == changed[0], changed
    assert not (bench.folder / "ran").exists()
    assert (folder / ".git/index").read_bytes() == index


def has_ended(process: str) -> bool:
    try:
        return ") Z " in pathlib.Path(f"/proc/{process}/stat").read_text()
    except OSError:
        return True


def without_git(bench: Bench) -> None:
    """A job starts and ends while git hangs, and without any git. The rest is recorded."""
    tools, started = bench.folder / "bin", bench.folder / "started"
    tools.mkdir()
    nameless = {"PATH": str(tools), "USER": "", "LOGNAME": ""}
    settings = settings_with(bench, "user", bench.folder, nameless)
    assert settings["user"] == pwd.getpwuid(os.getuid()).pw_name and "git_commit" not in settings

    (tools / "git").write_text(f"#!/bin/sh\necho $$ > '{started}'\n"
                               f"exec {shutil.which('sleep')} 600\n")
    (tools / "git").chmod(0o755)
    until_git_hangs = f"until [ -s '{started}' ]; do /bin/sleep 0.01; done"
    settings = settings_with(bench, "user", bench.folder, {"PATH": str(tools), "USER": "anna"},
                             until_git_hangs)
    assert settings["folder"] == str(bench.folder.resolve()) and "git_commit" not in settings
    wait_for("the end of git", lambda: has_ended(started.read_text().strip()))


def private_provenance(bench: Bench) -> None:
    """Outputs have the provenance only on request, and it does not tell repeats apart."""
    folder = repository(bench)
    command = shlex.join([sys.executable, "-S", "-c", ONE_STEP, "0"])
    for user in ("someone-anna", "someone-bo"):
        (folder / "train.py").write_text(user)
        settings = settings_with(bench, "git_commit", folder,
                                 {"USER": user, "SLURM_JOB_ACCOUNT": "some-account"}, command)
    private = [b"someone-", b"some-account", folder.name.encode(),
               settings["git_commit"][:8].encode()]
    shown = output_of(bench, "report", "records", "-o", "out/page")
    assert b"1 configuration:" in shown, shown
    on_request = ["runs show --json", "runs export --json", "runs export --csv --table setting"]
    for words in (*on_request, "report last -o out/last", "runs list", "runs show",
                  "runs watch --once", "runs export --csv --to out/tables",
                  "runs export --timeline out/timeline.json", "runs export --tensorboard out/board"):
        shown += output_of(bench, *words.split())
    for file in (bench.folder / "out").rglob("*"):
        shown += file.read_bytes() if file.is_file() else b""
    assert not [text for text in private if text in shown]
    for words in on_request:
        shown = output_of(bench, *words.split(), "--provenance")
        assert all(text in shown for text in private), words


CASES = {
    "git_commit": git_commit,
    "without_git": without_git,
    "private_provenance": private_provenance,
}
