"""`measure --torch` on programs whose ranks share their samples.

    sharded_test.py PARAJOULE [--first SEED] [--count N] [CLASS...]     Newest needs the newest PyTorch
"""

from __future__ import annotations

import argparse
import functools
import json
import pathlib
import subprocess
import sys
import tempfile
import types
import unittest

from marks_test import loader, train  # the recorder has to be there before PyTorch

# isort: split
import ranks
import stages
import torch
import torch.distributed as dist
from backports import TestCase
from differential import sharded
from differential.sharded import VOCABULARY, WIDTH, Exchanged, Program
from parajoule.phases import marks
from torch import nn


def measured(program, *options, count=2):
    """Forked ranks write into the folder of a `measure` that waits for them."""
    if isinstance(program, Program):
        program, count = functools.partial(sharded.train, program), program.ranks

    def body(rank, regions):
        marks._recorder._folder = regions
        program()
        marks._recorder.finish()
        dist.barrier()

    with tempfile.TemporaryDirectory() as folder, subprocess.Popen(
            [ARGUMENTS.parajoule, "measure", "--torch", "--records", folder, "--json",
             f"{folder}/json", *options, "--", "sh", "-c", 'echo "$PARAJOULE_REGIONS"; cat'],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            text=True) as measure:
        ranks.values(count, body, measure.stdout.readline().strip())
        measure.communicate()
        record, = pathlib.Path(folder).glob("*.db")
        text = " ".join(subprocess.check_output([ARGUMENTS.parajoule, "runs", "show", record],
                                                text=True).split())
        training = json.loads(pathlib.Path(folder, "json").read_text())["training"]
    return types.SimpleNamespace(**training, text=text,
                                 counts=(training["samples"], training["tokens"]))


class Random(TestCase):
    def test_counts_are_true_or_unknown(self):
        stages.can_test(sharded.NEWEST, "counting under FSDP2, DTensor and pipelining")
        unknown = 0
        for seed in range(ARGUMENTS.first, ARGUMENTS.first + ARGUMENTS.count):
            program = sharded.drawn(seed)
            with self.subTest(f"--first {seed} --count 1: {program}"):
                found = measured(program)
                self.assertEqual(found.steps, program.steps)
                for name, count, truth in zip(("samples", "tokens"), found.counts, program.truth):
                    self.assertIn(count, (truth, None), found.text)
                    if count is None:
                        self.assertIn(f"--{name}-per-step", found.text)
                        print(f"{name} unknown: {program}")
                unknown += None in found.counts
        print(f"{ARGUMENTS.count} programs, {unknown} with an unknown count")
        self.assertLessEqual(unknown, ARGUMENTS.count / 10)


class Exchanging(nn.Linear):
    def __init__(self, how):
        super().__init__(4, 6)
        self.exchange = getattr(sharded.Axis(Program(data="ddp"), "data"), how)

    def forward(self, x):
        return Exchanged.apply(super().forward(x), self.exchange)


def own_batches(*shape):
    return torch.rand(3, *shape, generator=torch.Generator().manual_seed(dist.get_rank()))


def flops_of(program):
    """PaLM's formula. A block has matrices of 2 + 8 squares of the width."""
    blocks = program.sizes["pipeline"]
    return 6 * (10 * blocks * WIDTH + VOCABULARY) * WIDTH + 12 * blocks * WIDTH * program.length


class Case(TestCase):
    def check(self, program, *options):
        found = measured(program, *options)
        self.assertEqual(found.counts, program.truth, found.text)
        return found

    def check_slow_rank(self, **ways):
        found = self.check(Program(**ways, steps=16, nap=0.2))
        self.assertEqual(found.slowest_rank, 1, found.text)
        self.assertRegex(found.text, r"time at differential/sharded.py.* on rank 1, work outside all phases")
        found = self.check(Program(**ways, steps=16, slowness=0.2))
        self.assertEqual(found.slowest_rank, 1, found.text)
        self.assertIn("give rank 1 less work", found.text)


class ByHand(Case):
    def test_tensor_parallelism_counts_once(self):
        self.assertNotIn("-per-step", self.check(Program(tensor="collectives", data="ddp")).text)

    def test_stages_and_parts_of_a_sequence_make_one_model(self):
        program = Program(pipeline="send", context="ring", microbatches=3,
                          extras=("loader", "loaded_in_microbatches"))
        found = self.check(program, "--peak-flops", "1e9")
        # The waiting for a stage's loader counts as that for a slow rank.
        self.assertEqual(set(found.waiting) - {"slow_rank"}, {"pipeline"})
        self.assertEqual(found.flops_per_token, flops_of(program))
        self.assertAlmostEqual(found.utilisation, flops_of(program) / found.token["seconds"] / 4e9)
        self.assertIn(f"MFU {100 * found.utilisation:.1f} % of 1.000 GFLOP/s;", found.text)

    def test_replicas_with_equal_batches_all_count(self):
        found = self.check(Program(data="ddp", extras=("equal_batches",)))
        self.assertIn("ranks get equal batches", found.text)
        self.assertIsNone(found.utilisation)

    def test_packed_tokens_have_samples_only_with_a_loader(self):
        self.check(Program(extras=("packed", "loader")))
        found = measured(Program(extras=("packed",)))
        self.assertEqual(found.counts, (None, 96))
        self.assertRegex(found.text, "--samples-per-step.*packed tokens")

    def test_the_integers_of_a_recommender_are_samples(self):
        users = torch.zeros(3, 7, dtype=torch.long)
        self.assertEqual(measured(lambda: train(users, nn.Embedding(5, 1)), count=1).counts, (21, None))
        found = measured(lambda: train(users, nn.Embedding(5, 2)), count=1)
        self.assertEqual(found.counts, (None, None))
        self.assertIn("--tokens-per-step", found.text)

    def test_what_the_evidence_leaves_open_is_unknown_until_an_option_sets_it(self):
        for how, why in (("all_reduce", "of different inputs"), ("ring", "the same samples"),
                         ("all_gather", "the same samples")):
            def program(how=how):
                train(own_batches(2, 5, 4), Exchanging(how))

            found = measured(program)
            self.assertIsNone(found.samples)
            self.assertRegex(found.text, f"--samples-per-step.*{why}")
        found = measured(program, "--samples-per-step", "2")
        self.assertEqual(found.samples, 6)
        self.assertNotIn("unknown", found.text)

    def test_layers_count_as_often_as_they_are_applied(self):
        class Routed(nn.ModuleList):
            def forward(self, x):
                return torch.cat([self[0](x[:1]), self[1](x[1:])])

        def counted(*layers):
            def program():
                for _ in range(2):
                    train(loader, nn.Sequential(nn.Embedding(9, WIDTH), *layers),
                          lambda model, x: (model(x) - model(x)).sum())

            return measured(program, count=1).flops_per_token

        loader = torch.utils.data.DataLoader(torch.zeros(12, 5, dtype=torch.long), 4)
        shared, routed = sharded.Attention(None), Routed(nn.Linear(WIDTH, 9) for _ in range(3))
        self.assertEqual(counted(shared, shared, routed),
                         6 * (4 * WIDTH + 9) * WIDTH + 2 * 12 * WIDTH * 5)
        self.assertIsNone(counted(shared), "the output layer is not in sight")


def llama():
    import transformers
    return transformers.LlamaForCausalLM(transformers.LlamaConfig(
        vocab_size=64, hidden_size=32, intermediate_size=48, num_hidden_layers=2, use_cache=False,
        num_attention_heads=4, num_key_value_heads=2, head_dim=16, attn_implementation="eager"))


def language_loss(model, ids):
    return model(input_ids=ids, labels=ids).loss


def counted_flops(model, ids):
    from torch.utils.flop_counter import FlopCounterMode

    def body(rank):
        with FlopCounterMode(display=False) as counter:
            language_loss(model, ids).backward()
        return counter.get_total_flops() / ids.numel()

    return ranks.values(1, body)[0]


class Newest(Case):
    TEXT = torch.randint(64, (3, 2, 16), generator=torch.Generator().manual_seed(0))

    def test_dtensors_count_once_with_the_flops_of_one_model(self):
        program = Program(tensor="dtensor", data="fsdp2")
        self.assertEqual(self.check(program).flops_per_token, flops_of(program))

    def test_sequence_parallelism_is_tensor_parallelism(self):
        program = Program(tensor="sequence_parallel")
        self.assertEqual(self.check(program).flops_per_token, flops_of(program))

    def test_a_slow_rank_is_named_behind_functional_collectives(self):
        self.check_slow_rank(tensor="parallelize_module")

    def test_a_slow_rank_is_named_under_fsdp2(self):
        self.check_slow_rank(data="fsdp2")

    def test_the_library_is_recognised(self):
        def body(rank, data):
            sharded.train(Program(data=data))
            return marks._recorder.facts["library"]

        for data in ("fsdp2", "replicate", "ddp", "all_reduce"):
            self.assertEqual(ranks.values(2, body, data)[0], None if data == "all_reduce" else data)

    def test_the_tensor_parallelism_of_transformers(self):
        from transformers.distributed import DistributedConfig
        whole, folder = llama(), self.enterContext(tempfile.TemporaryDirectory())
        whole.save_pretrained(folder)

        def program():
            model = whole.from_pretrained(folder, distributed_config=DistributedConfig(tp_size=2))
            train(self.TEXT, model.train(), language_loss)

        found = measured(program)
        self.assertEqual(found.counts, (6, 96))
        self.assertAlmostEqual(found.flops_per_token / counted_flops(whole, self.TEXT[0]), 1, 3)

    def test_flops_are_near_those_that_pytorch_counts(self):
        import peft
        import transformers
        gpt2 = transformers.GPT2LMHeadModel(transformers.GPT2Config(
            vocab_size=64, n_embd=32, n_layer=2, n_head=2, attn_implementation="eager"))
        lora = peft.get_peft_model(llama(), peft.LoraConfig(r=4, target_modules="all-linear"))
        for model, error in ((gpt2, 1e-9), (lora, 0.05)):  # LoRA's first block passes on less
            found = measured(lambda model=model: train(self.TEXT, model, language_loss), count=1)
            self.assertAlmostEqual(found.flops_per_token / counted_flops(model, self.TEXT[0]), 1,
                                   delta=error)

    def test_experts_have_no_flops_until_an_option_sets_them(self):
        import transformers
        model = transformers.MixtralForCausalLM(transformers.MixtralConfig(
            vocab_size=64, hidden_size=32, intermediate_size=32, num_hidden_layers=1,
            num_attention_heads=8))
        program = functools.partial(train, self.TEXT, model, language_loss)
        self.assertIn("--flops-per-token", measured(program, "--peak-flops", "1e9", count=1).text)
        self.assertEqual(measured(program, "--flops-per-token", "7e9", count=1).flops_per_token, 7e9)

    def test_compiled_tensor_parallelism(self):
        def program(whole):
            model = sharded.parallel.parallelize_module(
                nn.Sequential(nn.Linear(4, 6), nn.Linear(6, 2)), dist.init_device_mesh("cpu", (2,)),
                {"0": sharded.parallel.ColwiseParallel(), "1": sharded.parallel.RowwiseParallel()})
            compiled = torch.compile(backend="aot_eager", fullgraph=True)
            if whole:
                train(loader(), model, compiled(lambda model, x: model(x).sum()))
            else:
                train(loader(), compiled(model))

        self.assertEqual(measured(lambda: program(whole=False)).samples, 20)
        self.assertIn("inputs were not compared", measured(lambda: program(whole=True)).text)


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("parajoule")
parser.add_argument("--first", type=int, default=0)
parser.add_argument("--count", type=int, default=20)
ARGUMENTS, OTHERS = parser.parse_known_args()

if __name__ == "__main__":
    torch.set_num_threads(1)  # a thread pool would not survive the fork
    unittest.main(argv=[sys.argv[0], *OTHERS])
