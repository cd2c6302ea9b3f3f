"""Jobs that are watched while they run, and that continue each other."""

import json
import pathlib
import shutil
import signal
import subprocess
import sys

from together import started, tables

from bench import wait_for

# Five steps with a checkpoint after the third. Then the rank waits for the end of its input.
RANK = [sys.executable, "-S", "-c", """
import os, sys, time
with open(os.environ["PARAJOULE_REGIONS"] + "/rank", "a") as file:
    print("R 0 - 1 -", file=file)
    for phase in ["backward"] * 3 + ["checkpoint"] + ["backward"] * 2:
        begin, _, end = time.monotonic(), time.sleep(0.01), time.monotonic()
        print(f"P {begin:f} {end:f} {phase}", file=file)
        if phase == "backward":
            print(f"S {end:f} 8 0", file=file)
sys.stdin.read()
"""]

# One step for each line of its input, through the writer of `--torch`. A second process then shows
# that a restarted rank would find that writer too.
STEPPER = [sys.executable, "-S", "-c", """
import os, subprocess, sys, time
from parajoule_phases.output import Output
output = Output(os.environ["PARAJOULE_REGIONS"])
output.write(f"R {os.getenv('SLURM_PROCID', 0)} - {os.getenv('SLURM_STEP_NUM_TASKS', 1)} -\\n")
print(os.environ["PARAJOULE_REGIONS"], flush=True)
for _ in sys.stdin:
    output.write(f"S {time.monotonic():f} 8 0 0\\n")
subprocess.run([sys.executable, "-S", "-c", "import parajoule_phases.output"], check=True)
sys.exit(9)
"""]


def said(bench, *words):
    status, output, _ = bench.run([], words=[bench.program, *words])
    return output.decode() if status == 0 else ""


def watched(bench):
    """The steps are there while the job runs, and a watcher in a pipe ends with the job."""
    job = bench.start(RANK, ["--price", "0.3"], stdin=subprocess.PIPE)
    wait_for("the steps", lambda: "5 steps on 1 rank" in said(bench, "runs", "show"))
    view = said(bench, "runs", "watch", "--once")
    assert "step      5, " in view and "backward" in view and "\x1b" not in view, view
    assert max(map(len, view.splitlines())) <= 80, view
    assert "(running)" in said(bench, "report", "last")
    watcher = bench.start([], words=[bench.program, "runs", "watch", "--every", "0.1"])
    assert b"UTC  running for " in watcher.stdout.readline()
    job.communicate()
    last = watcher.communicate()[0].splitlines()[-1]
    assert watcher.returncode == 0 and b"UTC  done after " in last and b"; cost " in last, last


def continued(bench):
    """A killed run, one that the user marks and one that Slurm requeues are one job."""
    slurm = {"SLURM_JOB_ID": "7"}
    job = bench.start(RANK, ["--name", "llm", "--continues", "llm"], stdin=subprocess.PIPE)
    wait_for("the steps", lambda: "5 steps" in said(bench, "runs", "show"))
    wait_for("the readings", lambda: "\nenergy " in said(bench, "runs", "watch", "--once"))
    job.send_signal(signal.SIGKILL)
    assert b"begins a new job" in job.communicate()[1]
    bench.run(RANK, ["--name", "llm", "--continues", "llm"], environment=slurm)
    _, run = bench.json_of(RANK, ["--name", "llm"], environment={**slurm, "SLURM_RESTART_COUNT": "1"})
    attempts = run["job"]["attempts"]
    assert [(each["state"], each["steps"], each["lost_steps"]) for each in attempts] == [
        ("killed", 5, 2), ("done", 5, 0), ("done", 5, 0)], attempts
    alone = [json.loads(said(bench, "runs", "show", each["id"], "--json")) for each in attempts]
    for label, total in run["job"]["totals"].items():
        if total:
            joules = sum(each["totals"][label]["energy_joules"] for each in alone)
            assert abs(total["energy_joules"] / joules - 1) < 1e-9
    assert "1 configuration:" in said(bench, "report", "records")

    _, other = bench.json_of(RANK, ["--name", "llm"],
                             environment={"SLURM_JOB_ID": "8", "SLURM_RESTART_COUNT": "1"})
    assert len(other["job"]["attempts"]) == 1 and "requeued" in " ".join(other["doubts"])


def outlive_their_folder(bench, tasks):
    regions, = {pathlib.Path(task.stdout.readline().decode().strip()) for task in tasks}
    folder = regions.parent if len(tasks) > 1 else regions
    for steps in (1, 2, 3):
        for task in tasks:
            task.stdin.write(b"\n")
            task.stdin.flush()
        counted = f", {8 * steps * len(tasks)} samples"
        wait_for("the steps", lambda counted=counted: counted in said(bench, "runs", "show"))
        if steps < 3:
            shutil.rmtree(folder.rename(folder.with_suffix(".deleted")))
            wait_for("the new folder", (regions / "restored").exists)
            # A start removes the folders that seem abandoned.
            bench.run(["true"], ["--records", str(bench.folder / "other")])
            assert (regions / "restored").exists()
    texts = [task.communicate(b"\n")[1] for task in tasks]
    assert all(task.returncode == 9 for task in tasks) and not folder.exists(), texts
    assert tables(b"".join(texts)) == tables(texts[-1]) == 1, texts
    run = json.loads(said(bench, "runs", "show", "--json"))
    assert [rank["steps"] for rank in run["training"]["ranks"]] == [4] * len(tasks), run["training"]
    assert run["settings"]["status"] == "9" and b"RemoveIPC" in texts[-1], texts


def emptied_memory(bench):
    """systemd deletes a user's files in /dev/shm at their last logout, also those of batch jobs."""
    outlive_their_folder(bench, [bench.start(STEPPER, ["--torch"], stdin=subprocess.PIPE)])
    outlive_their_folder(bench, [started(bench, rank, 2, STEPPER, ["--torch"], stdin=subprocess.PIPE)
                                 for rank in range(2)])


CASES = {"watched": watched, "continued": continued, "emptied_memory": emptied_memory}
