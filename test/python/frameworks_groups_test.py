"""Local steps and groups under Lightning, Accelerate, Transformers and TRL."""

from __future__ import annotations

import contextlib
import io
import time
import unittest

import datasets
import frameworks_test as usual
import lightning
import torch
import torch.distributed as dist
import transformers
from accelerate import Accelerator, DistributedType, FullyShardedDataParallelPlugin
from accelerate.parallelism_config import ParallelismConfig
from frameworks_test import DATA, error_of, fresh_accelerate, loss_of, network, on_ranks
from grouped import assert_close, flat
from lightning.pytorch.callbacks import ModelCheckpoint
from lightning.pytorch.strategies import ModelParallelStrategy
from parajoule.torch import accelerate as for_accelerate
from parajoule.torch import transformers as for_transformers
from parajoule.torch.lightning import MethodCallback
from tokenizers import Tokenizer, models
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard
from torch.utils.data import DataLoader
from trl import SFTConfig, SFTTrainer

torch.set_default_dtype(torch.float32)
datasets.disable_progress_bars()


def take_turns(step):
    """Before a step, counted from 0: rank 1 begins step 3 only when rank 0 has come to step 7."""
    store, end = dist.distributed_c10d._get_default_store(), time.monotonic() + 20
    if (dist.get_rank(), step) == (0, 7):
        store.add("ahead", 1)
    while (dist.get_rank(), step) == (1, 3) and not store.add("ahead", 0):
        assert time.monotonic() < end, "rank 0 waits"
        time.sleep(0.01)


class Turns(transformers.TrainerCallback):
    def on_step_begin(self, args, state, control, **_):
        take_turns(state.global_step)


def as_fsdp2(accelerator):
    """As on GPUs, with two replicas of two shards. On CPUs Accelerate only knows DDP."""
    state = accelerator.state
    state.distributed_type = DistributedType.FSDP
    state.fsdp_plugin = FullyShardedDataParallelPlugin(fsdp_version=2,
                                                       state_dict_type="SHARDED_STATE_DICT")
    state.parallelism_config = ParallelismConfig(dp_replicate_size=2, dp_shard_size=2)
    state.device_mesh = state.parallelism_config.get_device_mesh("cpu")


def language_trainer(kind, name, options, folder="out", fsdp=False, **more):
    """Its texts have different lengths, so the ranks have different numbers of tokens."""
    fresh_accelerate()
    torch.manual_seed(1)
    words = Tokenizer(models.WordLevel({str(i): i for i in range(32)}, unk_token="0"))
    tokenizer = transformers.PreTrainedTokenizerFast(tokenizer_object=words, eos_token="1",
                                                     pad_token="0")
    model = transformers.LlamaForCausalLM(transformers.LlamaConfig(
        vocab_size=32, hidden_size=16, intermediate_size=16, num_hidden_layers=1,
        num_attention_heads=2, pad_token_id=0))
    texts = datasets.Dataset.from_dict({"input_ids": [
        torch.randint(2, 32, (int(length),)).tolist() for length in torch.randint(3, 12, (96,))]})
    given = {"use_cpu": True, "max_steps": 10, "per_device_train_batch_size": 2, "optim": "sgd",
             "learning_rate": 0.5, "logging_steps": 10, "save_strategy": "no", "report_to": "none",
             "disable_tqdm": True, "include_num_input_tokens_seen": "non_padding", **more}
    if kind is SFTTrainer:
        trainer = kind(model, SFTConfig(folder, bf16=False, gradient_checkpointing=False, **given),
                       train_dataset=texts, processing_class=tokenizer)
    else:
        trainer = kind(model, transformers.TrainingArguments(folder, **given), train_dataset=texts,
                       data_collator=transformers.DataCollatorForLanguageModeling(tokenizer, False))
    trainer.remove_callback(transformers.PrinterCallback)
    if fsdp:
        as_fsdp2(trainer.accelerator)
        trainer.is_fsdp_enabled = True
    if name:
        for_transformers.attach(trainer, name, **options)
    return trainer


def counted(trainer):
    logs = trainer.state.log_history[0]
    return logs["num_input_tokens_seen"], logs.get("num_tokens"), trainer.state.num_input_tokens_seen


def trainer_takes_turns(rank, kind):
    ddp = language_trainer(kind, None, {})
    ddp.train()
    trainer = language_trainer(kind, "diloco", {"period": 100})
    trainer.add_callback(Turns())
    with contextlib.redirect_stderr(io.StringIO()) as said:
        trainer.train()
    by_own_tokens = language_trainer(kind, "diloco", {"period": 100},
                                     average_tokens_across_devices=False)
    by_own_tokens.train()
    assert_close(flat(trainer.model), flat(by_own_tokens.model), 1e-6)
    return counted(trainer), counted(ddp), "wait for other ranks" in said.getvalue()


def trainer_logs_each_step(rank):
    trainer = language_trainer(transformers.Trainer, "diloco", {"period": 100}, logging_steps=2)
    with contextlib.redirect_stderr(io.StringIO()) as said:
        trainer.train()
    return said.getvalue()


def one_group(rank):
    found = []
    for name in (None, "local_sgd"):
        trainer = language_trainer(SFTTrainer, name, {"group_size": 2, "period": 3})
        trainer.train()
        found.append(flat(trainer.model))
    return found


def trainer_in_groups(rank):
    """Under DDP; under FSDP2; and under FSDP2 with a stop."""
    options, found = {"group_size": 2, "period": 3}, []
    for fsdp in (False, True):
        trainer = language_trainer(transformers.Trainer, "diloco", options, fsdp=fsdp)
        trainer.train()
        found.append(flat(trainer.model))
    first = language_trainer(transformers.Trainer, "diloco", options, fsdp=True,
                             save_strategy="steps", save_steps=4)
    first.add_callback(usual.Stop())
    error = error_of(first.train)
    assert error == "stopped", error
    dist.barrier()
    second = language_trainer(transformers.Trainer, "diloco", options, fsdp=True)
    second.train(resume_from_checkpoint=True)
    return [*found, flat(second.model)]


def accelerate_in_groups(rank):
    found = []
    for fsdp in (False, True):
        fresh_accelerate()
        accelerator, net = Accelerator(cpu=True), network()
        if fsdp:
            as_fsdp2(accelerator)
            for_accelerate.shard_within_groups(accelerator)
        model, optimizer, loader = accelerator.prepare(
            net, torch.optim.SGD(net.parameters(), 0.05), DataLoader(DATA, 2))
        method = for_accelerate.attach(accelerator, "diloco", group_size=2, period=4)
        norms = []
        for x in loader:
            accelerator.backward(loss_of(model, x))
            norms.append(accelerator.clip_grad_norm_(model.parameters(), 0.5))
            optimizer.step()
            optimizer.zero_grad()
        method.finish()
        found.append(torch.cat([flat(net), torch.stack(norms)]))
    return found


class Sharded(lightning.LightningModule):
    def __init__(self, fsdp=False, turns=False):
        super().__init__()
        self.net, self.fsdp, self.turns = network(), fsdp, turns

    def configure_model(self):
        if self.fsdp:
            mesh = init_device_mesh("cpu", (2, 2), mesh_dim_names=("replica", "shard"))
            fully_shard(self.net, mesh=mesh["shard"])

    def training_step(self, x):
        if self.turns:
            take_turns(self.global_step)
        return loss_of(self.net, x)

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), 0.05, momentum=0.9)


def fit(model, options, epochs=2, resume=None, saver=None):
    strategy = ModelParallelStrategy(4, 1) if model.fsdp else "ddp"
    trainer = lightning.Trainer(
        accelerator="cpu", devices=dist.get_world_size(), strategy=strategy, logger=False,
        callbacks=[MethodCallback("diloco", **options), *[saver] * bool(saver)], max_epochs=epochs,
        enable_checkpointing=bool(saver), enable_progress_bar=False, enable_model_summary=False)
    trainer.fit(model, DataLoader(DATA, 2), ckpt_path=resume)
    return flat(model)


def lightning_in_groups(rank):
    options = {"group_size": 2, "period": 4}
    fit(Sharded(fsdp=True), options, 1, saver=ModelCheckpoint("saved", "{epoch}"))
    return [fit(Sharded(), options), fit(Sharded(fsdp=True), options),
            fit(Sharded(fsdp=True), options, resume="saved/epoch=0.ckpt")]


class LocalSteps(unittest.TestCase):
    def test_a_trainer_takes_them_alone_and_counts_all_tokens(self):
        for kind in (transformers.Trainer, SFTTrainer):
            for found, wanted, told in on_ranks(trainer_takes_turns, kind):
                self.assertEqual((found, told), (wanted, False))

    def test_logging_between_exchanges_is_told(self):
        first, second = on_ranks(trainer_logs_each_step)
        self.assertRegex(first, r"wait for other ranks.* in \d of \d steps .*_maybe_log_save_evaluate")
        self.assertEqual(second, "")

    def test_lightning_takes_them_alone(self):
        on_ranks(lambda _: fit(Sharded(turns=True), {"period": 100}, 1))


class Groups(unittest.TestCase):
    def test_one_group_trains_as_ddp_does(self):
        for wanted, found in on_ranks(one_group):
            assert_close(found, wanted, 1e-6)

    def test_fsdp2_within_equals_ddp_within_and_resumes(self):
        for body in (trainer_in_groups, accelerate_in_groups, lightning_in_groups):
            with self.subTest(body.__name__):
                for with_ddp, with_fsdp, *resumed in on_ranks(body, count=4):
                    assert_close(with_fsdp, with_ddp, 1e-5)
                    for each in resumed:
                        assert_close(each, with_fsdp, 0)


if __name__ == "__main__":
    unittest.main()
