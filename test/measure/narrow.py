"""Little room: few files, no folder for temporary files, full disks, many processes left over."""

import json
import os
import pathlib
import resource
import shlex
import shutil
import sqlite3
import sys
import tempfile

from bench import Record, default_signals

SHELL = "/bin/sh"
MARKS_A_REGION = """
import os, time
from parajoule_phases.output import Output
output = Output(os.environ["PARAJOULE_REGIONS"])
output.write(f"B 1 {time.monotonic()} solve\\nE 1 {time.monotonic()}\\n")
output.finish()
"""


def unshared(script, words):
    """In a world of its own, in which the script may mount."""
    return ["unshare", *([] if os.getuid() == 0 else ["-r"]), "-m", SHELL, "-c",
            script + ' && exec "$@"', "sh", *words]


def few_files(bench):
    """Where hardly a file can be opened the command starts as it does without us."""
    for most in (8, 10, 12, 20):
        def limited(most=most):
            default_signals()
            resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        command = [SHELL, "-c", "ulimit -n; exit 4"]
        plain = bench.run(command, words=command, preexec_fn=limited)
        status, output, errors = bench.run(command, preexec_fn=limited)
        assert (status, output) == plain[:2], (most, status, output, errors)
        assert errors, "a table, or what keeps us from one"


def few_processes(bench):
    """Where hardly a process or a file can be had the command runs all the same, unmetered."""
    someone = 54321 if os.getuid() == 0 else os.getuid()  # nobody else's processes count
    command = [SHELL, "-c", "echo out; exit 4"]
    limits = [(resource.RLIMIT_NPROC, most) for most in (1, 2, 3, 4, 5, 6, 8)]
    limits += [(resource.RLIMIT_NOFILE, most) for most in (4, 5, 6, 7)]
    with tempfile.TemporaryDirectory() as folder:  # one that others may look into
        os.chmod(folder, 0o777)
        words = [shutil.copy(bench.program, folder), *bench.words(command)[1:]]
        for limit, most in limits:
            few_processes_of(bench, someone, folder, words, limit, most)


def few_processes_of(bench, someone, folder, words, limit, most):
    def limited():
        default_signals()
        if os.getuid() == 0:
            os.setgroups([])
            os.setgid(someone)
            os.setuid(someone)
        resource.setrlimit(limit, (most, most))
    status, output, errors = bench.run([], words=words, preexec_fn=limited, cwd=folder)
    assert (status, output) == (4, b"out\n"), (limit, most, status, output, errors)
    assert b"nothing is metered" in errors or b"parajoule measure" in errors, errors


def tmpdir(bench):
    """A TMPDIR that is none costs nothing; where it is needed it is named and another taken."""
    (bench.folder / "plain").write_text("no folder")
    closed = "/proc/no-folder-of-records"
    for bad in ("/no/such/folder", str(bench.folder / "plain")):
        environment = {"TMPDIR": bad}
        status, _, errors = bench.run([SHELL, "-c", "exit 4"], environment=environment)
        assert status == 4 and b"modelled" in errors and b"TMPDIR" not in errors, errors
        status, _, errors = bench.run([SHELL, "-c", "exit 4"], ["--quiet", "--records", closed],
                                      environment=environment)
        assert status == 4 and errors.count(b"\n") == 1, errors
        assert bad.encode() in errors and closed.encode() in errors, errors
        kept = pathlib.Path(errors.decode().split("it is kept as ")[1].strip())
        assert Record(kept).state == b"done"
        kept.unlink()


def full_disks(bench):
    """Records and all folders for temporary files are full: the table is there, from memory."""
    # The build may lie in one of the covered folders, so it is mounted again.
    build = shlex.quote(str(pathlib.Path(bench.program).parents[1]))
    script = (f"exec 9<{build}; "
              "for f in full /tmp /var/tmp; do mount -t tmpfs -o size=64k none $f; "
              "head -c 100k /dev/zero >$f/fill 2>/dev/null; done; "
              f"mkdir -p {build} && mount --no-canonicalize --rbind /proc/self/fd/9 {build} "
              "&& exec 9<&-")
    (bench.folder / "full").mkdir()
    command = [SHELL, "-c", "sleep 0.3; exit 5"]
    words = unshared(script, bench.words(command, ["--records", "full", "--json", "out.json"]))
    status, _, errors = bench.run([], words=words, environment={"TMPDIR": "/tmp"})
    assert status == 5, (status, errors)
    numbers = json.loads((bench.folder / "out.json").read_text())
    assert numbers["status"] == 5 and numbers["wall_seconds"] > 0.29, numbers
    assert b"status 5" in errors and b"it is kept as /dev/shm/" in errors, errors
    kept = pathlib.Path(numbers["record"])
    assert Record(kept).state == b"done"
    kept.unlink()


def regions_in_full_memory(bench):
    """Regions avoid a /dev/shm that is full at the start. If it fills later, their loss is told."""
    fill = "{ head -c 3M /dev/zero >/dev/shm/fill || true; } 2>/dev/null"
    marking = [sys.executable, "-S", "-c", MARKS_A_REGION]
    for before, within, said in ((fill, "true", b"solve"), ("true", fill, b"because '/dev/shm' was full")):
        command = [SHELL, "-c", f'{within}; exec "$@"', "sh", *marking]
        words = unshared(f"mount -t tmpfs -o size=2m none /dev/shm && {before}", bench.words(command, ["--torch"]))
        status, _, errors = bench.run([], words=words)
        assert status == 0 and said in b" ".join(errors.split()), (status, errors)


def many_left(bench):
    """However many processes a command leaves, it is one line."""
    script = ("i=0; while [ $i -lt 60 ]; do sleep 100 >/dev/null 2>&1 & i=$((i+1)); echo $!; done; "
              "until [ $(ps -o comm= --ppid $$ | grep -c sleep) -ge 60 ]; do sleep 0.01; done")
    status, output, errors = bench.run([SHELL, "-c", script])
    for number in output.split():
        os.kill(int(number), 9)
    text = b" ".join(errors.split())
    assert status == 0 and text.count(b"after the command ended") == 1, errors
    assert b"60 processes are still running" in text and b"sleep (60 times)" in text, errors


def python_exits(bench):
    """A script that leaves by sys.exit has its table at once; nothing is left beside it."""
    folder = bench.folder / "scripts"
    folder.mkdir()
    for status in (0, 3):
        script = folder / f"exits{status}"
        script.write_text(f"#!{sys.executable}\nimport sys\nsys.exit({status})\n")
        script.chmod(0o755)
        for command in ([sys.executable, "-B", str(script)], [str(script)]):
            got, _, errors = bench.run(command, ["--name", "true"])
            assert got == status and b"modelled" in errors, (command, got, errors)
    assert sorted(path.name for path in folder.iterdir()) == ["exits0", "exits3"]
    assert len(bench.records()) == 4
    names = {sqlite3.connect(file).execute("SELECT name FROM run").fetchone()[0]
             for file in bench.records()}
    assert names == {"true"}, "the name of a run is not a command"


def conversions(bench):
    """What was given to convert with is kept, and shown again with the run."""
    _, numbers = bench.json_of(["sleep", "0.2"], ["--pue", "1.5", "--price", "0.3"])
    amounts = numbers["conversions"]["amounts"]
    assert {one["what"] for one in amounts} == {"energy_with_pue", "cost"}, numbers["conversions"]
    for one in amounts:
        total = numbers["totals"][one["label"]]["energy_kilowatt_hours"]
        factor = 1.5 if one["what"] == "energy_with_pue" else 0.45
        assert abs(one["value"] - factor * total) < 1e-9 * total, (one, total)
    shown = bench.run([], words=[bench.program, "runs", "show", "last"])[1]
    assert b"with PUE 1.5" in shown and b"cost at 0.3" in shown, shown


def doctor_without_proc(bench):
    """doctor and sensors without /proc: they say so, and promise no model."""
    for command in ("doctor", "sensors"):
        status, output, errors = bench.run(
            [], words=unshared("mount -t tmpfs none /proc", [bench.program, command]))
        assert b"filesystem error" not in errors and output, (command, status, errors)
        assert (b"mount -t proc" in output) == (command == "doctor"), output
        assert b"will be modelled" not in output, output


CASES = {"few_files": few_files, "tmpdir": tmpdir, "full_disks": full_disks,
         "few_processes": few_processes, "many_left": many_left, "python_exits": python_exits, "conversions": conversions,
         "doctor_without_proc": doctor_without_proc, "regions_in_full_memory": regions_in_full_memory}
