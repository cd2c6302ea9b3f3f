"""A program under torch.compile ends with the same weights and graphs, measured or not.

It needs PyTorch 2.1. The programs are in compiled_programs.py.
"""

import json
import pathlib
import subprocess
import sys
import tempfile
import unittest

import stages

# The step of this optimizer is one graph, in which no mark can stand.
UNSEEN_UPDATES = {"own_optimizer"}


def outcomes(mode):
    with tempfile.NamedTemporaryFile() as file:
        programs = pathlib.Path(__file__).with_name("compiled_programs.py")
        subprocess.run([sys.executable, programs, mode, file.name], check=True)
        return json.load(file)


class Compiled(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.plain, cls.measured = outcomes("plain"), outcomes("measured")

    def test_measuring_changes_nothing(self):
        for name, plain in self.plain.items():
            with self.subTest(name):
                self.assertEqual({key: self.measured[name][key] for key in plain}, plain)

    def test_steps_and_samples_are_counted(self):
        for name, measured in self.measured.items():
            if self.plain[name]["error"] and not stages.since("2.16", f"the program {name}"):
                continue
            with self.subTest(name):
                self.assertIsNone(measured["error"])
                self.assertEqual(measured["samples"], ["3"] * 4)
                self.assertEqual(bool(measured["warnings"]), name in UNSEEN_UPDATES)


if __name__ == "__main__":
    unittest.main()
