"""Records the observer's marks of tiny trainings under real libraries, for recordings_test.py.

    record.py FOLDER [NAME...]     needs the newest libraries; the tests read recordings/libraries

Each program counts and times itself. Its model sleeps, so that the passes outweigh the libraries.
"""

import collections
import contextlib
import os
import pathlib
import sys
import tempfile
import time
from importlib.metadata import version

import marks_test  # noqa: F401 - The recorder has to be there before PyTorch.

# isort: split
import accelerate
import datasets
import lightning
import ranks
import recording
import tokenizers
import torch
import transformers
import trl
from parajoule.phases import marks
from torch import nn
from torch.optim.optimizer import register_optimizer_step_post_hook
from torch.utils.data import DataLoader

NAP = 0.1  # seconds
WORDS = ["pad", "end", *"abcdef"]
QUIET = {"use_cpu": True, "bf16": False, "report_to": "none", "disable_tqdm": True,
         "gradient_checkpointing": False, "gradient_accumulation_steps": 2}
COUNTS, SECONDS, OPEN = collections.Counter(), collections.Counter(), []


@contextlib.contextmanager
def timer(phase):
    """Of timers within each other, the outermost counts."""
    begin = time.monotonic()
    OPEN.append(phase)
    try:
        yield
    finally:
        OPEN.pop()
        if not OPEN:
            SECONDS[phase] += time.monotonic() - begin


def time_method(owner, name, phase):
    setattr(owner, name, timer(phase)(getattr(owner, name)))


def count(batch):
    COUNTS.update(samples=len(batch), tokens=0 if batch.is_floating_point() else batch.numel())


def slowed(model, layer):
    """`layer` is the one that gets the model's input."""
    def pause(_layer, inputs, result):
        time.sleep(NAP)
        if result.requires_grad:
            count(inputs[0])
            result.register_hook(lambda _: time.sleep(2 * NAP))

    layer.register_forward_hook(pause)
    return model


def language_model():
    model = transformers.GPT2LMHeadModel(transformers.GPT2Config(
        vocab_size=len(WORDS), n_positions=16, n_embd=8, n_layer=1, n_head=1, pad_token_id=0,
        bos_token_id=1, eos_token_id=1))
    return slowed(model, model.transformer.wte)


def linear_model():
    model = nn.Sequential(nn.Linear(8, 1))
    time_method(model, "forward", "forward")
    return slowed(model, model[0])


def transformers_trainer():
    """Transformers' Trainer accumulates, evaluates and saves; each epoch ends with a short step."""
    texts = [{"input_ids": [2 + i % 6] * 5, "labels": [2] * 5} for i in range(18)]
    trainer = transformers.Trainer(language_model(), transformers.TrainingArguments(
        "out", per_device_train_batch_size=4, num_train_epochs=2, eval_strategy="steps",
        eval_steps=2, save_strategy="epoch", **QUIET), train_dataset=texts, eval_dataset=texts)
    time_method(trainer, "compute_loss", "forward")
    time_method(trainer, "evaluate", "evaluation")
    time_method(trainer, "_save_checkpoint", "checkpoint")
    trainer.train()


def trl_grpo():
    """TRL's GRPO generates two completions of each prompt, and trains on them in two passes."""
    words = tokenizers.Tokenizer(tokenizers.models.WordLevel(
        {word: place for place, word in enumerate(WORDS)}, "pad"))
    words.pre_tokenizer = tokenizers.pre_tokenizers.Whitespace()
    tokenizer = transformers.PreTrainedTokenizerFast(tokenizer_object=words, pad_token="pad",
                                                     eos_token="end")
    model = language_model()
    trainer = trl.GRPOTrainer(
        model, lambda completions, **_: [float(len(each)) for each in completions],
        trl.GRPOConfig("out", num_generations=2, max_completion_length=8, max_steps=3,
                       per_device_train_batch_size=4, save_strategy="no", **QUIET),
        datasets.Dataset.from_dict({"prompt": ["a b", "c d e"] * 8}), processing_class=tokenizer)
    time_method(trainer, "compute_loss", "forward")
    time_method(model, "generate", "inference")
    trainer.train()


def lightning_trainer():
    """Lightning checks its validation first, accumulates, and validates within each epoch."""
    class Module(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.net, self.timers = linear_model(), contextlib.ExitStack()

        def training_step(self, x):
            return self.net(x).square().mean()

        def validation_step(self, x):
            self.log("loss", self.net(x).square().mean())

        def on_validation_start(self):
            phase = "start" if self.trainer.sanity_checking else "evaluation"
            self.timers.enter_context(timer(phase))

        def on_validation_end(self):
            self.timers.close()

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), 0.1)

    lightning.Trainer(accelerator="cpu", max_epochs=2, accumulate_grad_batches=2, logger=False,
                      val_check_interval=3, enable_checkpointing=False, enable_progress_bar=False,
                      ).fit(Module(), *(DataLoader(torch.randn(n, 8), 4) for n in (26, 12)))
    del SECONDS["start"]


def accelerate_loop():
    """Accelerate takes each batch one ahead, and skips the updates while it accumulates."""
    accelerator = accelerate.Accelerator(cpu=True, gradient_accumulation_steps=2)
    model = linear_model()
    model, optimizer, training, held_out = accelerator.prepare(
        model, torch.optim.SGD(model.parameters(), 0.1),
        *(DataLoader(torch.randn(samples, 8), 4) for samples in (18, 12)))
    for _ in range(2):
        for x in training:
            with accelerator.accumulate(model):
                accelerator.backward(model(x).square().mean())
                optimizer.step()
                optimizer.zero_grad()
        with timer("evaluation"), torch.no_grad():
            for x in held_out:
                accelerator.gather_for_metrics(model(x))


def recompiling_model():
    """A compiled model is compiled again for each of three lengths."""
    class Model(nn.Embedding):
        def forward(self, ids):
            return super().forward(ids).tanh()

    def backend(graph, _inputs):
        return lambda *inputs: (time.sleep(2 * NAP), graph(*inputs))[1]

    model = torch.compile(Model(8, 8), backend=backend, dynamic=False)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    for x in DataLoader([torch.ones(2 + i // 4 % 3, dtype=torch.long) for i in range(36)], 4):
        count(x)
        with timer("forward"):
            loss = model(x).sum()
        loss.backward()
        optimizer.step()
    SECONDS["compilation"] = torch._dynamo.utils.calculate_time_spent()["total_wall_time"]
    SECONDS["forward"] -= SECONDS["compilation"]


PROGRAMS = {transformers_trainer: "transformers", trl_grpo: "trl", lightning_trainer: "lightning",
            accelerate_loop: "accelerate", recompiling_model: "torch"}


def record(_rank, program, file):
    recorder = marks._recorder
    events = recording.tee(recorder)
    torch.distributed.destroy_process_group()
    torch.manual_seed(0)
    time_method(torch.Tensor, "backward", "backward")
    register_optimizer_step_post_hook(lambda *_: COUNTS.update(steps=1))
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        program()
    recorder.finish()
    truth = {"how": program.__doc__, "seconds": SECONDS, "avoidable": None, "wrong_advice": [],
             "versions": {name: version(name) for name in (PROGRAMS[program], "torch")},
             **{name: [COUNTS[name]] for name in ("steps", "samples", "tokens")}}
    recording.write(file, events, recorder._course.table, truth)


if __name__ == "__main__":
    os.environ["HF_HUB_OFFLINE"] = "1"
    _ = transformers.Trainer, transformers.GPT2LMHeadModel, trl.GRPOTrainer  # They load lazily.
    for each in PROGRAMS:
        if each.__name__ in (sys.argv[2:] or [each.__name__]):
            ranks.values(1, record, each, pathlib.Path(sys.argv[1], f"{each.__name__}.json.xz").resolve())
