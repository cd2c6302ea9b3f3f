"""Profiles of PyTorch models.

    profile_test.py PARAJOULE [Models] [Program] [Transformers]
"""

from __future__ import annotations

import collections
import copy
import pathlib
import subprocess
import sys
import tempfile
import unittest
from typing import Any
from unittest import mock

import torch
from parajoule.torch import profile
from torch import nn
from torch.nn import functional
from torch.utils.checkpoint import checkpoint

try:
    import tomllib
except ImportError:  # before Python 3.11
    import tomli as tomllib

PROGRAM = sys.argv.pop(1)
X = torch.ones(4, 8)


def profiled(model: nn.Module, batch: Any = X, **options: Any) -> dict[str, Any]:
    with tempfile.NamedTemporaryFile() as file:
        profile(model, batch, file.name, repeats=1, **options)
        return tomllib.load(file)


def column(found: dict[str, Any], key: str) -> list[Any]:
    return [layer.get(key, 0) for layer in found["layers"]]


def blocks(found: dict[str, Any]) -> list[str]:
    return [each["name"] for each in found["layers"] if each["parameters"] and "joined" not in each]


class Net(nn.Module):
    def __init__(self, function: Any, **modules: nn.Module) -> None:
        super().__init__()
        self.function = function
        for name, module in modules.items():
            self.add_module(name, module)

    def forward(self, *args: Any, **kwargs: Any) -> Any:
        return self.function(self, *args, **kwargs)


def linear(function: Any, names: str) -> Net:
    return Net(function, **{name: nn.Linear(8, 8) for name in names})


def mlp() -> nn.Module:
    return nn.Sequential(nn.Linear(8, 32), nn.ReLU(inplace=True), nn.Linear(32, 8))


def resnet() -> nn.Module:
    stage = [Net(lambda m, x: m.norm(m.conv(x)).add_(x).relu_(), norm=nn.BatchNorm2d(4),
                 conv=nn.Conv2d(4, 4, 3, padding=1, groups=2)) for _ in range(2)]
    return nn.Sequential(nn.Conv2d(1, 4, 3), nn.Sequential(*stage), nn.AdaptiveAvgPool2d(1),
                         nn.Flatten(), nn.Linear(4, 2))


class Models(unittest.TestCase):
    def test_counts(self) -> None:
        found = profiled(mlp(), (torch.ones(99, 8)[:48], torch.zeros(48).long()),
                         loss=nn.CrossEntropyLoss())
        self.assertEqual(found["measured"]["batch_sizes"], [1, 2, 4, 8, 16, 32, 48])
        self.assertEqual(blocks(found), ["0", "2"])
        self.assertEqual(column(found, "parameters"), [288, 264])
        self.assertEqual(column(found, "forward_flops"), [512, 512])
        self.assertEqual(column(found, "backward_flops"), [512, 1024])
        # The first layer keeps input and output; the second logits, their softmax, and the label.
        self.assertEqual(column(found, "activation_bytes"), [32 + 128, 32 + 32 + 8])

    def test_each_second_lands_in_its_layer(self) -> None:
        spent = []

        def spend(x: torch.Tensor, seconds: int) -> torch.Tensor:
            spent.append(seconds * len(x))
            x = x * 2
            x.register_hook(lambda gradient: spent.append(10 * seconds * len(gradient)))
            return x

        model = linear(lambda m, x: m.c(spend(m.b(spend(m.a(x), 1)).relu_(), 2)), "abc")
        with mock.patch("time.perf_counter", lambda: sum(spent)):
            found = profiled(model, X[:2], loss=lambda output: spend(output, 3))
        self.assertEqual(column(found, "forward_seconds"), [[1, 2], [2, 4], [3, 6]])
        self.assertEqual(column(found, "backward_seconds"), [[10, 20], [20, 40], [30, 60]])

    def test_a_resnet_is_a_chain(self) -> None:
        found = profiled(resnet(), torch.rand(2, 1, 5, 5))
        self.assertNotIn("no_chain", found)
        self.assertEqual(blocks(found), ["0", "1.0", "1.1", "4"])
        self.assertEqual(column(found, "block_output"), [0, 0, 0, 0, [4], 0])
        self.assertEqual(column(found, "backward_flops")[:2], [2 * 36 * 9, 4 * 36 * 18])

    def test_tied_weights_and_masks_leave_a_chain(self) -> None:
        def forward(m: Any, x: torch.Tensor) -> Any:
            mask = (x := m.a(x)).new_ones(8)
            return {"loss": m.d(m.c(m.b(x) * mask) * mask).sum()}

        model = linear(forward, "abcd")
        model.d.weight, model.d.bias = model.a.weight, None
        found = profiled(model, collections.UserDict(x=X))
        self.assertNotIn("no_chain", found)
        self.assertEqual(blocks(found), list("abc"))
        self.assertEqual(column(found, "tied"), [True, 0, 0, 0])
        self.assertEqual(column(found, "parameters"), [72, 72, 72, 0])

    def test_no_chains_keep_their_layers(self) -> None:
        for why, forward in (("several", lambda m, x, _: m.d(m.c(m.b(y := m.a(x))) + y)),
                             ("several", lambda m, x, y: m.b(m.a(x)) * m.d(m.c(y))),
                             ("shared", lambda m, x, _: m.d(m.b(m.c(m.b(m.a(x))))))):
            found = profiled(linear(forward, "abcd"), (X, X))
            self.assertIn(why, found["no_chain"])
            self.assertEqual(blocks(found), list("abcd"))

    def test_frozen_weights(self) -> None:
        model = nn.Sequential(*(linear(lambda m, x: m.w(x) + m.b(m.a(x)), "wab") for _ in range(2)))
        for block in model:
            block.w.requires_grad_(False)
        found = profiled(model)
        self.assertEqual(blocks(found), ["0", "1"])
        self.assertEqual(column(found, "parameters"), [72] * 4)
        self.assertEqual(column(found, "frozen_bytes"), [288, 0, 288, 0])

    def test_checkpointing_trades_memory_for_operations(self) -> None:
        plain, saving = (profiled(Net(forward, a=mlp(), b=mlp())) for forward in (
            lambda m, x: m.b(m.a(x)), lambda m, x: checkpoint(m.b, m.a(x), use_reentrant=False)))
        self.assertEqual([column(of, "activation_bytes")[2] for of in (plain, saving)], [128, 0])
        self.assertGreater(*(sum(column(each, "backward_flops")) for each in (saving, plain)))

    def test_copies_of_autocast_are_no_activations(self) -> None:
        with torch.autocast("cpu", dtype=torch.bfloat16):
            found = profiled(mlp(), torch.ones(32, 8))
        self.assertEqual(found["measured"]["precision"], "bfloat16")
        self.assertEqual(column(found, "activation_bytes"), [32 + 16 + 64, 16])

    def test_attention_counts(self) -> None:
        layer = nn.TransformerEncoderLayer(8, 2, 8, dropout=0, batch_first=True)
        found = profiled(layer, torch.ones(2, 5, 8))
        self.assertEqual(sum(column(found, "forward_flops")), 2 * (6 * 5 * 64 + 2 * 25 * 8))

    def test_the_model_is_left_as_it_was(self) -> None:
        model = nn.Sequential(nn.Embedding(4, 8, max_norm=0.1), nn.BatchNorm1d(8), nn.Dropout())
        model.eval()[2].train()
        model[1].bias.grad = torch.ones(8)
        seen = []
        model[1].bias.register_hook(seen.append)
        state, generator = copy.deepcopy(model.state_dict()), torch.get_rng_state()
        with torch.no_grad():
            self.assertEqual(profiled(model, torch.arange(4))["measured"]["batch_sizes"], [2, 4])
        self.assertRaises(ZeroDivisionError, profiled, model, torch.arange(4), loss=lambda _: 1 / 0)
        for name, value in model.state_dict().items():
            self.assertTrue(value.equal(state[name]), name)
        self.assertTrue(generator.equal(torch.get_rng_state()))
        self.assertEqual([each.training for each in model.modules()], [False, False, False, True])
        self.assertFalse(any(each._forward_pre_hooks or each._forward_hooks for each in model))
        self.assertEqual((model[1].weight.grad, model[1].bias.grad.tolist()), (None, [1] * 8))
        model(torch.arange(4)).sum().backward()
        self.assertEqual(len(seen), 1)

    def test_a_batch_that_cannot_be_cut_is_measured_whole(self) -> None:
        with self.assertWarnsRegex(UserWarning, "2 of the batch's 4"):
            found = profiled(mlp(), loss=lambda output: output - X.view(output.shape))
        self.assertEqual(found["measured"]["batch_sizes"], [4])

    def test_a_model_on_meta_has_the_counts_of_a_real_one(self) -> None:
        real, counted = profiled(mlp()), profiled(mlp().to("meta"))
        for key in ("parameters", "shape", "forward_flops", "backward_flops", "activation_bytes"):
            self.assertEqual(column(counted, key), column(real, key))
        self.assertEqual(column(counted, "operators")[0], 2)
        self.assertNotIn("measured", counted)
        self.assertEqual((counted["precision"], counted["batch_size"]), ("float32", 4))

    def test_recurrent_layers_on_meta_get_a_warning(self) -> None:
        with self.assertWarnsRegex(UserWarning, "recurrent layers"):
            profiled(nn.GRU(8, 8).to("meta"), loss=lambda output: output[0].sum())

    def test_names(self) -> None:
        name = 'a"\\\n\x7f\U0001f600'
        model = nn.Sequential(collections.OrderedDict({name: nn.Linear(8, 8)}))
        self.assertEqual(blocks(profiled(nn.DataParallel(model))), [name])
        self.assertEqual(blocks(profiled(model[0])), ["Linear"])

    def test_mistakes(self) -> None:
        for text, model, batch, loss in (
                ("unfreeze", mlp().requires_grad_(False), X, None),
                ("is on cpu and meta", nn.Sequential(mlp(), mlp().to("meta")), X, None),
                ("reads a number", mlp().to("meta"), X, lambda output: output * output.sum().item()),
                ("needs the values", mlp().to("meta"), X, lambda output: output[output.nonzero()[:, 0]]),
                ("float64", mlp().double(), X.double(), None),
                ("no tensor", mlp(), {"input": [1]}, None),
                ("needs a target", mlp(), X, functional.mse_loss),
                ("gives no loss", nn.GRU(8, 8), X, None),
                ("use_reentrant=False",
                 linear(lambda m, x: checkpoint(m.b, m.a(x), use_reentrant=True), "ab"), X, None)):
            with self.subTest(text), self.assertRaisesRegex((TypeError, ValueError), text):
                profiled(model, batch, loss=loss)

    def test_only_an_earlier_profile_is_replaced(self) -> None:
        with tempfile.NamedTemporaryFile("w+") as file:
            for _ in range(2):
                profile(mlp(), X, file.name, repeats=1)
            file.truncate(0)
            print("mine", file=file, flush=True)
            self.assertRaisesRegex(ValueError, "no profile", profile, mlp(), X, file.name)
            file.seek(0)
            self.assertEqual(file.read(), "mine\n")


class Program(unittest.TestCase):
    def test_simulate_reads_the_file(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            profile(resnet(), torch.rand(2, 1, 5, 5), pathlib.Path(folder, "profile.toml"))
            words = "simulate --profile profile.toml --machine h100-nvlink --ranks 2 --best"
            done = subprocess.run([PROGRAM, *words.split()], cwd=folder, capture_output=True,
                                  text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("DDP", done.stdout)


class Transformers(unittest.TestCase):
    def test_blocks_are_whole_layers(self) -> None:
        import transformers as hf

        sizes = {"hidden_size": 16, "num_hidden_layers": 3, "num_attention_heads": 2,
                 "intermediate_size": 32, "vocab_size": 50}
        ids = torch.arange(12).view(2, 6)
        text = hf.BatchEncoding({"input_ids": ids, "attention_mask": ids < 11, "labels": ids})
        images = {"pixel_values": torch.ones(2, 3, 32, 32), "labels": torch.arange(2)}
        t5 = hf.T5ForConditionalGeneration(hf.T5Config(
            vocab_size=50, d_model=16, d_kv=2, d_ff=32, num_layers=3, decoder_start_token_id=0))
        for model, batch, tied in (
                (hf.GPT2LMHeadModel(hf.GPT2Config(**sizes)), text, True),
                (hf.LlamaForCausalLM(hf.LlamaConfig(**sizes)), text, False),
                (hf.BertForMaskedLM(hf.BertConfig(**sizes)), text, True),
                (hf.ViTForImageClassification(hf.ViTConfig(image_size=32, **sizes)), images,
                 False)):
            with self.subTest(type(model).__name__):
                found = profiled(model, batch)
                self.assertNotIn("no_chain", found)
                name, = (n for n, each in model.named_modules() if isinstance(each, nn.ModuleList))
                self.assertEqual([each for each in blocks(found) if each.startswith(name + ".")],
                                 [f"{name}.{i}" for i in range(3)])
                self.assertEqual(sum(column(found, "parameters")), model.num_parameters())
                self.assertEqual(any(column(found, "tied")), tied)
        self.assertIn("decoder", profiled(t5, text)["no_chain"])

    def test_meta_and_fake_tensors_count_as_a_fused_kernel_computes(self) -> None:
        import transformers as hf
        from torch._subclasses.fake_tensor import FakeTensorMode

        ids = torch.zeros(2, 256, dtype=torch.long)
        config = hf.LlamaConfig(hidden_size=32, num_hidden_layers=2, num_attention_heads=4,
                                intermediate_size=64, vocab_size=50, use_cache=False)
        batch = {"input_ids": ids, "labels": ids}
        real = profiled(hf.LlamaForCausalLM(config), batch)
        for place in (torch.device("meta"), FakeTensorMode()):
            with place:
                model = hf.LlamaForCausalLM(config)
            counted = profiled(model, batch)
            self.assertEqual(blocks(counted), blocks(real))
            for key in ("forward_flops", "backward_flops", "activation_bytes"):
                self.assertAlmostEqual(sum(column(counted, key)) / sum(column(real, key)), 1, delta=0.01)


if __name__ == "__main__":
    unittest.main()
