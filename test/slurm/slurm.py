#!/usr/bin/env python3
"""Training, metering and studies under a real Slurm of one node, one case a call.

    slurm.py PROGRAM FOLDER CASE     PROGRAM: bin/parajoule; FOLDER: where cases may write
    slurm.py --registered CASE...    fails unless these are all the cases
"""

import json
import os
import pathlib
import re
import sqlite3
import statistics
import struct
import sys

from one_node import OneNode

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import cases  # noqa: E402

EXPERIMENT = """version = 1
model = "mlp"
data = "fashion_mnist"
global_batch_size = 64
data_fraction = 0.02
"""
STUDY = """version = 1
name = "small"
experiment = "small.toml"
{more}
[slurm]
exclusive = false
ranks_per_node = 2
{slurm}
"""


class Bench:
    def __init__(self, program, folder):
        self.program = program
        self.folder = pathlib.Path(folder).absolute()
        self.folder.mkdir(parents=True)
        self.slurm = OneNode(self.folder / "slurm").__enter__()
        (self.folder / "small.toml").write_text(EXPERIMENT)

    def run(self, *words):
        return self.slurm.run(*map(str, words), cwd=self.folder)

    def sweep(self, *words):
        return self.run(self.program, "sweep", "study.toml", *words)

    def write_study(self, more="", slurm=""):
        (self.folder / "study.toml").write_text(STUDY.format(more=more, slurm=slurm))

    def wait_for_jobs(self, seconds=120):
        self.slurm.wait_for("the jobs", lambda: not self.run("squeue", "-h"), seconds)

    def records(self, where="records"):
        """Settings of each record, through SQLite alone."""
        found = []
        for file in sorted((self.folder / where).rglob("*.db")):
            database = sqlite3.connect(f"file:{file}?mode=ro", uri=True)
            settings = dict(database.execute("SELECT key, value FROM setting"))
            settings["state"], = database.execute("SELECT state FROM run").fetchone()
            found.append(settings)
        return found

    def all_done(self, runs):
        states = [record["state"] for record in self.records("studies")]
        told = [file.read_text() for file in (self.folder / "studies").rglob("output")]
        assert states == ["done"] * runs, "\n".join([str(states), *told])

    def tidy(self):
        self.slurm.__exit__()


def measure(bench):
    """Two tasks of srun are one record with the job in it, and one table."""
    said = bench.run("sh", "-c", f"srun -n2 {bench.program} measure -- sh -c "
                     "'echo task $SLURM_PROCID; sleep 0.2' 2>&1")
    assert {"task 0", "task 1"} <= set(said.split("\n")), said
    assert said.count("parajoule measure") == 1, said
    record, = bench.records()
    assert record["tasks"] == "2" and record["slurm.job_id"].isdigit(), record


def requeued(bench):
    """Two ranks hang after 30 steps, and after the requeue go on from the checkpoint of step 20."""
    program = pathlib.Path(__file__).resolve().parents[1] / "python/endurance_job.py"
    job = bench.run("sbatch", "--parsable", "-n2", "--requeue", "-o", "said", "--wrap",
                    f"srun {bench.program} measure --torch -- sh -c 'RANK=$SLURM_PROCID WORLD_SIZE=2 "
                    f"exec $0 $1 --steps=60 --hangs=1 --pause=0.1' {os.environ['TORCH_PYTHON']} "
                    f"{program}").strip()

    def shown():
        return json.loads(bench.run(bench.program, "runs", "show", "--json"))

    bench.slurm.wait_for("30 steps", lambda: (bench.folder / "saved.pt").exists()
                         and shown()["job"]["attempts"][0]["samples"] == 240)
    bench.run("scontrol", "requeue", job)
    bench.slurm.wait_for("the requeue", lambda: "PENDING" in bench.run("squeue", "-ho", "%T"))
    bench.run("scontrol", "update", f"JobId={job}", "StartTime=now")
    bench.wait_for_jobs()
    attempts = [(each["ranks"], each["steps"], each["lost_steps"]) for each in shown()["job"]["attempts"]]
    assert attempts == [(2, 30, 10), (2, 40, 0)], attempts
    ends = [file.read_text().split() for file in bench.folder.glob("steps.0.*")]
    speed = 8 * 68 / sum(float(each[-1]) - float(each[0]) for each in ends)
    said = (bench.folder / "said").read_text()
    assert abs(float(re.search(r"70 steps on 2 ranks, (\S+) samples/s", said)[1]) / speed - 1) < 0.05, said

    bench.run(bench.program, "runs", "export", "--tensorboard", "board")
    run, = (bench.folder / "board").iterdir()
    events = b"".join(file.read_bytes() for file in sorted(run.iterdir()))
    points = re.findall(rb"\x10(.)\*.\n.\n.train/samples_per_second\x15(....)", events, re.DOTALL)
    steps = [ord(step) for step, _ in points]
    assert steps == sorted(set(steps)) and 30 in steps and steps[-1] == 70, steps
    assert abs(statistics.median(struct.unpack("<f", value)[0] for _, value in points) / speed - 1) < 0.05


def train(bench):
    """The ranks are those that srun started."""
    said = bench.run("sh", "-c", f"srun -n2 --mpi=pmix {bench.program} train small.toml 2>&1")
    record, = bench.records()
    assert (record["state"], record["ranks"]) == ("done", "2"), said


def train_without_pmi(bench):
    """Without PMI they meet by themselves."""
    said = bench.run("sh", "-c",
                     f"HOME=$PWD srun -n2 --mpi=none {bench.program} train small.toml 2>&1")
    record, = bench.records()
    assert (record["state"], record["ranks"]) == ("done", "2"), said


def study(bench):
    """Each run is a job once, also when asked again while they wait; one that failed comes again."""
    bench.write_study("[axes]\nranks = [1, 2]\n",
                      "setup = '[ -e ready ] || exit 9; until [ -e go ]; do sleep 0.1; done'")
    assert "2 runs submitted, 0 already in the queue" in bench.sweep()
    bench.wait_for_jobs()
    assert not bench.records("studies")
    (bench.folder / "ready").touch()
    assert "2 runs submitted, 0 already in the queue" in bench.sweep()
    assert "0 runs submitted, 2 already in the queue" in bench.sweep()
    (bench.folder / "go").touch()
    bench.wait_for_jobs()
    bench.all_done(2)
    assert "0 runs submitted, 0 already in the queue" in bench.sweep()


def array(bench):
    """The same as job arrays, one for each number of ranks."""
    bench.write_study("repeats = 2\n[axes]\nranks = [1, 2]\n",
                      "array = true\nat_once = 1\nsetup = 'until [ -e go ]; do sleep 0.1; done'")
    said = bench.sweep()
    assert len(re.findall(r"^job \d+: 2 runs of [12] ranks", said, re.MULTILINE)) == 2, said
    said = bench.sweep()
    assert "0 runs submitted, 4 already in the queue" in said, said
    (bench.folder / "go").touch()
    bench.wait_for_jobs()
    bench.all_done(4)


def time_is_over(bench):
    """A run is told to stop before its time is over, and goes on as the same job."""
    fault = 'export PARAJOULE_FAULT="step=0 kind=slow_forward seconds=600 mark=slow"'
    bench.write_study("resume = true", "minutes = 2\nstop_seconds = 60\n"
                      f"setup = '[ \"$SLURM_RESTART_COUNT\" ] || {fault}'")
    assert "1 run submitted" in bench.sweep()
    bench.slurm.wait_for("the stop", lambda: "PENDING" in bench.run("squeue", "-ho", "%T")
                         and (bench.folder / "slow").exists())
    job = bench.run("squeue", "-ho", "%i").strip()
    bench.run("scontrol", "update", f"JobId={job}", "StartTime=now")  # Slurm would rest two minutes
    bench.wait_for_jobs()
    states = [record["state"] for record in bench.records("studies")]
    assert states == ["stopped", "done"], states


def plan(bench):
    """Pilot runs are one job; the chosen run is another, and keeps its prediction."""
    bench.write_study()
    words = (bench.program, "plan", "study.toml", "--run-pilots", "--pilot-time=1s", "--batches=32")
    assert "start the same command again" in bench.run(*words)
    bench.wait_for_jobs()
    assert "* Run 1" in bench.run(*words, "--write=1")
    bench.run("sbatch", "plans/small/run-1/job")
    bench.wait_for_jobs()
    assert "of 1 intervals of time" in bench.run(bench.program, "validate")


CASES = {"measure": measure, "requeued": requeued,
         "train": train, "study": study, "array": array,
         "time_is_over": time_is_over, "plan": plan, "train_without_pmi": train_without_pmi}

if __name__ == "__main__":
    cases.run(CASES, Bench, sys.argv[1:])
