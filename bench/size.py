#!/usr/bin/env python3
"""Do time and memory grow faster than the input? And is what is too much refused at once?

    bench/size.py build/bench [--job NAME]

Each job at 1, 10 and 100 times the size that is usual: processor time and memory, each as a ratio to
the size before, divided by the ratio of the sizes. Above 1, the job grows faster than its input.
Exit status 1 if any does by more than a third, once it takes half a second; or if a refusal takes
more than a second.
"""

import argparse
import dataclasses
import importlib
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator

sys.path.append(str(pathlib.Path(__file__).resolve().parent))
LOGS = importlib.import_module("import")  # whose name is a keyword
ROOT = pathlib.Path(__file__).resolve().parents[1]
BRIEF = 0.5  # seconds: below, starting the program is most of it
FASTER = 4 / 3  # than the input


@dataclasses.dataclass
class Cost:
    """Of one command."""

    processor: float
    wall: float
    megabytes: float
    status: int
    said: str


def cost_of(words: list[object], folder: pathlib.Path) -> Cost:
    """Runs a command in a folder."""
    begin = time.perf_counter()
    with open(folder / "said", "w+", encoding="utf-8") as said:
        with subprocess.Popen([str(word) for word in words], cwd=folder, stdout=said,
                              stderr=said) as child:
            _, status, used = os.wait4(child.pid, 0)
            child.returncode = os.waitstatus_to_exitcode(status)
        said.seek(0)
        text = said.read()
    return Cost(used.ru_utime + used.ru_stime, time.perf_counter() - begin, used.ru_maxrss / 1024,
                child.returncode, text)


Prepared = tuple[list[object], pathlib.Path]


class Jobs:
    """What is done with an input of a size: makes the input and gives the command."""

    def __init__(self, program: pathlib.Path, folder: pathlib.Path) -> None:
        self.program, self.folder = program, folder

    def _place(self, name: str, size: int) -> pathlib.Path:
        place = self.folder / f"{name}{size}"
        place.mkdir()
        return place

    def _imported(self, name: str, size: int, text: str) -> pathlib.Path:
        place = self._place(name, size)
        (place / "log").write_text(text, encoding="ascii")
        subprocess.run([self.program, "import", "log"], cwd=place, check=True,
                       stdout=subprocess.DEVNULL)
        return place

    def import_jobs(self, size: int) -> Prepared:
        """Jobs of sacct."""
        place = self._place("jobs", size)
        (place / "log").write_text(LOGS.jobs_of(size), encoding="ascii")
        return [self.program, "import", "log"], place

    def import_emissions(self, size: int) -> Prepared:
        """Runs of CodeCarbon."""
        place = self._place("emissions", size)
        (place / "log").write_text(LOGS.emissions_of(size), encoding="ascii")
        return [self.program, "import", "log"], place

    def import_grown(self, size: int) -> Prepared:
        """A file of CodeCarbon that has one run more than last time."""
        place = self._imported("grown", size, LOGS.emissions_of(size))
        (place / "log").write_text(LOGS.emissions_of(size + 1), encoding="ascii")
        return [self.program, "import", "log"], place

    def import_readings(self, size: int) -> Prepared:
        """Lines of nvidia-smi, one GPU ten times a second."""
        place = self._place("readings", size)
        with open(place / "log", "w", encoding="ascii") as log:
            log.write("timestamp, index, power.draw [W]\n")
            for tenth in range(size):
                moment = time.strftime("%Y/%m/%d %H:%M:%S", time.gmtime(1764497472 + tenth // 10))
                log.write(f"{moment}.{tenth % 10}00, 0, {200 + tenth % 7}.00 W\n")
        return [self.program, "import", "log"], place

    def report_jobs(self, size: int) -> Prepared:
        """The page of imported jobs, which have nothing in common."""
        text: str = LOGS.jobs_of(size)
        for number in range(size):
            text = text.replace("|train|", f"|job {number}|", 1)
        return [self.program, "report", "records"], self._imported("page", size, text)

    def report_table(self, size: int) -> Prepared:
        """The page of a table of runs, three repeats of each configuration."""
        place = self._place("table", size)
        rows = (f"{'ab'[i % 2]},{i // 6 + 1},{i // 6 + 1 + 0.01 * (i % 5)},{0.3 * (i // 6 + 1)}\n"
                for i in range(size))
        (place / "runs.csv").write_text("series,gpus,device_hours,energy_kwh\n" + "".join(rows),
                                        encoding="ascii")
        return [self.program, "report", "runs.csv"], place

    def list_runs(self, size: int) -> Prepared:
        """All records of a folder."""
        return [self.program, "runs", "list", "--all"], self._imported("list", size, LOGS.jobs_of(size))

    def compare_runs(self, size: int) -> Prepared:
        """Two sets of runs, the same ones twice."""
        place = self._imported("compare", size, LOGS.jobs_of(size))
        return [self.program, "runs", "compare", "records", "records"], place

    def plan_sweep(self, size: int) -> Prepared:
        """The runs of a study that differ in their seeds."""
        place = self._place("sweep", size)
        self.write_study(place, size)
        return [self.program, "sweep", "study.toml", "--dry-run"], place

    def simulate(self, size: int) -> Prepared:
        """Ranks of a simulated training."""
        return [self.program, "simulate", ROOT / "examples" / "imagenet_goyal.toml", "--ranks", size,
                "--machine", ROOT / "machines" / "a100-hdr.toml", "--steps", 3,
                "--no-record"], self._place("simulate", size)

    @staticmethod
    def write_study(place: pathlib.Path, runs: int) -> None:
        """A study of so many seeds."""
        repeats = max(1, runs // 1000)
        (place / "study.toml").write_text(
            f'version = 1\nname = "s"\nexperiment = "{ROOT}/examples/fashion_mnist.toml"\n'
            f"seeds = {list(range(runs // repeats))}\nrepeats = {repeats}\n", encoding="ascii")


def usual_sizes(jobs: Jobs) -> dict[str, tuple[int, Callable[[int], Prepared]]]:
    """What people bring, of each job."""
    return {"import jobs": (50, jobs.import_jobs), "import emissions": (50, jobs.import_emissions),
            "import a grown file": (50, jobs.import_grown),
            "import readings": (10_000, jobs.import_readings),
            "report of jobs": (50, jobs.report_jobs), "report of a table": (50, jobs.report_table),
            "runs list": (50, jobs.list_runs), "runs compare": (50, jobs.compare_runs),
            "sweep --dry-run": (10, jobs.plan_sweep), "simulate": (64, jobs.simulate)}


def grown_too_fast(name: str, usual: int, job: Callable[[int], Prepared]) -> Iterator[str]:
    """Prints a line for each size; gives what grew faster than the input."""
    before: Cost | None = None
    for factor in (1, 10, 100):
        cost = cost_of(*job(usual * factor))
        if cost.status != 0:
            yield f"{name} {usual * factor}: status {cost.status}: {cost.said.strip()[-200:]}"
            return
        growth = ""
        if before:
            ratios = cost.processor / before.processor / 10, cost.megabytes / before.megabytes / 10
            growth = f"{ratios[0]:8.2f} {ratios[1]:8.2f}"
            if cost.processor > BRIEF and max(ratios) > FASTER:
                yield f"{name} {usual * factor}: grows {max(ratios):.2f} times as fast as its input"
        print(f"{name:20} {usual * factor:9} {cost.processor:8.2f} {cost.megabytes:8.0f} {growth}",
              flush=True)
        before = cost


def refused_late(jobs: Jobs) -> Iterator[str]:
    """What is beyond a stated limit."""
    place = jobs.folder / "limits"
    place.mkdir()
    jobs.write_study(place, 10**7)
    (place / "many.json").write_text('{"version": 1, "kind": "none", "start": [0]}',
                                     encoding="ascii")
    for words in (["sweep", "study.toml", "--dry-run"],
                  ["trace", "many.json", "--ranks", 100_000, "--method", "synchronous"]):
        cost = cost_of([jobs.program, *words], place)
        print(f"{' '.join(map(str, words))}: status {cost.status} after {cost.wall:.2f} s: "
              f"{cost.said.strip()[:150]}")
        if cost.status not in (2, 3) or cost.wall > 1:
            yield f"{words[0]}: not refused within a second"


def main() -> int:
    """Exit status."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("build", type=pathlib.Path, help="folder with bin/parajoule")
    parser.add_argument("--job", help="only this one")
    options = parser.parse_args()
    program = options.build.resolve() / "bin" / "parajoule"
    bad: list[str] = []
    with tempfile.TemporaryDirectory() as folder:
        jobs = Jobs(program, pathlib.Path(folder))
        print("job                       size  seconds       MB     time   memory  against the size")
        for name, (usual, job) in usual_sizes(jobs).items():
            if options.job in (None, name):
                bad.extend(grown_too_fast(name, usual, job))
        if options.job is None:
            bad.extend(refused_late(jobs))
    for line in bad:
        print(line, file=sys.stderr)
    return 1 if bad else 0


if __name__ == "__main__":
    sys.exit(main())
