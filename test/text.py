"""Language models from the command line, against the module of examples/ or that of Transformers.

text.py PROGRAM Text|Transformers, with examples/ in PYTHONPATH"""

import csv
import json
import math
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy
import torch
from load_checkpoint import load
from torch import Tensor, nn

PROGRAM = sys.argv.pop(1)
CONTEXT = 70  # more than one tile of attention
TEXT = Path(__file__).parent.parent.joinpath("LICENSE").read_bytes()[:1600]
EXPERIMENT = f"""version = 1
model = "gpt2"
data = "text"
threads = 1
global_batch_size = 20
schedule = "constant"
text.path = "book.txt"
gpt2 = {{layers = 2, width = 24, heads = 3, context = {CONTEXT}, dropout = 0.0}}
sgd = {{momentum = 0.0, weight_decay = 0.0}}
"""
Forward = Callable[[Tensor], Tensor]


def loss_of(forward: Forward, text: bytes) -> Tensor:
    windows = torch.tensor(list(text)).unfold(0, CONTEXT + 1, CONTEXT)
    return nn.functional.cross_entropy(forward(windows[:, :-1]).transpose(1, 2), windows[:, 1:])


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "e.toml").write_text(EXPERIMENT)
        (self.folder / "book.txt").write_bytes(TEXT)

    def command(self, words: str, settings: str = "", status: int = 0) -> str:
        done = subprocess.run([PROGRAM, *words.split(), *(f"--set={s}" for s in settings.split())],
                              cwd=self.folder, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stderr if status else done.stdout

    def model_of(self, name: str) -> Any:
        return load(*self.folder.glob(f"checkpoints/*{name}*/**/*.ckpt")).model

    def train(self) -> str:
        """Trains far enough from the first weights that attention and biases matter."""
        return self.command("train e.toml", "optimizer=adamw learning_rate=0.02 epochs=30")

    def expect_equal(self, peer: nn.Module, forward: Forward,
                     state: Callable[[Any], dict[str, Tensor]]) -> None:
        made = json.loads(self.command("generate e.toml --prompt é --tokens 75 --json --logits"))
        tokens, logits = torch.tensor([made["tokens"]]), torch.tensor(made["logits"])
        self.assertEqual(made["text"][0], "é")
        close = torch.testing.assert_close
        close(logits[:CONTEXT - 1], forward(tokens[:, :CONTEXT])[0, 1:], rtol=0, atol=1e-4)
        close(logits[-1], forward(tokens[:, -CONTEXT - 1:-1])[0, -1], rtol=0, atol=1e-4)
        # One step of plain SGD over all samples reveals the gradient.
        self.command("train e.toml", "name=step start_from=experiment learning_rate=100 epochs=1")
        after = state(self.model_of("step"))
        loss_of(forward, TEXT[:1440]).backward()
        for name, weight in peer.named_parameters():
            assert weight.grad is not None
            error = (weight.detach() - after[name]) / 100 - weight.grad
            self.assertLess(error.abs().max(), 1e-4 * weight.grad.abs().max(), name)


class Text(Case):
    def test_a_training_equals_the_module_and_counts_tokens(self) -> None:
        self.assertRegex(self.train(), r"(?s)perplexity.* for 42000 tokens.*tokens/s.*per token")
        self.assertRegex(self.command("runs show last"), "training tokens +42000")
        model = self.model_of("experiment")
        perplexity = math.exp(loss_of(model, TEXT[1440:]).item())
        metrics = json.loads(self.command("evaluate e.toml --json"))["metrics"]
        self.assertAlmostEqual(metrics["perplexity"]["value"], perplexity, 3)
        self.command("report records")
        row, = csv.DictReader(next(self.folder.rglob("runs.csv")).read_text().splitlines())
        self.assertAlmostEqual(float(row["perplexity"]), perplexity, 1)
        self.assertAlmostEqual(
            float(row["joules_per_token"]) * 42000 / 3.6e6 / float(row["energy_kwh"]), 1, 1)
        self.expect_equal(model, model, nn.Module.state_dict)

    def test_tokens_of_numpy(self) -> None:
        numpy.save(self.folder / "t.npy", numpy.arange(1600) % 3 + 300)
        data = "data=tokens tokens.path=t.npy gpt2.vocabulary=303"
        self.command("train e.toml",
                     data + " optimizer=adamw learning_rate=0.003 epochs=15 global_batch_size=4")
        self.assertEqual(self.command("generate e.toml --prompt 301 --tokens 3 --temperature 0",
                                      data), "301 302 300 301\n")
        self.assertIn("t.npy: token 302 at position 2 is outside the vocabulary of 302",
                      self.command("train e.toml", data.replace("303", "302"), 2))

    def test_a_classifier_is_refused(self) -> None:
        self.assertIn("the data set has tokens", self.command("train e.toml", "model=mlp", 2))


class Transformers(Case):
    def test_logits_and_gradients(self) -> None:
        from transformers import GPT2Config, GPT2LMHeadModel
        self.train()
        peer = GPT2LMHeadModel(GPT2Config(vocab_size=256, n_positions=CONTEXT, n_embd=24, n_layer=2,
                                          n_head=3, bos_token_id=0, eos_token_id=0)).eval()
        peer.load_state_dict(self.model_of("experiment").transformers_state())
        self.expect_equal(peer, lambda x: peer(x).logits, lambda ours: ours.transformers_state())


if __name__ == "__main__":
    unittest.main()
