"""Jobs that are watched while they run, and that continue each other."""

import json
import signal
import subprocess
import sys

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


CASES = {"watched": watched, "continued": continued}
