"""Tests of parajoule.py over the library that PARAJOULE_LIBRARY names."""

import asyncio
import fcntl
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import threading
import time
import unittest

import parajoule

NAMES = ["plain", 'a,"b"\n€', b"\xff\xfe", "100 %"]

PROGRAM = """
import time, parajoule
for name in %r:
    with parajoule.region(name):
        pass
assert parajoule.active() == "wrapper"
with parajoule.metering(hertz=100):
    with parajoule.region("energy") as region:
        time.sleep(0.3)
        so_far = region.result()
assert parajoule.active() == "wrapper"
assert 0.3 <= so_far.seconds < region.result().seconds and (so_far.modelled or so_far.measured)
""" % NAMES


def decoded(text):
    out, i = bytearray(), 0
    while i < len(text):
        if text[i:i + 1] == b"%":
            out.append(int(text[i + 1:i + 3], 16))
            i += 3
        else:
            out += text[i:i + 1]
            i += 1
    return bytes(out)


class Alone(unittest.TestCase):
    def test_without_a_meter_nothing_happens(self):
        self.assertEqual(parajoule.active(), "no")
        with parajoule.region("x") as region:
            pass
        with self.assertRaises(parajoule.Error):
            region.result()

    def test_meters_itself(self):
        with parajoule.metering(hertz=100):
            self.assertEqual(parajoule.active(), "here")
            with parajoule.region("outer") as outer:
                with parajoule.region("inner", exact=True) as inner:
                    sum(range(100000))
        for region in (outer, inner):
            result = region.result()
            self.assertGreater(result.seconds, 0)
            self.assertTrue(result.energies)
            for energy in result.energies:
                self.assertIn(energy.label, ("measured", "modelled"))
                self.assertTrue(energy.covers)
                self.assertTrue(energy.joules is None or energy.joules >= 0)
            for total in (result.measured, result.modelled):
                self.assertTrue(total is None or (total.joules >= 0 and total.half_width >= 0))
        self.assertGreaterEqual(outer.result().seconds, inner.result().seconds)
        inner.forget()
        with self.assertRaises(parajoule.Error):
            inner.result()

    def test_a_result_is_one_line(self):
        total = parajoule.Total
        for result, line in (
                ((0.3, 0, [], None, total(4.5, 2.25)),
                 "4.5 ± 2.25 J modelled in 0.3 s; no device measured"),
                ((7200.4, 0, [], total(2_880_000, 164_160), total(90_000, 45_000)),
                 "2.88 ± 0.164 MJ measured and 90 ± 45 kJ modelled in 7200 s"),
                ((1e-6, 0, [], None, None), "no energy known in 1e-06 s")):
            self.assertEqual({form(parajoule.Result(*result)) for form in (str, repr)}, {line})

    def test_the_meter_runs_until_its_last_user_leaves(self):
        first, second = parajoule.metering().__enter__(), parajoule.metering().__enter__()
        first.__exit__()
        self.assertEqual(parajoule.active(), "here")
        with parajoule.region("x") as region:
            time.sleep(0.2)
            second.__exit__()
            time.sleep(1.5)
        self.assertEqual(parajoule.active(), "no")
        self.assertIn("readings cover only", str(region.result()))

    def test_starting_twice_is_harmless(self):
        with parajoule.metering():
            parajoule.start()
            with parajoule.metering():
                pass
            self.assertEqual(parajoule.active(), "here")
        self.assertEqual(parajoule.active(), "no")
        parajoule.start()
        parajoule.start()
        parajoule.stop()
        self.assertEqual(parajoule.active(), "no")
        with self.assertRaisesRegex(parajoule.Error, "5000"):
            parajoule.start(hertz=5000)

    def test_decorator_keeps_name_result_and_exceptions(self):
        @parajoule.region("step")
        def step(value):
            """Words."""
            if value < 0:
                raise ValueError(value)
            return 2 * value
        self.assertEqual((step.__name__, step.__doc__, step(21)), ("step", "Words.", 42))
        with parajoule.metering():
            with self.assertRaises(ValueError):
                step(-1)
            self.assertEqual(step(1), 2)

    def test_names_that_cannot_be_taken(self):
        for name in ("", "a\0b"):
            with self.assertRaises(parajoule.Error):
                parajoule.region(name)
        with self.assertRaisesRegex(parajoule.Error, "1001 bytes"):
            parajoule.region("x" * 1001).begin()

    def test_threads(self):
        troubles = []

        def work():
            try:
                for _ in range(10):
                    with parajoule.region("x") as region:
                        pass
                    region.result()
            except Exception as trouble:  # told in the main thread
                troubles.append(trouble)
        with parajoule.metering(hertz=1000):
            threads = [threading.Thread(target=work) for _ in range(4)]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()
        self.assertEqual(troubles, [])

    def test_regions_of_tasks_overlap(self):
        async def task(regions):
            with parajoule.region("task") as region:
                await asyncio.sleep(0)
            regions.append(region)

        async def all_tasks(regions):
            await asyncio.gather(*(task(regions) for _ in range(10)))
        regions = []
        with parajoule.metering(hertz=1000):
            asyncio.run(all_tasks(regions))
        self.assertEqual(len([region.result() for region in regions]), 10)

    def test_waits_for_devices(self):
        calls = []
        parajoule.synchronise_with(lambda: calls.append(1))
        with parajoule.metering():
            with parajoule.region("x"):
                pass
        parajoule.synchronise_with(None)
        with parajoule.metering():
            with parajoule.region("x"):
                pass
        self.assertEqual(len(calls), 2)

    def test_imports_no_torch_and_waits_only_while_metered(self):
        program = """
import sys, parajoule
from unittest import mock
def region():
    with parajoule.region("x"):
        pass
with parajoule.metering():
    region()
assert "torch" not in sys.modules
torch = sys.modules["torch"] = mock.Mock()
torch.cuda.device_count.return_value = 1
torch.cuda.is_current_stream_capturing.return_value = False
region()
assert not torch.mock_calls
with parajoule.metering():
    region()
    assert torch.cuda.synchronize.mock_calls == [mock.call(0)] * 2
    parajoule.synchronise_with(None)
    region()
assert torch.cuda.synchronize.call_count == 2
"""
        subprocess.run([sys.executable, "-c", program], check=True)

    def test_says_its_version(self):
        project = (pathlib.Path(__file__).resolve().parents[1] / "CMakeLists.txt").read_text()
        declared = re.search(r"project\(parajoule VERSION (\d+\.\d+\.\d+)", project)[1]
        self.assertEqual(parajoule.version(), f"parajoule {declared}")


class Wrapped(unittest.TestCase):
    def test_regions_reach_the_folder(self):
        with tempfile.TemporaryDirectory() as folder:
            environment = dict(os.environ, PARAJOULE_REGIONS=folder)
            subprocess.run([sys.executable, "-c", PROGRAM], env=environment, check=True)
            (file,) = os.listdir(folder)
            with open(os.path.join(folder, file), "rb") as text:
                lines = [line.split(b" ") for line in text.read().splitlines()]
        self.assertEqual(lines.pop(0), [b"F", b"locked", b"1"])
        begun = [decoded(line[3]) for line in lines if line[0] == b"B"]
        wanted = [name if isinstance(name, bytes) else name.encode() for name in NAMES]
        self.assertEqual(begun, wanted + [b"energy"])
        self.assertEqual(len(lines), 2 * len(begun))

    def test_a_forked_child_does_not_keep_the_lock(self):
        program = ("import os, parajoule\nparajoule.region('x').begin()\n"
                   "if not os.fork(): print(flush=True)\nelse: os._exit(0)\nos.read(0, 1)")
        with tempfile.TemporaryDirectory() as folder, subprocess.Popen(
                [sys.executable, "-c", program], env=dict(os.environ, PARAJOULE_REGIONS=folder),
                stdin=subprocess.PIPE, stdout=subprocess.PIPE) as parent:
            parent.stdout.readline()
            parent.wait()
            with open(os.path.join(folder, *os.listdir(folder))) as file:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)


class Missing(unittest.TestCase):
    def test_a_library_that_is_not_there_is_named(self):
        environment = dict(os.environ, PARAJOULE_LIBRARY="/no/such/library.so")
        ended = subprocess.run([sys.executable, "-c", "import parajoule"], env=environment,
                               stderr=subprocess.PIPE, universal_newlines=True)
        self.assertNotEqual(ended.returncode, 0)
        self.assertIn("/no/such/library.so", ended.stderr)
        self.assertIn("PARAJOULE_LIBRARY", ended.stderr)


if __name__ == "__main__":
    unittest.main()
