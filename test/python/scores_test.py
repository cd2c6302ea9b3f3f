"""The scores of a measured program: by `parajoule.score`, and from Transformers and Lightning.

    scores_test.py PROGRAM [CLASS...]    PROGRAM: bin/parajoule. Frameworks needs those libraries.
"""

from __future__ import annotations

import json
import pathlib
import subprocess
import sys
import tempfile
import unittest
from typing import Any

from backports import TestCase

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "test"))
from schema import check

PROGRAM = sys.argv.pop(1)
SCHEMA = json.loads((ROOT / "docs/measure.schema.json").read_text())

LOOP = """
import numpy, parajoule, torch
model = torch.nn.Linear(4, 1)
optimizer = torch.optim.SGD(model.parameters(), 0.1)
parajoule.score(loss=9)
for step in range(1, 7):
    model(torch.ones(8, 4)).sum().backward()
    optimizer.step()
    if step % 3 == 0:
        parajoule.score(loss=torch.tensor([step / 2], requires_grad=True), absent=None)
parajoule.score(vector=torch.ones(2), text="good", **{"": 1, "val/<é>": numpy.array([[0.5]])},
                diverged=float("nan"))
"""

WITHOUT_STEPS = """
import os, parajoule
for rank in (2, 1, 3):
    if os.fork() == 0:
        os.environ["RANK"] = str(rank)
        for call in range(1001):
            parajoule.score(accuracy=rank + call / 1000)
        os._exit(0)
    os.wait()
"""

CLOSES_FILES = """
import os, time, parajoule, torch
model = torch.nn.Linear(4, 1)
optimizer = torch.optim.SGD(model.parameters(), 0.1)
for step in range(1, 7):
    model(torch.ones(8, 4)).sum().backward()
    optimizer.step()
    parajoule.score(loss=step)
    if step == 3:
        time.sleep(0.6)  # The observer has made its file.
        os.closerange(3, 64)
        files = [open(f"own{number}", "w") for number in range(20)]
time.sleep(0.6)
print(sum(os.path.getsize(file.name) for file in files))
"""

TRANSFORMERS = """
import json, torch, transformers
torch.manual_seed(0)
model = transformers.GPT2LMHeadModel(transformers.GPT2Config(
    vocab_size=32, n_positions=8, n_embd=8, n_layer=1, n_head=1))
data = [{"input_ids": row, "labels": row} for row in torch.randint(32, (24, 8))]
trainer = transformers.Trainer(
    model, transformers.TrainingArguments(
        "out", per_device_train_batch_size=4, num_train_epochs=1, eval_strategy="steps", eval_steps=3,
        eval_on_start=True, report_to=[], use_cpu=True, disable_tqdm=True, save_strategy="no"),
    train_dataset=data, eval_dataset=data[:8], compute_metrics=lambda _: {"accuracy": 0.25, "best": "a"})
trainer.train()
trainer.evaluate(metric_key_prefix="test")
print(json.dumps([each["eval_loss"] for each in trainer.state.log_history if "eval_loss" in each]))
"""

LIGHTNING = """
import json, torch, {package} as lightning
losses = []
class Model(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Linear(4, 1)
    def training_step(self, batch, _):
        loss = self.layer(batch).square().mean()
        self.log("train_loss", loss, on_epoch=True)
        return loss
    def validation_step(self, batch, _):
        self.log("val_loss", self.layer(batch).square().mean())
    def test_step(self, batch, _):
        self.log("test_loss", 1.0)
    def on_validation_end(self):
        if not self.trainer.sanity_checking:
            losses.append(self.trainer.callback_metrics["val_loss"].item())
    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), 0.1)
model, loader = Model(), torch.utils.data.DataLoader(torch.randn(12, 4), 4)
trainer = lightning.Trainer(max_epochs=2, accelerator="cpu", logger=False, enable_progress_bar=False)
trainer.fit(model, loader, loader)
trainer.test(model, loader)
print(json.dumps(losses))
"""


class Measured(TestCase):
    def measure(self, text: str, *options: str) -> tuple[subprocess.CompletedProcess[str], dict[str, Any]]:
        """Returns the ended process, and the points of each score."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "train.py").write_text(text, encoding="utf-8")
        done = subprocess.run(
            [PROGRAM, "measure", "--records", "records", "--json", "run.json", *options, "--",
             sys.executable, "train.py"], cwd=folder, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        told = json.loads((folder / "run.json").read_text())
        check(told, SCHEMA, SCHEMA, "run.json")
        return done, {each["name"]: [(point["steps"], point["samples"], point["value"])
                                     for point in each["points"]] for each in told["job"]["scores"]}


class OneLine(Measured):
    def test_values_get_the_work_that_was_done(self) -> None:
        done, scores = self.measure(LOOP, "--torch")
        self.assertEqual(scores, {"loss": [(0, 0, 9), (3, 24, 1.5), (6, 48, 3)],
                                  "val/<é>": [(6, 48, 0.5)], "diverged": [(6, 48, None)]})
        self.assertEqual(done.stderr.count("is not recorded"), 1, done.stderr)
        self.assertIn("the score 'vector' is not recorded", done.stderr)
        self.assertRegex(done.stderr, r"last score +loss 3\.000, val/<é> 0\.5000, 1 more\n")

    def test_the_last_value_of_the_lowest_rank_counts_without_steps(self) -> None:
        self.assertEqual(self.measure(WITHOUT_STEPS)[1], {"accuracy": [(0, 0, 2)]})

    def test_files_that_get_our_descriptors_stay_untouched(self) -> None:
        done, scores = self.measure(CLOSES_FILES, "--torch")
        self.assertEqual(done.stdout, "0\n")
        self.assertEqual(scores["loss"][-1][2], 6)

    def test_nothing_is_read_outside_measure(self) -> None:
        text = "import parajoule, types; parajoule.score(loss=types.SimpleNamespace(item=exit)); print('on')"
        done = subprocess.run([sys.executable, "-c", text], capture_output=True, text=True, check=True)
        self.assertEqual((done.stdout, done.stderr), ("on\n", ""))


class Frameworks(Measured):
    def test_transformers(self) -> None:
        done, scores = self.measure(TRANSFORMERS, "--torch")
        first, second, third = json.loads(done.stdout.splitlines()[-1])
        self.assertEqual(scores, {"eval_loss": [(0, 0, first), (3, 12, second), (6, 24, third)],
                                  "eval_accuracy": [(0, 0, 0.25), (3, 12, 0.25), (6, 24, 0.25)]})

    def test_lightning(self) -> None:
        for package in ("lightning", "pytorch_lightning"):
            with self.subTest(package):
                done, scores = self.measure(LIGHTNING.format(package=package), "--torch")
                first, second = json.loads(done.stdout.splitlines()[-1])
                self.assertEqual(scores, {"val_loss": [(3, 12, first), (6, 24, second)]})


if __name__ == "__main__":
    unittest.main()
