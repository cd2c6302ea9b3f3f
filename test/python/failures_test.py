"""What goes wrong ends with one clear line on the right rank, and nothing hangs."""

from __future__ import annotations

import gc
import os
import signal
import unittest
import weakref
from collections.abc import Callable
from typing import Any
from unittest import mock

import parajoule.torch.ranks
import ranks
import torch
from parajoule.torch import Method


def model_and_optimizer() -> tuple[torch.nn.Module, torch.optim.Optimizer]:
    torch.manual_seed(1)
    model = torch.nn.Sequential(torch.nn.Linear(4, 3), torch.nn.BatchNorm1d(3),
                                torch.nn.Linear(3, 2))
    return model, torch.optim.SGD(model.parameters(), 0.1, momentum=0.9)


def step(model: torch.nn.Module, method: Method, **options: Any) -> None:
    model.zero_grad()
    model(torch.randn(5, 4, dtype=next(model.parameters()).dtype)).square().sum().backward()
    method.step(**options)


# The model and its optimizer.

def refused(rank: int, change: Callable[[torch.nn.Module], Any], only: int | None) -> None:
    model, optimizer = model_and_optimizer()
    if only in (None, rank):
        found = change(model)
        model = found if isinstance(found, torch.nn.Module) else model
        optimizer = found if isinstance(found, torch.optim.Optimizer) else optimizer
    Method("synchronous", model, optimizer)


class FullyShardedDataParallel(torch.nn.Module):
    """Stands for the one of PyTorch, which needs a GPU to be made."""

    def __init__(self, module: torch.nn.Module) -> None:
        super().__init__()
        self.module = module


MODELS: list[tuple[str, Callable[[torch.nn.Module], Any]]] = [
    ("is on the device meta", lambda model: model.to("meta")),
    ("is sharded", FullyShardedDataParallel),
    ("is a DataParallel", torch.nn.DataParallel),
    ("no parameter of the optimizer requires a gradient", lambda model: model.requires_grad_(False)),
    ("parameters that are not the model's",
     lambda model: torch.optim.SGD([*model.parameters(), torch.zeros(1, requires_grad=True)], 0.1)),
    ("several times a step", lambda model: torch.optim.LBFGS(model.parameters())),
    ("pass one batch through", lambda model: torch.nn.Sequential(model, torch.nn.LazyLinear(3))),
    ("complex", lambda model: model.to(torch.complex64))]


def refused_method(rank: int, name: str, options: dict[str, Any]) -> None:
    Method(name, *model_and_optimizer(), **options)


def refused_on_one(rank: int, options: dict[str, Any]) -> None:
    Method("synchronous", *model_and_optimizer(), **({} if rank else options))


METHODS: list[tuple[str, str, dict[str, Any]]] = [
    ("rank 1 would train nothing", "lsgd", {}),
    ("another share of the samples", "biased_local_sgd", {"slow_ranks": [1]}),
    ("codec", "pipe_sgd", {"codec": "scale8"}),
    ("steps_per_epoch", "daso", {}),
    ("cooldown_epochs = 4: the method must know the epochs", "daso",
     {"warmup_epochs": 0, "steps_per_epoch": 3}),
    ("momentum", "hierarchical_parallel_sgd", {}),
    ("periode", "local_sgd", {"periode": 3}),
    ("local_sgd", "local_sdg", {}),
    ("steps_per_epoch is not known", "synchronous", {"epochs": 3})]


ARGUMENTS: list[tuple[str, dict[str, Any]]] = [
    ("epochs is 3, but steps_per_epoch is not known", {"epochs": 3}),
    ("steps_per_epoch is 0; it must be a whole number from 1 on", {"steps_per_epoch": 0}),
    ("steps_per_epoch is 2.5; it must be a whole number", {"steps_per_epoch": 2.5}),
    ("passes is '2'; it must be a whole number", {"passes": "2"}),
    ("ranks_per_node is 0; it must be a whole number", {"ranks_per_node": 0}),
    ("sampler is a SequentialSampler, not a parajoule.torch.Sampler",
     {"sampler": torch.utils.data.SequentialSampler(range(3))}),
    ("scaler is a float, not a torch.amp.GradScaler", {"scaler": 2.0})]


def other_options(rank: int) -> None:
    Method("local_sgd", *model_and_optimizer(), period=2 + rank)


def another(rank: int, argument: str, values: tuple[Any, Any]) -> None:
    Method("local_sgd", *model_and_optimizer(), **{argument: values[rank]})


class Refusals(unittest.TestCase):
    def on_all(self, told: str, outcomes: list[ranks.Outcome]) -> None:
        for outcome in outcomes:
            self.assertIn(told, outcome.error)
            self.assertNotIn("\n", outcome.error)

    def test_models_are_refused_on_all_ranks(self) -> None:
        for told, change in MODELS:
            with self.subTest(told):
                self.on_all(told, ranks.run(2, refused, change, None))
        self.on_all("rank 1: ", ranks.run(2, refused, MODELS[0][1], 1))

    def test_methods_are_refused_on_all_ranks(self) -> None:
        for told, name, options in METHODS:
            with self.subTest(told):
                self.on_all(told, ranks.run(2, refused_method, name, options))
        self.on_all("rank 1 has another set of options", ranks.run(2, other_options))

    def test_what_one_rank_refuses_all_are_told(self) -> None:
        for told, options in ARGUMENTS:
            with self.subTest(told):
                self.on_all(f"rank 0: {told}", ranks.run(2, refused_on_one, options))

    def test_ranks_that_would_miss_each_other_are_refused(self) -> None:
        for argument, values in (("steps_per_epoch", (100, 99)), ("shared_memory", (True, False))):
            with self.subTest(argument):
                self.on_all(f"rank 1 has another {argument} than rank 0",
                            ranks.run(2, another, argument, values))


# Changes of the model in the middle.

def changed(rank: int, change: Callable[[torch.nn.Module], Any]) -> bool:
    """Whether it trains on, and the ranks stay equal."""
    model, optimizer = model_and_optimizer()
    model[0].bias.requires_grad_(False)
    method = Method("synchronous", model, optimizer)
    step(model, method)
    change(model)
    before = model[2].weight.detach().clone()
    step(model, method)
    told = method._ranks.told([p.tolist() for p in model.parameters()])
    return told[0] == told[1] and not torch.equal(before, model[2].weight)


def put_elsewhere(model: torch.nn.Module) -> None:
    for tensor in [*model.parameters(), *model.buffers()]:
        tensor.data = tensor.data.clone()


def frozen_later(rank: int) -> bool:
    """A parameter that is frozen after some steps stays, whatever momentum it has."""
    model, optimizer = model_and_optimizer()
    method = Method("synchronous", model, optimizer)
    step(model, method)
    model[0].weight.requires_grad_(False)
    optimizer.zero_grad(set_to_none=True)
    before = model[0].weight.clone()
    step(model, method)
    return torch.equal(before, model[0].weight)


def frozen_before(rank: int) -> list[Any]:
    """Of models that begin with different weights."""
    torch.manual_seed(rank)
    model = torch.nn.Sequential(torch.nn.Linear(4, 3), torch.nn.Linear(3, 2))
    model[0].requires_grad_(False)
    Method("synchronous", model, torch.optim.SGD(model[1].parameters(), 0.1))
    return [p.tolist() for p in model.parameters()]


def with_constants(rank: int) -> list[float]:
    """Constants in another type than the weights, as models in bfloat16 have them."""
    model, optimizer = model_and_optimizer()
    model.register_buffer("thirds", torch.tensor([1 / 3], dtype=torch.float64), persistent=False)
    method = Method("local_sgd", model, optimizer)
    step(model, method)
    method.finish()
    return model.thirds.tolist()


def holds_a_batch(rank: int) -> bool:
    """Whether a step keeps what its closure has used."""
    model, optimizer = model_and_optimizer()
    method = Method("synchronous", model, optimizer)
    x = torch.randn(5, 4)
    known = weakref.ref(x)

    def compute(x: torch.Tensor = x) -> torch.Tensor:
        loss = model(x).square().sum()
        loss.backward()
        return loss
    method.step(compute)
    del x, compute
    return known() is not None


def forked(rank: int) -> None:
    """A process that loads data has a copy of the method, and ends with it."""
    model, optimizer = model_and_optimizer()
    methods = [Method("synchronous", model, optimizer)]
    step(model, methods[0])
    child = os.fork()
    if child == 0:
        methods.clear()
        del model, optimizer
        gc.collect()
        os._exit(0)
    os.waitpid(child, 0)
    for _ in range(3):
        step(model, methods[0])
    methods[0].finish()


class Tied(torch.nn.Module):
    """One weight in two layers, and a layer that the loss does not depend on."""

    def __init__(self) -> None:
        super().__init__()
        self.first, self.second = torch.nn.Linear(4, 4), torch.nn.Linear(4, 4)
        self.second.weight = self.first.weight
        self.unused = torch.nn.Linear(4, 4)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        return self.second(torch.tanh(self.first(x)))


def tied(rank: int, closure: bool) -> list[Any]:
    torch.manual_seed(1)
    model = Tied()
    method = Method("synchronous", model, torch.optim.SGD(model.parameters(), 0.1))
    for number in range(3):
        x = torch.randn(5, 4, generator=torch.Generator().manual_seed(number))

        def compute(x: torch.Tensor = x) -> None:
            model.zero_grad()
            model(x).square().mean().backward()
        if not closure:
            compute()
        method.step(compute if closure else None)
    return [p.tolist() for p in model.parameters()]


def tied_alone(_: int) -> list[Any]:
    torch.manual_seed(1)
    model = Tied()
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    for number in range(3):
        optimizer.zero_grad()
        x = torch.randn(5, 4, generator=torch.Generator().manual_seed(number))
        model(x).square().mean().backward()
        optimizer.step()
    return [p.tolist() for p in model.parameters()]


class Models(unittest.TestCase):
    def test_tensors_put_elsewhere_are_taken_back(self) -> None:
        self.assertEqual(ranks.values(2, changed, put_elsewhere), [True, True])

    def test_other_types_and_unfrozen_parameters_are_told(self) -> None:
        for told, change in (("0.weight was torch.float32", lambda model: model.double()),
                             ("0.bias was frozen", lambda model: model.requires_grad_(True))):
            for outcome in ranks.run(2, changed, change):
                self.assertIn(told, outcome.error)

    def test_a_parameter_frozen_later_stays(self) -> None:
        self.assertEqual(ranks.values(2, frozen_later), [True, True])

    def test_frozen_parameters_are_those_of_rank_0(self) -> None:
        first, second = ranks.values(2, frozen_before)
        self.assertEqual(first, second)

    def test_constants_may_have_another_type(self) -> None:
        self.assertEqual(ranks.values(3, with_constants), [[1 / 3]] * 3)

    def test_no_batch_is_kept(self) -> None:
        self.assertEqual(ranks.values(2, holds_a_batch), [False, False])

    def test_a_forked_process_does_not_speak_for_its_rank(self) -> None:
        ranks.values(2, forked)

    def test_shared_and_unused_parameters(self) -> None:
        wanted = ranks.values(1, tied_alone)[0]
        for closure in (False, True):
            self.assertEqual(ranks.values(2, tied, closure), [wanted, wanted])


# Ranks that go, or do not come.

def trains(rank: int, what: str, shared: bool) -> None:
    """Rank 1 does `what` after three steps."""
    model, optimizer = model_and_optimizer()
    method = Method("synchronous", model, optimizer, shared_memory=shared)
    for number in range(6):
        if rank == 1 and number == 3:
            if what == "throws":
                raise ValueError("no more data")
            if what == "dies":
                os.kill(os.getpid(), signal.SIGKILL)
            if what == "finishes":
                method.finish()
            if what == "evaluates":
                with method.averaged():
                    pass
        step(model, method)
    method.finish()


def interrupted(rank: int, shared: bool, waits: tuple[int, int], pipe: tuple[int, int]) -> str:
    """Rank 1 interrupts rank 0, which waits for it in the second step, and does not come."""
    signal.signal(signal.SIGINT, signal.default_int_handler)  # ignored in a shell's background
    model, optimizer = model_and_optimizer()
    method = Method("synchronous", model, optimizer, shared_memory=shared)
    try:
        processes = method._ranks.told(os.getpid())
        step(model, method)
        if rank == 1:
            os.read(waits[0], 1)
            os.kill(processes[0], signal.SIGINT)
            return os.read(pipe[0], 20).decode()
        method._ranks.overdue = lambda: os.write(waits[1], b"w")  # after a second of waiting
        step(model, method)
    except KeyboardInterrupt:
        os.write(pipe[1], b"interrupted")
    return ""


class Late:
    """A sum that has come, or failed, just after it was waited for in vain."""

    def __init__(self, failure: str) -> None:
        self._failure = failure

    def wait(self, most: Any = None) -> None:
        if most is not None or self._failure:
            raise RuntimeError(self._failure or "Operation timed out!")

    def is_completed(self) -> bool:
        return True


def no_loss(rank: int) -> None:
    model, optimizer = model_and_optimizer()
    Method("synchronous", model, optimizer).step()


def samples_on_one(rank: int) -> None:
    model, optimizer = model_and_optimizer()
    step(model, Method("synchronous", model, optimizer), **({"samples": 5} if rank else {}))


def after_the_end(rank: int) -> None:
    model, optimizer = model_and_optimizer()
    method = Method("synchronous", model, optimizer)
    method.finish()
    step(model, method)


class Failures(unittest.TestCase):
    def test_a_rank_that_goes_ends_the_others(self) -> None:
        for what, shared, its, told in (
                ("throws", False, "no more data", "waiting for the other ranks failed"),
                ("throws", True, "no more data", "rank 1 has ended, but rank 0 waits for it"),
                ("dies", False, "died", "waiting for the other ranks failed"),
                ("dies", True, "died", "rank 1 died: its process has ended")):
            with self.subTest(what=what, shared=shared):
                first, second = ranks.run(2, trains, what, shared)
                self.assertIn(its, second.error)
                self.assertIn(told, first.error)

    def test_a_meeting_of_some_ranks_is_found_out(self) -> None:
        for what, call in (("finishes", "finish()"), ("evaluates", "averaged()")):
            for shared in (False, True):
                with self.subTest(what=what, shared=shared):
                    first, second = ranks.run(2, trains, what, shared)
                    self.assertIn(f"rank 1 waits in method.{call} after 3 steps", first.error)
                    self.assertIn("waiting for the other ranks failed", second.error)

    def test_a_waiting_rank_can_be_interrupted(self) -> None:
        for shared in (False, True):
            with self.subTest(shared=shared):
                self.assertEqual(ranks.values(2, interrupted, shared, os.pipe(), os.pipe()),
                                 ["", "interrupted"])

    def test_a_sum_may_come_just_after_the_second(self) -> None:
        two = parajoule.torch.ranks.Ranks()
        two.count = 2
        with mock.patch.object(parajoule.torch.ranks, "dist") as dist:
            dist.all_reduce.return_value = Late("")
            two.sum(torch.ones(1))
            dist.all_reduce.return_value = Late("Connection closed by peer")
            with self.assertRaisesRegex(RuntimeError, "Connection closed by peer"):
                two.sum(torch.ones(1))

    def test_wrong_calls_are_told(self) -> None:
        for told, body in (("call loss.backward()", no_loss), ("all do or none", samples_on_one),
                           ("has finished", after_the_end)):
            for outcome in ranks.run(2, body):
                self.assertIn(told, outcome.error)


if __name__ == "__main__":
    unittest.main()
