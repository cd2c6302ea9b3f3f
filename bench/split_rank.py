"""One rank of bench/split.py: DDP and FSDP2 over gloo, with the fused AdamW."""

from __future__ import annotations

import json
import sys
import time
from typing import Any

import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard
from torch.nn.parallel import DistributedDataParallel
from torch_models import DecoderBlock, build


def wrapped(way: str, case: dict[str, Any]) -> Any:
    model = build(case["model"], case["shape"], case["outputs"], **case["options"])
    if way == "DDP":
        return DistributedDataParallel(model, gradient_as_bucket_view=True)
    mesh = init_device_mesh("cpu", (dist.get_world_size(),))
    for module in model.modules():
        if isinstance(module, DecoderBlock if case["model"] == "gpt2" else nn.Linear):
            fully_shard(module, mesh=mesh)
    return fully_shard(model, mesh=mesh)


def batch_of(case: dict[str, Any]) -> tuple[torch.Tensor, torch.Tensor]:
    if case["model"] == "gpt2":
        tokens = torch.randint(case["outputs"], (case["batch"], case["shape"][2] + 1))
        return tokens[:, :-1], tokens[:, 1:].flatten()
    return torch.randn(case["batch"], *case["shape"]), torch.randint(case["outputs"], (case["batch"],))


def step_seconds(way: str, case: dict[str, Any]) -> float:
    model = wrapped(way, case)
    optimizer = torch.optim.AdamW(model.parameters(), 1e-4, fused=True)
    ends = []
    for inputs, targets in [batch_of(case) for _ in range(case["steps"])]:
        optimizer.zero_grad()
        nn.functional.cross_entropy(model(inputs).flatten(0, -2), targets).backward()
        nn.utils.clip_grad_norm_(model.parameters(), 1)
        optimizer.step()
        ends.append(time.perf_counter())
    settled = ends[len(ends) // 3:]
    return (settled[-1] - settled[0]) / (len(settled) - 1)


def main(case: dict[str, Any]) -> None:
    dist.init_process_group("gloo")
    seconds = {way: step_seconds(way, case) for way in ("DDP", "FSDP2")}
    if dist.get_rank() == 0:
        print(json.dumps(seconds))
    dist.destroy_process_group()


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
