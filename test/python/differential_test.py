"""Random programs train to DDP's weights with `synchronous`, or are refused with the cause; with any method
the ranks' models are equal after finish().

A failure prints the arguments that repeat it. PARAJOULE_TRACEBACK=1 shows the ranks' output.
"""

from __future__ import annotations

import argparse
import signal
import sys
import time
import unittest
from typing import Any, NamedTuple

import stages
import torch
import torch.distributed as dist
from differential import features, loop, pool, verdict
from differential.features import Program

REJECTED = "DDP rejects it"
REFUSED = "synchronous refuses it"
CHUNK = 200  # programs whose results are in memory at once


class Failure(NamedTuple):
    program: Program
    method: str
    fault: str

    @property
    def kind(self) -> str:
        """What stays the same while it shrinks; for a message, also its first words."""
        kind = self.fault.partition(":")[0]
        return self.fault[:50] if kind in ("error", "needless warning") else kind

    def __str__(self) -> str:
        return (f"--first {self.program.seed} --method {self.method} --features "
                f"{' '.join(sorted(self.program.features))}\n    {self.fault[:400]}")


def failures(programs: list[Program], *names: str) -> list[Failure]:
    """Runs each under DDP and with these methods, by default `synchronous` and its own."""
    def methods(program: Program) -> tuple[str, ...]:
        return names or tuple(dict.fromkeys(("synchronous", program.method)))

    results: dict[tuple[Program, str], list[pool.Result]] = {}
    for count in (2, 3):
        jobs = [(program, name) for program in programs if program.ranks == count
                for name in (loop.DDP, *methods(program))]
        results.update(zip(jobs, pool.results(count, loop.trained, jobs)))
    found = []
    for program in programs:
        ddp = results[program, loop.DDP]
        if errors := [result.error for result in ddp if result.error]:
            found.append(Failure(program, loop.DDP, f"{REJECTED}: {errors[0]}"))
            continue
        for name in methods(program):
            if fault := verdict.fault(program, name, results[program, name], ddp):
                found.append(Failure(program, name, fault))
            elif name == "synchronous" and (error := results[program, name][0].error):
                found.append(Failure(program, name, f"{REFUSED}: {error}"))
    return found


def shrunk(failure: Failure, run: Any = failures) -> Failure:
    """The same kind of failure, in a program from which no single feature can be taken."""
    while True:
        before = failure
        for feature in sorted(before.program.features):
            if feature in failure.program.features:
                smaller = run([failure.program.without(feature)], failure.method)
                failure = next((each for each in smaller if each.kind == failure.kind), failure)
        if failure is before:
            return failure


def report(failure: Failure, causes: list[Failure]) -> None:
    """Prints it. Shrinking is slow, so it is left out where a known cause is in the program."""
    print(f"FAILED {failure}", flush=True)
    for cause in causes:
        if (cause.kind == failure.kind and cause.method in (failure.method, "synchronous")
                and cause.program.features <= failure.program.features):
            print(f"  probably as seed {cause.program.seed}", flush=True)
            return
    causes.append(shrunk(failure))
    print(f"  shrunk to {causes[-1]}", flush=True)


class Programs(unittest.TestCase):
    def test_keep_the_promise(self) -> None:
        programs = chosen(ARGUMENTS)
        rejected, refused, failed = 0, 0, 0
        causes: list[Failure] = []
        for begin in range(0, len(programs), CHUNK):
            for failure in failures(programs[begin:begin + CHUNK]):
                if failure.kind == REJECTED:
                    rejected += 1
                    print(failure, flush=True)
                elif failure.kind == REFUSED:
                    refused += 1
                else:
                    failed += 1
                    report(failure, causes)
        print(f"{len(programs)} programs: {failed} runs failed, DDP rejected {rejected}, "
              f"synchronous refused {refused}")
        self.assertEqual(failed, 0, "\n" + "\n".join(map(str, causes)))
        self.assertLessEqual(rejected, 0.02 * len(programs))
        self.assertLessEqual(refused, 0.02 * len(programs))

    def test_late_updates_leave_ignored_parameters_alone(self) -> None:
        features = frozenset({"ignored_parameters", "loaded_last"})
        self.assertEqual(failures([Program(2264, features, name)
                                   for name in ("hierarchical_parallel_sgd", "pipe_sgd")]), [])

    def test_a_skipped_steps_overflow_is_not_taken_for_equal_data(self) -> None:
        features = frozenset({"accumulation", "evaluation", "frozen", "own_scaler", "three_ranks"})
        self.assertEqual(failures([Program(884, features, "synchronous")]), [])

    def test_a_kept_view_follows_a_gradient_that_is_not_zeroed(self) -> None:
        features = frozenset({"kept_gradients", "kept_view", "large_layer"})
        self.assertEqual(failures([Program(1303, features, "synchronous")]), [])

    def test_zeroing_after_the_first_step_is_no_change_of_the_second(self) -> None:
        features = frozenset({"find_unused_parameters", "resumed", "samples", "three_ranks",
                              "unused_in_some_steps", "zero_in_place"})
        self.assertEqual(failures([Program(1826, features, "synchronous")]), [])

    def test_a_server_takes_over_moments_of_mixed_types(self) -> None:
        self.assertEqual(failures([
            Program(2666, frozenset({"mixed_types", "adagrad"}), "backup_workers"),
            Program(2863, frozenset({"mixed_types", "adamw", "restarted"}), "ssp")]), [])


def misbehaves(how: str) -> int:
    if dist.get_rank() == 1 and how == "hangs":
        signal.setitimer(signal.ITIMER_REAL, 0.01)  # the pool's alarm, sooner
        time.sleep(pool.PATIENCE)
    if how == "raises":
        raise ValueError("on purpose")
    return dist.get_rank()


class TheTestItself(unittest.TestCase):
    PLAIN = Program(0, frozenset(), "local_sgd")

    def test_the_default_seeds_draw_every_feature_and_method(self) -> None:
        programs = chosen(parser().parse_args([]))
        self.assertEqual({each for program in programs for each in program.features},
                         set(features.available()))
        stages.can_test("fused" in features.available(), "random programs with fused optimizers")
        self.assertEqual({program.method for program in programs},
                         {"synchronous", *features.methods()})

    def test_a_job_that_fails_does_not_hide_the_next(self) -> None:
        found = pool.results(2, misbehaves, [("hangs",), ("raises",), ("works",)])
        self.assertEqual([[result.error or result.value for result in job] for job in found],
                         [[0, pool.LOST.error], ["ValueError: on purpose"] * 2, [0, 1]])

    def test_verdicts(self) -> None:
        def result(weight: float = 1, error: str = "", warning: str = "") -> pool.Result:
            state = {"weight": torch.tensor([1, weight], dtype=torch.float64)}
            return pool.Result(state, error, [warning] if warning else [])

        told, refused = result(2, warning="learning rate"), result(error="communication hook")
        rates = self.PLAIN._replace(features=frozenset({"rates_differ"}))
        hook = self.PLAIN._replace(features=frozenset({"communication_hook"}))
        for program, ours, kind in [
                (self.PLAIN, [result(), result()], ""),
                (self.PLAIN, [result(1 + 2**-52)] * 2, "unlike DDP"),
                (self.PLAIN, [result(), result(2)], "ranks differ"),
                (self.PLAIN, [result(torch.nan)] * 2, "not finite"),
                (self.PLAIN, [told, told], "needless warning"),
                (self.PLAIN, [refused, refused], "error"),
                (rates, [result(warning="learning rate")] * 2, ""),
                (rates, [told, told], "unlike DDP"), (hook, [refused, refused], ""),
                (hook, [refused, pool.LOST], "error"), (hook, [refused, result()], "error")]:
            fault = verdict.fault(program, "synchronous", ours, [result(), result()]) or ""
            self.assertEqual(fault.partition(":")[0], kind, ours)

    def test_a_failure_shrinks_to_its_cause(self) -> None:
        def run(programs: list[Program], name: str) -> list[Failure]:
            return [Failure(each, name, "error") for each in programs
                    if each.features >= {"clip", "unused"}]

        large = self.PLAIN._replace(features=frozenset(features.ALL))
        self.assertEqual(shrunk(Failure(large, "bsp", "error"), run).program.features,
                         {"clip", "unused", "find_unused_parameters"})


def parser() -> argparse.ArgumentParser:
    made = argparse.ArgumentParser(description=__doc__)
    made.add_argument("--first", type=int, default=0, help="the first seed")
    made.add_argument("--count", type=int, default=75, help="the number of programs")
    made.add_argument("--method", help="run this method instead of the drawn one")
    made.add_argument("--features", nargs="*", choices=features.ALL, metavar="FEATURE",
                      help="run one program, which has these features")
    return made


def chosen(arguments: argparse.Namespace) -> list[Program]:
    seeds = range(arguments.first, arguments.first + arguments.count)
    programs = [features.drawn(seed) for seed in seeds]
    if arguments.features is not None:
        programs = [programs[0]._replace(features=frozenset(arguments.features))]
    return [program._replace(method=arguments.method or program.method) for program in programs]


ARGUMENTS, OTHERS = parser().parse_known_args()

if __name__ == "__main__":
    torch.set_num_threads(1)  # a thread pool would not survive the fork
    unittest.main(argv=[sys.argv[0], *OTHERS])
