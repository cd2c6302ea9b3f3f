"""Methods with a parameter server, which is a thread of the program.

    servers_test.py PARAJOULE
"""

from __future__ import annotations

import io
import os
import sys
import threading
import unittest
import warnings
from typing import Any

import ranks
import torch
from answering import on_two_machines
from backports import strict_zip
from parajoule.torch import Method
from traces import RANKS, TOLERANCE, Case, Weights, traced, trained

PROGRAM = sys.argv.pop()
SYNCHRONOUS = [Case("bsp"), Case("bsp", {"servers": 3}), Case("backup_workers", {"backups": 0})]


def all_trained(rank: int, machines: int) -> list[Weights]:
    if machines == 2:
        on_two_machines(rank)
    return [trained(rank, case, closure)[0] for case in SYNCHRONOUS for closure in (False, True)]


class Program:
    """With two groups of parameters, a schedule for their rates, and running statistics."""

    def __init__(self, rank: int, name: str | None, **options: Any) -> None:
        torch.manual_seed(1)
        self.rank = rank
        self.model = torch.nn.Sequential(torch.nn.Linear(6, 5), torch.nn.BatchNorm1d(5),
                                         torch.nn.Linear(5, 2)).double()
        self.optimizer = torch.optim.AdamW([
            {"params": self.model[:2].parameters(), "lr": 2**-4},
            {"params": self.model[2].parameters(), "lr": 2**-6, "weight_decay": 0.3}])
        self.schedule = torch.optim.lr_scheduler.StepLR(self.optimizer, 3, 0.5)
        self.method = name and Method(name, self.model, self.optimizer, **options)

    def train(self, steps: range) -> None:
        for step in steps:
            x = torch.randn(8, 6, dtype=torch.float64,
                            generator=torch.Generator().manual_seed(10 * step + self.rank))
            self.optimizer.zero_grad()
            (self.model(x) - 1).square().mean().backward()
            if self.method:
                self.method.step()
            else:
                torch.nn.utils.clip_grad_norm_(self.model.parameters(), 0.5)
                self.optimizer.step()
            self.schedule.step()

    def values(self) -> list[float]:
        return torch.cat([each.flatten() for each in self.model.state_dict().values()]).tolist()

    def finished(self) -> list[float]:
        self.method.finish()
        return self.values()


def alone(rank: int) -> list[list[float]]:
    warnings.simplefilter("error")  # such as that of a scheduler before the optimizer's first step
    found = []
    for name in (None, "bsp", "asp", "ssp", "dssp"):
        program = Program(rank, name)
        if name:
            program.method.clip(0.5)
        program.train(range(8))
        found.append(program.finished() if name else program.values())
    return found


class Counting(torch.optim.Optimizer):
    """Keeps a state in its groups, as those of apex do."""

    def step(self, closure: Any = None) -> None:
        for group in self.param_groups:
            group["step"] += 1
            for p in group["params"]:
                p.data -= group["lr"] * p.grad / group["step"]


def with_a_frozen_group(rank: int) -> list[list[float]]:
    found = []
    for name in ("synchronous", "asp"):
        model = torch.nn.ParameterList([torch.nn.Parameter(torch.ones(1)) for _ in range(2)])
        optimizer = Counting([{"params": [model[0]], "lr": 0.0}, {"params": [model[1]]}],
                             {"lr": 0.25, "step": 0})
        method = Method(name, model, optimizer)
        for _ in range(3):
            optimizer.zero_grad()
            (model[0] * model[1] ** 2).backward()
            method.step()
        method.finish()
        found.append([p.item() for p in model])
    return found


def saves_and_ends(rank: int) -> list[str]:
    """The threads that are left."""
    program = Program(rank, "asp", shared_memory=False)
    program.train(range(2))
    program.method.state_dict()
    torch.distributed.destroy_process_group()
    program.method._training.background.close()  # as when Python exits
    return [thread.name for thread in threading.enumerate() if "parajoule" in thread.name]


def resumed(rank: int, options: dict[str, Any]) -> list[list[float]]:
    """Of a run, of the same with an evaluation, and of one that goes on from its state."""
    plain = Program(rank, "bsp", **options)
    plain.train(range(8))
    first = Program(rank, "bsp", **options)
    first.train(range(4))
    file = io.BytesIO()
    torch.save([first.method.state_dict(), first.schedule.state_dict()], file)
    with first.method.averaged():
        pass
    first.train(range(4, 8))
    second = Program(rank, "bsp", **options)
    state, schedule = torch.load(io.BytesIO(file.getvalue()))
    second.method.load_state_dict(state)
    second.schedule.load_state_dict(schedule)
    second.train(range(4, 8))
    return [program.finished() for program in (plain, first, second)]


def statistics(rank: int, name: str) -> list[float]:
    program = Program(rank, name)
    program.train(range(3))
    if name == "synchronous":  # It would keep those of rank 0.
        for statistic in (program.model[1].running_mean, program.model[1].running_var):
            torch.distributed.all_reduce(statistic.div_(2))
    return program.finished()


def failing(rank: int, how: str, shared_memory: bool) -> None:
    program = Program(rank, "ssp", shared_memory=shared_memory)
    program.train(range(2))
    if how == "optimizer":
        program.optimizer.param_groups[0]["betas"] = None
    elif how == "dies" and rank == 0:
        os._exit(1)
    elif how == "ends" and rank == 0:
        return
    elif how == "saves" and rank == 0:
        program.method.state_dict()
    program.train(range(2, 4 if how == "saves" else 100))
    program.finished()


def refusals(rank: int) -> list[str]:
    scaler = type("Scaler", (), {"is_enabled": lambda _: True})()
    told = []
    for mistake in (lambda: Program(rank, "asp", scaler=scaler),
                    lambda: Program(rank, "asp", servers=2).method.clip(1),
                    lambda: Program(rank, "asp").method.before_update(print)):
        try:
            mistake()
        except ValueError as error:
            told.append(str(error))
    return told


class Servers(unittest.TestCase):
    def test_synchronous_servers_take_the_steps_of_the_trace(self) -> None:
        wanted = traced(PROGRAM, Case("synchronous"))
        for machines in (1, 2):
            found = ranks.values(RANKS, all_trained, machines)
            for (step, rank), weights in wanted.items():
                for number, ours in enumerate(found[rank]):
                    apart = max(abs(a - b) for a, b in strict_zip(ours[step], weights))
                    self.assertLess(apart, TOLERANCE, (machines, number, step, rank))

    def test_one_rank_trains_like_its_optimizer_alone(self) -> None:
        serial, *served = ranks.values(1, alone)[0]
        self.assertEqual(served, [serial] * 4)

    def test_the_server_keeps_rates_of_0_and_the_state_of_groups(self) -> None:
        serial, served = ranks.values(1, with_a_frozen_group)[0]
        self.assertEqual(served, serial)
        self.assertEqual(served[0], 1)

    def test_no_thread_is_left_after_the_process_group_is_destroyed(self) -> None:
        self.assertEqual(ranks.values(2, saves_and_ends), [[], []])

    def test_goes_on_from_what_was_saved(self) -> None:
        for options in ({}, {"servers": 2, "shared_memory": False}):
            found = ranks.values(3, resumed, options)
            self.assertEqual(found, [[found[0][0]] * 3] * 3)

    def test_the_server_has_no_part_in_running_statistics(self) -> None:
        found = ranks.values(2, lambda rank: [statistics(rank, name)
                                              for name in ("bsp", "synchronous")])
        for ours, wanted in strict_zip(*found[0]):
            self.assertAlmostEqual(ours, wanted, delta=1e-6)

    def test_a_failure_ends_all_ranks_and_is_named(self) -> None:
        for how, said in (("optimizer", r"rank 2 \(the server in the process of rank 0\) failed"),
                          ("dies", "rank 0 died"), ("ends", r"rank 0 has ended without method"),
                          ("saves", r"rank 0 calls method.state_dict\(\) after 2 steps")):
            for shared_memory in (True, False):
                with self.subTest(how=how, shared_memory=shared_memory):
                    self.assertRegex(ranks.run(2, failing, how, shared_memory)[1].error, said)

    def test_what_a_server_cannot_do_is_refused(self) -> None:
        for told in ranks.values(2, refusals):
            for line, word in strict_zip(told, ("bfloat16", "one server", "clip")):
                self.assertIn(word, line)


if __name__ == "__main__":
    unittest.main()
