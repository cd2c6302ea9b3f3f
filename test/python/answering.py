"""A problem that ranks can solve only together, for methods with servers or services."""

from __future__ import annotations

import os
from typing import Any

import torch
from parajoule.torch import Method

CASES: list[tuple[str, dict[str, Any]]] = [
    ("adpsgd", {}), ("prague", {}), ("gossip_pull", {"mode": "free"}),
    ("gossip_push", {"mode": "free"}), ("hierarchical_adpsgd", {"ranks_per_node": 2}),
    ("asp", {"staleness": "compensated"}), ("ssp", {}), ("dssp", {}), ("backup_workers", {}),
    ("easgd", {"period": 1, "pull": 0.5})]
STEPS = 60


def on_two_machines(rank: int) -> None:
    """For the rest of this process: two ranks on each."""
    os.environ["PARAJOULE_NODE"] = str(rank // 2)


def learnt(rank: int, name: str, options: dict[str, Any], device: str = "cpu") -> list[float]:
    """Each rank sees only one of the first four weights, so it learns the others from other ranks.
    There are so many more that they do not fit into a note."""
    model = torch.nn.Linear(40, 1, bias=False).double()
    torch.nn.init.zeros_(model.weight)
    model.to(device)
    optimizer = torch.optim.SGD(model.parameters(), 0.3)
    method = Method(name, model, optimizer, **options)
    # Of a rank that is always the last, backup_workers would drop every gradient.
    sees = torch.eye(40, dtype=torch.float64)[:4] if name == "backup_workers" else None
    x = (torch.eye(40, dtype=torch.float64)[rank:rank + 1] if sees is None else sees).to(device)
    y = x @ torch.arange(1, 41, dtype=torch.float64).view(40, 1).to(device)
    for step in range(STEPS):
        optimizer.zero_grad()
        ((model(x) - y) ** 2).sum().backward()
        method.step()
        torch.distributed.barrier()  # a program's own collectives hold up no exchange
        if step == STEPS // 2:
            method.load_state_dict(method.state_dict())
            with method.averaged():
                pass
    method.finish()
    return [float(value) for value in model.weight.detach().cpu()[0, :4]]
