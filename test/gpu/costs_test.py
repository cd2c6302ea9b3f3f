"""What a method costs on a GPU: memory by PyTorch's allocator, and waits of the host."""

from __future__ import annotations

import os
import sys
import unittest
from typing import Any

import standin
import torch
from parajoule.torch import Method, library, operations
from torch import nn
from torch.nn.parallel import DistributedDataParallel

WIDTH, LAYERS = 1024, 32


def peaks(_: int, name: str | None, wrapped: bool, dtype: torch.dtype) -> dict[str, float]:
    """In sizes of the model, with fused AdamW, whose state has two. Without a name, of DDP."""
    standin.init()
    net = nn.Sequential(*(nn.Linear(WIDTH, WIDTH, bias=False, device="cuda", dtype=dtype)
                          for _ in range(LAYERS)))
    size = sum(p.nbytes for p in net.parameters())
    x = torch.ones(1, WIDTH, device="cuda", dtype=dtype)
    net(x).sum().backward()
    net.zero_grad()
    workspaces = torch.cuda.memory_allocated() - size  # of cuBLAS
    model = DistributedDataParallel(net, gradient_as_bucket_view=True) if wrapped else net
    optimizer = torch.optim.AdamW(net.parameters(), fused=True)
    method = name and Method(name, model, optimizer)

    def steps() -> None:
        for _ in range(3):
            optimizer.zero_grad()
            model(x).sum().backward()
            (method or optimizer).step()

    def evaluate() -> None:
        with method.averaged(), torch.no_grad():
            model(x)

    def peak(action: Any) -> float:
        torch.cuda.reset_peak_memory_stats()
        action()
        return (torch.cuda.max_memory_allocated() - workspaces) / size

    if not method:
        steps()  # in which DDP builds its buckets anew
        return {"step": peak(steps)}
    return {"step": peak(steps), "averaged()": peak(evaluate), "step after it": peak(steps),
            "saving": max(peak(method.state_dict), peak(method.checkpoint)),
            "finish()": peak(method.finish)}


def temporaries(_: int) -> dict[int, float]:
    """Of each reduction of a vector, in sizes of that vector."""
    vector = torch.ones(1 << 26, device="cuda")
    torch.dot(vector[:2].double(), vector[:2].double())  # cuBLAS takes its workspace
    found = {}
    for operation, reduction in operations._RESULTS.items():
        torch.cuda.reset_peak_memory_stats()
        before = torch.cuda.memory_allocated()
        reduction(vector, vector)
        found[operation] = (torch.cuda.max_memory_allocated() - before) / vector.nbytes
    return found


def compressed(_: int, name: str) -> tuple[float, int]:
    """The temporaries of a step in sizes of the model, which has 4 GiB; and the host's waits."""
    os.environ["STANDIN_SKIP_BYTES"] = "65536"
    standin.init()
    net = nn.ParameterList(torch.empty(2048, 2048, device="cuda") for _ in range(256))
    method = Method("synchronous", net, torch.optim.SGD(net.parameters(), fused=True),
                    compression=name)
    for p in net:
        p.grad = torch.empty_like(p)
    for _ in range(5):
        torch.cuda.reset_peak_memory_stats()
        before, waits = torch.cuda.memory_allocated(), standin.waits()
        method.step()
    return (torch.cuda.max_memory_allocated() - before) / (1 << 32), standin.waits() - waits


class Memory(unittest.TestCase):
    """The table in docs/results.md has the lines that these tests print."""

    def peaks(self, name: str | None, wrapped: bool = False,
              dtype: torch.dtype = torch.float32) -> dict[str, float]:
        found = standin.run(2, peaks, name, wrapped, dtype).values[0]
        print(f"\n{name or 'DDP'}, wrapped {wrapped}, {dtype}:",
              ", ".join(f"{when} {size:.1f}" for when, size in found.items()), file=sys.stderr)
        return found

    def near_ddp(self, found: dict[str, float]) -> None:
        for when in ("step", "step after it"):
            self.assertLessEqual(found[when], 4.3, when)
        self.assertLessEqual(found["saving"], found["step"] + 1)

    def test_ddp_needs_four_models(self) -> None:
        self.assertAlmostEqual(self.peaks(None, wrapped=True)["step"], 4, delta=0.1)

    def test_synchronous_needs_about_as_much(self) -> None:
        self.near_ddp(self.peaks("synchronous"))

    def test_also_in_a_ddp_wrapper(self) -> None:
        self.near_ddp(self.peaks("synchronous", wrapped=True))

    def test_also_in_bfloat16(self) -> None:
        self.near_ddp(self.peaks("synchronous", dtype=torch.bfloat16))

    def test_other_methods_save_with_one_model_more(self) -> None:
        for name in ("local_sgd", "dpsgd"):
            with self.subTest(name):
                found = self.peaks(name)
                self.assertLessEqual(found["saving"], found["step after it"] + 1)

    def test_a_mean_of_bfloat16_weights_needs_no_float32_copy(self) -> None:
        short, usual = self.peaks("local_sgd", dtype=torch.bfloat16), self.peaks("local_sgd")
        self.assertLess(short["averaged()"], usual["averaged()"] + 0.5)

    def test_compressions_of_a_large_model_take_under_half_its_size_and_wait_once(self) -> None:
        for name in ("topk", "one_bit", "powersgd", "four_bits"):
            with self.subTest(name):
                size, waits = standin.run(2, compressed, name).values[0]
                print(f"\n{name}: temporaries {size:.2f}", file=sys.stderr)
                self.assertLess(size, 0.5)
                self.assertLessEqual(waits, int(name != "four_bits"))

    def test_reductions_make_no_vector(self) -> None:
        found, = standin.run(1, temporaries).values
        self.assertIn(library.FINITE, found)
        self.assertLess(max(found.values()), 0.1, found)


def steady(_: int, name: str, extra: str, layers: int = 20) -> dict[str, float]:
    """Counts for each of the steps 4 to 15, between two comparisons of the ranks."""
    standin.init()
    net = nn.Sequential(*(nn.Linear(4, 4) for _ in range(layers))).cuda()
    optimizer = torch.optim.AdamW(net.parameters(), fused=True)
    if extra == "rate on the GPU":  # the constructor would check it by a kernel
        optimizer.param_groups[0]["lr"] = torch.tensor(0.1).cuda()
    x = torch.ones(1, 4).cuda()
    scaler = torch.amp.GradScaler(enabled=extra == "scaler")
    options: dict[str, Any] = {"scaler": scaler} if scaler.is_enabled() else {}
    if scaler.is_enabled():
        scaler.scale(x)
        scaler._scale.copy_(torch.tensor(8.0))  # a kernel was to fill it
    if extra == "steps_per_epoch":
        options = {"steps_per_epoch": 99, "epochs": 9}
    model = DistributedDataParallel(net) if extra == "DDP" else net
    method = Method(name, model, optimizer, **options)
    if extra == "clip":
        method.clip(1.0)

    def compute() -> torch.Tensor:
        optimizer.zero_grad()
        loss = model(x).sum()
        scaler.scale(loss).backward()
        return loss

    counts = []
    for steps in (3, 12):
        for _ in range(steps):
            method.step(compute) if extra == "closure" else method.step(loss=compute())
            if extra == "reads the loss":
                compute().item()
        counts.append((standin.waits(), standin.count("copied_bytes")))
    method.finish()
    size = sum(p.nbytes for p in net.parameters())
    return {"waits": (counts[1][0] - counts[0][0]) / 12,
            "copies": (counts[1][1] - counts[0][1]) / 12 / size}


class Waits(unittest.TestCase):
    def waits(self, *arguments: Any) -> float:
        return max(each["waits"] for each in standin.run(2, steady, *arguments).values)

    def test_a_wait_is_noticed(self) -> None:
        self.assertGreaterEqual(self.waits("synchronous", "reads the loss"), 1)

    def test_synchronous_never_waits(self) -> None:
        for extra in ("", "closure", "DDP", "clip", "scaler", "steps_per_epoch", "rate on the GPU"):
            with self.subTest(extra):
                self.assertEqual(self.waits("synchronous", extra), 0)

    def test_local_methods_never_wait(self) -> None:
        for name, extra in (("local_sgd", ""), ("local_sgd", "scaler"), ("cocod_sgd", "closure"),
                            ("local_sgd", "rate on the GPU"), ("daso", "steps_per_epoch")):
            with self.subTest(name=name, extra=extra):
                self.assertEqual(self.waits(name, extra), 0)

    def test_servers_and_services_copy_all_parameters_at_once(self) -> None:
        checksums = 2 * 2 / 20  # Twice a step, a layer of 20 numbers gives one for each parameter.
        for name, copies in (("bsp", 2), ("adpsgd", 5)):
            with self.subTest(name):
                few, many = (standin.run(2, steady, name, "", layers).values[1]
                             for layers in (2, 20))
                self.assertLessEqual(many["copies"], copies + checksums)
                self.assertEqual(many["waits"], few["waits"])
