"""A training's file is current, and the file and the memory have bounds. Clocks are made up."""

from __future__ import annotations

import errno
import fcntl
import os
import pathlib
import random
import subprocess
import sys
import tempfile
import types
import unittest
from typing import Any
from unittest import mock

from backports import TestCase
from made_up_loop import Loop
from parajoule.phases import course, launch, output, ticker
from parajoule.phases.steps import Pass


class OutputTest(TestCase):
    def setUp(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "freed").mkdir()
        self.system = types.SimpleNamespace(f_frsize=1024, f_blocks=65536, f_bavail=1024)
        self.enterContext(mock.patch("os.fstatvfs", lambda _: self.system))
        self.enterContext(mock.patch.multiple(output, MOST_LINES=300, MOST_SUMS=8))
        self.output = output.Output(str(folder))
        self.addCleanup(self.output.close)
        self.output.write("R 0 - 1 -\n")
        self.file, = folder.glob("*torch*")
        self.steps = 0

    def train(self, steps: int) -> None:
        for at in range(self.steps, self.steps + steps):
            self.output.write(f"P {at} {at}.25 forward\nP {at}.5 {at + 1} backward\n"
                              f"S {at + 1} 8 0.5 80\n")
        self.steps += steps

    def check_totals(self) -> str:
        steps, busy, last = 0, 0.0, 0.0
        for kind, *words in map(str.split, self.file.read_text().splitlines()):
            if kind == "P":
                self.assertGreaterEqual(float(words[0]), last)
                last = float(words[1])
                busy += last - float(words[0])
            elif kind in "SM":
                count = int(words[2]) if kind == "M" else 1
                span = [steps, steps + count, count] if kind == "M" else [steps + 1]
                self.assertEqual([*map(float, words)], [*span, 8 * count, count / 2, 80 * count])
                steps += count
        self.assertEqual((steps, busy), (self.steps, 0.75 * self.steps))
        return self.file.read_text()

    def test_totals_are_exact_without_a_reader(self) -> None:
        self.train(4000)
        self.output.write("W late\n")
        self.assertIn("\nW late\n", self.file.read_text())
        self.assertLessEqual(len(self.output._lines) + len(self.output._sums), 308)
        self.output.finish()
        self.assertLessEqual(len(self.check_totals()), 128 * 1024)

    def test_leaves_the_last_space_and_goes_on_later(self) -> None:
        self.system.f_bavail = 200
        self.train(500)
        self.output.write("F a 1\nF a 2\nU why\n")
        self.assertEqual(self.file.read_text(), "R 0 - 1 -\nF locked 1\n")
        self.system.f_bavail = 1024
        self.train(3)
        self.assertRegex(self.check_totals(), r"(?s)F a 2\nU why\n.*\nS 100 .*\nM .*\nS 503 ")

    def test_failed_and_short_writes_tear_no_line(self) -> None:
        write, chance = os.write, random.Random(1)

        def flaky(file: int, data: bytes) -> int:
            if chance.random() < 0.5:
                raise OSError(errno.ENOSPC, "full")
            return write(file, data[:chance.randrange(100)])

        with mock.patch("os.write", flaky):
            self.train(500)
        self.output.finish()
        self.check_totals()

    def test_unknown_counts_make_their_sums_unknown(self) -> None:
        self.system.f_bavail = 0
        self.output.write("S 1 8 0 80\nS 100 ? 0 0\n")
        self.output.finish()
        self.assertIn("M 1.000000 100.000000 2 ? 0.000000 0\n", self.file.read_text())

    def test_a_removed_file_does_not_grow(self) -> None:
        with self.file.open() as file:
            self.file.unlink()
            self.train(10)
            self.assertNotIn("S", file.read())

    def test_is_locked_until_it_is_closed(self) -> None:
        with self.file.open() as file:
            self.assertRaises(BlockingIOError, fcntl.flock, file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            self.output.close()
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)


class Published(Loop):
    def mark(self, call: Any, about: Any = None) -> None:
        super().mark(call, about)
        self.course.publish(self.now)


class LongCourseTest(TestCase):
    def test_writing_early_changes_no_count(self) -> None:
        for seed in range(100):
            found = []
            for loop in (Loop(), Published()):
                chance, way = random.Random(seed), Pass()
                for _ in range(20):
                    if seed % 2 and chance.random() < 0.5:
                        loop.take(way)
                    if chance.random() < 0.7:
                        loop.call(64, 640)
                        loop.compute()
                    loop.update(chance.randrange(3))
                times = {phase: round(time, 3) for phase, time in loop.told().items()}
                found.append((times, loop.samples(), loop.column(4)))
            self.assertEqual(*found, seed)

    def test_a_step_waits_for_its_second_optimizer(self) -> None:
        loop = Published()
        for step in range(3):
            loop.step()
            self.assertEqual(len(loop.samples()), max(1, step))
            loop.update(2)
            self.assertEqual(len(loop.samples()), step + 1)

    def test_abandoned_loaders_are_forgotten_and_rare_ones_count(self) -> None:
        loop, rare = Loop(), Pass()
        for step in range(200):
            loop.take(Pass() if step % 50 else rare)
            loop.compute()
            loop.update()
        for _ in range(course.ACCUMULATED + 10):
            loop.take(Pass(), 1, 0)
        self.assertLess(len(loop.course._passes + loop.course._undecided), 30)
        loop.told()
        self.assertEqual(loop.samples(), [64] * 200)

    def test_batches_and_passes_without_an_update_are_added_up(self) -> None:
        self.enterContext(mock.patch.object(course, "MOST_KEPT", 10))
        loop, way = Loop(), Pass()
        loop.step(2, 6)
        for _ in range(100):
            loop.take(way, 2)
            loop.call(2, 6)
            loop.compute()
            loop.course.catch_up(loop.now)
        self.assertLessEqual(len(way.batches) + len(loop.course._inputs), 20)
        loop.update()
        loop.told()
        self.assertEqual((loop.samples(), loop.column(4)), ([2, 200], ["6", "600"]))


class ProcessTest(TestCase):
    def test_the_ticker_is_gone_before_a_fork_that_would_warn(self) -> None:
        thread = ticker.Ticker(lambda: None)
        thread.start()
        with mock.patch.object(ticker, "FORK_WARNS", True):
            self.assertTrue(thread.stop_for_fork())
        self.assertEqual(len(os.listdir("/proc/self/task")), 1)

    def test_restarts_have_one_launch(self) -> None:
        found = []
        for folder in ("none_a/attempt_0/0", "none_a/attempt_1/3", "none_b/attempt_0/0"):
            with mock.patch.dict(os.environ, TORCHELASTIC_RUN_ID="none",
                                 TORCHELASTIC_ERROR_FILE=f"/logs/{folder}/error.json"):
                found.append(launch.launch_id())
        self.assertEqual([each == found[0] for each in found], [True, True, False])
        self.assertIsNone(launch.launch_id())

    def test_an_agent_without_logs_is_found_behind_a_shell(self) -> None:
        program = f"import runpy; print(runpy.run_path({launch.__file__!r})['launch_id']())"
        found = subprocess.check_output(
            ["sh", "-c", '"$@"; true', "sh", sys.executable, "-c", program], text=True,
            env={**os.environ, "TORCHELASTIC_RUN_ID": "none", "TORCHELASTIC_RESTART_COUNT": "1"})
        self.assertRegex(found, rf"^{os.getpid()}-\d+$")


if __name__ == "__main__":
    unittest.main()
