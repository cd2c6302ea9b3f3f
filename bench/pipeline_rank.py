"""One of two ranks of bench/pipeline.py: the schedules of torch.distributed.pipelining over gloo."""

from __future__ import annotations

import json
import sys
import time
from typing import Any

import torch
import torch.distributed as dist
from split_rank import batch_of
from torch import nn
from torch.distributed import pipelining
from torch_models import build

# Each schedule with the rank of each stage.
SCHEDULES = [("GPipe", [0, 1]), ("1F1B", [0, 1]), ("Interleaved1F1B", [0, 1, 0, 1]),
             ("InterleavedZeroBubble", [0, 1]), ("InterleavedZeroBubble", [0, 1, 0, 1]),
             ("ZBVZeroBubble", [0, 1, 1, 0])]


class Embeddings(nn.Module):
    def __init__(self, decoder: Any) -> None:
        super().__init__()
        self.tokens, self.positions = decoder.wte, decoder.wpe

    def forward(self, tokens: torch.Tensor) -> torch.Tensor:
        return self.tokens(tokens) + self.positions.weight


def blocks_of(case: dict[str, Any]) -> nn.Sequential:
    """The decoder's head is not tied here, which spares PyTorch an all-reduce."""
    model = build(case["model"], case["shape"], case["outputs"], **case["options"])
    if case["model"] == "gpt2":
        head = nn.Linear(model.wte.embedding_dim, model.wte.num_embeddings, bias=False)
        return nn.Sequential(Embeddings(model), *model.h, nn.Sequential(model.ln_f, head))
    layers = list(model)
    return nn.Sequential(*(nn.Sequential(*layers[i:i + 2]) for i in range(0, len(layers), 2)))


def loss_of(outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
    return nn.functional.cross_entropy(outputs.flatten(0, -2), targets)


def step_seconds(name: str, ranks: list[int], case: dict[str, Any]) -> float:
    blocks, rank = blocks_of(case), dist.get_rank()
    cuts = [0, *case["cuts"][len(ranks) // 2 - 1], len(blocks)]
    stages = [pipelining.PipelineStage(blocks[cuts[s]:cuts[s + 1]], s, len(ranks), torch.device("cpu"))
              for s, holder in enumerate(ranks) if holder == rank]
    schedule = getattr(pipelining, f"Schedule{name}")(
        stages[0] if name in {"GPipe", "1F1B"} else stages, case["microbatches"], loss_of)
    parameters = [each for stage in stages for each in stage.submod.parameters()]
    optimizer = torch.optim.AdamW(parameters, 1e-4, fused=True)
    ends = []
    for inputs, targets in [batch_of(case) for _ in range(case["steps"])]:
        optimizer.zero_grad()
        schedule.step(*([inputs] if rank == 0 else []), return_outputs=False,
                      target=targets if rank == ranks[-1] else None)
        squares = nn.utils.get_total_norm([each.grad for each in parameters]).square()
        dist.all_reduce(squares)
        nn.utils.clip_grads_with_norm_(parameters, 1, squares.sqrt())
        optimizer.step()
        ends.append(time.perf_counter())
    settled = ends[len(ends) // 3:]
    return (settled[-1] - settled[0]) / (len(settled) - 1)


if __name__ == "__main__":
    dist.init_process_group("gloo")
    seconds = {f"{name} with {len(ranks)} stages": step_seconds(name, ranks, json.loads(sys.argv[1]))
               for name, ranks in SCHEDULES}
    if dist.get_rank() == 0:
        print(json.dumps(seconds))
    dist.destroy_process_group()
