#!/usr/bin/env python3
"""The processor time and memory of reading a job of many nodes, under a limit of 1,024 open files.

    bench/many_nodes.py BUILD FOLDER [--keep] [NODES...]

The jobs have 20, 200 and 2,000 nodes of 8 GPUs, and take 400 steps. FOLDER needs 2 MB for each node.
With --keep, the records stay in it. Counting the calls of a node's start needs strace. The exit
status is 1 if a figure misses its goal, or grows faster than the nodes.
"""

import json
import os
import re
import resource
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Any, NamedTuple

GPUS, BATCH, REQUEUES = 8, 32, 10


class Result(NamedTuple):
    output: str
    seconds: float
    megabytes: float


def timed(*command: object, variables: dict[str, str] | None = None) -> Result:
    with subprocess.Popen([str(word) for word in command], stdout=subprocess.PIPE, text=True,
                          stderr=subprocess.STDOUT, env=os.environ | (variables or {})) as child:
        assert child.stdout
        output = child.stdout.read()
        _, status, usage = os.wait4(child.pid, 0)
    assert status == 0, (command, output)
    return Result(output, usage.ru_utime + usage.ru_stime, usage.ru_maxrss * 1024 / 1e6)


def task(node: int, nodes: int, requeues: int = 0) -> dict[str, str]:
    """The variables of a task under srun."""
    variables = {"JOB_ID": os.getpid(), "STEP_ID": 0, "PROCID": node, "NODEID": node,
                 "STEP_NUM_TASKS": nodes, "STEP_NUM_NODES": nodes,
                 "STEP_TASKS_PER_NODE": f"1(x{nodes})"}
    if requeues:
        variables["RESTART_COUNT"] = requeues
    return {f"SLURM_{name}": str(value) for name, value in variables.items()}


def set_written(folder: Path, moment: float) -> None:
    for file in folder.glob("*.db"):
        os.utime(file, (moment, moment))


class Bench:
    def __init__(self, build: Path, folder: Path, keeps_records: bool) -> None:
        self.program = build / "bin/parajoule"
        self.writer = build / "bench/bench_many_nodes"
        self.folder = folder.resolve()
        self.keeps_records = keeps_records
        self.nodes = 0
        self.earlier: dict[tuple[str, str], tuple[int, float]] = {}
        self.has_missed = False

    def figure(self, name: str, value: float, unit: str, goal: float) -> None:
        nodes, before = self.earlier.get((name, unit), (self.nodes, value))
        self.earlier[name, unit] = self.nodes, value
        missed = value > goal or value > before * (self.nodes / nodes)
        self.has_missed |= missed
        print(f"  {name:48}{value:9.3g} {unit:6}at most {goal:g}"
              + (": MISSED" if missed else ""), flush=True)

    def cost(self, name: str, result: Result, seconds: float, megabytes: float) -> str:
        self.figure(name, result.seconds, "s", seconds)
        self.figure(name, result.megabytes, "MB", megabytes)
        return result.output

    def read(self, folder: Path, *words: object) -> Result:
        return timed(self.program, *words, "--records", folder)

    def measure(self, folder: Path) -> list[object]:
        return [self.program, "measure", "--name", "llama", "--records", folder, "--", "true"]

    def empty(self, name: str) -> Path:
        folder = self.folder / f"{name}{self.nodes}"
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        return folder

    def discard(self, folder: Path) -> None:
        if not self.keeps_records:
            shutil.rmtree(folder)

    def write(self, folder: Path, run: str, state: str) -> Any:
        return json.loads(timed(self.writer, folder, run, self.nodes, state).output)

    def running_job(self) -> None:
        folder = self.empty("running")
        truth = self.write(folder, "madeupid", "running")
        set_written(folder, time.time() + 600)
        update = self.read(folder, "runs", "watch", "--once")
        view = self.cost("an update of runs watch", update, 2, 100)
        assert re.search(rf"step +{truth['steps']},", view), view
        assert f"over {self.nodes} nodes" in view, view
        self.discard(folder)

    def finished_job(self) -> None:
        """A real `measure` is the job's last task. It runs once before, which tells the job's id."""
        folder, last = self.empty("done"), task(self.nodes, self.nodes + 1)
        timed(*self.measure(folder), variables=last)
        part, = folder.glob("*.db")
        roll, = folder.glob(".*.nodes")
        for file in (part, *roll.iterdir()):
            file.unlink()
        truth = self.write(folder, part.name.split(".")[0], "done")
        for node in range(self.nodes):
            (roll / f"{node}.1.ended").touch()
        ending = timed(*self.measure(folder), variables=last)
        summary = self.cost("the job's own summary", ending, 20, 400)
        listed = self.cost("runs list", self.read(folder, "runs", "list"), 2, 100)
        shown = self.cost("runs show", self.read(folder, "runs", "show"), 20, 400)
        self.figure("runs show", shown.count("\n"), "lines", 100)
        self.cost("report", self.read(folder, "report", "last", "-o", folder / "page"), 20, 400)
        ranks = self.nodes * GPUS
        work = f"{truth['steps']} steps on {ranks} ranks, {truth['steps'] * ranks * BATCH} samples"
        assert work in summary and work in shown, shown
        assert re.search(rf"slowest +rank {ranks - 1} ", shown), shown
        watt_hours = float(listed.splitlines()[2].split()[-2])
        assert abs(3600 * watt_hours / truth["joules"] - 1) < 1e-3, listed
        self.discard(folder)

    def requeued_job(self) -> None:
        """The parts of each earlier run are links to one file. The time includes the node's end."""
        folder = self.empty("requeued")
        for requeues in range(REQUEUES):
            known = set(folder.glob("*.db"))
            timed(*self.measure(folder), variables=task(0, self.nodes, requeues))
            part, = set(folder.glob("*.db")) - known
            for node in range(1, self.nodes):
                os.link(part, folder / part.name.replace(".0.", f".{node}."))
        previous = part.name.split(".")[0]
        start = timed(*self.measure(folder), variables=task(0, self.nodes, REQUEUES))
        self.figure("a node's start after the tenth requeue", start.seconds, "s", 0.2)
        trace = folder.with_suffix(".trace")
        said = timed("strace", "-f", "-y", "-o", trace, *self.measure(folder),
                     variables=task(1, self.nodes, REQUEUES)).output
        own = re.search(r"(\S+\.db) has the readings", said)
        assert own and previous.encode() in Path(own[1]).read_bytes(), said
        before_command = re.split(r'execve\("[^"]*/true"', trace.read_text())[0].splitlines()[1:]
        calls = [call for call in before_command if str(folder) in call and "resumed>" not in call]
        self.figure("  its calls of the records' file system", len(calls), "", 100)
        self.discard(folder)


def main() -> int:
    words = [word for word in sys.argv[1:] if word != "--keep"]
    if len(words) < 2:
        sys.exit(__doc__)
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024))
    bench = Bench(Path(words[0]), Path(words[1]), "--keep" in sys.argv)
    for bench.nodes in map(int, words[2:] or ["20", "200", "2000"]):
        print(bench.nodes, "nodes", flush=True)
        bench.running_job()
        bench.finished_job()
        bench.requeued_job()
    return int(bench.has_missed)


if __name__ == "__main__":
    sys.exit(main())
