"""examples/pytorch_pipeline.py trains as one process does. Needs the newest PyTorch."""

from __future__ import annotations

import pathlib
import runpy
import tempfile
import types
import unittest

import ranks
import torch

ROOT = pathlib.Path(__file__).resolve().parents[2]
example = types.SimpleNamespace(**runpy.run_path(str(ROOT / "examples/pytorch_pipeline.py")))
torch.set_default_dtype(torch.float64)

BATCH = 1200  # leaves a short last batch
ONE_F_ONE_B = ["0F0,0F1,0B0,0F2,0B1,0B2", "1F0,1B0,1F1,1B1,1F2,1B2"]
SCHEDULES = {  # cuts and rows
    "one stage": ([], ["0F0,0B0,0F1,0B1"]),
    "GPipe": ([1, 7], ["0F0,0F1,0B0,0B1", "1F0,1F1,1B0,1B1", "2F0,2F1,2B0,2B1"]),
    "1F1B": ([3], ONE_F_ONE_B),
    "interleaved": ([2, 3, 6], ["0F0,0F1,2F0,2F1,2B0,2B1,0B0,0B1",
                                "1F0,1F1,3F0,3B0,3F1,3B1,1B0,1B1"]),
    "zero bubble": ([4], ["0F0,0F1,0I0,0W0,0I1,0W1", "1F0,1I0,1F1,1I1,1W0,1W1"]),
    "both ends on one rank": ([2, 4, 6], ["0F0,0F1,3F0,3I0,3W0,3F1,3I1,3W1,0I0,0W0,0I1,0W1",
                                          "1F0,2F0,1F1,2F1,2I0,2W0,1I0,1W0,2I1,2W1,1I1,1W1"])}


def train(rank, cuts, rows, batch_size):
    with tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder, "schedule.csv")
        if rows is not None:
            path.write_text("\n".join(rows) + "\n")
        return example.train(cuts, path, batch_size)


def padded(batch_size):
    """The first microbatch has one counted target, and the second none."""
    x, y = next(iter(example.make_loader(batch_size)))
    y[1:2 * batch_size // 3] = -100
    return [(x, y)]


def train_padded(rank):
    example.train.__globals__["make_loader"] = padded
    return train(rank, [3], ONE_F_ONE_B, BATCH)


def one_process(make_loader=example.make_loader):
    model, loader = example.make_model(), make_loader(BATCH)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.02, momentum=0.9)
    for _ in range(example.EPOCHS):
        for x, y in loader:
            optimizer.zero_grad()
            torch.nn.functional.cross_entropy(model(x), y).backward()
            optimizer.step()
    return dict(model.named_parameters())


class Example(unittest.TestCase):
    def test_weights_equal_those_of_one_process(self):
        expected, = ranks.values(1, lambda _: one_process())
        for name, (cuts, rows) in SCHEDULES.items():
            with self.subTest(name):
                parts = ranks.values(len(rows), train, cuts, rows, BATCH)
                weights = dict(named for part in parts for named in part.items())
                torch.testing.assert_close(weights, expected, rtol=0, atol=1e-12)

    def test_ignored_targets_do_not_count(self):
        expected, = ranks.values(1, lambda _: one_process(padded))
        weights = dict(named for part in ranks.values(2, train_padded) for named in part.items())
        torch.testing.assert_close(weights, expected, rtol=0, atol=1e-12)

    def test_cuts_are_the_first_blocks_of_the_later_stages(self):
        parts = ranks.values(2, train, *SCHEDULES["interleaved"], example.SAMPLES)
        self.assertEqual([{int(name.split(".")[0]) for name in part} for part in parts],
                         [{0, 1, 3, 4, 5}, {2, 6, 7}])

    def test_all_ranks_refuse_a_mistake(self):
        for *arguments, message in (
                ([3], None, BATCH, "cannot read the schedule"),
                ([3], ONE_F_ONE_B[:1], BATCH, "each of 2 ranks, not 1"),
                ([3], ["actions", "0F0,0B0"], BATCH, "needs a forward pass"),
                ([8], ONE_F_ONE_B, BATCH, "between 1 and 7, not [8]"),
                ([3, 5], ONE_F_ONE_B, BATCH, "stages 0 to 2, but the schedule has [0, 1]"),
                ([3], ONE_F_ONE_B, 100, "a multiple of the 3 microbatches"),
                ([3], ["0F0,0B0,0F1,0B1", "1F0,1F1,1B0,1B1"], BATCH, "Malformed")):  # a deadlock
            with self.subTest(message):
                for outcome in ranks.run(2, train, *arguments):
                    self.assertIn(message, outcome.error)


if __name__ == "__main__":
    unittest.main()
