#!/usr/bin/env python3
"""The size, speed, memory and accuracy of long records.

    bench/long_job.py BUILD FOLDER [CASE...]

Made-up days go through the real writer on a fast clock. The cases are 1x3, 1x30 and 8x3 (nodes of
8 GPUs x days), and `earlier`: a day as release 0.4.0 wrote it. The peer is the same reader with
every row of that day in memory, as in 0.4.0. FOLDER needs 5 GB; records that it has are used again.
The exit status is 1 if a figure misses its goal.
"""

import json
import os
import sqlite3
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

GPUS, BATCH, CONTEXT = 8, 32, 2048
MOST_MEGABYTES = 300


class Result(NamedTuple):
    output: str
    seconds: float
    megabytes: float


def timed(*command: object, hours: str = "2") -> Result:
    begin = time.monotonic()
    with subprocess.Popen([str(word) for word in command], stdout=subprocess.PIPE, text=True,
                          env=os.environ | {"PARAJOULE_DETAIL_HOURS": hours}) as child:
        assert child.stdout
        output = child.stdout.read()
        _, status, usage = os.wait4(child.pid, 0)
    # `runs recompute` has nothing to compare with in a made-up record.
    assert os.waitstatus_to_exitcode(status) in (0, 7), command
    return Result(output, time.monotonic() - begin, usage.ru_maxrss * 1024 / 1e6)


def size_of(folder: Path) -> int:
    return sum(file.stat().st_size for file in folder.glob("*.db"))


def shares(run: Any, key: str) -> dict[str, float]:
    costs = run["training"]["activities"]
    return {name: 100 * cost[key] / sum(each[key] for each in costs.values())
            for name, cost in costs.items()}


class Bench:
    def __init__(self, build: Path, folder: Path) -> None:
        self.program = build / "bin/parajoule"
        self.writer = build / "bench/bench_long_job"
        self.folder = folder
        self.has_missed = False

    def figure(self, name: str, value: float, unit: str, goal: float | None = None) -> None:
        missed = goal is not None and not value <= goal
        self.has_missed |= missed
        print(f"  {name:48}{value:9.3g} {unit:7}" + ("" if goal is None else f"at most {goal:g}")
              + (": MISSED" if missed else ""), flush=True)

    def written(self, nodes: int, days: int, hours: str = "2") -> tuple[Path, Any]:
        """Returns the folder of a job, and the truth about each node."""
        folder = self.folder / f"{nodes}x{days}-{hours}"
        if not (folder / "truth.json").exists():
            results = [timed(self.writer, "write", folder, days, GPUS, nodes, node, hours=hours)
                       for node in range(nodes)]
            truths = [json.loads(each.output) | {"megabytes": each.megabytes} for each in results]
            (folder / "truth.json").write_text(json.dumps(truths))
        return folder, json.loads((folder / "truth.json").read_text())

    def read(self, folder: Path, words: str, goal: float | None = None) -> Result:
        command = [word.replace("OUT", str(self.folder / "out")) for word in words.split()]
        results = [timed(self.program, *command, "--records", folder)
                   for _ in range(5 if goal else 1)]
        self.figure(words, median(each.seconds for each in results), "s", goal)
        self.figure("  memory", max(each.megabytes for each in results), "MB", MOST_MEGABYTES)
        return results[0]

    def job(self, nodes: int, days: int) -> None:
        folder, truths = self.written(nodes, days)
        later = size_of(folder) / nodes - size_of(self.written(1, 1)[0])
        self.figure("record, per GPU and later day", later / GPUS / (days - 1) / 1e6, "MB", 6)
        self.figure("writer", max(node["megabytes"] for node in truths), "MB", MOST_MEGABYTES)
        self.figure("completing a record", max(node["finish_seconds"] for node in truths), "s", 5)
        self.read(folder, "runs list", 0.2)
        self.check_truth(json.loads(self.read(folder, "runs show --json", 3).output), truths)
        self.read(folder, "report last -o OUT", 15)
        for words in ("watch --once", "recompute", "export --tensorboard OUT"):
            self.read(folder, f"runs {words}")
        if nodes > 1:
            self.read(folder, "runs merge last")
            self.check_truth(json.loads(self.read(folder, "runs show --json", 3).output), truths)
            next(folder.glob("*-*.db")).unlink()

    def check_truth(self, run: Any, truths: Any) -> None:
        training, steps = run["training"], truths[0]["steps"]
        samples = steps * len(truths) * GPUS * BATCH
        assert [training[key] for key in ("steps", "samples", "tokens")] == [
            steps, samples, samples * CONTEXT]
        ratio = run["totals"]["measured"]["energy_joules"] / sum(node["joules"] for node in truths)
        self.figure("error of the energy", 100 * abs(ratio - 1), "%", 0.01)
        seconds = {phase["phase"]: phase["seconds"] for phase in training["phases"]}
        error = max(abs(seconds[name] - sum(node["phase_seconds"].get(name, 0) for node in truths))
                    for name in truths[0]["phase_seconds"])
        self.figure("error of a phase's share", 100 * error / sum(seconds.values()), "points", 0.5)

    def compare(self, run: Any, exact: Any) -> None:
        def energies(of: Any) -> list[float]:
            return [of["training"]["sample"]["measured_joules"],
                    *(device["energy_joules"] for device in of["devices"])]

        error = max(abs(a / b - 1) for a, b in zip(energies(run), energies(exact), strict=True))
        self.figure("error of a source's energy, or a sample's", 100 * error, "%", 0.01)
        for key in ("seconds", "measured_joules"):
            own, true = shares(run, key), shares(exact, key)
            error = max(abs(own.get(name, 0) - true.get(name, 0)) for name in own | true)
            self.figure(f"error of an activity's share of {key}", error, "points", 0.5)

    def earlier(self) -> None:
        folder, _ = self.written(1, 1, hours="48")
        file = next(folder.glob("*.db"))
        with closing(sqlite3.connect(file)) as record:
            record.execute("DROP TABLE IF EXISTS overview")
            for table in ("phase", "step"):  # They were written at the end, rank by rank.
                record.executescript(f"""
                    CREATE TEMP TABLE sorted AS SELECT * FROM {table} ORDER BY rank, rowid;
                    DELETE FROM {table}; INSERT INTO {table} SELECT * FROM sorted;
                    DROP TABLE sorted;""")
        self.figure("record, per GPU", size_of(folder) / GPUS / 1e6, "MB")
        peer = timed(self.writer, "read", file)
        self.figure("peer: every row in memory", peer.seconds, "s")
        self.figure("  memory", peer.megabytes, "MB")
        for name, place in (("an earlier record", folder), ("today's", self.written(1, 1)[0])):
            print(f" {name}")
            shown = self.read(place, "runs show --json")
            self.figure("time / the peer's", shown.seconds / peer.seconds, "")
            self.compare(json.loads(shown.output), json.loads(peer.output))


def main() -> int:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    bench = Bench(Path(sys.argv[1]), Path(sys.argv[2]))
    for case in sys.argv[3:] or ["1x3", "1x30", "8x3", "earlier"]:
        print(case, flush=True)
        if case == "earlier":
            bench.earlier()
        else:
            bench.job(*map(int, case.split("x")))
    return int(bench.has_missed)


if __name__ == "__main__":
    sys.exit(main())
