#!/usr/bin/env python3
"""The time of finding and adding up runs in a folder that has 10,000 of them.

    bench/many_runs.py BUILD FOLDER [RUNS]

The runs are copies of one measured job, with their own ids, names, users and starts. Ten began in each
second, as in job arrays, and their names differ only after 70 bytes. FOLDER needs 100 kB for each run.
Each figure is the median of five. The exit status is 1 if an elapsed time misses its goal.
"""

import json
import os
import shutil
import sqlite3
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

REPEATS, USERS, FIRST_START = 5, 8, 1767225600
STEM = "llama3.1-8b-instruct_sft_tulu3-mixture_ctx4096_bs128_cosine_warmup0.03_lr"
TRAINING = """import os, time
with open(os.environ["PARAJOULE_REGIONS"] + "/rank", "a") as file:
    print("R 0 - 1 -", file=file)
    for phase in (["backward"] * 10 + ["evaluation"] * 5) * 10:
        begin, _, end = time.monotonic(), time.sleep(0.01), time.monotonic()
        print(f"P {begin:f} {end:f} {phase}", file=file)
        if phase == "backward":
            print(f"S {end:f} 8 0", file=file)
"""


class Result(NamedTuple):
    output: str
    elapsed_seconds: float
    processor_seconds: float


def timed(*command: object) -> Result:
    """If the output has a line `began SECONDS`, the elapsed time ends at that moment."""
    begin = time.time()
    with subprocess.Popen([str(word) for word in command], stdout=subprocess.PIPE, text=True,
                          stderr=subprocess.STDOUT, env=os.environ | {"USER": "user0"}) as child:
        assert child.stdout
        output = child.stdout.read()
        _, status, usage = os.wait4(child.pid, 0)
    assert status == 0, (command, output)
    starts = [float(line.split()[1]) for line in output.splitlines() if line.startswith("began ")]
    end = starts[0] if starts else time.time()
    return Result(output, end - begin, usage.ru_utime + usage.ru_stime)


def name_of(number: int) -> str:
    return f"{STEM}{number:07}"


def id_of(number: int) -> str:
    return "".join(chr(ord("a") + int(digit)) for digit in f"{number:08}")


def file_name(number: int, start: time.struct_time) -> str:
    """As in docs/record.md; the hash is FNV-1a."""
    digest = 0xcbf29ce484222325
    for byte in name_of(number).encode():
        digest = (digest ^ byte) * 0x100000001b3 % 2**64
    return (f"{time.strftime('%Y%m%dT%H%M%SZ', start)}-{STEM[:60]}+{digest % 2**32:08x}"
            f"-{id_of(number)}.db")


class Bench:
    def __init__(self, build: Path, folder: Path, runs: int) -> None:
        self.program = build / "bin/parajoule"
        self.folder = folder.resolve() / f"runs{runs}"
        self.runs = runs
        self.has_missed = False

    def parajoule(self, *words: object) -> Result:
        return timed(self.program, *words, "--records", self.folder)

    def fill_folder(self) -> tuple[str, float]:
        """Returns the label and the joules of a run. Texts are replaced by others of their length."""
        self.folder.mkdir(parents=True)
        timed(self.program, "measure", "--records", self.folder, "--name", name_of(0),
              "--price", 0.3, "--carbon", 380, "--", sys.executable, "-S", "-c", TRAINING)
        run = json.loads(self.parajoule("runs", "show", "--json").output)
        original, = self.folder.glob("*.db")
        content = original.read_bytes()
        original.unlink()
        for number in range(self.runs):
            start = time.gmtime(FIRST_START + number // 10 * 3600)
            copy = content
            for old, new in ((run["id"], id_of(number)), (name_of(0), name_of(number)),
                             ("user0", f"user{number % USERS}"),
                             (run["started_utc"][:19], time.strftime("%Y-%m-%dT%H:%M:%S", start))):
                copy = copy.replace(old.encode(), new.encode())
            (self.folder / file_name(number, start)).write_bytes(copy)
        os.sync()
        label = "measured" if run["totals"]["measured"] else "modelled"
        return label, run["totals"][label]["energy_joules"]

    def figure(self, name: str, goal: float | None, command: Callable[[], Result]) -> str:
        results = [command() for _ in range(REPEATS)]
        elapsed = sorted(result.elapsed_seconds for result in results)
        processor = statistics.median(result.processor_seconds for result in results)
        missed = goal is not None and statistics.median(elapsed) > goal
        self.has_missed |= missed
        print(f"  {name:44}{statistics.median(elapsed):6.3f} s ({elapsed[0]:.3f} to {elapsed[-1]:.3f}),"
              f" processor {processor:6.3f} s" + (f"; at most {goal:g} s" if goal else "")
              + (": MISSED" if missed else ""), flush=True)
        return results[-1].output

    def continue_run(self, name: str) -> Result:
        """The processor time includes the end of `measure`."""
        known = set(self.folder.glob("*.db"))
        result = timed(self.program, "measure", "--records", self.folder, "--name", name,
                       "--continues", name, "--", "date", "+began %s.%N")
        for file in set(self.folder.glob("*.db")) - known:
            file.unlink()
        return result

    def find(self) -> None:
        listed = self.figure("runs list", 0.3, lambda: self.parajoule("runs", "list"))
        assert id_of(self.runs - 1) in listed and f"newest 20 of {self.runs} runs" in listed, listed
        shown = self.figure("runs show NAME, of the oldest run", 0.3,
                            lambda: self.parajoule("runs", "show", name_of(0)))
        assert id_of(0) in shown, shown
        said = self.figure("the start of measure --continues NAME", 0.3,
                           lambda: self.continue_run(name_of(0)))
        assert "attempts" in said, said
        said = self.figure("the same for a new name", 0.3,
                           lambda: self.continue_run(name_of(self.runs)))
        assert "begins a new job" in said, said

    def add_up(self, label: str, joules: float) -> None:
        def check_total(title: str, goal: float | None, runs: int, *words: object) -> None:
            total = json.loads(self.figure(title, goal, lambda: self.parajoule(
                "runs", "list", "--by", "user", "--json", *words)))
            assert len(total["groups"]) == USERS and total["total"]["runs"] == runs, total
            assert abs(total["total"][f"{label}_energy_joules"] / (runs * joules) - 1) < 1e-9, total
            assert total["total"][f"{label}_waste_cause"] == "evaluation", total

        check_total("a total of all runs", 2, self.runs)
        week = min(self.runs, 7 * 24 * 10)
        check_total(f"a total of a week, with {week} runs", 2, week, "--until", "2026-01-07")
        listed = self.figure("runs list --all", None, lambda: self.parajoule("runs", "list", "--all"))
        assert listed.count(" done ") == self.runs
        for file in sorted(self.folder.glob("*.db"))[:week]:
            record = sqlite3.connect(file)
            record.executescript("PRAGMA synchronous = OFF; DROP TABLE run_sum")
            record.close()
        check_total("that week without stored sums", None, week, "--until", "2026-01-07")


def main() -> int:
    if len(sys.argv) not in (3, 4):
        sys.exit(__doc__)
    bench = Bench(Path(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3]) if sys.argv[3:] else 10_000)
    print(bench.runs, "runs", flush=True)
    shutil.rmtree(bench.folder, ignore_errors=True)
    label, joules = bench.fill_folder()
    bench.find()
    bench.add_up(label, joules)
    shutil.rmtree(bench.folder)
    return int(bench.has_missed)


if __name__ == "__main__":
    sys.exit(main())
