"""Methods whose ranks answer each other while they compute, in a PyTorch program."""

from __future__ import annotations

import unittest
from typing import Any

import ranks
import torch
from parajoule.torch import Method

CASES: list[tuple[str, dict[str, Any]]] = [
    ("adpsgd", {}), ("prague", {}), ("gossip_pull", {"mode": "free"}),
    ("gossip_push", {"mode": "free"}), ("hierarchical_adpsgd", {"ranks_per_node": 2})]
STEPS = 60


def trained(rank: int, name: str, options: dict[str, Any]) -> list[float]:
    """Each rank sees only one of the four weights, so it learns the others by averaging."""
    model = torch.nn.Linear(4, 1, bias=False).double()
    torch.nn.init.zeros_(model.weight)
    optimizer = torch.optim.SGD(model.parameters(), 0.3)
    method = Method(name, model, optimizer, **options)
    x = torch.eye(4, dtype=torch.float64)[rank]
    for step in range(STEPS):
        optimizer.zero_grad()
        (model(x) - (rank + 1)).square().sum().backward()
        method.step()
        torch.distributed.barrier()  # a program's own collectives hold up no exchange
        if step == STEPS // 2:
            method.load_state_dict(method.state_dict())
            with method.averaged():
                pass
    method.finish()
    return [float(value) for value in model.weight.detach()[0]]


def all_trained(rank: int) -> list[list[float]]:
    return [trained(rank, name, options) for name, options in CASES]


class Gossip(unittest.TestCase):
    def test_every_rank_learns_what_only_others_see(self) -> None:
        found = ranks.values(4, all_trained)
        for number, case in enumerate(CASES):
            with self.subTest(case=case):
                self.assertEqual([each[number] for each in found], [found[0][number]] * 4)
                for weight, wanted in zip(found[0][number], (1, 2, 3, 4), strict=True):
                    self.assertAlmostEqual(weight, wanted, delta=0.25)

    def test_one_rank_trains_alone(self) -> None:
        for weights in ranks.values(1, all_trained)[0]:
            self.assertAlmostEqual(weights[0], 1)

    def test_without_shared_memory_it_is_refused(self) -> None:
        for outcome in ranks.run(2, trained, "adpsgd", {"shared_memory": False}):
            self.assertIn("needs shared memory", outcome.error)


if __name__ == "__main__":
    unittest.main()
