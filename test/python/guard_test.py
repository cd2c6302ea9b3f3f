"""A hint, a log or a count that fails costs one line, and the training ends with the same weights.

    guard_test.py NVML_STUB [CLASS...]     Everywhere is slow

Failures are injected on one of two ranks, so that a collective that is left out would hang.
"""

import nvml  # noqa: F401  isort: skip

import contextlib
import functools
import io
import os
import signal
import subprocess
import sys
import tempfile
import time
import unittest
import warnings
from unittest import mock

from parajoule import phases

FOLDER = tempfile.TemporaryDirectory()
os.environ["PARAJOULE_REGIONS"] = FOLDER.name
phases.begin()

import ranks
import torch
import torch.distributed as dist
from grouped import adamw, batch, flat, loss_of, network
from parajoule.logs import EnergyLog
from parajoule.phases import marks
from parajoule.phases.guard import Guard
from parajoule.torch import Method, telling
from torch.utils.data import DataLoader

HINTS = ["waits.Waits._collectives", "waits.Waits._count_call", "waits.Waits._report", "waits._watch",
         "checks.Checks._rates", "checks.Checks._seen", "checks.Checks._compare_weights",
         "consensus.Consensus._copies", "gradients._values_differ", "loaded.Loaded._tensors",
         "method.announce", "optimizers.accumulates", "unfinished._hide_hooks",
         "unfinished.Unfinished._apart"]


def fail(*_, **__):
    raise KeyError("injected")


def train(rank):
    warnings.simplefilter("ignore")
    model, log = network(), EnergyLog()
    method = Method("local_sgd", model, adamw(model), period=8)
    for step, x in enumerate(DataLoader(torch.cat([batch(step, rank) for step in range(9)]), 4)):
        model.zero_grad()
        loss = loss_of(model, x)
        loss.backward()
        dist.all_reduce(loss.detach())
        method.step()
        log.step(samples=4)
        if step == 5:
            torch.save(model.state_dict(), io.BytesIO())
            method.load_state_dict(method.state_dict())
            log.load_state_dict(log.state_dict())
            log.metrics()
    with method.averaged(), torch.no_grad():
        model.eval()(x)
    method.finish()
    log.close()
    marks._recorder.finish()
    dist.barrier()
    return flat(model).tolist()


def with_failure(rank, failure, failing_rank=0):
    """Returns the weights, and the lines about the failure."""
    telling.tell.cache_clear()
    usual = dict(vars(dist.ProcessGroup))
    with contextlib.redirect_stderr(io.StringIO()) as said, \
            failure if rank == failing_rank else contextlib.nullcontext():
        weights = train(rank)
    assert dict(vars(dist.ProcessGroup)) == usual, "PyTorch is as it was"
    return weights, sum("injected" in line for line in said.getvalue().splitlines())


class Rules(unittest.TestCase):
    def test_the_first_failure_is_reported_and_switches_the_guard_off(self):
        reports, calls = [], []
        guard = Guard(reports.append)
        self.assertEqual((guard.call(abs, -1), guard.call(fail)), (1, None))
        guard.call(calls.append, 1)
        with guard:
            fail()
        self.assertEqual((len(reports), calls), (1, []))
        self.assertIsNone(Guard(fail).call(fail))

    def test_what_a_signal_handler_raises_reaches_the_program(self):
        def once(number, _frame):
            signal.signal(number, signal.SIG_IGN)
            raise KeyError("time is up")

        def forgetful(number, frame):
            del number, frame
            raise KeyError("time is up")

        guard = Guard()
        for handler, kind in ((fail, KeyError), (once, KeyError), (lambda *_: sys.exit(), SystemExit),
                              (forgetful, KeyError), (functools.partial(forgetful), KeyError),
                              (signal.default_int_handler, KeyboardInterrupt)):
            signal.signal(signal.SIGUSR1, handler)
            self.assertRaises(kind, guard.call, signal.raise_signal, signal.SIGUSR1)
            signal.signal(signal.SIGUSR1, handler)
            with self.assertRaises(kind), guard:
                signal.raise_signal(signal.SIGUSR1)
        self.assertTrue(guard.works)

    def test_code_that_a_handler_shares_is_still_guarded(self):
        signal.signal(signal.SIGUSR1, torch.no_grad()(lambda *_: None))
        self.assertIsNone(Guard().call(torch.no_grad()(fail)))
        self.assertIsNone(Guard().call(signal.Signals, -1))  # SIG_DFL is a member of an enum too.

    def test_a_warning_that_cannot_be_written_leaves_the_exit_status(self):
        program = "from parajoule.logs.guard import warn; warn('text')"
        with open("/dev/full", "w") as full_disk:
            status = subprocess.call([sys.executable, "-c", program], stderr=full_disk,
                                     env=dict(os.environ, PYTHONUNBUFFERED=""))
        self.assertEqual(status, 0)

    def test_only_our_own_warnings_can_be_made_errors(self):
        with warnings.catch_warnings():
            warnings.simplefilter("error")
            self.assertRaises(UserWarning, Guard().call, telling.warn, "ours")
            self.assertIsNone(Guard().call(warnings.warn, "a library's"))


class Case(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.weights = ranks.values(2, with_failure, contextlib.nullcontext())[0][0]


class Trainings(Case):
    def test_a_hint_that_fails(self):
        cases = [*((name, 0) for name in HINTS), ("checks.Checks._seen", 1),
                 ("consensus.Consensus._copies", 1)]
        found = ranks.values(2, lambda rank: [
            with_failure(rank, mock.patch(f"parajoule.torch.{name}", fail), failing)
            for name, failing in cases])
        for i, (name, failing) in enumerate(cases):
            with self.subTest(name):
                self.assertEqual([own[i] for own in found],
                                 [(self.weights, rank == failing) for rank in range(2)])

    def test_a_mark_that_fails(self):
        for name in ("models.Models.input_of", "recorder.launch_id", "sharing.Sharing.updated"):
            with self.subTest(name):
                found = ranks.values(2, with_failure, mock.patch(f"parajoule.phases.{name}", fail))
                self.assertEqual(found, [(self.weights, 1), (self.weights, 0)])

    def test_lines_that_cannot_be_written(self):
        closed = io.StringIO()
        closed.close()
        for stream in (closed, mock.Mock(write=mock.Mock(side_effect=OSError("the disk is full")))):
            found = ranks.values(2, with_failure, contextlib.redirect_stderr(stream))
            self.assertEqual(found, [(self.weights, 0)] * 2)

    def test_errors_of_the_program_pass_through_all_wrappers(self):
        def program(rank):
            model = network()
            method = Method("local_sgd", model, adamw(model), period=8)
            for step in range(5):
                x = batch(step, rank)[:, :2 if step == 4 else 3]
                dist.barrier()
                method.step(lambda x=x: loss_of(model, x).backward())
        for outcome in ranks.run(2, program):
            self.assertIn("shapes cannot be multiplied", outcome.error)

    def test_a_count_that_fails_leaves_the_joules_but_none_per_sample(self):
        def program(rank):
            found = []
            with contextlib.redirect_stderr(io.StringIO()) as said:
                for count in (4, "four"):
                    log = EnergyLog()
                    for samples in (4, count, count, 4):
                        time.sleep(0.03)
                        log.step(samples=samples if rank == 1 else 4)
                    totals = log.finish()
                    found += [f"energy/measured_{key}" in totals
                              for key in ("joules", "mean_joules_per_sample")]
                    dist.barrier()
            return found, said.getvalue().count("counting samples failed")
        self.assertEqual(ranks.values(2, program), [([True, True, True, False], 0), ([False] * 4, 1)])


@contextlib.contextmanager
def traced(see):
    """Calls `see` at the start of each function of the phases and logs that one of them calls."""
    def is_ours(frame):
        return frame.f_globals.get("__name__", "").startswith(("parajoule.phases.", "parajoule.logs."))

    def trace(frame, *_):
        if is_ours(frame) and is_ours(frame.f_back) and not frame.f_code.co_name.startswith("<"):
            see(f"{frame.f_globals['__name__'].partition('.')[2]}.{frame.f_code.co_name}")

    sys.settrace(trace)
    try:
        yield
    finally:
        sys.settrace(None)


class Everywhere(Case):
    # These only apply the guard, add a mark, or check the program's arguments.
    OUTSIDE = ("phases.guard.", "logs.guard.", "phases.models.call", "phases.communication._mark",
               "phases.recorder.hand_on", "phases.recorder.trim", "phases.recorder._add_with_event",
               "phases.marks.marked_", "phases.marks.mark_and_patch", "phases.marks.metered",
               "phases.marks.__call__",
               "phases.steps.__init__", "phases.flops.note", "logs.log._metrics",
               "logs.log.check_factors", "logs.log.within")

    def test_each_function_of_the_phases_and_logs_may_fail(self):
        def called(rank):
            names = set()
            with_failure(rank, traced(names.add))
            return sorted(name for name in names if not name.startswith(self.OUTSIDE))

        names = ranks.values(2, called)[0]
        self.assertGreater(len(names), 80)
        for name in names:
            with self.subTest(name):
                failure = traced(lambda each, name=name: each == name and fail())
                (weights, lines), other = ranks.values(2, with_failure, failure)
                self.assertEqual((weights, other), (self.weights, (self.weights, 0)))
                self.assertLessEqual(lines, 1)


if __name__ == "__main__":
    unittest.main()
