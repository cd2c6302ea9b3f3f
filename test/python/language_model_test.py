"""`simulate --model` against Transformers: the parameters of each family, and the gradients of the
programs that `--write` prints.

    language_model_test.py PARAJOULE [TEST...]     Sharded and Pipelines need the versions that their
                                                   programs ask for
"""

import json
import os
import pathlib
import runpy
import subprocess
import sys
import tempfile
import unittest
import zlib
from unittest import mock

import peft  # noqa: F401 - Ranks are forked, and would each import it.
import torch
import torch.distributed as dist
from backports import TestCase
from transformers import AutoConfig, AutoModelForCausalLM

if torch.__version__ >= "2.8":
    import torch.distributed.fsdp
    import torch.distributed.pipelining
    from torch.distributed.tensor import distribute_tensor

PROGRAM = sys.argv.pop(1)
SIZES = {"hidden_size": 32, "num_hidden_layers": 4, "num_attention_heads": 4, "vocab_size": 51,
         "max_position_embeddings": 64, "bos_token_id": 1, "eos_token_id": 2, "pad_token_id": None}
GATED = SIZES | {"intermediate_size": 48, "num_key_value_heads": 2}
EXPERTS = GATED | {"num_experts": 3, "num_experts_per_tok": 2, "moe_intermediate_size": 8}
FAMILIES = {
    "llama": [GATED, GATED | {"tie_word_embeddings": True, "attention_bias": True, "mlp_bias": True, "head_dim": 6}],
    "smollm3": [GATED], "mistral": [GATED], "ministral": [GATED | {"head_dim": 8}], "phi3": [GATED], "qwen2": [GATED],
    "qwen3": [GATED | {"head_dim": 8}, GATED | {"attention_bias": True}],
    "gemma": [GATED | {"head_dim": 8}, GATED], "gemma2": [GATED | {"head_dim": 8}],
    "gemma3_text": [GATED | {"head_dim": 8}],
    "mixtral": [GATED | {"num_local_experts": 3, "num_experts_per_tok": 2}],
    "qwen2_moe": [EXPERTS | {"shared_expert_intermediate_size": 16, "mlp_only_layers": [2]}],
    "qwen3_moe": [EXPERTS, EXPERTS | {"decoder_sparse_step": 3}],
    "gpt2": [SIZES | {"attn_pdrop": 0.0, "resid_pdrop": 0.0, "embd_pdrop": 0.0}, SIZES | {"n_inner": 40, "tie_word_embeddings": False}],
    "gpt_neox": [SIZES | {"intermediate_size": 48}, SIZES | {"intermediate_size": 48, "attention_bias": False}],
    "mpt": [{"d_model": 32, "n_layers": 4, "n_heads": 4, "vocab_size": 51}],
    "starcoder2": [GATED, GATED | {"use_bias": False}]}


def simulate(folder, *words):
    return subprocess.check_output([PROGRAM, "simulate", "--model", folder, "--context=16", "--machine=a100-hdr", *words], text=True)


def plain_name(name):
    return name.replace("_checkpoint_wrapped_module.", "").removeprefix("module.")


def is_sharded(tensor):
    return hasattr(tensor, "device_mesh")


def check_start(stage, whole):
    """Buffers and constant parameters begin as in Transformers' own model, and others with its spread."""
    wanted = dict([*whole.named_parameters(remove_duplicate=False), *whole.named_buffers(remove_duplicate=False)])
    for name, buffer in stage.named_buffers():
        found = buffer.full_tensor() if is_sharded(buffer) else buffer
        torch.testing.assert_close(found, wanted[plain_name(name)], check_dtype=False, msg=name)
    for name, parameter in stage.named_parameters():
        found, right = (parameter.full_tensor() if is_sharded(parameter) else parameter), wanted[plain_name(name)]
        assert 0.5 < found.std() / right.std() < 2 if right.std() else (found == right).all(), name


def set_weights(stage, config):
    """Each parameter gets values that follow from its name, whatever the layout."""
    for name, parameter in stage.named_parameters():
        name = "table" if config.tie_word_embeddings and len(parameter) == 51 else plain_name(name)
        values = 0.07 * torch.randn(parameter.shape, generator=torch.Generator().manual_seed(zlib.crc32(name.encode())))
        values += ("norm" in name or "ln_" in name) and "gemma" not in config.model_type
        if is_sharded(parameter):
            values = distribute_tensor(values, parameter.device_mesh, parameter.placements, src_data_rank=None)
        parameter.data.copy_(values)


def compare(rank, ranks, folder, bound):
    """Compares this rank's gradients of the second step with those of one process in float32."""
    dist.init_process_group("gloo", init_method=f"file://{folder}/store", rank=rank, world_size=ranks)
    program = runpy.run_path(f"{folder}/train.py")
    torch.use_deterministic_algorithms(True)  # Memory that is not initialised then holds NaN.
    training = program["Training"]()
    torch.use_deterministic_algorithms(False)
    config, whole = training.config, torch.nn.Module()
    whole.model = AutoModelForCausalLM.from_config(config)
    whole.blocks = lambda: program["Stage"].blocks(whole)
    program["freeze"](whole)
    for stage in training.stages:
        check_start(stage, whole)
    for stage in (*training.stages, whole.float()):
        set_weights(stage, config)
    for step in (1, 0):
        training.passes(step)
    count = program["MICROBATCHES"] * program["REPLICAS"] * program["SHARDS"]
    tokens = torch.cat([program["microbatch"](0, number, 51) for number in range(count)])
    torch.nn.functional.cross_entropy(whole.model(tokens[:, :-1]).logits.flatten(0, 1), tokens[:, 1:].flatten()).backward()
    wanted = dict(whole.named_parameters(remove_duplicate=False))
    errors = {}
    for stage in training.stages:
        for name, parameter in stage.named_parameters():
            right = wanted[plain_name(name)].grad
            assert (right is None) == (parameter.grad is None), name
            if right is not None and not name.endswith("k_proj.bias"):  # Softmax cancels that bias.
                found = parameter.grad.full_tensor() if is_sharded(parameter) else parameter.grad
                errors[name] = float((found - right).norm() / right.norm())
    assert max(errors.values()) < bound, max(errors.items(), key=lambda item: item[1])
    training.optimizer.step()
    dist.barrier()
    os._exit(0)


class Case(TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())

    def write(self, family, ranks, layout, variant=0):
        config = AutoConfig.for_model(family, **FAMILIES[family][variant])
        config.save_pretrained(self.folder)
        AutoModelForCausalLM.from_config(config)  # Its module is imported before the ranks are forked.
        program = simulate(self.folder, f"--ranks={ranks}", "--write=1", "--set=global_batch_size=8",
                           *(f"--set={one}" for one in layout.split()))
        pathlib.Path(self.folder, "train.py").write_text(program)

    def check(self, family, ranks, layout, variant=0, float32=False):
        with self.subTest(family=family, layout=layout):
            self.write(family, ranks, layout, variant)
            if float32:
                file = pathlib.Path(self.folder, "train.py")
                file.write_text(file.read_text().replace("param_dtype=torch.bfloat16", "param_dtype=torch.float32"))
            pathlib.Path(self.folder, "store").unlink(missing_ok=True)
            torch.multiprocessing.start_processes(compare, (ranks, self.folder, 1e-4 if float32 else 0.1), ranks,
                                                  start_method="fork")

    def run_under_torchrun(self, family, layout):
        self.write(family, 2, layout)
        said = subprocess.check_output([sys.executable, "-m", "torch.distributed.run", "--standalone",
                                        "--nproc-per-node=2", f"{self.folder}/train.py"], text=True)
        self.assertRegex(said, r"step 10: loss [34]\.\d+")


class Ddp(Case):
    def test_layouts_have_the_gradients_of_one_process(self):
        for ranks, layout in [(1, "zero=0"), (2, "zero=0 sent_gradients=bf16 recompute=blocks"),
                              (2, "zero=0 lora_rank=4"), (2, "zero=0 lora_rank=4 recompute=blocks")]:
            self.check("llama", ranks, layout)

    def test_the_program_runs_under_torchrun(self):
        self.run_under_torchrun("llama", "zero=0")

    def test_a_shape_in_the_program_gives_the_model_or_one_line(self):
        self.write("llama", 1, "zero=0")
        model_config = runpy.run_path(f"{self.folder}/train.py")["model_config"]
        self.assertEqual(model_config({"model_type": "llama", "num_hidden_layers": 3}).num_hidden_layers, 3)
        self.assertRaisesRegex(SystemExit, "has no llama9; upgrade", model_config, {"model_type": "llama9"})

    def test_older_libraries_get_one_line(self):
        for layout, versions, line in [("zero=0", ("2.0.1", "5.0.0"), "torch 2.1 or later, not 2.0.1"),
                                       ("zero=3", ("2.7.1+cu126", "5.0.0"), "torch 2.8 or later"),
                                       ("zero=3", ("2.10.0a0", "4.9.2"), "transformers 4.57 or later"),
                                       ("pipeline_parallel=2", ("2.9.1", "5.0.0"), "torch 2.10 or later")]:
            self.write("llama", 2, layout)
            with mock.patch("torch.__version__", versions[0]), mock.patch("transformers.__version__", versions[1]), \
                    self.assertRaisesRegex(SystemExit, f"^this layout needs {line}.*$"):
                runpy.run_path(f"{self.folder}/train.py")


class Sharded(Case):
    def test_parameters_equal_those_of_transformers(self):
        for family, variants in FAMILIES.items():
            for keys in variants:
                config = AutoConfig.for_model(family, **keys)
                with self.subTest(family), torch.device("meta"):
                    config.save_pretrained(self.folder)
                    self.assertEqual(json.loads(simulate(self.folder, "--json"))["model"]["parameters"],
                                     AutoModelForCausalLM.from_config(config).num_parameters())

    def test_layouts_have_the_gradients_of_one_process(self):
        for ranks, layout in [
                (2, "zero=1"), (2, "zero=2 master_weights=false"), (4, "shard_ranks=2"),
                (2, "lora_rank=4 recompute=blocks"), (2, "frozen_layers=2 optimizer=sgd attention=plain"),
                (4, "tensor_parallel=2 recompute=blocks"), (4, "tensor_parallel=2 sequence_parallel=false zero=0")]:
            self.check("llama", ranks, layout)
        for layout in ("zero=3", "tensor_parallel=2"):
            self.check("llama", 4, layout, variant=1)

    def test_families_without_pipelines_can_be_sharded(self):
        for family in ("phi3", "gpt2", "gpt_neox", "mpt"):
            self.check(family, 2, "attention=plain" if family == "mpt" else "zero=3")

    def test_experts_run_under_torchrun(self):
        """Their gradients are not compared, because rounding sends tokens to other ones."""
        self.run_under_torchrun("mixtral", "zero=3")


class Pipelines(Case):
    def test_layouts_have_the_gradients_of_one_process(self):
        for layout in ("pipeline_parallel=2", "pipeline_parallel=2 stages_per_rank=2 tensor_parallel=2"):
            self.check("llama", 4, layout)
        self.check("llama", 4, "pipeline_parallel=2 tensor_parallel=2", variant=1)

    def test_each_family_can_be_split(self):
        for family in ("qwen2", "qwen3", "gemma", "gemma2", "gemma3_text"):
            self.check(family, 4, "tensor_parallel=2 pipeline_parallel=2" + " attention=plain" * (family == "gemma2"))
        # The gradients of its keys are so small that bfloat16 alone changes them by a tenth.
        self.check("starcoder2", 4, "tensor_parallel=2 pipeline_parallel=2", float32=True)

    def test_experts_run_under_torchrun(self):
        self.run_under_torchrun("qwen2_moe", "pipeline_parallel=2")


if __name__ == "__main__":
    unittest.main()
