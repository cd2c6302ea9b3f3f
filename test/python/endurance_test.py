"""Real PyTorch jobs that are killed, restarted, or short of space.

    endurance_test.py PROGRAM [CLASS...]

KILLS (default 10) and MINUTES (default 1) set the lengths. `Space` needs root, for its own mounts.
"""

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
from contextlib import closing, suppress
from pathlib import Path

PROGRAM = str(Path(sys.argv.pop(1)).absolute())
JOB = str(Path(__file__).absolute().with_name("endurance_job.py"))
# So many regions make the writer replace its open rows every second.
FLOOD = """
import os, time
with open(os.environ["PARAJOULE_REGIONS"] + "/flood", "a") as file:
    while True:
        file.write(f"B 1 {time.monotonic():.6f} r\\nE 1 {time.monotonic():.6f}\\n" * 8000)
        time.sleep(0.05)
"""


def until(holds, seconds=120):
    end = time.monotonic() + seconds
    while not holds():
        assert time.monotonic() < end, "waited in vain"
        time.sleep(0.02)


def kill_group(job):
    with suppress(ProcessLookupError):
        os.killpg(job.pid, signal.SIGKILL)
    job.wait()


def metering_process(job):
    """Of the children of `measure`, only that one has the same name."""
    children = Path(f"/proc/{job.pid}/task/{job.pid}/children").read_text().split()
    return next(int(child) for child in children
                if Path(f"/proc/{child}/comm").read_text() == "parajoule\n")


class InFolder(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)

    def start(self, *words):
        with open(self.folder / "said", "w") as said:
            job = subprocess.Popen(words, cwd=self.folder, stderr=said, start_new_session=True,
                                   env=os.environ | {"TMPDIR": str(self.folder)})
        self.addCleanup(kill_group, job)
        return job

    def ends(self, pattern="steps.*"):
        return [float(line) for file in sorted(self.folder.glob(pattern))
                for line in file.read_text().split()]

    def parajoule(self, *words):
        return subprocess.check_output([PROGRAM, *words], cwd=self.folder, text=True)


class Kills(InFolder):
    def lost_seconds(self, chance):
        self.setUp()
        pause, floods = chance.choice([0, 0.01, 0.3, 2.5]), chance.random() < 0.3
        job = self.start(PROGRAM, "measure", "--torch", "--detail-hours=0", "--", "sh", "-c",
                         f'"$0" -c "$2" & "$0" "$1" --pause {pause}',
                         sys.executable, JOB, FLOOD if floods else "")
        until(lambda: any(self.folder.glob("steps.*")))
        time.sleep(chance.uniform(0, 5))
        killed = time.monotonic()
        kill_group(job)
        run = json.loads(self.parajoule("runs", "show", "--json"))
        with closing(sqlite3.connect(self.folder / run["record"])) as record:
            self.assertEqual(record.execute("PRAGMA integrity_check").fetchall(), [("ok",)])
            numbers = [row[0] for row in record.execute("SELECT step FROM step")]
            read, = record.execute("SELECT max(seconds) FROM reading").fetchone()
        self.assertEqual((run["state"], numbers), ("killed", list(range(run["job"]["steps"]))))
        return killed - min([float(run["settings"]["clock"]) + read, *self.ends()[len(numbers):]])

    def test_a_record_lacks_at_most_two_seconds(self):
        kills = range(int(os.environ.get("KILLS", "10")))
        lost = sorted(self.lost_seconds(random.Random(seed)) for seed in kills)
        print(f"{len(lost)} kills lost {lost[len(lost) // 2]:.2f} s, at most {lost[-1]:.2f} s")
        self.assertLessEqual(lost[-1], 2)


class Space(InFolder):
    """Two ranks with loader workers have 2 MB of shared memory altogether."""

    def start_ranks(self, seconds=600, mounts=""):
        ranks = ('for rank in 0 1; do RANK=$rank WORLD_SIZE=2 "$0" "$1" --workers 2 '
                 f"--seconds {seconds} & done; wait; touch ended")
        job = self.start("unshare", "--mount", "sh", "-ec",
                         f'mount -t tmpfs -o size=2000000 none /dev/shm; {mounts} exec "$@"', "sh",
                         PROGRAM, "measure", "--torch", "--json", "run.json", "--",
                         "sh", "-c", ranks, sys.executable, JOB)
        until(lambda: len(self.ends("steps.0.*")) > 500 and self.ends("steps.1.*"))
        return job

    def end_after_steps(self, steps):
        """The lines of 30,000 steps a rank would fill the shared memory."""
        until(lambda: all(file.stat().st_size > 15 * steps for file in self.folder.glob("steps.*")),
              600)
        (self.folder / "end").touch()
        until(lambda: len(list(self.folder.glob("finished.*"))) == 2)

    def assert_whole(self, job):
        self.assertEqual(job.wait(), 0)
        self.assertEqual(len(list(self.folder.glob("finished.*"))), 2)
        run = json.loads((self.folder / "run.json").read_text())
        self.assertEqual([rank["steps"] for rank in run["training"]["ranks"]],
                         [len(self.ends(f"steps.{rank}.*")) for rank in (0, 1)])
        self.assertEqual(run["training"]["samples"], 4 * len(self.ends()))
        return (self.folder / "said").read_text()

    def test_every_step_is_recorded(self):
        job = self.start_ranks(60 * float(os.environ.get("MINUTES", "1")))
        used, metering = 0, metering_process(job)
        while not any(self.folder.glob("finished.*")):
            status = Path(f"/proc/{metering}/status").read_text()
            shared = os.statvfs(f"/proc/{job.pid}/root/dev/shm")
            used = max(used, (shared.f_blocks - shared.f_bfree) * shared.f_frsize)
            time.sleep(0.1)
        job.wait()
        ended = (self.folder / "ended").stat().st_mtime
        print(f"{time.time() - ended:.1f} s to exit, {len(self.ends())} steps, {used} bytes of "
              f"/dev/shm, measure {status.split('VmHWM:')[1].split()[0]} kB")
        self.assertNotIn("estimated times", self.assert_whole(job))

    def test_measure_is_killed(self):
        self.start_ranks().kill()
        self.end_after_steps(40_000)

    def test_measure_is_stopped(self):
        job = self.start_ranks()
        os.kill(metering_process(job), signal.SIGSTOP)
        self.end_after_steps(50_000)
        self.assertIn("estimated times", self.assert_whole(job))

    def test_the_disk_fills_up(self):
        job = self.start_ranks(mounts="mkdir records; mount -t tmpfs -o size=500k none records;")
        self.end_after_steps(40_000)
        self.assertIn("it is kept as", self.assert_whole(job))


class Restarts(InFolder):
    def test_torchrun_restarts_twice(self):
        from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

        job = self.start(PROGRAM, "measure", "--torch", "--", sys.executable, "-m",
                         "torch.distributed.run", "--standalone", "--nproc-per-node=2",
                         "--max-restarts=2", JOB, "--steps=80", "--dies=2", "--pause=0.1")
        self.assertEqual(job.wait(), 0)
        self.assertIn("100 steps on 2 ranks, 800 samples", (self.folder / "said").read_text())
        run = json.loads(self.parajoule("runs", "show", "--json"))
        self.assertEqual([(each["state"], each["ranks"], each["steps"], each["lost_steps"])
                          for each in run["job"]["attempts"]],
                         [("failed", 2, 30, 10), ("failed", 2, 30, 10), ("done", 2, 40, 0)])
        self.assertLessEqual({"start_up", "lost_work"}, {each["cause"] for each in run["findings"]})
        attempts = [self.ends(f"steps.0.{attempt}") for attempt in range(3)]
        step = sum(ends[-1] - ends[0] for ends in attempts) / 97
        self.assertAlmostEqual(run["training"]["step"]["seconds"] / step, 1, delta=0.05)

        self.parajoule("runs", "export", "--tensorboard", "board")
        board = EventAccumulator(str(next(self.folder.glob("board/*")))).Reload()
        points = board.Scalars("train/samples_per_second")
        self.assertEqual(points[-1].step, 100)
        # A step ends within the later rank's update, during which a busy machine may pause it.
        earliest, latest = (list(map(max, self.ends(f"{kind}.0.*"), self.ends(f"{kind}.1.*")))
                            for kind in ("updates", "steps"))
        for before, point in zip([1] + [point.step for point in points], points):
            first = before + (before in (30, 60))
            seconds = 8 * (point.step - first) / point.value
            self.assertGreater(seconds, 0.98 * (earliest[point.step - 1] - latest[first - 1]))
            self.assertLess(seconds, 1.02 * (latest[point.step - 1] - earliest[first - 1]))


if __name__ == "__main__":
    unittest.main()
