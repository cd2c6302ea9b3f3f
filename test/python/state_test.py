"""A run that is saved, stopped and gone on with equals one that was not, bit for bit."""

from __future__ import annotations

import io
import pathlib
import tempfile
import unittest
from typing import Any

import ranks
import torch
from parajoule.torch import Method, Sampler
from parajoule.torch.copies import copied

STEPS = 10
METHODS: list[tuple[str, dict[str, Any], float]] = [
    ("synchronous", {}, 0.9), ("local_sgd", {"period": 4}, 0.9), ("pipe_sgd", {"width": 3}, 0.9),
    ("hierarchical_parallel_sgd", {"period": 3}, 0), ("delayed_averaging", {}, 0.9),
    ("coarse_sparse", {"chunk": 5, "sparsity": 0.5}, 0.9), ("post_local_sgd", {"period": 3}, 0.9),
    ("cocod_sgd", {"period": 3}, 0.9), ("overlap_local_sgd", {"period": 3}, 0.9),
    ("oldsgd", {"period": 3}, 0.9), ("biased_local_sgd", {"fast_steps": 3}, 0.9),
    ("daso", {"warmup_epochs": 1, "cooldown_epochs": 0, "global_skip": 2, "ranks_per_node": 1,
              "steps_per_epoch": 3, "epochs": 4}, 0.9)]


class Run:
    """One process's part of a training."""

    def __init__(self, name: str, options: dict[str, Any], momentum: float) -> None:
        torch.manual_seed(1)
        self.model = torch.nn.Sequential(torch.nn.Linear(6, 5), torch.nn.BatchNorm1d(5),
                                         torch.nn.Linear(5, 2))
        self.optimizer = torch.optim.SGD(self.model.parameters(), 0.1, momentum=momentum)
        self.method = Method(name, self.model, self.optimizer, **options)

    def train(self, rank: int, first: int, last: int) -> None:
        for step in range(first, last):
            self.optimizer.param_groups[0]["lr"] = 0.1 if step < 3 else 0.05
            chance = torch.Generator().manual_seed(100 * rank + step)
            self.optimizer.zero_grad()
            loss = self.model(torch.randn(8, 6, generator=chance)).square().mean()
            loss.backward()
            self.method.step(loss=loss)

    def end(self) -> list[Any]:
        """Of the model: what would be evaluated, and what training ends with."""
        with self.method.averaged():
            evaluated = [tensor.tolist() for tensor in self.model.state_dict().values()]
        self.method.finish()
        return [evaluated, [tensor.tolist() for tensor in self.model.state_dict().values()]]


def resumed(rank: int) -> list[str]:
    """The methods that do not go on as they should, and where."""
    wrong = []
    for name, options, momentum in METHODS:
        whole = Run(name, options, momentum)
        whole.train(rank, 0, STEPS)
        wanted = whole.end()
        for stop in (1, 4, 8):
            run = Run(name, options, momentum)
            run.train(rank, 0, stop)
            file = io.BytesIO()
            torch.save(run.method.state_dict(), file)
            file.seek(0)
            run = Run(name, options, momentum)
            run.method.load_state_dict(torch.load(file))
            run.train(rank, stop, STEPS)
            if run.end() != wanted:
                wrong.append(f"{name} after {stop} steps")
    return wrong


def ended(rank: int) -> list[list[Any]]:
    """What each method evaluates and ends with."""
    found = []
    for name, options, momentum in METHODS:
        run = Run(name, options, momentum)
        run.train(rank, 0, 5)
        found.append(run.end())
    return found


def refused_while_evaluating(rank: int) -> tuple[list[str], bool]:
    """What is said, and whether the rank still has its own weights then."""
    run = Run("local_sgd", {"period": 9}, 0.9)
    run.train(rank, 0, 3)
    before, told = [tensor.clone() for tensor in run.model.state_dict().values()], []
    with run.method.averaged():
        for call in (run.method.state_dict, run.method.step, run.method.finish):
            try:
                call()
            except RuntimeError as error:
                told.append(str(error))
    return told, all(map(torch.equal, before, run.model.state_dict().values()))


def loaded_elsewhere(rank: int, folder: str) -> None:
    """All ranks load what rank 0 has saved."""
    run = Run("local_sgd", {}, 0.9)
    file = pathlib.Path(folder, "state.pt")
    state = run.method.state_dict()
    if rank == 0:
        torch.save(state, file)
    with run.method.averaged():  # rank 0 has saved it
        pass
    run.method.load_state_dict(torch.load(file))


def loaded_without_its_sampler(rank: int) -> None:
    state = Run("local_sgd", {"sampler": Sampler(range(9), 2)}, 0.9).method.state_dict()
    Run("local_sgd", {}, 0.9).method.load_state_dict(state)


def size_of_one(rank: int) -> tuple[int, int]:
    """Bytes of a parameter that is saved alone, and of all."""
    run, sizes = Run("synchronous", {}, 0), []
    for saved in (run.model[0].bias, run.model.state_dict()):
        file = io.BytesIO()
        torch.save(saved, file)
        sizes.append(file.tell())
    run.method.finish()
    return sizes[0], sizes[1]


def outlives(rank: int) -> float:
    """The weights stay when the method is gone."""
    run = Run("synchronous", {}, 0)
    run.method.finish()
    model, before = run.model, run.model[0].weight.clone()
    del run
    junk = [torch.full((30,), float("nan")) for _ in range(1000)]
    return float((model[0].weight - before).abs().max()) + 0 * len(junk)


class State(unittest.TestCase):
    def test_goes_on_bit_for_bit(self) -> None:
        self.assertEqual(ranks.values(2, resumed), [[], []])

    def test_all_ranks_evaluate_and_end_with_the_same(self) -> None:
        for (name, *_), first, second in zip(METHODS, *ranks.values(2, ended), strict=True):
            with self.subTest(name):
                self.assertEqual(first, second)

    def test_what_is_refused_while_evaluating_changes_nothing(self) -> None:
        for told, unchanged in ranks.values(2, refused_while_evaluating):
            self.assertEqual(len(told), 3)
            self.assertEqual(set(told), {
                "the model has the weights to evaluate; leave averaged() to train"})
            self.assertTrue(unchanged)

    def test_the_state_of_another_rank_is_refused(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            for outcome in ranks.run(2, loaded_elsewhere, folder):
                self.assertIn("rank 1: the state of rank 0 on rank 1", outcome.error)

    def test_the_state_of_more_than_there_is_is_refused(self) -> None:
        for outcome in ranks.run(2, loaded_without_its_sampler):
            self.assertIn("the state has a sampler, but the Method has none", outcome.error)

    def test_a_parameter_is_saved_without_the_others(self) -> None:
        one, everything = ranks.values(1, size_of_one)[0]
        self.assertLess(one, everything / 2)

    def test_a_copy_shares_nothing_and_is_contiguous_on_the_host(self) -> None:
        for to_host in (False, True):
            tensor = torch.ones(2, 3).t()
            state: dict[str, Any] = {"moments": [(tensor, {1})]}
            made = copied(state, to_host)["moments"][0]
            tensor.zero_()
            state["moments"][0][1].clear()
            self.assertEqual((type(made), made[0].sum().item(), made[1]), (tuple, 6, {1}))
            self.assertEqual(made[0].is_contiguous(), to_host)

    def test_weights_stay_when_the_method_is_gone(self) -> None:
        self.assertEqual(ranks.values(1, outlives), [0.0])


if __name__ == "__main__":
    unittest.main()
