"""What docs/pytorch.md and examples/pytorch.py say holds.

    pages_test.py ROOT
"""

from __future__ import annotations

import pathlib
import re
import subprocess
import sys
import unittest

import programs
import stores  # noqa: F401
from parajoule.torch.__main__ import listing

ROOT = pathlib.Path(sys.argv.pop())


def example(ranks: int, *words: str) -> list[str]:
    """What it prints on each of the ranks."""
    return programs.run(ranks, [sys.executable, ROOT / "examples/pytorch.py", *words])


class Pages(unittest.TestCase):
    def test_the_list_is_that_of_the_command(self) -> None:
        page = (ROOT / "docs/pytorch.md").read_text()
        self.assertIn("\n".join(["", *listing(), ""]), page)

    def test_the_example_learns(self) -> None:
        first, second = example(2)
        errors = re.findall(r"epoch \d: error ([\d.]+) %\n", first)
        self.assertEqual(len(errors), 3, first)
        self.assertLess(float(errors[-1]), 5)
        self.assertEqual(second, "")

    def test_it_learns_with_a_server_too(self) -> None:
        """And Python ends in good order, whose threads have served."""
        first, second = example(2, "ssp")
        self.assertIn("the server is a thread of rank 0 and shares its cores", first)
        self.assertLess(float(re.findall(r"epoch \d: error ([\d.]+) %\n", first)[-1]), 5)
        self.assertEqual(second, "")

    def test_an_error_on_one_rank_ends_all(self) -> None:
        """As in a user's program: also when Python closes down with sums under way."""
        for told in example(2, "local_sdg"):
            self.assertRegex(told, r"ValueError: .*local_sgd")

    def test_python_exits_with_a_sum_that_nobody_comes_to(self) -> None:
        code = """if True:
            import torch, parajoule.torch
            torch.distributed.init_process_group("gloo")
            model = torch.nn.Linear(1, 1)
            optimizer = torch.optim.SGD(model.parameters(), 0.1)
            method = parajoule.torch.Method("synchronous", model, optimizer, shared_memory=False)
            for _ in range(torch.distributed.get_rank()):
                model.weight.sum().backward()
                method.step()
            method.finish()"""
        first, second = programs.run(2, [sys.executable, "-c", code])
        self.assertIn("waiting for the other ranks failed", first)
        self.assertIn("rank 0 waits in method.finish() after 0 steps", second)

    def test_the_meter_needs_no_pytorch(self) -> None:
        code = "import parajoule, sys; assert 'torch' not in sys.modules"
        subprocess.run([sys.executable, "-c", code], check=True)


if __name__ == "__main__":
    unittest.main()
