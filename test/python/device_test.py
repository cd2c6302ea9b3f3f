"""Methods on GPUs, without one: on a device whose memory the host cannot touch, and on none at all.

    device_test.py PARAJOULE DEVICE      the program, and the library of test_device.cpp
"""

from __future__ import annotations

import collections
import sys
import types
import unittest
from typing import Any
from unittest import mock

import answering
import parajoule.torch.model
import parajoule.torch.ranks
import parajoule.torch.training
import ranks
import torch
from compression_test import COMPRESSIONS, applied, drawn
from parajoule.torch import Method, fingerprints, library
from parajoule.torch.kernels import parts, run_kernel
from parajoule.torch.library import usual_setup
from slow_group import SlowGroup
from torch.overrides import TorchFunctionMode
from traces import CASES, RANKS, TOLERANCE, Case, Weights, traced, trained

PROGRAM, DEVICE = sys.argv[-2:]
del sys.argv[-2:]
NAME = "privateuseone"
torch.ops.load_library(DEVICE)
if torch.__version__ >= "2":  # PyTorch 2 needs a name and a module for each kind of device.
    torch.utils.rename_privateuse1_backend(NAME)
    torch._register_device_module(NAME, types.SimpleNamespace(
        is_available=lambda: True, is_initialized=lambda: True, device_count=lambda: 1,
        current_device=lambda: 0, _is_in_bad_fork=lambda: False, manual_seed_all=lambda _: None))


def on_the_device(rank: int, case: Case, closure: bool) -> Weights:
    with mock.patch.object(parajoule.torch.ranks, "dist", SlowGroup()):
        return trained(rank, case, closure, NAME)[0]


# Repeated blocks, vectors, short last blocks, a parameter without elements, and factors that differ
# too much in length to be padded alike.
SHAPES = [*[(9, 16), (9,)] * 3, (700, 5), (0, 3), (1,), (9, 16), (6, 3, 2, 2), *[(5, 6)] * 5, (513,)]


def exchanged(rank: int, device: str, shapes: list[Any], steps: int, **options: Any) -> torch.Tensor:
    """The weights after SGD on random gradients, of which the first are zero."""
    model = torch.nn.ParameterList(torch.nn.Parameter(torch.zeros(shape).double().to(device))
                                   for shape in shapes)
    method = Method("synchronous", model, torch.optim.SGD(model.parameters(), 1), **options)
    random = torch.Generator().manual_seed(rank)
    for step in range(steps):
        for p in model:
            p.grad = (step * torch.randn(p.shape, generator=random, dtype=p.dtype)).to(device)
        method.step()
    method.finish()
    return torch.cat([p.detach().cpu().flatten() for p in model])


def compressed_there_and_here(rank: int) -> None:
    for options in (*({"compression": name} for name in COMPRESSIONS),
                    {"compression": "topk", "density": 0.2, "momentum": 0.5}):
        with mock.patch.object(parajoule.torch.ranks, "dist", SlowGroup()), \
                mock.patch.object(parts, "_LEAST_BYTES", 30_000):  # so there are several pieces
            there = exchanged(rank, NAME, SHAPES, 3, **options)
        torch.testing.assert_close(there, exchanged(rank, "cpu", SHAPES, 3, **options), rtol=0,
                                   atol=1e-2 if options["compression"] == "half" else TOLERANCE)


def four_bits_there_and_here(rank: int) -> None:
    """With ties, a chunk of zeros and one that is not finite."""
    gradient = drawn(rank)
    gradient[:4], gradient[10], gradient[20, 0] = 0, -0.75, float("inf") if rank else 1
    for dtype in (torch.float64, torch.float32, torch.bfloat16):
        with mock.patch.object(parajoule.torch.ranks, "dist", SlowGroup()):
            there = applied("four_bits", [gradient.to(dtype).to(NAME)])[0].cpu()
        here, = applied("four_bits", [gradient.to(dtype)])
        assert int(here.isnan().sum()) == 256
        torch.testing.assert_close(there, here, rtol=0, atol=0, equal_nan=True)


class Operators(TorchFunctionMode):
    def __init__(self) -> None:
        super().__init__()
        self.calls: collections.Counter[str] = collections.Counter()

    def __torch_function__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        self.calls[func.__name__] += 1
        return func(*args, **(kwargs or {}))


def operators_of_kernels(rank: int, layers: int) -> dict[str, dict[str, int]]:
    found = {}
    for name in COMPRESSIONS:
        operators = Operators()

        def watched(*arguments: Any, mode: Operators = operators) -> None:
            with mode:
                run_kernel(*arguments)

        with mock.patch.object(parajoule.torch.training, "run_kernel", watched):
            exchanged(rank, NAME, [(8, 31), (8,)] * layers, 1, compression=name)
        found[name] = dict(operators.calls)
    return found


def all_learnt(rank: int) -> list[list[float]]:
    with mock.patch.object(parajoule.torch.ranks, "dist", SlowGroup()):
        return [answering.learnt(rank, name, options, NAME) for name, options in answering.CASES
                if name in ("adpsgd", "asp", "easgd")]


def waits_for_the_device(rank: int, case: Case) -> str:
    """What reads a value on the host in a step. Tensors on `meta` have none to read."""
    with mock.patch.object(parajoule.torch.ranks, "dist", SlowGroup()), \
            mock.patch.object(parajoule.torch.model, "WITHOUT_VALUES", ()), \
            mock.patch.object(fingerprints, "read", lambda started: [0] * len(started)):
        try:
            trained(rank, case, True, "meta")
        except (RuntimeError, NotImplementedError) as error:
            return str(error)
    return ""


def all_there(state: Any) -> Any:
    """On the device, as torch.load puts it with map_location."""
    if isinstance(state, dict):
        return {name: all_there(value) for name, value in state.items()}
    if isinstance(state, list):
        return [all_there(value) for value in state]
    return state.to(NAME) if isinstance(state, torch.Tensor) else state


def saved_and_loaded(rank: int, name: str, options: dict[str, Any]) -> float:
    """How far apart a run and one that was stopped in the middle are."""
    ends = []
    with mock.patch.object(parajoule.torch.ranks, "dist", SlowGroup()):
        for stop in (None, 5):
            torch.manual_seed(1)
            model = torch.nn.Sequential(torch.nn.Linear(4, 3), torch.nn.Linear(3, 2)).to(NAME)
            optimizer = torch.optim.SGD(model.parameters(), 0.1)
            method = Method(name, model, optimizer, **options)
            for step in range(9):
                if step == stop:
                    state = method.state_dict()
                    method.finish()
                    method = Method(name, model, optimizer, **options)
                    method.load_state_dict(all_there(state))
                x = torch.randn(5, 4, generator=torch.Generator().manual_seed(10 * step + rank))
                optimizer.zero_grad()
                (model(x.to(NAME)) ** 2).mean().backward()
                method.step()
            method.finish()
            ends.append(torch.cat([p.detach().cpu().flatten() for p in model.parameters()]))
    return float((ends[0] - ends[1]).abs().max())


def stored_alone(rank: int) -> tuple[int, int]:
    """Elements that are stored with one bias, after the end; and its own."""
    model = torch.nn.Linear(50, 2).to(NAME)
    method = Method("synchronous", model, torch.optim.SGD(model.parameters(), 0.1))
    method.finish()
    return model.bias.storage().size(), model.bias.numel()


class Device(unittest.TestCase):
    def test_the_host_cannot_touch_its_memory(self) -> None:
        """Or these tests would find nothing."""
        outcome, = ranks.run(1, lambda _: torch.zeros(3, device=NAME).data_ptr() and
                             __import__("ctypes").string_at(
                                 torch.zeros(3, device=NAME).data_ptr(), 1))
        self.assertEqual(outcome, ranks.DIED)

    def test_steps_are_those_of_the_trace(self) -> None:
        for number, case in enumerate(CASES):
            with self.subTest(case=case):
                found = ranks.values(RANKS, on_the_device, case, number % 2 == 0)
                for (step, rank), wanted in traced(PROGRAM, case).items():
                    apart = max(abs(a - b) for a, b in zip(found[rank][step], wanted, strict=True))
                    self.assertLess(apart, TOLERANCE, f"step {step}, rank {rank}")

    def test_a_server_takes_the_steps_of_the_trace(self) -> None:
        found = ranks.values(RANKS, on_the_device, Case("bsp"), True)
        for (step, rank), wanted in traced(PROGRAM, Case("synchronous")).items():
            apart = max(abs(a - b) for a, b in zip(found[rank][step], wanted, strict=True))
            self.assertLess(apart, TOLERANCE, f"step {step}, rank {rank}")

    def test_ranks_that_answer_each_other_learn(self) -> None:
        for weights in ranks.values(4, all_learnt)[1]:
            for weight, wanted in zip(weights, (1, 2, 3, 4), strict=True):
                self.assertAlmostEqual(weight, wanted, delta=0.25)

    def test_few_methods_wait_for_the_device(self) -> None:
        waiting = set()
        for case in CASES:
            told = ranks.values(2, waits_for_the_device, case._replace(ranks_per_node=None))
            # Error feedback looks for an overflow.
            if case.options.get("compression") in ("topk", "one_bit", "powersgd"):
                self.assertTrue(all(told), case)
            elif any(told):
                waiting.add((case.method, "merge_by" in case.options))
        self.assertEqual(waiting, {("coarse_sparse", False), ("synchronous", True)} | {
            (case.method, False)  # which look whether the weights of others are finite
            for case in CASES if library.traits(usual_setup(case.method)).fences})

    def test_compresses_as_the_host_does(self) -> None:
        ranks.values(2, compressed_there_and_here)
        ranks.values(2, four_bits_there_and_here)

    def test_more_parameters_take_no_more_operators(self) -> None:
        (few,), (many,) = (ranks.values(1, operators_of_kernels, layers) for layers in (2, 6))
        self.assertTrue(all(few.values()), few)
        self.assertEqual(few, many)

    def test_goes_on_from_what_was_saved(self) -> None:
        for name, options in (("cocod_sgd", {"period": 4}), ("pipe_sgd", {"width": 3}),
                              ("bsp", {})):
            with self.subTest(name):
                self.assertEqual(ranks.values(2, saved_and_loaded, name, options), [0.0, 0.0])

    def test_parameters_have_memory_of_their_own_at_the_end(self) -> None:
        self.assertEqual(ranks.values(1, stored_alone), [(2, 2)])


if __name__ == "__main__":
    unittest.main()
