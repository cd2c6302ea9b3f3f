"""What marks at the turning points of a training say of its phases, by made-up clocks."""

from __future__ import annotations

import pathlib
import tempfile
import threading
import types
import unittest
import unittest.mock
from typing import Any

from parajoule.phases import device, recorder
from parajoule.phases.course import Course, Pass

WAIT, FORWARD, BACKWARD, UPDATE, SPARE = 0.3, 0.1, 0.2, 0.06, 0.01  # seconds
STEP = WAIT + FORWARD + BACKWARD + UPDATE + SPARE


class Loop:
    """A program whose clock goes on only where it is told to."""

    def __init__(self) -> None:
        self.now = 1000.0
        self.text = ""
        self.course = Course(self.now, self._write)

    def _write(self, lines: str) -> None:
        self.text += lines

    def passes(self, seconds: float) -> None:
        self.now += seconds

    def mark(self, call: Any, about: Any = None) -> None:
        call(self.course, self.now, about)

    def lasting(self, begin: Any, end: Any, seconds: float, about: Any = None) -> None:
        self.mark(begin, about)
        self.passes(seconds)
        self.mark(end, about)

    def take(self, way: Pass, samples: int | None = 64, seconds: float = WAIT) -> None:
        self.mark(Course.take, way)
        self.passes(seconds)
        self.mark(Course.taken, samples)

    def compute(self) -> None:
        self.passes(FORWARD)
        self.lasting(Course.backward, Course.passed, BACKWARD)

    def update(self, optimizer: int = 1) -> None:
        self.lasting(Course.update, Course.updated, UPDATE, optimizer)
        self.passes(SPARE)

    def train(self, steps: int, way: Pass | None = None) -> None:
        way = way or Pass()
        for _ in range(steps):
            self.take(way)
            self.compute()
            self.update()
        self.take(way, None, 0)

    def evaluate(self, batches: int, way: Pass | None = None) -> None:
        way = way or Pass()
        for _ in range(batches):
            self.take(way)
            self.passes(FORWARD)
        self.take(way, None, 0)

    def told(self) -> dict[str, float]:
        """The time of each phase."""
        self.course.finish(self.now)
        times: dict[str, float] = {}
        last = 0.0
        for line in self.text.splitlines():
            kind, begin, end, *phase = line.split()
            if kind == "P":
                assert float(begin) >= last - 2e-6, f"{line} overlaps what was before"
                last = float(end)
                times[phase[0]] = times.get(phase[0], 0) + last - float(begin)
        return times

    def samples(self) -> list[int]:
        """Of each step."""
        return [int(line.split()[2]) for line in self.text.splitlines() if line[0] == "S"]


class CourseTest(unittest.TestCase):
    def setUp(self) -> None:
        self.loop = Loop()

    def check(self, **phases: float) -> None:
        found = self.loop.told()
        self.assertEqual(set(found), set(phases))
        for phase, seconds in phases.items():
            self.assertAlmostEqual(found[phase], seconds, 4, phase)

    def check_training(self, steps: int, **more: float) -> None:
        self.check(data_wait=WAIT * steps, forward=FORWARD * steps, backward=BACKWARD * steps,
                   update=UPDATE * steps, **more)

    def test_a_plain_loop(self) -> None:
        self.loop.passes(5)  # to begin with
        self.loop.train(3)
        self.loop.train(2)
        self.check_training(5)
        self.assertEqual(self.loop.samples(), [64] * 5)

    def test_short_phases_keep_their_time(self) -> None:
        way = Pass()
        for _ in range(1000):
            self.loop.take(way, 8, 0.003)
            self.loop.passes(0.002)
            self.loop.lasting(Course.backward, Course.passed, 0.004)
            self.loop.lasting(Course.update, Course.updated, 0.001, 1)
        self.check(data_wait=3, forward=2, backward=4, update=1)
        self.assertLess(self.loop.text.count("P"), 200)
        self.assertEqual(self.loop.samples(), [8] * 1000)

    def test_an_evaluation_has_no_backward_pass(self) -> None:
        for _ in range(2):
            self.loop.train(2)
            self.loop.evaluate(3)
        self.check_training(4, evaluation=2 * 3 * (WAIT + FORWARD))

    def test_an_evaluation_that_is_broken_off(self) -> None:
        self.loop.train(2)
        way = Pass()
        for _ in range(3):
            self.loop.take(way)
            self.loop.passes(FORWARD)
        self.loop.train(2)
        self.check_training(4, evaluation=3 * (WAIT + FORWARD))

    def test_an_evaluation_without_a_loader_is_known_by_the_modes_of_the_model(self) -> None:
        self.loop.train(2)
        self.loop.mark(Course.evaluate)
        self.loop.passes(7)
        self.loop.mark(Course.train)
        self.loop.train(2)
        self.check_training(4, evaluation=7)

    def test_a_frozen_part_is_no_evaluation(self) -> None:
        way = Pass()
        for _ in range(3):
            self.loop.take(way)
            self.loop.mark(Course.train)
            self.loop.mark(Course.evaluate)
            self.loop.compute()
            self.loop.update()
        self.check_training(3)

    def test_batches_that_are_taken_one_ahead(self) -> None:
        way = Pass()
        self.loop.take(way)
        for left in (2, 1, 0):
            self.loop.take(way, 64 if left else None, WAIT if left else 0)
            self.loop.compute()
            self.loop.update()
        self.check_training(3)
        self.assertEqual(self.loop.samples(), [64] * 3)

    def test_all_batches_of_a_step_are_taken_first(self) -> None:
        for skipped in (0, 7):  # by a training that is resumed
            loop, way = Loop(), Pass()
            for batches in ([64] * (skipped + 4), [64, 64, None]):
                for samples in batches:
                    loop.take(way, samples)
                for _ in range(3):
                    loop.compute()
                loop.update()
            loop.told()
            self.assertEqual(loop.samples(), [3 * 64] * 2)

    def test_an_evaluation_that_is_left_after_its_only_batch(self) -> None:
        self.loop.train(2)
        self.loop.take(Pass(gradients=False))
        self.loop.passes(FORWARD)
        self.loop.train(2)
        self.check_training(4, evaluation=WAIT + FORWARD)
        self.assertEqual(self.loop.samples(), [64] * 4)

    def test_two_loaders_side_by_side(self) -> None:
        ways = Pass(), Pass()
        for _ in range(3):
            for way in ways:
                self.loop.take(way, 32, WAIT / 2)
            self.loop.compute()
            self.loop.update()
        self.check_training(3)
        self.assertEqual(self.loop.samples(), [64] * 3)

    def test_several_passes_and_optimizers_for_a_step(self) -> None:
        way = Pass()
        for _ in range(3):
            for _ in range(2):
                self.loop.take(way, 32, WAIT / 2)
                self.loop.compute()
            self.loop.update(1)
            self.loop.update(2)
        self.check(data_wait=3 * WAIT, forward=6 * FORWARD, backward=6 * BACKWARD,
                   update=6 * UPDATE)
        self.assertEqual(self.loop.samples(), [64] * 3)

    def test_without_a_loader_each_update_ends_a_step(self) -> None:
        for _ in range(4):
            self.loop.compute()
            self.loop.update()
        found = self.loop.told()
        self.assertAlmostEqual(found["forward"], 3 * (SPARE + FORWARD), 4)  # the first: start-up
        self.assertEqual(self.loop.samples(), [0] * 4)

    def test_a_closure_has_its_passes_within_the_step(self) -> None:
        way = Pass()
        for _ in range(3):
            self.loop.take(way)
            self.loop.mark(Course.update, 1)
            self.loop.compute()
            self.loop.passes(UPDATE)
            self.loop.mark(Course.updated, 1)
        self.check_training(3)

    def test_where_updates_are_not_seen_each_pass_is_a_step(self) -> None:
        way = Pass()
        for _ in range(3):
            self.loop.take(way)
            self.loop.compute()
            self.loop.passes(UPDATE)
        self.loop.take(way, None, 0)
        self.check_training(3)
        self.assertEqual(self.loop.samples(), [64] * 3)

    def test_what_follows_the_last_gradient_waits_for_other_ranks(self) -> None:
        way = Pass()
        for _ in range(3):
            self.loop.take(way)
            self.loop.passes(FORWARD)
            self.loop.mark(Course.backward)
            self.loop.passes(BACKWARD)
            self.loop.mark(Course.computed)
            self.loop.passes(0.5)
            self.loop.mark(Course.passed)
            self.loop.update()
        self.check_training(3, exposed_communication=1.5)
        waited = [line.split()[3] for line in self.loop.text.splitlines() if line[0] == "S"]
        self.assertEqual(waited, ["0.500000"] * 3)

    def test_a_checkpoint_ends_an_evaluation(self) -> None:
        self.loop.train(2)
        self.loop.mark(Course.evaluate)
        self.loop.evaluate(3)
        self.loop.lasting(Course.enter, Course.leave, 2, "checkpoint")
        self.loop.mark(Course.train)
        self.loop.train(2)
        self.check_training(4, evaluation=3 * (WAIT + FORWARD), checkpoint=2)

    def test_a_step_that_fails_does_not_spoil_the_next(self) -> None:
        self.loop.train(2)
        self.loop.mark(Course.update, 1)  # and no end
        self.loop.train(2)
        self.loop.train(3)
        self.check_training(7)
        self.assertEqual(self.loop.samples(), [64] * 7)

    def test_who_trains_nothing_writes_nothing(self) -> None:
        self.loop.evaluate(1000)
        self.assertEqual(self.loop.told(), {})
        self.assertEqual(self.loop.text, "")


UUID = "ffc79498-8ff3-c2dc-3b0d-fafd804516ae"


class Gpu:
    """Stands for torch.cuda: does what it is given in order, and knows nothing of waiting."""

    def __init__(self, loop: Loop) -> None:
        self.loop = loop
        self.free = 0.0  # when it will have done everything
        self.capturing = False
        self.events = 0

    def launch(self, seconds: float) -> None:
        self.free = max(self.free, self.loop.now) + seconds

    def is_initialized(self) -> bool:
        return True

    def current_device(self) -> int:
        return 0

    def get_device_properties(self, _: int) -> types.SimpleNamespace:
        return types.SimpleNamespace(uuid=UUID)

    def is_current_stream_capturing(self) -> bool:
        return self.capturing

    def Event(self, enable_timing: bool) -> Event:
        assert enable_timing
        self.events += 1
        return Event(self)


class Event:
    def __init__(self, gpu: Gpu) -> None:
        self.gpu = gpu
        self.at = 0.0

    def record(self) -> None:
        assert not self.gpu.capturing, "it would become a part of the graph"
        self.at = max(self.gpu.free, self.gpu.loop.now)

    def query(self) -> bool:
        assert not self.gpu.capturing, "CUDA refuses that"
        return self.at <= self.gpu.loop.now

    def elapsed_time(self, end: Event) -> float:
        assert self.query(), "CUDA refuses that"
        assert end.query(), "CUDA refuses that"
        return 1000 * (end.at - self.at)


class DeviceTest(unittest.TestCase):
    """The program is far ahead of the GPU: it launches a step in 5 ms, which takes 360 ms."""

    def setUp(self) -> None:
        self.loop = Loop()
        self.gpu = Gpu(self.loop)
        self.device = device.Device(self.gpu)
        self.marks: list[Any] = []
        self.enterContext(unittest.mock.patch.object(device, "monotonic", lambda: self.loop.now))

    def mark(self, call: Any, about: Any = None) -> None:
        self.marks.append((self.loop.now, 0, call, about, self.device.event()))
        self.loop.passes(0.001)

    def hand_on(self, last: bool) -> None:
        passed, self.marks = self.device.moments(self.marks, last)
        for at, _, call, about in passed:
            call(self.loop.course, at, about)

    def step(self, way: Pass, wait: float) -> None:
        self.mark(Course.take, way)
        self.loop.passes(wait)
        self.mark(Course.taken, 64)
        self.gpu.launch(FORWARD)
        self.mark(Course.backward)
        self.gpu.launch(BACKWARD)
        self.mark(Course.passed)
        self.mark(Course.update, 1)
        self.gpu.launch(UPDATE)
        self.mark(Course.updated, 1)
        self.hand_on(last=False)

    def test_phases_are_those_of_the_gpu(self) -> None:
        way = Pass()
        for _ in range(50):
            self.step(way, 0)
        self.loop.passes(100)  # the program waits for a result, as it did before
        self.hand_on(last=True)
        found = self.loop.told()
        self.assertAlmostEqual(found["forward"], 50 * FORWARD, 1)
        self.assertAlmostEqual(found["backward"], 50 * BACKWARD, 1)
        self.assertAlmostEqual(found["update"], 50 * UPDATE, 1)
        self.assertLess(found.get("data_wait", 0), 0.02)  # it never waited for data
        self.assertLess(self.gpu.events, 50 * 6)

    def test_only_what_keeps_the_gpu_idle_is_a_wait_for_data(self) -> None:
        way = Pass()
        step = FORWARD + BACKWARD + UPDATE
        for _ in range(50):
            self.step(way, step + 0.2)
        self.loop.passes(100)
        self.hand_on(last=True)
        # At first the GPU has nothing to do; then it is idle for 0.2 s, and for the 6 ms of the marks.
        self.assertAlmostEqual(self.loop.told()["data_wait"], step + 0.2 + 49 * 0.206, 1)

    def test_no_events_while_a_graph_is_captured(self) -> None:
        way = Pass()
        self.step(way, 0)
        self.gpu.capturing = True
        self.step(way, 0)
        self.gpu.capturing = False
        self.step(way, 0)
        self.loop.passes(100)
        self.hand_on(last=True)
        self.loop.told()
        self.assertEqual(self.loop.samples(), [64] * 3)


class RecorderTest(unittest.TestCase):
    """With a stand-in for a PyTorch that has CUDA."""

    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.loop = Loop()
        self.gpu = Gpu(self.loop)
        for module in (device, recorder):
            self.enterContext(unittest.mock.patch.object(module, "monotonic",
                                                         lambda: self.loop.now))
        torch = types.SimpleNamespace(
            version=types.SimpleNamespace(cuda="13.0", hip=None), cuda=self.gpu,
            distributed=types.SimpleNamespace(is_available=lambda: False))
        self.recorder = recorder.Recorder(torch, str(self.folder))

    def step(self, thread: int) -> None:
        for call, about in ((Course.take, self.way), (Course.taken, 8), (Course.backward, None),
                            (Course.passed, None), (Course.update, 1), (Course.updated, 1)):
            self.recorder.add((self.loop.now, thread, call, about))
            self.loop.passes(0.05)

    def test_a_file_for_a_rank(self) -> None:
        self.way = Pass()
        here = threading.get_ident()
        for _ in range(4):
            self.step(here)
            self.recorder.add((self.loop.now, here + 1, Course.take, Pass()))  # loads ahead
            self.recorder.hand_on()
        self.recorder.finish()
        lines = next(self.folder.iterdir()).read_text().splitlines()
        self.assertEqual(lines[0], f"R 0 {UUID} 1")
        self.assertEqual([line.split()[2] for line in lines if line[0] == "S"], ["8"] * 4)
        self.assertEqual({line.split()[3] for line in lines if line[0] == "P"},
                         {"data_wait", "forward", "backward", "update"})

    def test_trains_in_another_thread(self) -> None:
        self.way = Pass()
        for _ in range(4):
            self.step(threading.get_ident() + 1)
        self.recorder.finish()
        self.assertEqual(next(self.folder.iterdir()).read_text().count("S"), 4)


if __name__ == "__main__":
    unittest.main()
