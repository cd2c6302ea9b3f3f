"""A Sampler counts what steps have used, however the loop reads the loader.

The ranks of a run take turns in this process. Each has a Method of its own, which applies the
rank's part of the mean gradient, so the ranks' weights add up to those of a real run.
"""

from __future__ import annotations

import collections
import copy
import gc
import itertools
import pickle
import queue
import random
import threading
import unittest
import warnings
from unittest import mock

import torch
from backports import strict_zip
from parajoule.torch import Method, Sampler
from torch.utils.data import DataLoader

# Each Method searches the objects of the process, and these tests make hundreds.
torch.optim.SGD([torch.zeros(1)], 0.1).step()  # PyTorch 2 imports its compiler here
gc.freeze()
mock.patch("parajoule.torch.samples._has_all_ranks", return_value=True).start()  # they take turns


def plain(batches, depth=0):
    return batches


def with_progress_bar(batches):
    yield from batches


def ahead(batches, depth=1):
    held = collections.deque()
    for batch in batches:
        held.append(batch)
        if len(held) > depth:
            yield held.popleft()
    yield from held


def in_thread(batches, depth=1):
    held, stop = queue.Queue(max(depth, 1)), threading.Event()

    def fill():
        for batch in itertools.chain(batches, [None]):
            held.put(batch)
            if stop.is_set():
                return

    thread = threading.Thread(target=fill, daemon=True)
    thread.start()
    try:
        while (batch := held.get()) is not None:
            yield batch
    finally:
        stop.set()
        while not held.empty():
            held.get()
        thread.join()


def in_chunks(batches, size):
    """As the Trainer of Transformers fetches the batches of a step."""
    batches = iter(batches)
    while chunk := list(itertools.islice(batches, size)):
        yield from chunk


def endless(loader):
    while True:
        yield from loader


class Run:
    """One rank. Row i of the model grows by the weight that sample i has in each step."""

    def __init__(self, sampler, count, **options):
        self.sampler, self.seen = sampler, []
        self.model = torch.nn.Embedding(count, 1).double()
        torch.nn.init.zeros_(self.model.weight)
        self.optimizer = torch.optim.SGD(self.model.parameters(), 1.0)
        self.method = Method("synchronous", self.model, self.optimizer, sampler=sampler, **options)

    def backward(self, batch, passes=1):
        for _ in range(passes):
            (-self.model(batch).mean() / passes).backward()
        self.seen += batch.tolist()

    def step(self, *arguments, **options):
        self.method.step(*arguments, **options)
        self.optimizer.zero_grad()

    def train(self, batches, passes=1):
        """Returns the position after each step."""
        positions = []
        for batch in batches:
            self.backward(batch, passes)
            self.step()
            positions.append(position(self.sampler))
        return positions

    @property
    def weights(self):
        return self.model.weight.detach().flatten().clone()


def position(sampler):
    state = sampler.state_dict()
    return state["epoch"], state["taken"]


def started(count=10, method=None, **options):
    """A run with batches of 2 in the data's order, and its loader."""
    sampler = Sampler(range(count), 2, shuffle=False)
    return Run(sampler, count, **(method or {})), sampler.loader(**options)


ALL = list(range(10))
WITHIN = [(0, 2), (0, 4), (0, 6), (0, 8)]  # positions after the first four of five steps


class Silent(unittest.TestCase):
    """A warning is an error."""

    def setUp(self):
        caught = warnings.catch_warnings()
        caught.__enter__()
        self.addCleanup(caught.__exit__, None, None, None)
        warnings.filterwarnings("error", message=".*(sampler|gradients were changed)")
        warnings.filterwarnings("ignore", message=".*(finish|worker processes)")


class OtherReaders(Silent):
    def test_what_is_read_before_the_method_does_not_count(self):
        for read in (lambda loader: next(iter(loader)), list):
            sampler = Sampler(range(10), 2, shuffle=False)
            read(sampler.loader())
            run = Run(sampler, 10)
            self.assertEqual(position(sampler), (0, 0))
            self.assertEqual((run.train(sampler.loader()), run.seen), ([*WITHIN, (0, 10)], ALL))

    def test_epochs_that_trained_the_model_before_the_method_count(self):
        sampler, model = Sampler(torch.ones(4, 1), 2), torch.nn.Linear(1, 1)
        for batch in sampler.loader():
            model(batch).sum().backward()
        next(iter(sampler.loader()))
        Method("synchronous", model, torch.optim.SGD(model.parameters(), 1), sampler=sampler)
        self.assertEqual(position(sampler), (1, 0))

    def test_a_prefetcher_may_start_before_the_method(self):
        sampler = Sampler(range(10), 2, shuffle=False)
        batches = ahead(sampler.loader(), 2)
        first = next(batches)
        self.assertEqual(Run(sampler, 10).train(itertools.chain([first], batches))[:4], WITHIN)

    def test_evaluations_and_peeks_between_epochs(self):
        for gradients, through in itertools.product((True, False), (plain, ahead, in_thread)):
            run, loader = started()
            for epoch in range(3):
                self.assertEqual(position(run.sampler), (epoch, 0))
                with torch.set_grad_enabled(gradients):
                    self.assertEqual(torch.cat(list(through(loader))).tolist(), ALL)
                    next(iter(loader))
                self.assertEqual(run.train(through(loader))[:4], [(epoch, n) for _, n in WITHIN])
            self.assertEqual(run.seen, 3 * ALL)

    def test_evaluations_and_peeks_within_a_step(self):
        for read, through, early in itertools.product(
                (list, lambda loader: next(iter(loader))), (plain, ahead, in_thread), (0, 1)):
            run, loader = started()
            positions = []
            for batch in through(loader):
                early and read(loader)
                run.backward(batch)
                early or read(loader)
                run.step()
                positions.append(position(run.sampler))
            self.assertEqual((positions[:4], position(run.sampler)), (WITHIN, (1, 0)))

    def test_an_evaluation_within_the_loop_gets_all_samples_also_from_persistent_workers(self):
        run, loader = started(num_workers=1, persistent_workers=True)
        for _ in range(2):
            for batch in loader:
                run.train([batch])
                if 2 in batch:
                    with torch.no_grad():
                        self.assertEqual(torch.cat(list(loader)).tolist(), ALL)
        self.assertEqual((run.seen, position(run.sampler)), (2 * ALL, (2, 0)))

    def test_a_generator_that_trains_and_evaluates(self):
        def epochs(run, loader):
            while True:
                for batch in loader:
                    run.train([batch])
                for _ in loader:
                    pass
                yield position(run.sampler)

        self.assertEqual(list(itertools.islice(epochs(*started()), 3)), [(1, 0), (2, 0), (3, 0)])

    def test_after_finish_only_loops_with_gradients_count(self):
        run, loader = started()
        run.train(loader)
        run.method.finish()
        self.assertFalse(run.model.weight._backward_hooks)
        with torch.no_grad():
            list(loader)
        self.assertEqual(position(run.sampler), (1, 0))
        list(loader)
        self.assertEqual(position(run.sampler), (2, 0))

    def test_zip_ends_the_epoch_of_both(self):
        for with_method in (None, 0, 1):
            both = [Sampler(range(10), 2), Sampler(range(20), 4)]
            run = None if with_method is None else Run(both[with_method], 20)
            for epoch in range(2):
                for batches in zip(*(each.loader() for each in both)):
                    run and run.train([batches[with_method]])
                self.assertEqual([position(each) for each in both], 2 * [(epoch + 1, 0)])


class Loops(Silent):
    def test_a_batch_that_the_loop_leaves_untrained_comes_again(self):
        for through in (plain, ahead, in_thread):
            run, loader = started()
            for number, batch in enumerate(through(loader)):
                if number == 2:
                    break
                run.train([batch])
            self.assertEqual(position(run.sampler), (0, 4))
            run.train(through(loader))
            self.assertEqual((run.seen, position(run.sampler)), (ALL, (1, 0)))

    def test_a_new_iterator_for_each_batch(self):
        run, loader = started(12)
        for _ in range(6):
            run.backward(next(iter(loader)))
            run.backward(next(iter(loader)))
            run.step()
        self.assertEqual((run.seen, position(run.sampler)), (2 * list(range(12)), (1, 12)))

    def test_islice_continues_the_epoch(self):
        for through in (plain, ahead):
            run, loader = started()
            for _ in range(4):
                run.train(through(itertools.islice(loader, 3)))
            self.assertEqual(run.seen, 2 * ALL)

    def test_batches_that_the_loop_skips_are_passed_over(self):
        cases = [(0, plain), *itertools.product(range(1, 5), (plain, with_progress_bar))]
        for skipped, through in cases:
            run, loader = started()
            for epoch in range(2):
                for number, batch in enumerate(through(loader)):
                    if number != skipped:
                        run.backward(batch)
                        run.step()
                        self.assertEqual(position(run.sampler), (epoch, 2 * number + 2))
                self.assertEqual(position(run.sampler), (epoch + 1, 0))

    def test_two_batches_in_one_backward_pass(self):
        run = Run(Sampler(range(31), 2, shuffle=False, rank=0, ranks=2), 31)
        batches = iter(run.sampler.loader())
        positions = run.train(torch.cat(pair) for pair in strict_zip(batches, batches))
        self.assertEqual(positions[1:], [(0, 16), (0, 24), (0, 31)])
        self.assertEqual(run.sampler.samples_of_step(), (3, 7))
        self.assertTrue(torch.allclose(run.weights[[24, 25, 28]] * 7, torch.ones(3).double()))

    def test_two_backward_passes_on_each_batch(self):
        for through, exact_from in ((plain, 0), (ahead, 1)):
            run, loader = started()
            positions = run.train(through(loader), passes=2)
            self.assertEqual(positions[exact_from:4], WITHIN[exact_from:])
            self.assertEqual(run.train(through(loader), passes=2)[:4], [(1, n) for _, n in WITHIN])

    def test_two_steps_on_each_batch(self):
        run, loader = started()
        positions = run.train(batch for batch in loader for _ in range(2))
        self.assertEqual(positions[:8:2], WITHIN)
        self.assertEqual(positions[1:8:2], WITHIN)

    def test_a_rest_that_gets_no_step_does_not_hold_up_the_epoch(self):
        for through in (plain, ahead, in_thread):
            run, loader = started()
            for epoch in range(2):
                for number, batch in enumerate(through(loader)):
                    run.backward(batch)
                    if number % 2:
                        run.step()
                self.assertEqual(position(run.sampler), (epoch + 1, 0))
            self.assertEqual(run.seen, 2 * ALL)

    def test_a_step_without_samples_uses_up_its_batches(self):
        for through, skipped in itertools.product((plain, ahead, in_thread), (1, 2)):
            run, loader = started(16)
            batches = iter(through(loader))
            for number in range(3):
                pair = next(batches), next(batches)
                for batch in () if number == skipped else pair:
                    run.backward(batch)
                run.step(samples=0 if number == skipped else None)
                self.assertEqual(position(run.sampler), (0, 4 * number + 4))

    def test_two_methods_share_the_batches(self):
        """As in a GAN, where the second loss reaches both models."""
        for through, every in itertools.product((plain, ahead, in_thread), (1, 2)):
            first, loader = started()
            second, positions = Run(first.sampler, 10), []
            for number, batch in enumerate(through(loader)):
                first.optimizer.zero_grad()
                first.train([batch])
                if number % every == 0:
                    (first.model(batch) - second.model(batch)).mean().backward()
                    second.step()
                positions.append(position(first.sampler))
            self.assertEqual((positions[:4], position(first.sampler)), (WITHIN, (1, 0)))

    def test_two_methods_take_turns(self):
        first, loader = started()
        runs = itertools.cycle([first, Run(first.sampler, 10)])
        self.assertEqual([next(runs).train([batch])[0] for batch in loader][:4], WITHIN)

    def test_a_state_that_is_loaded_again_starts_the_next_loop(self):
        run, loader = started()
        run.train(itertools.islice(loader, 2))
        state = run.method.state_dict()
        run.train(ahead(loader))
        run.method.load_state_dict(state)
        self.assertEqual(run.train(ahead(loader))[:2], WITHIN[2:])

    def test_the_epoch_can_be_set(self):
        sampler = Sampler(range(10), 10)
        _, second = (next(iter(sampler.loader())).tolist() for _ in range(2))
        other = Sampler(range(10), 10)
        other.epoch = 1
        self.assertEqual(next(iter(other.loader())).tolist(), second)

    def test_a_copy_belongs_to_no_method(self):
        run, loader = started()
        run.train(itertools.islice(endless(loader), 7))
        for other in (copy.deepcopy(run.sampler), pickle.loads(pickle.dumps(run.sampler))):
            self.assertEqual(torch.cat(list(other.loader())).tolist(), ALL[4:])
            self.assertEqual((position(other), position(run.sampler)), ((2, 0), (1, 4)))


def advancing(sampler, batches):
    for batch in batches:
        sampler.advance()
        yield batch


class Advance(Silent):
    def test_a_dataloader_of_the_programs_own(self):
        run, _ = started()
        loader = DataLoader(range(10), batch_sampler=run.sampler)
        for epoch in range(2):
            self.assertEqual(run.train(advancing(run.sampler, loader)),
                             [(epoch, taken) for taken in range(2, 11, 2)])
            run.sampler.end_epoch()
            self.assertEqual(run.sampler.epoch, epoch + 1)

    def test_it_settles_what_cannot_be_inferred(self):
        run, loader = started()
        positions = []
        for batch in itertools.islice(advancing(run.sampler, in_thread(endless(loader))), 9):
            if 0 not in batch:
                positions += run.train([batch], passes=2)
        self.assertEqual(positions, [*WITHIN[1:], (1, 0), (1, 4), (1, 6), (1, 8)])

    def test_without_a_method_it_alone_counts(self):
        sampler = Sampler(range(10), 2, shuffle=False)
        loader = sampler.loader()
        for epoch in range(2):
            positions = [position(sampler) for _ in advancing(sampler, ahead(loader, 2))]
            self.assertEqual(positions[:4], [(epoch, taken) for _, taken in WITHIN])
            next(iter(loader))
            list(loader)
            self.assertEqual(position(sampler), (epoch + 1, 0))


class Ambiguous(Silent):
    def told(self, words):
        return self.assertWarnsRegex(UserWarning, words)

    def test_cycle_repeats_the_weights_of_the_first_epoch(self):
        run = Run(Sampler(range(5), 2, shuffle=False, rank=0, ranks=2), 5)
        with self.told("itertools.cycle"):
            run.train(itertools.islice(itertools.cycle(run.sampler.loader()), 6))
        self.assertEqual(run.weights.tolist(), [0.75, 0.75, 0, 0, 0])  # 4 is only a filler here

    def test_a_batch_skipped_behind_a_prefetcher(self):
        run, loader = started()
        run.train(batch for batch in in_thread(loader) if 4 not in batch)
        with self.told("trained on, skipped or only prefetched"):
            positions = run.train(in_thread(loader))
        self.assertEqual(positions[:4], [(1, taken) for _, taken in WITHIN])

    def test_more_passes_than_batches_behind_a_thread(self):
        run, loader = started()
        with self.told("which of the prefetched batches"):
            run.train(itertools.islice(in_thread(endless(loader)), 8), passes=2)

    def test_a_state_loaded_within_the_loop(self):
        run, loader = started()
        state, batches = run.sampler.state_dict(), iter(loader)
        run.train([next(batches)])
        run.sampler.load_state_dict(state)
        with self.told("load the state before the loop"):
            self.assertEqual(run.train(batches)[:3], WITHIN[1:])

    def test_a_step_before_any_batch(self):
        with self.assertRaisesRegex(RuntimeError, "has given no batch"):
            started()[0].step()


class Leg:
    """A random part of a run, from a resume to the next stop."""

    def __init__(self, chance):
        self.ranks, self.batch = chance.randint(1, 4), chance.randint(1, 4)
        self.speeds = None
        if self.batch > 2 and chance.random() < 0.6:
            self.speeds = [chance.uniform(1, 3) for _ in range(self.ranks)]
        self.accumulate, self.depth = chance.randint(1, 3), chance.randint(1, 4)
        self.through = chance.choice([plain, ahead, in_thread, in_chunks])
        if self.through is in_chunks:
            self.depth = self.accumulate
        self.closure, self.endless, self.peeks = (chance.random() < 0.3 for _ in range(3))
        self.steps, self.workers = chance.randint(1, 6), int(chance.random() < 0.01)

    def plan(self, count, at):
        """The global batches of each step, as (epoch, first, samples)."""
        (epoch, taken), steps = at, []
        for _ in range(self.steps):
            steps.append([])
            while len(steps[-1]) < self.accumulate and (
                    taken < count or self.endless or not steps[-1]):
                epoch, taken = (epoch, taken) if taken < count else (epoch + 1, 0)
                steps[-1].append((epoch, taken, min(self.batch * self.ranks, count - taken)))
                taken += steps[-1][-1][2]
        return steps

    def batches(self, loader):
        if self.endless:
            yield from self.through(endless(loader), self.depth)
        while True:
            yield from self.through(loader, self.depth)

    def train(self, rank, count, state, steps):
        """The rank's weights and its state."""
        sampler = Sampler(range(count), self.batch, speeds=self.speeds, rank=rank, ranks=self.ranks)
        sampler.load_state_dict(state)
        run = Run(sampler, count, passes=self.accumulate if self.closure else 1)
        loader = sampler.loader(num_workers=self.workers, persistent_workers=self.workers > 0)
        batches = self.batches(loader)
        for step in steps:
            if self.closure:
                held = [next(batches) for _ in step]
                run.step(lambda held=held: [run.backward(batch) for batch in held])
            else:
                with run.method.no_sync():  # Here no other rank would complete a mean.
                    for _ in step[1:]:
                        run.backward(next(batches))
                run.backward(next(batches))
                run.step()
            if self.peeks:
                next(iter(loader))
        state = sampler.state_dict()
        batches.close()
        return run.weights, state


class Property(Silent):
    def test_each_sample_of_an_epoch_is_trained_once_with_its_weight(self):
        for seed in range(50):
            with self.subTest(seed=seed):
                self.check(random.Random(seed), seed)

    def check(self, chance, seed):
        count = chance.randint(1, 60)
        whole = Sampler(range(count), count, seed=seed)
        state, orders, at = whole.state_dict(), [], (0, 0)
        while at < (1, count):
            leg = Leg(chance)
            steps = leg.plan(count, at)
            wanted = torch.zeros(count, dtype=torch.float64)
            for step in steps:
                for epoch, first, samples in step:
                    while len(orders) <= epoch:
                        orders += list(whole.loader())
                    divisor = max(samples, leg.ranks) if len(step) > 1 else samples
                    wanted[orders[epoch][first:first + samples]] += 1 / divisor
                    at = epoch, first + samples
            weights, states = strict_zip(*(leg.train(rank, count, state, steps)
                                           for rank in range(leg.ranks)))
            state = states[0]
            self.assertEqual(list(states), leg.ranks * [state], vars(leg))
            self.assertEqual(state["epoch"] * count + state["taken"], at[0] * count + at[1],
                             vars(leg))
            self.assertTrue(torch.allclose(sum(weights), wanted, rtol=0, atol=1e-12), vars(leg))


if __name__ == "__main__":
    unittest.main()
