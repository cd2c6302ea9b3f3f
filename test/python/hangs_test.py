"""Real ranks hang, and `runs watch` and the summary must name the right one and its line.

    hangs_test.py PROGRAM [CLASS...]

HANGS (default 50) and FIRST_SEED (default 0) choose the seeded hangs.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import random
import signal
import sqlite3
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

PROGRAM = str(Path(sys.argv.pop(1)).absolute())
JOB = Path(__file__).absolute().with_name("hangs_job.py")
SIDE_BY_SIDE = 13  # jobs
# The ranks are not children of this command, which only lends them its `measure`.
COMMAND = 'echo "$$ $PARAJOULE_REGIONS" >part && mv part command && exec sleep 3600'


@dataclasses.dataclass
class Job:
    kind: str
    ranks: int = 3
    culprit: int = 1
    step: int = 6
    ddp: bool = True
    early: bool = True  # It blocks before the forward pass, and not after the backward pass.
    workers: int = 0
    pairs: bool = False  # Each two ranks have a group of their own too.
    collective: str = ""  # It follows the update.
    is_usual: bool = True  # Otherwise only the step of the hang has that collective.
    folder: str = ""
    regions: str = ""

    def line(self) -> int:
        marker = "worker" if self.kind == "loader" and self.workers else self.kind
        return next(number for number, text in enumerate(JOB.read_text().splitlines(), 1)
                    if text.endswith(f"# blocks: {marker}"))

    def run(self, *words: str) -> str:
        return subprocess.run([PROGRAM, "runs", *words, "--records", self.folder], check=True,
                              capture_output=True, text=True).stdout

    def reports(self) -> int:
        """Returns how many ranks have told the record where they stand."""
        with contextlib.suppress(sqlite3.Error, StopIteration), contextlib.closing(sqlite3.connect(
                f"file:{next(Path(self.folder).glob('*.db'))}?mode=ro", uri=True)) as record:
            return len(record.execute("SELECT 1 FROM setting WHERE key LIKE '%.standstill' "
                                      "AND value != '-'").fetchall())
        return 0


def random_job(seed: int) -> Job:
    chance, kind = random.Random(seed), ("loader", "lock", "sleep", "skip")[seed % 4]
    ranks = chance.randint(2, 8)
    return Job(kind, ranks, culprit=chance.randrange(ranks), step=chance.randint(3, 12),
               ddp=chance.random() < 0.7, early=chance.random() < 0.5,
               workers=int(kind == "loader" and chance.random() < 0.3),
               pairs=ranks % 2 == 0 and chance.random() < 0.3,
               collective=chance.choice(["barrier", "broadcast"] + [""] * 2 * (kind != "skip")),
               is_usual=chance.random() < 0.75)


def until(holds: Callable[[], Any], seconds: float = 240) -> None:
    end = time.monotonic() + seconds
    while not holds():
        assert time.monotonic() < end, "waited in vain"
        time.sleep(1)


def kill(groups: list[int]) -> None:
    """All are stopped first, so that none sees another one die."""
    for number in (signal.SIGSTOP, signal.SIGKILL):
        for group in groups:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(group, number)


@contextlib.contextmanager
def hanging(jobs: list[Job]) -> Iterator[Callable[[], list[str]]]:
    """Gives a function that kills the jobs, and returns their summaries."""
    meters: list[subprocess.Popen[str]] = []
    commands: list[int] = []
    ranks: list[int] = []

    def end() -> list[str]:
        kill(ranks)
        for command in commands:
            os.kill(command, signal.SIGKILL)
        del ranks[:], commands[:]
        return [meter.communicate()[1] for meter in meters if meter.returncode is None]

    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        stack.callback(end)
        for job in jobs:
            job.folder = tempfile.mkdtemp(dir=folder)
            meters.append(subprocess.Popen(
                [PROGRAM, "measure", "--records", ".", "--", "sh", "-c", COMMAND], cwd=job.folder,
                stderr=subprocess.PIPE, text=True))
        for job in jobs:
            until(Path(job.folder, "command").exists)
            command, job.regions = Path(job.folder, "command").read_text().split()
            commands.append(int(command))
        Path(folder, "jobs").write_text(json.dumps([vars(job) for job in jobs]))
        started = subprocess.run([sys.executable, JOB, Path(folder, "jobs")], text=True, check=False,
                                 cwd=JOB.parent, stdout=subprocess.PIPE,
                                 env={**os.environ, "GLOO_SOCKET_IFNAME": "lo"})
        ranks += map(int, started.stdout.split())
        yield end


def standstill_of(job: Job) -> dict[str, Any]:
    found: dict[str, Any] = json.loads(job.run("show", "last", "--json"))["training"]["standstill"]
    return found


class Killed(unittest.TestCase):
    def test_a_short_hang_names_its_rank_and_line(self) -> None:
        job = Job("sleep", ranks=2)
        with hanging([job]) as end:
            until(lambda: job.reports() == job.ranks)
            summary, = end()
        self.assertIn(f"rank 1 stands at hangs_job.py:{job.line()} read_shard", summary)
        self.assertIn("rank 0 waits in backward at hangs_job.py:", summary)
        self.assertIn(f"stall, rank 1 at hangs_job.py:{job.line()}", summary)


class Watched(unittest.TestCase):
    def test_only_a_rank_that_holds_up_the_others_is_named(self) -> None:
        expected = [
            (Job("lock", ranks=4, pairs=True, early=False), [1], "rank 0 waits in all_reduce"),
            (Job("skip", ranks=2, collective="barrier"), [1], "rank 1 skipped the collective at"),
            (Job("skip", ranks=2, collective="barrier", is_usual=False), [], "cannot be told"),
            (Job("interpreter"), [1], "rank 1 reports nothing"),
            (Job("evaluation"), [], "rank 1 is in evaluation"),
            (Job("checkpoint"), [], "rank 1 is in checkpoint")]
        healthy = Job("generation", ranks=2)
        with hanging([*(job for job, _, _ in expected), healthy]) as end:
            for job, culprits, text in expected:
                until(lambda job=job: "STALLED" in job.run("watch", "--once"))
                self.assertIn(text, job.run("watch", "--once"))
                self.assertEqual(standstill_of(job)["culprits"], culprits)
            self.assertNotIn("wait for rank", healthy.run("watch", "--once"))
            for (job, culprits, text), summary in zip(expected, end()):
                self.assertIn(text, summary)
                self.assertEqual(standstill_of(job)["culprits"], culprits)


class Seeded(unittest.TestCase):
    def is_named(self, job: Job, summary: str) -> bool:
        """A wrong rank fails the test at once."""
        standstill = standstill_of(job)
        self.assertIn(standstill["culprits"], ([], [job.culprit]), f"{job}\n{summary}")
        is_named = bool(standstill["culprits"]) and f"hangs_job.py:{job.line()}" in summary
        if not is_named:
            print(f"not named: {job}\n{summary}")
        return is_named

    def test_nearly_all_are_named_and_none_wrongly(self) -> None:
        first, count = int(os.environ.get("FIRST_SEED", "0")), int(os.environ.get("HANGS", "50"))
        jobs, named = [random_job(first + number) for number in range(count)], 0
        for begin in range(0, count, SIDE_BY_SIDE):
            some = jobs[begin:begin + SIDE_BY_SIDE]
            with hanging(some) as end:
                until(lambda some=some: all(job.reports() == job.ranks for job in some))
                time.sleep(3)  # A loaded machine may have made a rank report an earlier place.
                named += sum(map(self.is_named, some, end()))
        print(f"hangs: {named} of {count} named with their line")
        self.assertGreaterEqual(named, 0.96 * count)


if __name__ == "__main__":
    unittest.main()
