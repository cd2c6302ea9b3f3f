"""Samplers: each sample once, whatever happens in between."""

from __future__ import annotations

import itertools
import os
import random
import unittest
import warnings
from collections.abc import Callable
from typing import Any

import ranks
import torch
from backports import pairwise, strict_zip
from parajoule.torch import Method, Sampler
from torch.utils.data import DataLoader, TensorDataset

SAMPLES, BATCH = 403, 5


def numbers(count: int = SAMPLES) -> TensorDataset:
    return TensorDataset(torch.arange(count))


def samplers(count: int, state: dict[str, Any] | None, **options: Any) -> list[Sampler]:
    """Of all ranks, in this process."""
    made = [Sampler(numbers(), BATCH, rank=rank, ranks=count, **options) for rank in range(count)]
    for sampler in made if state else []:
        sampler.load_state_dict(state)
    return made


def taken(each: list[Sampler], steps: int | None, workers: int = 0) -> list[list[int]]:
    """The samples that count in each step, of all ranks together."""
    found = []
    for batches in strict_zip(*(sampler.loader(num_workers=workers) for sampler in each)):
        step = []
        for sampler, (batch,) in strict_zip(each, batches):
            own, _ = sampler.samples_of_step()
            step += batch.tolist()[:own]
        found.append(step)
        if len(found) == steps:
            break
    return found


class Order(unittest.TestCase):
    def test_an_epoch_stopped_ten_times_has_each_sample_once(self) -> None:
        chance = random.Random(1)
        for attempt in range(30):
            state, seen = None, []
            for stop in range(10):
                each = samplers(chance.randint(1, 4), state, seed=attempt)
                for step in taken(each, chance.randint(1, 2), workers=2 * (attempt + stop == 0)):
                    seen += step
                states = [sampler.state_dict() for sampler in each]
                self.assertTrue(all(other == states[0] for other in states))
                state = states[0]
            for step in taken(samplers(chance.randint(1, 4), state), None):
                seen += step
            self.assertEqual(sorted(seen), list(range(SAMPLES)))

    def test_goes_on_as_if_it_had_not_stopped(self) -> None:
        whole, first = samplers(2, None, seed=7), samplers(2, None, seed=7)
        wanted = [step for _ in range(2) for step in taken(whole, None)]
        found = taken(first, 4)
        second = samplers(2, first[1].state_dict())
        found += taken(second, None) + taken(second, None)
        self.assertEqual(found, wanted)
        self.assertNotEqual(wanted[0], wanted[len(whole[0])])  # each epoch has its own order

    def test_stopped_after_the_last_step_ends_the_epoch_first(self) -> None:
        """So what the program does at the end of an epoch is not left out."""
        sampler = samplers(1, None)[0]
        taken([sampler], len(sampler))
        second = samplers(1, sampler.state_dict())[0]
        self.assertEqual((second.epoch, taken([second], None), second.epoch), (0, [], 1))
        self.assertEqual(len(taken([sampler], None)), len(sampler))  # a loop that was left early

    def test_without_shuffling(self) -> None:
        steps = taken(samplers(3, None, shuffle=False), None)
        self.assertEqual([sample for step in steps for sample in step], list(range(SAMPLES)))

    def test_drop_last_leaves_out_the_global_batch_that_is_not_full(self) -> None:
        each, whole = samplers(3, None, drop_last=True), samplers(3, None)
        for _ in range(2):
            self.assertEqual(taken(each, None), taken(whole, None)[:-1])
        self.assertEqual((len(each[0]), each[0].epoch), (SAMPLES // (3 * BATCH), 2))

    def test_drop_last_after_a_resume_on_more_ranks(self) -> None:
        first = samplers(1, None, drop_last=True)
        taken(first, 75)  # 28 samples are left
        for count, sizes in ((5, [25]), (6, [])):
            each = samplers(count, first[0].state_dict(), drop_last=True)
            self.assertEqual(([len(step) for step in taken(each, None)], each[0].epoch), (sizes, 1))

    def test_speeds_divide_the_same_global_batches(self) -> None:
        for speeds, sizes in (([1, 1, 3], [3, 3, 9]), ([0.2, 0.1, 0.2], [6, 3, 6]),
                              (torch.tensor([1, 1.01, 0.99]), [5, 5, 5])):
            each = samplers(3, None, speeds=speeds)
            self.assertEqual(taken(each, None), taken(samplers(3, None), None))
            self.assertEqual([len(next(iter(sampler))) for sampler in each], sizes)

    def test_zip_of_two_takes_as_many_steps_after_a_resume(self) -> None:
        def run(states: list[Any], epochs: int) -> tuple[int, list[Any]]:
            both = [Sampler(numbers(32), 4), Sampler(numbers(64), 8)]
            for sampler, state in zip(both, states):
                sampler.load_state_dict(state)
            steps = 0
            for _ in range(both[0].epoch, epochs):
                pairs = zip(*(sampler.loader() for sampler in both))
                steps += sum(1 for _ in pairs)
            return steps, [sampler.state_dict() for sampler in both]
        first, states = run([], 2)
        self.assertEqual((first, run(states, 4)[0]), (16, 16))

    def test_wrong_speeds_are_told(self) -> None:
        for speeds in ([1], [1, 0], [1, -1], [1, float("nan")], [1, float("inf")], 2, "12",
                       [1, None], {1: 1, 2: 1}):
            with self.subTest(speeds), self.assertRaisesRegex(ValueError, "2 numbers above 0"):
                samplers(2, None, speeds=speeds)
        with self.assertRaisesRegex(ValueError, "rank 1 gets none"):
            samplers(2, None, speeds=[100, 1])

    def test_wrong_use_is_told(self) -> None:
        sampler = Sampler(numbers(), BATCH)
        list(DataLoader(numbers(), batch_sampler=sampler))
        from_environment: dict[str, Any] = {"rank": "0", "ranks": "2"}
        for told, act in (("sampler.loader()", sampler.state_dict),
                          ("sampler.loader()", sampler.samples_of_step),
                          (f"a data set of {SAMPLES} samples", lambda: Sampler(
                              numbers(9), 1).load_state_dict(Sampler(numbers(), 1).state_dict())),
                          ("would drop all 9", lambda: Sampler(numbers(9), 10, drop_last=True)),
                          ("drop_last to the Sampler", lambda: sampler.loader(drop_last=True)),
                          ("in_order is False", lambda: sampler.loader(in_order=False)),
                          ("batch_size is 0", lambda: Sampler(numbers(), 0)),
                          ("rank is '0'", lambda: Sampler(numbers(), 1, **from_environment)),
                          ("epoch is 1.5", lambda: setattr(sampler, "epoch", 1.5)),
                          ("no samples", lambda: Sampler(numbers(0), 1))):
            with self.subTest(told), self.assertRaisesRegex((RuntimeError, ValueError), told):
                act()

    def test_the_state_has_plain_numbers(self) -> None:
        one: Any = torch.tensor(1)
        sampler = Sampler(numbers(), BATCH, seed=one, shuffle=one)
        sampler.epoch = one
        self.assertEqual(set(map(type, sampler.state_dict().values())), {int, bool})

    def test_a_data_set_that_grows_is_refused(self) -> None:
        data = [0, 1]
        loader = Sampler(data, 1).loader()
        data.append(2)
        with self.assertRaisesRegex(RuntimeError, "has 3 samples now"):
            list(loader)


# In training.

X = torch.randn(33, 4, generator=torch.Generator().manual_seed(1))
EPOCHS = 2


def model_and_optimizer() -> tuple[torch.nn.Module, torch.optim.Optimizer]:
    torch.manual_seed(1)
    model = torch.nn.Linear(4, 2).double()
    return model, torch.optim.SGD(model.parameters(), 0.1)


def with_a_sampler(rank: int, accumulate: int, closure: bool = False,
                   speeds: list[float] | None = None) -> list[float]:
    model, optimizer = model_and_optimizer()
    sampler = Sampler(TensorDataset(X.double()), 4, seed=3, speeds=speeds)
    method = Method("synchronous", model, optimizer, sampler=sampler)
    for _ in range(EPOCHS):
        for number, (x,) in enumerate(sampler.loader()):
            if number % accumulate == 0:
                optimizer.zero_grad()

            def compute(x: torch.Tensor = x) -> torch.Tensor:
                loss = model(x).square().mean()
                loss.backward()
                return loss
            if closure:
                assert method.step(compute) is not None, "also of a sample without weight"
                continue
            compute()
            if number % accumulate == accumulate - 1 or number == len(sampler) - 1:
                method.step()
    saved = ranks.own_state(method)["others"]["sampler"]
    assert (saved["epoch"], saved["taken"]) == (EPOCHS, 0), saved
    return torch.nn.utils.parameters_to_vector(model.parameters()).tolist()


def alone(count: int) -> list[float]:
    """All samples of a step at once."""
    model, optimizer = model_and_optimizer()
    sampler = Sampler(range(len(X)), 4 * count, seed=3, rank=0, ranks=1)
    for _ in range(EPOCHS):
        for batch in sampler.loader(collate_fn=list):
            optimizer.zero_grad()
            model(X[batch].double()).square().mean().backward()
            optimizer.step()
    return torch.nn.utils.parameters_to_vector(model.parameters()).tolist()


def with_a_filler(rank: int) -> list[float]:
    """The weight of each sample in a step of two batches, the second of which has one sample."""
    sampler, model = Sampler(range(5), 2, shuffle=False), torch.nn.Embedding(5, 1)
    torch.nn.init.zeros_(model.weight)
    method = Method("synchronous", model, torch.optim.SGD(model.parameters(), 1), sampler=sampler)
    for batch in sampler.loader():
        (-model(batch).sum()).backward()
    method.step()
    method.finish()
    return model.weight.flatten().tolist()


def skipping(rank: int, gives: bool) -> tuple[list[float], list[int]]:
    """Rank 1 leaves out the first step of two batches, behind a prefetcher."""
    sampler, model = Sampler(range(16), 2, shuffle=False), torch.nn.Embedding(16, 1)
    torch.nn.init.zeros_(model.weight)
    optimizer = torch.optim.SGD(model.parameters(), 1)
    method, positions = Method("synchronous", model, optimizer, sampler=sampler), []
    batches = (batch for batch, _ in pairwise(itertools.chain(sampler.loader(), [None])))
    for step, pair in enumerate(strict_zip(batches, batches)):
        optimizer.zero_grad()
        if (rank, step) == (1, 0):
            method.step(samples=0)
        else:
            for batch in pair:
                (-model(batch).mean() / 2).backward()
            method.step(samples=4 if gives else None)
        positions.append(16 * sampler.epoch + sampler.state_dict()["taken"])
    method.finish()
    return (8 * model.weight).flatten().tolist(), positions


def with_batch_norm(rank: int) -> int:
    sampler = Sampler(torch.randn(35, 4), 8, drop_last=True)
    model = torch.nn.BatchNorm1d(4)
    method = Method("synchronous", model, torch.optim.SGD(model.parameters(), 1), sampler=sampler)
    for x in sampler.loader():
        model(x).square().mean().backward()
        method.step()
    method.finish()
    return int(model.num_batches_tracked)


def restarted(rank: int) -> None:
    """Each attempt meets the keys of the one before, from another position."""
    for attempt in range(2):
        os.environ["TORCHELASTIC_RESTART_COUNT"] = str(attempt)
        sampler = Sampler(numbers(), BATCH)
        sampler._number, sampler.epoch = 0, attempt
        next(iter(sampler.loader()))
        torch.distributed.barrier()


def after_a_peek_on_one_rank(rank: int) -> list[int]:
    model, optimizer = model_and_optimizer()
    sampler = Sampler(X.double(), 4)
    rank or next(iter(sampler.loader()))
    method = Method("synchronous", model, optimizer, sampler=sampler)
    for _ in range(2):
        rank or next(iter(sampler.loader()))
        for x in sampler.loader():
            model(x).mean().backward()
            method.step()
    method.finish()
    return [sampler.epoch, sampler.state_dict()["taken"]]


def with_other_speeds(rank: int) -> None:
    model, optimizer = model_and_optimizer()
    sampler = Sampler(X.double(), 4, speeds=[1, 1 + rank])
    method = Method("synchronous", model, optimizer, sampler=sampler)
    model(next(iter(sampler.loader()))).mean().backward()
    method.step()


def with_own_data(rank: int, sampler_of: Callable[[int], Sampler | None]) -> list[float]:
    """One step on the first batch."""
    model, optimizer = model_and_optimizer()
    sampler = sampler_of(rank)
    method = Method("synchronous", model, optimizer, sampler=sampler)
    assert sampler is not None, "a rank without one is refused"
    model(next(iter(sampler.loader()))).square().mean().backward()
    method.step()
    return [value for p in model.parameters() for value in p.flatten().tolist()]


def with_another_seed(rank: int) -> None:
    try:
        next(iter(Sampler(numbers(), BATCH, seed=rank).loader()))
    finally:
        torch.distributed.barrier()  # the store ends with rank 0


def on_the_same_data(rank: int, same: bool) -> list[str]:
    model, optimizer = model_and_optimizer()
    method = Method("local_sgd", model, optimizer)
    with warnings.catch_warnings(record=True) as told:
        warnings.simplefilter("always")
        for step in range(2):
            optimizer.zero_grad()
            model(X[step::2 if same else 2 + rank].double()).square().mean().backward()
            method.step()
    return [str(each.message) for each in told]


class Training(unittest.TestCase):
    def test_ranks_weigh_by_their_samples(self) -> None:
        for count, closure in ((2, False), (2, True), (3, False), (4, False)):
            wanted = alone(count)
            for found in ranks.values(count, with_a_sampler, 1, closure):
                for ours, theirs in strict_zip(found, wanted):
                    self.assertAlmostEqual(ours, theirs, 12)

    def test_unequal_speeds_equal_one_process(self) -> None:
        for found in ranks.values(3, with_a_sampler, 1, False, [1, 4, 2]):
            for ours, theirs in strict_zip(found, alone(3)):
                self.assertAlmostEqual(ours, theirs, 12)

    def test_a_filler_has_no_weight_among_accumulated_batches(self) -> None:
        self.assertEqual(ranks.values(2, with_a_filler), 2 * [5 * [0.5]])

    def test_one_rank_skips_a_step(self) -> None:
        """The others keep their weight, unless all give their samples in every step."""
        for gives, weight in ((False, 1), (True, 2)):
            wanted = 2 * [weight, weight, 0, 0] + 8 * [1], [8, 16]
            self.assertEqual(ranks.values(2, skipping, gives), 2 * [wanted])

    def test_drop_last_spares_batch_norm_a_batch_of_one(self) -> None:
        self.assertEqual(ranks.values(2, with_batch_norm), [2, 2])

    def test_keys_from_before_a_restart_are_not_compared(self) -> None:
        ranks.values(2, restarted)

    def test_one_rank_alone_may_peek(self) -> None:
        self.assertEqual(ranks.values(2, after_a_peek_on_one_rank), [[2, 0], [2, 0]])

    def test_ranks_with_other_speeds_are_told(self) -> None:
        errors = [outcome.error for outcome in ranks.run(2, with_other_speeds)]
        self.assertEqual(sum("would train on samples of other ranks" in e for e in errors), 1)

    def test_samplers_of_other_ranks_than_the_methods_give_the_mean(self) -> None:
        data = X.double()
        wanted = ranks.values(2, with_own_data, lambda _: Sampler(data, 4, shuffle=False))
        for sampler_of in (lambda rank: Sampler(data[4 * rank:], 4, shuffle=False, rank=0, ranks=1),
                           lambda rank: Sampler(data, 4, shuffle=False, rank=rank, ranks=4)):
            self.assertEqual(ranks.values(2, with_own_data, sampler_of), wanted)

    def test_samplers_that_are_given_their_rank_are_compared(self) -> None:
        data = X.double()
        for told, sampler_of in (
                ("both have a Sampler with rank=0", lambda _: Sampler(data, 4, rank=0, ranks=2)),
                ("rank 0 gives no sampler", lambda rank: Sampler(data, 4) if rank else None),
                ("samples of other", lambda rank: Sampler(data, 4, seed=rank, rank=rank, ranks=2))):
            self.assertIn(told, str(ranks.run(2, with_own_data, sampler_of)))

    def test_accumulated_batches_count_together(self) -> None:
        first, second = ranks.values(2, with_a_sampler, 2)
        self.assertEqual(first, second)

    def test_ranks_with_other_samplers_are_told(self) -> None:
        errors = [outcome.error for outcome in ranks.run(2, with_another_seed)]
        self.assertEqual(sum("would train on samples of other ranks" in e for e in errors), 1)

    def test_ranks_with_the_same_data_are_told(self) -> None:
        first, second = ranks.values(2, on_the_same_data, True)
        self.assertEqual((len(first), second), (1, []))
        self.assertIn("ranks 0, 1 have equal gradients", first[0])
        self.assertEqual(ranks.values(2, on_the_same_data, False), [[], []])


if __name__ == "__main__":
    unittest.main()
