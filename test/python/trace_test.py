"""Each method that runs from Python takes the same steps as `parajoule trace`, on four ranks.

    trace_test.py PARAJOULE
"""

from __future__ import annotations

import sys
import unittest

import ranks
from backports import strict_zip
from traces import CASES, RANKS, STEPS, TOLERANCE, Case, Weights, traced, trained

PROGRAM = sys.argv.pop()
CASES_PER_RUN = 8  # so few that ranks on a busy machine end well within ranks.PATIENCE


def all_trained(rank: int, cases: list[Case]) -> list[tuple[Weights, list[int]]]:
    """Of each case, without a closure over gloo, and with one in shared memory."""
    return [trained(rank, case, closure) for case in cases for closure in (False, True)]


class Trace(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        runs = [ranks.values(RANKS, all_trained, CASES[first:first + CASES_PER_RUN])
                for first in range(0, len(CASES), CASES_PER_RUN)]
        cls.found = [[each for run in runs for each in run[rank]] for rank in range(RANKS)]
        cls.wanted = [traced(PROGRAM, case) for case in CASES]

    def test_steps_are_those_of_the_trace(self) -> None:
        for number, case in enumerate(CASES):
            for way in (0, 1):
                for (step, rank), weights in self.wanted[number].items():
                    with self.subTest(case=case, closure=bool(way), step=step, rank=rank):
                        ours = self.found[rank][2 * number + way][0][step]
                        apart = max(abs(a - b) for a, b in strict_zip(ours, weights))
                        self.assertLess(apart, TOLERANCE)

    def test_methods_know_when_the_ranks_are_apart(self) -> None:
        for number, case in enumerate(CASES):
            for step in range(1, STEPS + 1):
                first, *others = (self.wanted[number][step, rank] for rank in range(RANKS))
                alike = all(abs(a - b) < TOLERANCE for other in others
                            for a, b in strict_zip(first, other))
                with self.subTest(case=case, step=step):
                    self.assertEqual(step in self.found[0][2 * number][1], alike)


if __name__ == "__main__":
    unittest.main()
