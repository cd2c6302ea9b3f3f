"""`measure --save-energy` around Transformers' Trainer, whose batches are grouped by length.

    saving_test.py BUILD     takes six minutes, and mostly sleeps

The steps' times differ tenfold and fall within each group of 50 batches, so windows of equal time
hold unequal work. The job knows what each step would have taken under the original limit.
"""

import json
import os
import pathlib
import random
import shlex
import subprocess
import sys
import tempfile
import time
import unittest

import numpy

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "manual"))
from gpus import curve, on_gpus, write_gpus

LIMITS, WATTS, SECONDS = curve()
STEPS, BATCH_SIZE, LONGEST, MEAN_SECONDS = 900, 4, 256, 0.4
TOLERANCE = 0.005


class Gpu:
    """Keeps to a timetable, however busy the processors are."""

    def __init__(self):
        self.file = pathlib.Path(os.environ["NVML_STUB_GPUS"], "0")
        self.end = self.plain_seconds = self.lost_seconds = self.saved_joules = 0

    def work(self, seconds):
        """`seconds` are those under the original limit. A new limit takes effect within a step."""
        self.end = self.end or time.monotonic()
        self.plain_seconds += seconds
        while seconds > 0:
            limit, part = int(self.file.read_text().split()[0]) / 1000, min(seconds, 0.05)
            taken = part * numpy.interp(limit, LIMITS, SECONDS) / SECONDS[-1]
            self.lost_seconds += taken - part
            self.saved_joules += part * WATTS[-1] - taken * numpy.interp(limit, LIMITS, WATTS)
            seconds, self.end = seconds - part, self.end + taken
            time.sleep(max(0, self.end - time.monotonic()))


def cost(length):
    """Of a text of this padded length. Attention adds a fifth to the longest."""
    return 4 + length * (1 + 0.2 * length / LONGEST)


def train():
    import torch
    import transformers
    from torch.optim.optimizer import register_optimizer_step_pre_hook

    def padded(texts):
        tokens = torch.nn.utils.rnn.pad_sequence([torch.tensor(each["input_ids"]) for each in texts],
                                                 batch_first=True)
        return {"input_ids": tokens, "attention_mask": (tokens != 0).long(),
                "labels": tokens.masked_fill(tokens == 0, -100)}

    chance, gpu = random.Random(0), Gpu()
    lengths = [min(LONGEST, 4 + int(chance.lognormvariate(4, 0.8))) for _ in range(STEPS * BATCH_SIZE)]
    scale = MEAN_SECONDS / numpy.mean([cost(length) for length in lengths])
    model = transformers.GPT2LMHeadModel(transformers.GPT2Config(
        vocab_size=8, n_positions=LONGEST, n_embd=8, n_layer=1, n_head=1, attn_pdrop=0,
        pad_token_id=0, bos_token_id=1, eos_token_id=1))
    # The update waits, so the processor's own work does not delay the end of a step.
    widths = []
    model.transformer.wte.register_forward_pre_hook(lambda _, inputs: widths.append(inputs[0].shape[1]))
    register_optimizer_step_pre_hook(lambda *_: gpu.work(scale * cost(widths.pop()) * chance.gauss(1, 0.01)))
    transformers.Trainer(model, transformers.TrainingArguments(
        "out", per_device_train_batch_size=BATCH_SIZE, num_train_epochs=1, save_strategy="no",
        train_sampling_strategy="group_by_length", use_cpu=True, report_to="none", disable_tqdm=True),
        padded, [{"input_ids": chance.choices(range(2, 8), k=length)} for length in lengths]).train()
    pathlib.Path("truth.json").write_text(json.dumps([gpu.plain_seconds, gpu.lost_seconds, gpu.saved_joules]))


class Transformers(unittest.TestCase):
    def test_batches_grouped_by_length(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        write_gpus(folder, BUILD)
        command = shlex.join([str(BUILD / "bin/parajoule"), "measure", "--save-energy", "5%", "--json",
                              "result.json", "--", sys.executable, os.path.abspath(__file__), "job"])
        begin = time.monotonic()
        subprocess.run(on_gpus(command, folder), shell=True, cwd=folder, check=True)
        seconds = time.monotonic() - begin

        # Claims are shares of the whole run. Outside the steps, the stub draws the same power.
        step_seconds, lost_seconds, saved_joules = json.loads((folder / "truth.json").read_text())
        plain_seconds = seconds - lost_seconds
        truth = {"slowdown": lost_seconds / plain_seconds,
                 "measured": saved_joules / (plain_seconds * WATTS[-1])}
        claim = json.loads((folder / "result.json").read_text())["saving"]
        # The time for loading the libraries depends on the machine, so the least saving is of the steps.
        saved_in_steps = saved_joules / (step_seconds * WATTS[-1])
        print(f"truth: {truth}, saved in the steps: {saved_in_steps}\nclaim: {claim}")
        self.assertGreaterEqual(saved_in_steps, 0.03)
        self.assertLessEqual(truth["slowdown"], 0.05)
        for name, share in truth.items():
            self.assertGreater(share, claim[name]["low"] - TOLERANCE, name)
            self.assertLess(share, claim[name]["high"] + TOLERANCE, name)
        for gpu in "01":
            self.assertEqual(int((folder / gpu).read_text().split()[0]), 1000 * LIMITS[-1])
        self.assertEqual(list(folder.glob("caps/*")), [])


if __name__ == "__main__":
    if sys.argv[1] == "job":
        train()
    else:
        BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
        unittest.main()
