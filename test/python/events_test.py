"""The marks of a training on a GPU, which is simulated with a made-up clock."""

from __future__ import annotations

import gc
import pathlib
import tempfile
import threading
import types
import unittest
import unittest.mock
import weakref
from typing import Any

from backports import TestCase
from made_up_loop import BACKWARD, FORWARD, UPDATE, Loop, stack_of
from parajoule.phases import device, flops, gpus, recorder
from parajoule.phases import table as kinds
from parajoule.phases.course import Course
from parajoule.phases.steps import Pass

UUID = "ffc79498-8ff3-c2dc-3b0d-fafd804516ae"
INDEX = 2  # of the model's GPU, which is not the current one


class Gpu:
    """Stands for torch.cuda: does what it is given in order, and knows nothing of waiting."""

    def __init__(self, loop: Loop) -> None:
        self.loop = loop
        self.free = 0.0  # when it will have done everything
        self.capturing = False
        self.events = self.records = 0

    def launch(self, seconds: float) -> None:
        self.free = max(self.free, self.loop.now) + seconds

    def is_initialized(self) -> bool:
        return True

    def current_stream(self, index: int) -> int:
        return index

    def get_device_properties(self, index: int) -> types.SimpleNamespace:
        return types.SimpleNamespace(uuid=UUID if index == INDEX else f"gpu{index}",
                                     name=["NVIDIA L4", "unheard of", "Tesla T4"][index],
                                     multi_processor_count=40)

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

    def record(self, stream: int) -> None:
        assert stream == INDEX, "another GPU would get a context"
        self.gpu.records += 1
        assert not self.gpu.capturing, "it would become a part of the graph"
        self.at = max(self.gpu.free, self.gpu.loop.now)

    @property
    def cuda_event(self) -> int:
        return round(1000 * self.at)

    def query(self) -> bool:
        assert not self.gpu.capturing, "CUDA refuses that"
        return self.at <= self.gpu.loop.now

    def elapsed_time(self, end: Event) -> float:
        assert self.query(), "CUDA refuses that"
        assert end.query(), "CUDA refuses that"
        return 1000 * (end.at - self.at)


class DeviceTest(TestCase):
    """The program is far ahead of the GPU: it launches a step in 5 ms, which takes 360 ms."""

    def setUp(self) -> None:
        self.loop = Loop()
        self.gpu = Gpu(self.loop)
        self.device = device.Device(self.gpu, INDEX)
        self.marks: list[Any] = []
        self.enterContext(unittest.mock.patch.object(device, "monotonic", lambda: self.loop.now))

    def mark(self, call: Any, about: Any = None) -> None:
        self.marks.append(((self.loop.now, self.device.event()), 0, call, about))
        self.loop.passes(0.001)

    def hand_on(self, last: bool) -> None:
        passed, self.marks = self.device.moments(self.marks, last)
        for at, _, call, about in passed:
            call(self.loop.course, at, about)

    def step(self, way: Pass, wait: float) -> None:
        self.mark(Course.take, (way, self.loop.place(kinds.LOADER, "main:10")))
        self.loop.passes(wait)
        self.mark(Course.taken, 64)
        self.gpu.launch(FORWARD)
        self.mark(Course.backward, self.loop.place(kinds.BACKWARD, "main:12", follows_graph=True))
        self.gpu.launch(BACKWARD)
        self.mark(Course.passed)
        self.mark(Course.update, self.loop.place(kinds.UPDATE, "main:13"))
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
        self.assertLessEqual(self.gpu.events, 50 * 6)

    def test_only_what_keeps_the_gpu_idle_is_a_wait_for_data(self) -> None:
        way = Pass()
        step = FORWARD + BACKWARD + UPDATE
        for _ in range(50):
            self.step(way, step + 0.2)
        self.loop.passes(100)
        self.hand_on(last=True)
        # At first the GPU has nothing to do; then it is idle for 0.2 s and the marks' 6 ms.
        self.assertAlmostEqual(self.loop.told()["data_wait"], step + 0.2 + 49 * 0.206, 1)
        self.assertLess(self.gpu.events, 20)  # they are used again

    def test_a_wait_of_the_gpu_takes_the_program_no_time(self) -> None:
        self.step(Pass(), 0)
        mark = self.loop.place(kinds.WAIT, "main:20")
        self.marks.append(((self.loop.now, self.device.event()), 0, Course.enter, (kinds.WAIT, mark)))
        self.gpu.launch(3)
        self.mark(Course.leave, kinds.WAIT)
        self.loop.passes(100)
        self.hand_on(last=True)
        self.assertAlmostEqual(self.loop.told()[kinds.WAIT], 3)

    def test_a_host_clock_that_runs_fast_makes_no_time_between_the_steps(self) -> None:
        elapsed, way = Event.elapsed_time, Pass()
        self.enterContext(unittest.mock.patch.object(
            Event, "elapsed_time", lambda *events: elapsed(*events) / 1.07))
        for _ in range(50):
            self.step(way, 0)
            self.loop.now = self.gpu.free  # The program reads the loss.
        self.hand_on(last=True)
        found = self.loop.told()
        self.assertAlmostEqual(found["backward"] / BACKWARD / 50, 1, delta=0.01)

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


class RecorderTest(TestCase):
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
            distributed=types.SimpleNamespace(is_available=lambda: False),
            _C=types.SimpleNamespace(_autograd=None), is_anomaly_enabled=bool, get_num_threads=lambda: 1,
            nn=types.SimpleNamespace(parallel=types.SimpleNamespace(DistributedDataParallel=None)))
        self.enterContext(unittest.mock.patch.object(recorder.Ticker, "start"))
        self.recorder = recorder.Recorder(torch, str(self.folder))
        self.weight = types.SimpleNamespace(is_cuda=True, device=types.SimpleNamespace(index=INDEX))
        self.way = Pass()

    def step(self) -> None:
        thread = threading.get_ident()
        self.recorder.follow(self.weight)
        self.recorder.begin_training()
        loader, backward, update = (self.recorder._course.table.mark(kind, stack_of(f"main:{line}"))
                                    for line, kind in enumerate(
                                        (kinds.LOADER, kinds.BACKWARD, kinds.UPDATE)))
        backward.follows_graph = True
        for call, about in ((Course.take, (self.way, loader)), (Course.taken, 8),
                            (Course.backward, backward), (Course.passed, None),
                            (Course.update, update), (Course.updated, 1)):
            self.recorder.add((self.loop.now, thread, call, about))
            self.loop.passes(0.05)

    def test_a_file_for_a_rank(self) -> None:
        here = threading.get_ident()
        for _ in range(4):
            self.step()
            self.recorder.add((self.loop.now, here + 1, Course.take, Pass()))  # loads ahead
            self.recorder.hand_on()
        self.recorder.finish()
        lines = next(self.folder.iterdir()).read_text().splitlines()
        self.assertEqual(lines[0], f"R 0 {UUID} 1 -")
        self.assertEqual(self.gpu.records, 4 * 6)  # none for the other thread
        self.assertEqual([line.split()[2] for line in lines if line[0] == "S"], ["8"] * 4)
        self.assertEqual({line.split()[3] for line in lines if line[0] == "P"},
                         {"data_wait", "forward", "backward", "update"})

    def lines(self, *starts: str) -> list[str]:
        self.recorder.finish()
        return [line for line in next(self.folder.iterdir()).read_text().splitlines()
                if line.startswith(starts)]

    def test_gpus_that_are_used_later_follow_the_main_one(self) -> None:
        for index in (INDEX, 0, 1):
            self.gpu.current_device = lambda index=index: index
            self.recorder.gpus.add_current()
            self.step()
            self.step()
            self.recorder.hand_on()
        self.assertEqual(self.lines("R", "F peak_flops", "F gpus"), [
            f"R 0 {UUID} 1 -", f"F peak_flops {65e12}",
            f"R 0 {UUID},gpu0 1 -", f"F peak_flops {93e12}", "F gpus 2",
            f"R 0 {UUID},gpu0,gpu1 1 -", "F peak_flops None", "F gpus 3"])

    def test_the_driver_has_the_uuid_that_an_old_pytorch_lacks(self) -> None:
        def get_device(handle: Any, index: int) -> int:
            handle._obj.value = 10 + index
            return 0

        def get_uuid(uuid: Any, handle: Any) -> int:
            uuid.raw = bytes.fromhex(UUID.replace("-", ""))
            return 0 if handle.value == 10 + INDEX else 101

        self.assertIsNone(gpus.driver_uuid(INDEX), "no driver is loaded")
        driver = types.SimpleNamespace(cuDeviceGet=get_device, cuDeviceGetUuid=get_uuid)
        self.enterContext(unittest.mock.patch("ctypes.CDLL", return_value=driver))
        self.gpu.get_device_properties = lambda _: types.SimpleNamespace(
            name="Tesla T4", multi_processor_count=40)
        self.assertEqual(self.recorder.gpus.describe(INDEX)[0], UUID)
        self.gpu.current_device = lambda: 0
        self.recorder.gpus.add_current()
        self.assertEqual(self.recorder.gpus.describe(INDEX), ("-", {"peak_flops": 65e12, "gpus": 2}))

    def test_the_ticker_asks_only_the_driver_and_waits_for_the_gpu(self) -> None:
        modes = []

        def elapsed(time: Any, earlier: Any, event: Any) -> int:
            self.assertEqual(modes[-1], device.RELAXED)
            time._obj.value = event.value - earlier.value
            return 600 if event.value > 1000 * self.loop.now else 0

        driver = types.SimpleNamespace(
            cuCtxGetCurrent=id, cuCtxSetCurrent=lambda _: 0, cuEventElapsedTime=elapsed,
            cuThreadExchangeStreamCaptureMode=lambda mode: modes.append(mode._obj.value))
        self.enterContext(unittest.mock.patch("ctypes.CDLL", return_value=driver))
        self.step()
        self.gpu.launch(10)
        self.step()
        with unittest.mock.patch.multiple(self.gpu, capturing=True, get_device_properties=None,
                                          is_current_stream_capturing=None):
            for seconds, steps in ((1, 1), (10, 2)):
                self.loop.passes(seconds)
                self.recorder._tick()
                self.assertEqual(next(self.folder.iterdir()).read_text().count("S"), steps)
        self.assertEqual([round(float(line.split()[1])) for line in self.lines("S")], [1000, 1010])

    def test_marks_of_other_threads_do_not_pile_up_behind_an_event(self) -> None:
        self.enterContext(unittest.mock.patch.object(recorder, "MOST_MARKS", 10))
        self.step()
        for _ in range(100):
            self.recorder.add((self.loop.now, 1, Course.leave, kinds.SAVE))
            self.recorder.trim()
        self.assertLessEqual(len(self.recorder._marks), 100)
        self.assertEqual(len(self.lines("S")), 1)

    def test_trains_in_another_thread(self) -> None:
        thread = threading.Thread(target=lambda: [self.step() for _ in range(4)])
        thread.start()
        thread.join()
        self.recorder.finish()
        self.assertEqual(next(self.folder.iterdir()).read_text().count("S"), 4)

    def test_a_model_on_the_host_needs_no_gpu(self) -> None:
        self.weight.is_cuda = False
        self.step()
        self.recorder.finish()
        self.assertEqual(self.gpu.events, 0)
        self.assertTrue(next(self.folder.iterdir()).read_text().startswith("R 0 - 1"))

    def test_a_forked_process_destroys_no_event(self) -> None:
        events = []
        make = self.gpu.Event
        self.gpu.Event = lambda **named: events.append(make(**named)) or events[-1]
        self.step()
        events[:] = map(weakref.ref, events)
        self.recorder._forked()
        gc.collect()
        self.assertEqual([event() is not None for event in events], [True] * 6)


class PeakTest(TestCase):
    def test_variants_have_their_own_peaks(self) -> None:
        for name, multiprocessors, teraflops in (
                ("NVIDIA A100-SXM4-80GB", 108, 312), ("NVIDIA A100-SXM-64GB", 124, 358),
                ("NVIDIA H100 80GB HBM3", 132, 989), ("NVIDIA H800 PCIe", 114, 756),
                ("NVIDIA H200 NVL", 132, 835), ("NVIDIA H20", 78, 148),
                ("NVIDIA GH200 144G HBM3e", 132, 989), ("Tesla V100-PCIE-16GB", 80, 112),
                ("NVIDIA GeForce RTX 3090", 82, 71), ("AMD Instinct MI250X", 110, 191.5),
                ("AMD Instinct MI250X/MI250", 104, 181), ("AMD Instinct MI300X VF", 304, 1307),
                ("AMD Instinct MI300X", 38, 1307 / 8)):
            self.assertAlmostEqual(flops.peak_of(name, multiprocessors) / 1e12, teraflops, 0, name)

    def test_a_similar_name_has_no_peak(self) -> None:
        for name in ("NVIDIA RTX A1000", "NVIDIA GeForce RTX 4090 Laptop GPU", "NVIDIA A40-8Q",
                     "NVIDIA GH200 480GB MIG 1g.12gb", "NVIDIA A100-SXM4-40GB MIG 3g.20gb"):
            self.assertIsNone(flops.peak_of(name), name)


if __name__ == "__main__":
    unittest.main()
