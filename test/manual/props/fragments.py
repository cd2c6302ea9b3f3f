"""The programs around the manual's pieces of Python: fragments.py PROGRAM FILE

A program makes the names that a piece takes for granted, runs it with `example(NAME=...)`, and checks what the
page promises. Frameworks are imported where they are needed, because each takes seconds.
"""

import functools
import importlib
import os
import sys
import tempfile
import time
from pathlib import Path

import torch
import torch.distributed as dist
from parajoule.torch import Method, Sampler
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

ROOT = Path(__file__).resolve().parents[3]
CODE = Path(sys.argv[2]).read_text()
loss_fn = nn.functional.mse_loss


def example(**names):
    """Returns the names as the piece has left them."""
    exec(compile(CODE, "example", "exec"), names)  # noqa: S102
    return names


def on_ranks(count):
    """Lets a program run on so many ranks, which are forked so that they need not import PyTorch."""
    def start(rank, program, store):
        os.environ.update(RANK=str(rank), LOCAL_RANK=str(rank), WORLD_SIZE=str(count))
        torch.manual_seed(rank)
        dist.init_process_group("gloo", f"file://{store}/store", rank=rank, world_size=count)
        program()
        dist.barrier()

    def run(program):
        importlib.import_module("torch._dynamo")
        with tempfile.TemporaryDirectory() as store:
            torch.multiprocessing.start_processes(start, (program, store), count, start_method="fork")

    return lambda program: functools.partial(run, program)


def launched():
    """Sets the variables that torchrun gives its only rank."""
    os.environ.update(RANK="0", LOCAL_RANK="0", WORLD_SIZE="1", LOCAL_WORLD_SIZE="1", MASTER_ADDR="127.0.0.1",
                      MASTER_PORT="29500", ACCELERATE_USE_CPU="1")


def training(model=None):
    model, dataset = model or nn.Linear(4, 4), TensorDataset(torch.randn(128, 4), torch.randn(128, 4))
    return {"model": model, "optimizer": torch.optim.AdamW(model.parameters()), "dataset": dataset,
            "loader": DataLoader(dataset, batch_size=8), "loss_fn": loss_fn, "torch": torch}


def train(model, method, loader, **_):
    for x, y in loader:
        model.zero_grad()
        loss_fn(model(x), y).backward()
        method.step()


def assert_equal_on_all_ranks(tensor):
    first = tensor.detach().clone()
    dist.broadcast(first, 0)
    assert torch.equal(first, tensor)


def assert_energy_in(keys):
    assert any(key.endswith("_co2_grams") for key in keys), keys


@on_ranks(2)
def loop():
    names = training()
    before = names["model"].weight.detach().clone()
    example(**names, name="local_sgd", options={"period": 8})
    assert not torch.equal(before, names["model"].weight)
    assert_equal_on_all_ranks(names["model"].weight)


@on_ranks(2)
def prefetching():
    names = training()
    sampler = Sampler(names["dataset"], batch_size=8)
    example(sampler=sampler, loader=sampler.loader(), prefetcher=iter)
    assert sampler.epoch == 1


@on_ranks(2)
def saving():
    names = training()
    names["method"] = Method("local_sgd", names["model"], names["optimizer"], period=5)
    train(**names)
    own = names["model"].weight.detach().clone()
    example(**names, rank=dist.get_rank(), evaluate=lambda model: assert_equal_on_all_ranks(model.weight))
    assert torch.equal(own, names["model"].weight)
    names["method"].finish()


class Blocks(nn.Module):
    def __init__(self):
        super().__init__()
        self.blocks = nn.ModuleList([nn.Linear(4, 64), nn.Linear(64, 4)])

    def forward(self, x):
        return self.blocks[1](self.blocks[0](x))


@on_ranks(4)
def saving_shards():
    from torch.distributed.fsdp import fully_shard
    mesh = dist.init_device_mesh("cpu", (2, 2), mesh_dim_names=("replica", "shard"))
    names = training(fully_shard(Blocks(), mesh=mesh["shard"]))
    names["method"] = Method("local_sgd", names["model"], names["optimizer"], across=mesh["replica"], period=5)
    train(**names)
    own = next(names["model"].parameters()).to_local().clone()
    example(**names, folder="shards")
    assert torch.equal(own, next(names["model"].parameters()).to_local())
    names["method"].finish()


def on_stand_in(ranks, body):
    sys.path.append(str(ROOT / "test/gpu"))
    launched()
    importlib.import_module("standin").run(ranks, body)


def written_program():
    """Runs the first of the ranks. Their number follows FILE, and then the words of `simulate`."""
    sys.path.append(str(ROOT / "test/gpu"))
    import written
    assert f"# The layout for {sys.argv[3]} " in CODE
    print(written.run(written.plan_of(sys.argv[4:]), CODE).output)


def gpu_for_each_rank():
    def body(_):
        names = example(torch=torch, os=os, Method=Method, model=nn.Linear(4, 4))
        train(names["model"], names["method"], [torch.zeros(2, 8, 4, device=names["device"])])
        names["method"].finish()

    on_stand_in(2, body)


def groups_of_gpus():
    def body(rank):
        os.environ["LOCAL_RANK"] = str(rank % 8)
        torch.cuda.set_device(rank % 8)
        dist.init_process_group("nccl")
        names = example(torch=torch, model=Blocks(), groups=2)
        train(names["model"], names["method"], [torch.zeros(2, 8, 4, device="cuda")])
        names["method"].finish()

    on_stand_in(16, body)


def llama():
    from transformers import LlamaConfig
    return LlamaConfig(vocab_size=64, hidden_size=32, intermediate_size=64, num_hidden_layers=2, num_attention_heads=2)


def profiling():
    from parajoule.torch import profile
    from transformers import AutoModelForCausalLM
    Path("profile.toml").unlink(missing_ok=True)
    example(torch=torch, profile=profile, AutoModelForCausalLM=AutoModelForCausalLM, config=llama(),
            model=AutoModelForCausalLM.from_config(llama()), ids=torch.randint(64, (4, 16)))
    assert Path("profile.toml").exists()


def plain_log():
    logged = []

    class Logger:
        add_scalar = staticmethod(lambda key, *_: logged.append(key))
        log = logged.extend

    def slowly(batches):
        for batch in batches:
            time.sleep(0.2)  # The first values need a second of readings.
            yield batch

    example(loader=slowly(training()["loader"]), writer=Logger, wandb=Logger)
    assert_energy_in(logged)


def transformers_trainer(module):
    """Returns the trainer after its training."""
    from transformers import AutoModelForCausalLM, Trainer, TrainingArguments
    launched()
    samples = [{"input_ids": ids, "labels": ids} for ids in torch.randint(64, (32, 16))]
    trainer = Trainer(AutoModelForCausalLM.from_config(llama()), train_dataset=samples,
                      args=TrainingArguments("out", use_cpu=True, report_to=[], ddp_backend="gloo", disable_tqdm=True))
    example(**names_of(module), trainer=trainer)
    if not trainer.state.global_step:
        trainer.train()
    return trainer


def names_of(module):
    """A docstring's example has the names of its module. A page's example imports them itself."""
    if "import" in CODE:
        return {}
    return vars(importlib.import_module(module)) | {"name": "local_sgd", "options": {"period": 8}}


def transformers_log():
    assert_energy_in(transformers_trainer("parajoule.logs.transformers").state.log_history[-1])


def transformers_method():
    transformers_trainer("parajoule.torch.transformers")
    assert list(Path("out").glob("checkpoint-*/parajoule.pt"))


def lightning_trainer(module):
    """Returns the trainer after its training."""
    import lightning
    launched()
    names = training()

    class Module(lightning.LightningModule):
        def training_step(self, batch):
            return loss_fn(self.model(batch[0]), batch[1])

        def configure_optimizers(self):
            return names["optimizer"]

    short = functools.partial(lightning.Trainer, max_epochs=1, log_every_n_steps=4, enable_progress_bar=False)
    trainer, trained = example(**names_of(module) | {"Trainer": short})["trainer"], Module()
    trained.model = names["model"]
    trainer.fit(trained, names["loader"])
    return trainer


def lightning_log():
    assert_energy_in(lightning_trainer("parajoule.logs.lightning").callbacks[0].metrics)


def lightning_method():
    checkpoint = lightning_trainer("parajoule.torch.lightning").checkpoint_callback.best_model_path
    assert "parajoule" in torch.load(checkpoint, weights_only=False)


def accelerate_log():
    from accelerate import Accelerator
    names = example(**names_of("parajoule.logs.accelerate") | {"Accelerator": Accelerator, "accelerator": Accelerator()})
    names["accelerator"].save_state("state")
    names["accelerator"].end_training()
    assert Path("state/parajoule_energy.json").exists()


def accelerate_method():
    from accelerate import Accelerator
    launched()
    dist.init_process_group("gloo")
    accelerator, names = Accelerator(), training()
    if "= accelerator.prepare(" not in CODE:
        accelerator.prepare(names["model"], names["optimizer"])
    example(**names_of("parajoule.torch.accelerate") | names, accelerator=accelerator,
            evaluate=nn.Module.eval)["method"].finish()


globals()[sys.argv[1]]()
