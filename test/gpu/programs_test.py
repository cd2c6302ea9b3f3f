"""What programs do on GPUs that they do not on CPUs."""

from __future__ import annotations

import datetime
import logging
import os
import unittest
import warnings
from typing import Any

import standin
import torch
import torch.distributed as dist
from parajoule.torch import Method
from torch import nn

METHODS = ("synchronous", "local_sgd", "bsp")


def alone() -> None:
    """Frameworks take these variables for a sign of torchrun."""
    for name in ("RANK", "LOCAL_RANK", "WORLD_SIZE"):
        del os.environ[name]


def sgd(name: str, model: nn.Module, **options: Any) -> Method:
    return Method(name, model, torch.optim.SGD(model.parameters(), 0.1), **options)


def saved_names(_: int) -> dict[str, list[str]]:
    """Savers take tensors of one storage for tied weights, and keep only one of them."""
    from accelerate import Accelerator
    from safetensors.torch import load_file, save_model
    alone()
    found = {}
    for name in METHODS:
        folder, accelerator = f"{os.environ['STANDIN']}/{name}", Accelerator()
        model = nn.Sequential(nn.Linear(4, 32), nn.ReLU(), nn.Linear(32, 4))
        model, optimizer = accelerator.prepare(model, torch.optim.SGD(model.parameters(), 0.1))
        assert model[0].weight.is_cuda
        method = Method(name, model, optimizer)
        method.take_over()
        accelerator.backward(model(torch.ones(1, 4).cuda()).sum())
        optimizer.step()
        accelerator.save_model(model, f"{folder}/training")
        with method.averaged():
            accelerator.save_state(f"{folder}/state")
            accelerator.save_model(model, f"{folder}/model")
            save_model(model, f"{folder}/model.safetensors")
        accelerator.load_state(f"{folder}/state")
        method.finish()
        for part in ("training", "state", "model", "."):
            found[f"{name} {part}"] = sorted(load_file(f"{folder}/{part}/model.safetensors"))
    return found


def misaligned(_: int, name: str) -> list[str]:
    """Inductor assumes 16 bytes for a parameter that had them when it compiled, without a check."""
    model = nn.Sequential(nn.PReLU(), nn.Linear(8, 7), nn.BatchNorm1d(7), nn.Linear(7, 8)).cuda()
    method = sgd(name, model)

    def now(when: str) -> list[str]:
        return [f"{key} {when}" for key, tensor in model.state_dict().items()
                if tensor.data_ptr() % 16]

    model(torch.ones(2, 8).cuda()).sum().backward()
    method.step()
    found = now("after a step")
    with method.averaged():
        found += now("in averaged()")
    method.finish()
    return found + now("after finish()")


def keeps_channels_last(_: int, name: str) -> list[bool]:
    model = nn.Conv2d(4, 4, 3).cuda().to(memory_format=torch.channels_last)
    method = sgd(name, model)
    model(torch.ones(1, 4, 4, 4).cuda()).sum().backward()
    method.step()
    found = [model.weight.is_contiguous(memory_format=torch.channels_last)]
    with method.averaged():
        found.append(model.weight.is_contiguous(memory_format=torch.channels_last))
    method.finish()
    return [*found, model.weight.is_contiguous(memory_format=torch.channels_last)]


def addresses(_: int, name: str) -> dict[str, list[int]]:
    """A CUDA graph keeps those of the time when it was captured."""
    standin.init()
    model = nn.Sequential(nn.Linear(8, 7), nn.Linear(7, 8)).cuda()
    found = {}

    def note(when: str) -> None:
        found[when] = [p.data_ptr() for p in model.parameters()]

    note("before")
    method = sgd(name, model)
    note("made")
    for _ in range(2):
        model(torch.ones(2, 8).cuda()).sum().backward()
        method.step()
        with method.averaged():
            note("averaged")
    note("trained")
    method.finish()
    return found


def flattened(rank: int) -> list[float]:
    """With cuDNN, flatten_parameters() moves the weights into a new buffer. Here clones on the CPU
    stand for that, so the numbers are real."""
    standin.init("gloo")
    torch.manual_seed(0)
    found, x = [], torch.randn(5, 3, generator=torch.Generator().manual_seed(rank))
    for moves in (False, True):
        torch.manual_seed(0)
        lstm = nn.LSTM(4, 3)
        method = sgd("local_sgd", lstm, period=2)

        def compute(lstm: nn.Module = lstm, moves: bool = moves) -> None:
            for p in lstm.parameters() if moves else ():
                p.data = p.data.clone()
            lstm.zero_grad()
            (lstm(nn.functional.pad(x, (0, 1)))[0] - x).square().sum().backward()

        for _ in range(6):
            method.step(compute)
        found.append(lstm.weight_ih_l0.flatten().tolist())
        method.finish()
    return found


def overflows_in_lightning(_: int) -> list[Any]:
    """precision="16-mixed" has a scaler only on GPUs. This one is on the CPU, so the numbers are
    real. Returns each rank's weights, or its error."""
    import lightning
    from lightning.pytorch.plugins import MixedPrecision

    class Overflows(lightning.LightningModule):
        def __init__(self) -> None:
            super().__init__()
            self.net = nn.Linear(2, 1)

        def training_step(self, x: torch.Tensor, number: int) -> torch.Tensor:
            factor = 1e9 if (self.global_rank, number) == (1, 2) else 1
            return self.net(x).float().square().mean() * factor

        def configure_optimizers(self) -> torch.optim.Optimizer:
            return torch.optim.SGD(self.parameters(), 0.1)

        def on_train_start(self) -> None:
            self.method = Method("synchronous", self.trainer.strategy.model,
                                 self.trainer.optimizers[0], shared_memory=False)
            self.method.take_over()

        def on_train_end(self) -> None:
            self.method.finish()

    def body(_: int) -> Any:
        os.environ.update(LOCAL_WORLD_SIZE="2", TORCHELASTIC_RUN_ID="test")
        dist.init_process_group("gloo", init_method=f"file://{os.environ['STANDIN']}/store",
                                rank=int(os.environ["RANK"]), world_size=2,
                                timeout=datetime.timedelta(seconds=30))
        plugin = MixedPrecision("16-mixed", "cpu", torch.amp.GradScaler("cpu", init_scale=8.0))
        trainer = lightning.Trainer(accelerator="cpu", devices=2, strategy="ddp", max_epochs=1,
                                    plugins=[plugin], barebones=True)
        model = Overflows()
        try:
            trainer.fit(model, torch.utils.data.DataLoader(torch.randn(40, 2), batch_size=4))
        except (RuntimeError, ValueError) as error:
            return str(error)
        return model.net.weight.flatten().tolist()

    logging.disable(logging.WARNING)
    warnings.simplefilter("ignore")
    return standin.run(2, body).values


class Programs(unittest.TestCase):
    def test_accelerate_and_safetensors_save_all_tensors(self) -> None:
        found, = standin.run(1, saved_names).values
        for where, names in found.items():
            self.assertEqual(names, ["0.bias", "0.weight", "2.bias", "2.weight"], where)

    def test_parameters_and_buffers_stay_aligned(self) -> None:
        for name in METHODS:
            with self.subTest(name):
                self.assertEqual(standin.run(1, misaligned, name).values, [[]])

    def test_channels_last_stays(self) -> None:
        for name in METHODS:
            with self.subTest(name):
                self.assertEqual(standin.run(1, keeps_channels_last, name).values, [[True] * 3])

    def test_a_cuda_graph_finds_the_weights(self) -> None:
        for name, since in (("synchronous", "before"), ("local_sgd", "made"), ("bsp", "made")):
            with self.subTest(name):
                found = standin.run(2, addresses, name).values[0]
                self.assertEqual(found["trained"], found[since])

    def test_a_closure_may_move_the_weights(self) -> None:
        (still, moved), other = standin.run(2, flattened).values
        self.assertEqual([moved, *other], [still] * 3)

    def test_lightning_s_loss_scale_works_or_is_refused(self) -> None:
        (first, second), = standin.run(1, overflows_in_lightning).values
        self.assertEqual(first, second)
        if isinstance(first, str):
            self.assertRegex(first, r"^[^\n]*[sS]cale[^\n]*$")
        else:
            self.assertTrue(torch.tensor(first).isfinite().all())
