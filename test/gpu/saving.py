"""`parajoule train --save-energy` on the test device, whose GPUs draw their limits."""

from __future__ import annotations

import contextlib
import json
import os
import sqlite3
import subprocess
import time
from pathlib import Path

import trainer


class Saving(trainer.Case):
    def train(self, *settings: str, status: int = 0, **variables: str) -> str:
        for gpu in "0123":
            Path(gpu).write_text("400000 0 0")
        done = subprocess.run(
            ["parajoule", "train", "small.toml", "--ranks=2", "--save-energy", "30%",
             *(f"--set={each}" for each in ("records=records", "model=mlp", "data=idx", *settings))],
            env=os.environ | variables | {
                "NVML_STUB_GPUS": os.getcwd(), "STANDIN": os.getcwd(), "PARAJOULE_RUNTIME_DIR": "caps",
                "PARAJOULE_SAVING_WINDOW": "0.3"},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300, check=False)
        self.assertEqual(done.returncode, status, done.stdout)
        self.assertEqual({Path(gpu).read_text().split()[0] for gpu in "0123"}, {"400000"})
        self.assertEqual(Path("2").read_text(), "400000 0 0", "no rank has this GPU")
        return done.stdout

    def test_saving_has_windows_of_whole_periods(self) -> None:
        said = self.train("steps=800", "epochs=100", "method=local_sgd", "local_sgd.period=7",
                          PARAJOULE_FAULT="kind=lag_forward seconds=0.04")
        self.assertIn("of 30 % allowed", said)
        with contextlib.closing(sqlite3.connect(next(Path("records").glob("*.db")))) as record:
            rounds = record.execute("select value from setting where key like 'saving.round.%'")
            parts = [window["nodes"][0] for text, in rounds for window in json.loads(text)]
            ends = [end for end, in record.execute("select seconds from step where rank = 0")]
        self.assertLess(min(min(part["limits"]) for part in parts), 390)
        for part in parts:
            self.assertEqual(sum(part["settled"] < end - 1e-5 < part["end"] for end in ends) % 7, 0)
        again = subprocess.check_output(["parajoule", "runs", "recompute", "last"], text=True)
        self.assertIn("readings give the saving", again)

    def test_saving_lets_go_at_sigterm_within_a_step(self) -> None:
        for gpu in "0123":
            Path(gpu).write_text("400000 0 0")
        with subprocess.Popen(
            ["parajoule", "train", "small.toml", "--save-energy", "30%",
             *(f"--set={each}"
               for each in ("records=records", "model=mlp", "data=idx", "steps=600", "epochs=100"))],
            env=os.environ | {"NVML_STUB_GPUS": os.getcwd(), "STANDIN": os.getcwd(),
                              "PARAJOULE_RUNTIME_DIR": "caps", "PARAJOULE_SAVING_WINDOW": "0.1",
                              # A signal ends the present lag, so a step has many.
                              "PARAJOULE_FAULT": "; ".join(["kind=lag_forward seconds=0.1"] * 35)},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as run:
            while run.poll() is None and not (list(Path("caps").glob("*")) and
                                              int(Path("0").read_text().split()[0]) < 399_000):
                time.sleep(0.01)
            run.terminate()
            time.sleep(1)
            within_step, limit = run.poll() is None, Path("0").read_text().split()[0]
            said = run.communicate(timeout=300)[0]
        self.assertEqual(run.returncode, 75, said)
        self.assertEqual((within_step, limit), (True, "400000"))
        self.assertIn("has stopped: the job was told to end", said)

    def test_saving_needs_the_right(self) -> None:
        self.assertIn("--set-limit-with", self.train(status=3, NVML_STUB_NO_ROOT="1"))

    def test_saving_needs_gpus(self) -> None:
        self.assertIn("needs GPUs", self.train("device=cpu", status=2))

    def test_saving_refuses_servers(self) -> None:
        self.assertIn("neither servers", self.train("method=asp", status=2))
