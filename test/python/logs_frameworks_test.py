"""Energy in the logs of TRL, Lightning and Accelerate, as TensorBoard, MLflow and W&B read them.

    logs_frameworks_test.py NVML_STUB PARAJOULE

Each training runs on two ranks with simulated GPUs, is stopped and resumed, and runs again without
the line that logs its energy. With Transformers 4, only TensorBoard reads the logs.
"""

from nvml import WATTS  # isort: skip

import contextlib
import copy
import gc
import io
import itertools
import json
import logging
import math
import os
import pathlib
import sqlite3
import subprocess
import sys
import tempfile
import time
import types
import unittest
import weakref
from unittest import mock

os.environ.update(WANDB_MODE="offline", WANDB_SILENT="true", WANDB_ERROR_REPORTING="false",
                  MLFLOW_DISABLE_TELEMETRY="true", HF_HUB_DISABLE_TELEMETRY="1",
                  MLFLOW_TRACKING_URI="sqlite:///mlflow.db")

import datasets
import lightning
import stages
import tokenizers
import torch
import transformers
import trl
from accelerate import Accelerator
from accelerate.tracking import GeneralTracker
from backports import TestCase, strict_zip
from frameworks_test import (
    DATA,
    Loop,
    Regression,
    error_of,
    flat,
    loss_of,
    network,
    on_ranks,
    trainer_for,
)
from huggingface_hub import ModelCard
from lightning.pytorch import loggers
from lightning.pytorch.utilities import CombinedLoader
from parajoule.logs import accelerate as for_accelerate
from parajoule.logs import transformers as for_transformers
from parajoule.logs.lightning import EnergyCallback
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator
from torch.utils.data import DataLoader
from trl import SFTConfig, SFTTrainer

ALL_LOGGERS = not transformers.__version__.startswith("4.")
if ALL_LOGGERS:
    import mlflow
    import wandb

PARAJOULE = sys.argv.pop(1)
LOGGERS = ["tensorboard", "mlflow", "wandb"] if ALL_LOGGERS else ["tensorboard"]
BOTH, STEPS, PAUSE = sum(WATTS), 48, 1.0  # the first start ends after half of the steps


def in_tensorboard(folder):
    """Each tag's pairs of step and value, of all event files."""
    found = {}
    for file in sorted(pathlib.Path(folder).rglob("*tfevents*"), key=lambda file: file.name):
        events = EventAccumulator(str(file), size_guidance={"scalars": 0}).Reload()
        for tag in events.Tags()["scalars"]:
            found.setdefault(tag, []).extend((each.step, each.value) for each in events.Scalars(tag))
    return found


def last_in_mlflow(folder, key):
    client = mlflow.MlflowClient(f"sqlite:///{folder}/mlflow.db")
    runs = client.search_runs([each.experiment_id for each in client.search_experiments()])
    history = [each for run in runs for each in client.get_metric_history(run.info.run_id, key)]
    return max(history, key=lambda each: each.timestamp).value


def last_in_wandb(folder, key):
    words = ["wandb", "leet", "history", "--keys", key, "--last", "1", f"{folder}/wandb"]
    return json.loads(subprocess.check_output([sys.executable, "-m", *words]))["rows"][0][key]


class Run:
    """What a start notes: the times between which the simulated counters are the reference."""

    def __init__(self, rank, logs, resumes, split):
        self.logs, self.resumes, self.times = logs, resumes, []
        if split:  # as under srun --gpus-per-task
            os.environ["CUDA_VISIBLE_DEVICES"] = str(rank)

    def note(self):
        self.times.append(time.monotonic())

    def pause(self):
        time.sleep(PAUSE if self.logs else 0)

    def result(self, model):
        if ALL_LOGGERS:
            wandb.teardown()
        return {"seconds": self.times[-1] - self.times[0], "weights": flat(model)}


def tokenizer_and_model():
    words = tokenizers.models.WordLevel({str(number): number for number in range(32)}, "0")
    tokenizer = transformers.PreTrainedTokenizerFast(
        tokenizer_object=tokenizers.Tokenizer(words), eos_token="1", pad_token="0")
    torch.manual_seed(1)
    model = transformers.GPT2LMHeadModel(transformers.GPT2Config(
        vocab_size=32, n_positions=16, n_embd=16, n_layer=1, n_head=2, bos_token_id=1, eos_token_id=1))
    return tokenizer, model


def sft_trainer(reports):
    tokenizer, model = tokenizer_and_model()
    texts = datasets.Dataset.from_dict({"input_ids": torch.randint(2, 32, (64, 10)).tolist()})
    config = SFTConfig("out", use_cpu=True, bf16=False, max_steps=STEPS, save_steps=STEPS // 2,
                       logging_steps=4, per_device_train_batch_size=2, gradient_accumulation_steps=2,
                       gradient_checkpointing=False, report_to=reports, disable_tqdm=True)
    trainer = SFTTrainer(model, config, train_dataset=texts, processing_class=tokenizer)
    trainer.remove_callback(transformers.PrinterCallback)
    return trainer


def write_card(trainer):
    if trl.__version__.startswith("0.12."):  # Later versions write it with each checkpoint.
        trainer.create_model_card(tags=["trl"])


def with_trl(rank, *how):
    run = Run(rank, *how)

    class Noting(transformers.TrainerCallback):
        def on_train_begin(self, *_, **__):
            run.note()

        def on_step_end(self, args, state, control, **_):
            run.pause()
            control.should_training_stop |= state.global_step == STEPS // 2
            run.note()

        def on_save(self, *_, **__):
            if run.resumes:
                run.note()

        def on_log(self, args, state, control, logs, **_):
            if state.global_step == 8 and "energy/measured_joules" in logs:
                raise OSError("a logger fails")

    trainer = sft_trainer(LOGGERS if run.logs else "none")
    if run.logs:
        for_transformers.log_energy(trainer, carbon=360)
    trainer.callback_handler.callbacks.insert(1, Noting())
    trainer.train(resume_from_checkpoint=run.resumes)
    write_card(trainer)
    return run.result(trainer.model)


def with_lightning(rank, *how):
    run = Run(rank, *how)

    class Failing(loggers.CSVLogger):
        def log_metrics(self, metrics, step=None):
            raise OSError("a logger fails")

    class Module(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.net = network()

        def on_fit_start(self):
            run.note()

        def training_step(self, x):
            run.pause()
            return loss_of(self.net, x)

        def on_train_epoch_end(self):
            run.note()

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), 0.02, momentum=0.9)

    writers = run.logs and [Failing("csv"), loggers.TensorBoardLogger("out")]
    if run.logs and ALL_LOGGERS:
        writers += [loggers.WandbLogger(), loggers.MLFlowLogger(tracking_uri="sqlite:///mlflow.db")]
    saving = lightning.pytorch.callbacks.ModelCheckpoint("saved", "last", enable_version_counter=False)
    trainer = lightning.Trainer(
        accelerator="cpu", devices=2, strategy="ddp", max_steps=STEPS // (2 - run.resumes),
        logger=writers, log_every_n_steps=4, enable_progress_bar=False, enable_model_summary=False,
        callbacks=[saving, *([EnergyCallback(carbon=360)] if run.logs else [])])
    module = Module()
    trainer.fit(module, DataLoader(DATA, 4), ckpt_path="saved/last.ckpt" if run.resumes else None)
    return run.result(module)


def with_accelerate(rank, *how):
    run = Run(rank, *how)
    accelerator = Accelerator(cpu=True, project_dir="out",
                              log_with=LOGGERS if run.logs else None)
    accelerator.init_trackers("project")
    model = network()
    model, optimizer, loader = accelerator.prepare(
        model, torch.optim.SGD(model.parameters(), 0.02, momentum=0.9), DataLoader(DATA, 4))
    if run.logs:
        for_accelerate.log_energy(accelerator, carbon=360)
    run.note()
    if run.resumes:
        accelerator.load_state("saved")
    batches = (x for _ in range(STEPS // 2 // len(loader)) for x in loader)
    for step, x in enumerate(batches, 1 + run.resumes * STEPS // 2):
        run.pause()
        optimizer.zero_grad()
        loss = loss_of(model, x)
        accelerator.backward(loss)
        optimizer.step()
        if step % 4 == 0:
            accelerator.log({"loss": loss.item()}, step=step)
    accelerator.save_state("saved")
    run.note()
    accelerator.end_training()
    torch.compile(accelerator.unwrap_model(model), fullgraph=True, backend="eager")(DATA)
    return run.result(model)


class Frameworks(TestCase):
    def check(self, body, prefix, split):
        """Gives the folder, and the curves in TensorBoard."""
        folder, plain = (self.enterContext(tempfile.TemporaryDirectory()) for _ in range(2))
        if ALL_LOGGERS:
            mlflow.MlflowClient(f"sqlite:///{folder}/mlflow.db")  # or two ranks would create it at once
        starts = [on_ranks(body, True, resumes, split, folder=folder) for resumes in (False, True)]
        without = [on_ranks(body, False, resumes, split, folder=plain) for resumes in (False, True)]
        self.assertEqual([own["weights"] for own in starts[1]], [own["weights"] for own in without[1]])
        counters = BOTH * sum(start[0]["seconds"] for start in starts)
        curves, key = in_tensorboard(f"{folder}/out"), prefix + "energy/measured_joules"
        totals = {"TensorBoard": curves[key][-1][1]}
        if ALL_LOGGERS:
            totals |= {"W&B": last_in_wandb(folder, key),
                       "MLflow": last_in_mlflow(folder, "energy/measured_joules")}
        for reader, joules in totals.items():
            print(f"{body.__name__}, {reader}: {100 * (joules / counters - 1):+.2f} %")
            self.assertAlmostEqual(joules / counters, 1, delta=0.01, msg=reader)
        self.assertAlmostEqual(curves[prefix + "energy/measured_co2_grams"][-1][1] / counters, 1e-4,
                               delta=1e-6)
        for _, watts in curves[prefix + "energy/measured_watts"][1:]:
            self.assertAlmostEqual(watts / BOTH, 1, delta=0.05)
        per_sample = sorted(value for _, value in curves[prefix + "energy/measured_joules_per_sample"])
        self.assertTrue(BOTH * PAUSE / 8 < per_sample[len(per_sample) // 2] < 1.5 * counters / STEPS / 8)
        self.assertNotIn(prefix + "energy/incomplete_ranks", curves)
        if kept := os.environ.get("KEEP_LOGS"):
            subprocess.run(["cp", "-r", f"{folder}/out", f"{kept}/{body.__name__}"], check=True)
        return folder, curves

    def test_trl(self):
        folder, curves = self.check(with_trl, "train/", split=False)
        self.assertAlmostEqual(curves["train/energy/measured_joules_per_sample"][-1][1]
                               / curves["train/energy/measured_joules_per_token"][-1][1], 10, 4)
        card = ModelCard.load(f"{folder}/out/README.md").data.to_dict()
        self.assertIn("trl", card["tags"])
        self.assertEqual(card["co2_eq_emissions"]["hardware_used"], "2 x NVIDIA A100-SXM4-40GB")
        self.assertAlmostEqual(card["co2_eq_emissions"]["emissions"],
                               curves["train/energy/measured_co2_grams"][-1][1], 4)

    def test_lightning(self):
        self.check(with_lightning, "", split=True)

    def test_accelerate(self):
        self.check(with_accelerate, "", split=True)

    def test_a_callback_of_the_program_can_still_end_the_training(self):
        class Guard(transformers.TrainerCallback):
            def on_log(self, *_, **__):
                raise ValueError("the loss diverges")

        def train(_):
            trainer = sft_trainer("none")
            for_transformers.log_energy(trainer)
            trainer.add_callback(Guard())
            return error_of(trainer.train), trainer.state.global_step
        self.assertEqual(on_ranks(train, count=1), [("the loss diverges", 4)])

    def test_resuming_a_finished_fit_keeps_its_total(self):
        def fit(_):
            totals = []
            for saved in (None, "done.ckpt"):
                callback = EnergyCallback()
                trainer = lightning.Trainer(accelerator="cpu", max_epochs=50, limit_train_batches=1,
                                            logger=False, enable_progress_bar=False, callbacks=[callback])
                trainer.fit(Regression(), DataLoader(DATA, 4), ckpt_path=saved)
                trainer.save_checkpoint("done.ckpt")
                totals.append(callback.state_dict()["measured_joules"])
            return totals
        first, second = on_ranks(fit, count=1)[0]
        self.assertGreaterEqual(second, first)

    def test_a_failed_training_counts_up_to_its_end_and_the_history_is_bounded(self):
        class Failing(transformers.TrainerCallback):
            def on_step_end(self, args, state, control, **_):
                if state.global_step == STEPS - 1:
                    time.sleep(2)
                    raise OSError("a node fails")

        def train(_):
            for_transformers._HISTORY = 8
            first, second = sft_trainer("none"), sft_trainer("none")
            for trainer in (first, second):
                for_transformers.log_energy(trainer)
            first.add_callback(Failing())
            with contextlib.suppress(OSError):
                first.train()
            spent = first.callback_handler.callbacks[0]._log.state_dict()["measured_joules"]
            second.train(resume_from_checkpoint=True)
            return spent, [entry.get("energy/measured_joules") for entry in second.state.log_history]
        spent, history = on_ranks(train, count=1)[0]
        self.assertGreaterEqual(history[STEPS // 8], spent)
        self.assertEqual(history[:-8], [None] * 5)

    def test_a_model_card_gets_no_modelled_energy(self):
        def train(_):
            os.environ["CUDA_VISIBLE_DEVICES"] = ""
            trainer = sft_trainer("none")
            for_transformers.log_energy(trainer, carbon=360)
            metrics = trainer.train().metrics
            write_card(trainer)
            return metrics, pathlib.Path("out/README.md").read_text()
        metrics, card = on_ranks(train, count=1)[0]
        self.assertGreater(metrics["energy/modelled_co2_grams"], 0)
        self.assertEqual("co2_eq_emissions" in card, "energy/measured_joules" in metrics)


QUIET = {"use_cpu": True, "bf16": False, "report_to": "none", "save_strategy": "no",
         "disable_tqdm": True, "per_device_train_batch_size": 4, "num_train_epochs": 1}


class Pairs(torch.nn.Embedding):
    config = transformers.PretrainedConfig()

    def forward(self, query_input_ids, passage_input_ids):
        time.sleep(0.1)  # The meters need two readings.
        return {"loss": super().forward(torch.cat([query_input_ids, passage_input_ids], 1)).sum()}


def pairs_trainer(**named):
    rows = [{"query_input_ids": torch.ones(8).long(), "passage_input_ids": torch.ones(72).long()}]
    trainer = transformers.Trainer(args=transformers.TrainingArguments("out", **QUIET),
                                   train_dataset=10 * rows, **named or {"model": Pairs(2, 2)})
    return logging_energy(trainer)


def logging_energy(trainer):
    trainer.remove_callback(transformers.PrinterCallback)
    for_transformers.log_energy(trainer, carbon=360)
    return trainer


def counts_in(metrics):
    """Returns the samples, the tokens, and those without padding."""
    means = (metrics.get(f"energy/measured_mean_joules_per_{unit}")
             for unit in ("sample", "token", "unpadded_token"))
    return [mean and round(metrics["energy/measured_joules"] / mean) for mean in means]


class Pausing(transformers.TrainerCallback):
    def on_step_end(self, *_, **__):
        time.sleep(0.1)


class Counts(TestCase):
    def alone(self, program):
        return on_ranks(lambda _: program(), count=1)[0]

    def test_all_texts_of_a_sample_have_tokens(self):
        counts = self.alone(lambda: counts_in(pairs_trainer().train().metrics))
        self.assertEqual(counts, [10, 800, None])

    def test_a_preference_is_one_sample(self):
        def train():
            tokenizer, model = tokenizer_and_model()
            rows = datasets.Dataset.from_list([{"prompt": "5", "chosen": "", "rejected": ""}] * 10)
            trainer = trl.DPOTrainer(
                model, copy.deepcopy(model), args=trl.DPOConfig("out", **QUIET),
                train_dataset=rows, processing_class=tokenizer, callbacks=[Pausing()])
            return counts_in(logging_energy(trainer).train().metrics)
        self.assertEqual(self.alone(train)[0], 10)

    def test_generated_texts_count_as_the_model_is_trained_on_them(self):
        if not stages.can_test(ALL_LOGGERS, "the counts of GRPO"):
            return

        def train():
            (tokenizer, model), masks = tokenizer_and_model(), []
            model.register_forward_pre_hook(
                lambda _, __, named: masks.append(named["attention_mask"]) if "labels" in named
                and torch.is_grad_enabled() else None,
                with_kwargs=True)
            config = trl.GRPOConfig("out", num_generations=2, max_completion_length=12, max_steps=2,
                                    gradient_accumulation_steps=2, gradient_checkpointing=False,
                                    **QUIET)
            trainer = trl.GRPOTrainer(
                model, lambda completions, **_: [*map(float, range(len(completions)))], config,
                datasets.Dataset.from_dict({"prompt": ["5"] * 8}), processing_class=tokenizer,
                callbacks=[Pausing()])
            return counts_in(logging_energy(trainer).train().metrics), [
                sum(map(int, map(count, masks))) for count in (len, torch.numel, torch.sum)]
        counted, seen = self.alone(train)
        self.assertEqual((counted, counted[0]), (seen, 16))

    def test_the_images_in_a_list_are_the_samples(self):
        class Detector(Regression):
            def training_step(self, batch, _):
                time.sleep(0.1)
                return len(batch[0]) * next(self.parameters()).sum()

        def fit():
            data, energy = [(torch.ones(3, 2, 2 + i), {}) for i in range(10)], EnergyCallback()
            lightning.Trainer(callbacks=[energy], max_epochs=1, accelerator="cpu", logger=False,
                              enable_progress_bar=False, enable_model_summary=False).fit(
                Detector(), DataLoader(data, 4, collate_fn=lambda rows: tuple(zip(*rows))))
            return counts_in(energy.metrics)
        self.assertEqual(self.alone(fit), [10, None, None])

    def test_accelerate_counts_padding_and_frees_its_model(self):
        def train():
            accelerator = Accelerator(cpu=True)
            rows = [{"input_ids": torch.ones(5).long(), "attention_mask": torch.arange(5) < 2}] * 10
            model, loader = accelerator.prepare(torch.nn.Embedding(2, 2), DataLoader(
                rows, 4, collate_fn=lambda rows: torch.utils.data.default_collate(2 * rows)))
            log = for_accelerate.log_energy(accelerator)
            gc.disable()
            for batch in loader:
                time.sleep(0.1)
                accelerator.backward(model(batch["input_ids"]).sum())
            model = weakref.ref(model)
            del accelerator
            return counts_in(log.finish()), model() is None
        self.assertEqual(self.alone(train), ([10, 100, 40], True))

    def test_a_deleted_trainer_frees_its_model_at_once(self):
        def train():
            pairs_trainer().train()  # The first training imports modules.
            gc.disable()
            trainer = pairs_trainer()
            trainer.train()
            model = weakref.ref(trainer.model)
            del trainer
            return model() is None
        self.assertTrue(self.alone(train))

    def test_a_second_training_adds_to_the_card_unless_the_model_is_new(self):
        def train(**named):
            trainer = pairs_trainer(**named)
            first, second = (trainer.train().metrics for _ in range(2))
            trainer.create_model_card()
            own = 10 * second["energy/measured_mean_joules_per_sample"]
            card = ModelCard.load("out/README.md").data.to_dict()["co2_eq_emissions"]
            return (1e4 * card["emissions"] - own) / first["energy/measured_joules"]
        self.assertAlmostEqual(self.alone(train), 1, 3)
        self.assertAlmostEqual(self.alone(lambda: train(model_init=lambda: Pairs(2, 2))), 0, 3)


def texts(samples, batch_size, length=5):
    row = {"input_ids": torch.ones(length).long(), "attention_mask": torch.arange(length) < 2}
    return DataLoader([row] * samples, batch_size)


def ready_batches(**named):
    return DataLoader([next(iter(texts(rows, rows))) for rows in (4, 4, 3)], **named)


class Loaders(TestCase):
    """Each expected list has the samples, the tokens, and those without padding."""

    maxDiff = None

    def check(self, train, cases):
        def counted(case):
            with mock.patch("parajoule.logs.log.EnergyLog.step") as step:
                train(case)
            sums = map(sum, zip(*(call[0] for call in step.call_args_list)))
            return [None if math.isnan(each) else round(each) for each in sums]

        found = on_ranks(lambda _: [counted(case) for case, _ in cases.values()], count=1)[0]
        self.assertEqual(dict(zip(cases, found)), {name: each[1] for name, each in cases.items()})

    def test_accelerate(self):
        def train(loop):
            accelerator = Accelerator(cpu=True)
            own = types.SimpleNamespace(prepare=accelerator.prepare)
            own.model, own.long, own.short = accelerator.prepare(
                torch.nn.Embedding(2, 2), texts(14, 4), texts(4, 2, length=3))
            log = for_accelerate.log_energy(accelerator)
            for _ in loop(own):
                accelerator.backward(own.model(torch.zeros(1).long()).sum())
            log.close()

        def epochs(loader, count):
            return (batch for _ in range(count) for batch in loader)

        def in_groups(batches, size):
            while group := list(itertools.islice(batches, size)):
                yield from group

        def evaluating(evaluate, before_backward):
            def loop(own):
                for _ in own.long:
                    if before_backward:
                        evaluate(own)
                    yield
                    if not before_backward:
                        evaluate(own)
            return loop

        def endless(own):
            return next(vars(own).setdefault("stream", epochs(own.short, 99)))

        def in_evaluation_mode(own):
            own.model.eval()
            endless(own)
            own.model.train()

        def after_a_look(own):
            next(iter(own.long)), next(iter(own.short))
            yield from own.long

        def without_gradients(own):
            own.model.eval()
            batches = iter(own.long)
            while torch.no_grad()(lambda: next(batches, None))():
                yield

        one, both = [14, 70, 28], [18, 82, 36]
        evaluations = {"whole": lambda own: list(own.short),
                       "a part": lambda own: list(itertools.islice(own.short, 2)),
                       "of the training data": lambda own: list(own.long),
                       "endless, without gradients": torch.no_grad()(endless),
                       "endless, in evaluation mode": in_evaluation_mode}
        self.check(train, {
            "the first is longer": (
                lambda own: (0 for _ in range(2) for _ in zip(own.long, own.short)), [24, 104, 48]),
            "the second is longer": (lambda own: zip(own.short, own.long), [12, 52, 24]),
            "the shorter begins again": (lambda own: zip(own.long, epochs(own.short, 9)), [22, 94, 44]),
            "the shorter ends": (lambda own: itertools.zip_longest(own.long, own.short), both),
            "one after the other": (lambda own: itertools.chain(own.long, own.short), both),
            "a pass for each": (lambda own: (
                batch for pair in zip(own.long, own.short) for batch in pair), [12, 52, 24]),
            "in turns": (lambda own: map(next, [iter(own.long), iter(own.short)] * 2), [12, 52, 24]),
            "one loader twice": (lambda own: zip(own.long, own.long), [28, 140, 56]),
            "a new way for each batch": (
                lambda own: (next(iter(own.short)) for _ in own.long), [22, 94, 44]),
            "read ahead": (lambda own: in_groups(zip(own.short, own.long), 2), [12, 52, 24]),
            "read ahead across epochs": (lambda own: in_groups(epochs(own.long, 2), 3), [28, 140, 56]),
            "skipped batches": (lambda own: itertools.islice(own.long, 2, None), [6, 30, 12]),
            "a look at the data": (after_a_look, one),
            "a training that looks like an evaluation": (without_gradients, one),
            "a look after each step": (evaluating(lambda own: next(iter(own.short)), False), one),
            **{f"evaluation: {name}, {before}": (evaluating(evaluate, before), one)
               for name, evaluate in evaluations.items() for before in (False, True)},
            "ready batches": (lambda own: own.prepare(ready_batches(batch_size=None)), [11, 55, 22]),
            "ready batches as single items": (
                lambda own: own.prepare(ready_batches(collate_fn=lambda items: items[0])), [11, 55, 22]),
        })

    def test_lightning(self):
        class Module(lightning.LightningModule):
            def __init__(self):
                super().__init__()
                self.table = torch.nn.Embedding(2, 2)

            def training_step(self, batch):
                return self.table.weight.sum()

            def validation_step(self, batch):
                pass

            def configure_optimizers(self):
                return torch.optim.SGD(self.parameters(), 0.1)

        class Unpacking(Module):
            def on_before_batch_transfer(self, batch, dataloader_idx):
                return batch["a"] if self.training else batch

        class Taking(Module):
            def training_step(self, dataloader_iter):
                next(dataloader_iter), next(dataloader_iter)
                return self.table.weight.sum()

        def train(case):
            module, loaders = case
            lightning.Trainer(callbacks=[EnergyCallback()], max_epochs=1, accelerator="cpu", logger=False,
                              enable_checkpointing=False, enable_progress_bar=False,
                              enable_model_summary=False).fit(module(), loaders, texts(6, 3))

        long, short, cycled, unknown = texts(14, 4), texts(4, 2, length=3), [22, 94, 44], [None] * 3
        pairs = DataLoader(short.dataset, 2,
                           collate_fn=lambda rows: torch.utils.data.default_collate(2 * rows))
        self.check(train, {
            "list": ((Module, [long, short]), cycled),
            "dictionary": ((Module, {"a": long, "b": short}), cycled),
            "nested": ((Module, {"a": [short, short], "b": long}), [30, 118, 60]),
            "min_size": ((Module, CombinedLoader([long, short], "min_size")), [12, 52, 24]),
            "max_size": ((Module, CombinedLoader([short, long], "max_size")), [18, 82, 36]),
            "each has its batch size": ((Module, [long, pairs]), [22, 118, 60]),
            "one is unpacked": ((Unpacking, {"a": long}), [14, 70, 28]),
            "two are rearranged": ((Unpacking, {"a": long, "b": short}), unknown),
            "a step takes two batches": ((Taking, long), unknown),
            "ready batches": ((Module, ready_batches(batch_size=None)), [11, 55, 22]),
            "ready batches as single items": (
                (Module, ready_batches(collate_fn=lambda items: items[0])), [11, 55, 22]),
        })


class ListTracker(GeneralTracker):
    name, requires_logging_directory, tracker = "list", False, None

    def __init__(self):
        super().__init__()
        self.rows = []

    def log(self, values, step=None):
        if "diverged" in values:
            raise ValueError("the program's own")
        self.rows.append(values)


def fail(*_, **__):
    raise KeyError("injected")


def by_accelerate():
    loop = Loop("local_sgd")
    for_accelerate.log_energy(loop.accelerator)
    return loop.train(1).end()


def by_lightning():
    model = Regression()
    lightning.Trainer(accelerator="cpu", devices=2, strategy="ddp", max_epochs=1, log_every_n_steps=1,
                      enable_progress_bar=False, callbacks=[EnergyCallback()]).fit(model, DataLoader(DATA, 4))
    return flat(model)


def by_transformers():
    trainer = trainer_for("local_sgd", save_strategy="steps", save_steps=4)
    for_transformers.log_energy(trainer)
    trainer.train()
    return flat(trainer.model)


class Failures(TestCase):
    def test_accelerate_logs_with_and_without_energy_and_outlives_a_failing_tracker(self):
        def log(_, energy):
            tracker = ListTracker()
            accelerator = Accelerator(cpu=True, log_with=tracker)
            accelerator.init_trackers("run")
            for_accelerate.log_energy(accelerator).metrics = lambda: energy
            accelerator.log({"parameters": 20}, step=0)
            if energy:
                accelerator.log({"diverged": 1})
            return tracker.rows
        for energy in ({}, {"energy/measured_joules": 1.0}):
            self.assertEqual(on_ranks(log, energy, count=1), [[{"parameters": 20, **energy}]])

    def test_a_failure_on_one_rank_costs_one_line(self):
        def run(rank, train, name):
            failure = mock.patch(f"parajoule.{name}", fail) if name and rank == 0 else contextlib.nullcontext()
            with contextlib.redirect_stderr(io.StringIO()) as said, failure:
                logging.basicConfig(force=True)
                return train(), said.getvalue().count("injected")

        for train, *names in [
                (by_accelerate, "phases.counting.Batch", "logs.accelerate._batches",
                 "logs.accelerate._Logging._share_of"),
                (by_lightning, "phases.counting.Batch", "logs.lightning.EnergyLog",
                 "logs.lightning.EnergyCallback._write"),
                (by_transformers, "phases.counting.Batch", "logs.transformers._limit_history",
                 "torch.trainer_counts._estimates", "torch.trainer_counts._make_exact")]:
            weights = on_ranks(run, train, None)[0][0]
            for name in names:
                with self.subTest(name):
                    self.assertEqual(on_ranks(run, train, name), [(weights, 1), (weights, 0)])


class Export(TestCase):
    def parajoule(self, *words):
        return subprocess.run([PARAJOULE, *words], cwd=self.folder, check=True, text=True,
                              stdout=subprocess.PIPE).stdout

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_a_measured_program(self):
        program = """if True:
            import time, torch
            model = torch.nn.Embedding(9, 2)
            optimizer = torch.optim.SGD(model.parameters(), 0.1)
            for _ in range(40):
                model(torch.zeros(3, 5, dtype=torch.long)).sum().backward()
                time.sleep(0.1)
                optimizer.step()"""
        told = json.loads(self.parajoule("measure", "--torch", "--carbon", "360", "--json", "-", "--",
                                         sys.executable, "-c", program))
        self.parajoule("runs", "export", "--tensorboard", "tb")
        curves = in_tensorboard(self.folder / "tb")
        total = told["totals"]["measured"]["energy_joules"]
        self.assertEqual(curves["energy/measured_joules"][-1][0], 40)
        self.assertAlmostEqual(curves["energy/measured_joules"][-1][1] / total, 1, 6)
        self.assertAlmostEqual(curves["energy/measured_co2_grams"][-1][1] / total, 1e-4, 9)
        for (_, watts), (_, per_token), (_, speed) in strict_zip(
                curves["energy/measured_watts"], curves["energy/measured_joules_per_token"],
                curves["train/samples_per_second"]):
            self.assertAlmostEqual(watts / BOTH, 1, delta=0.05)
            self.assertAlmostEqual(per_token * speed * 5 / watts, 1, 5)

    def test_a_resumed_training(self):
        example = pathlib.Path(__file__).resolve().parents[2] / "examples/mlp.toml"
        words = ["train", str(example), "--ranks", "2", "--set", "data_fraction=0.05", "--set", "epochs=2",
                 "--set", "checkpoint_every_steps=10"]
        subprocess.run([PARAJOULE, *words], cwd=self.folder, check=False, capture_output=True,
                       env={**os.environ, "PARAJOULE_FAULT": "rank=1 step=25 kind=throw_forward"})
        self.parajoule(*words)
        self.parajoule("runs", "export", "--tensorboard", "tb")
        curves, records = in_tensorboard(self.folder / "tb"), sorted(self.folder.glob("records/*.db"))
        self.assertEqual((len(records), len(list(self.folder.glob("tb/*/*")))), (2, 2))
        last = sqlite3.connect(records[-1])
        step, loss = last.execute("SELECT step + 1, sum(loss * samples) / sum(samples) FROM step "
                                  "GROUP BY step ORDER BY step DESC").fetchone()
        (error,) = last.execute("SELECT numerator / denominator FROM epoch WHERE metric = 'top1_error' "
                                "ORDER BY epoch DESC").fetchone()
        joules = sum(float(value) for record in records for (value,) in sqlite3.connect(record).execute(
            "SELECT max(value) - min(value) FROM reading JOIN source USING (source) "
            "WHERE device_kind = 'gpu' AND quantity = 'energy' GROUP BY source"))
        self.assertEqual(curves["train/loss"][0][0], 1)
        for tag, wanted in (("train/loss", loss), ("validation/top1_error", error),
                            ("energy/measured_joules", joules)):
            self.assertEqual(curves[tag][-1][0], step)
            self.assertAlmostEqual(curves[tag][-1][1] / wanted, 1, delta=0.01, msg=tag)


if __name__ == "__main__":
    unittest.main()
