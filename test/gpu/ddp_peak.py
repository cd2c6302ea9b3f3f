"""One of two ranks of DDP; prints its peak of allocated bytes for each model.

    ddp_peak.py RANK JSON     a list of [model, options, shape of a batch, outputs]
"""

from __future__ import annotations

import gc
import json
import os
import sys
from typing import Any

import torch
import torch.distributed as dist
import torch.nn.functional as F
from torch_models import build


def peak(name: str, options: dict[str, Any], shape: list[int], outputs: int) -> int:
    gc.collect()
    torch.cuda.reset_peak_memory_stats()
    model = torch.nn.parallel.DistributedDataParallel(
        build(name, shape[1:], outputs, **options).cuda(),
        find_unused_parameters=name == "fourcastnet")
    optimizer = torch.optim.SGD(model.parameters(), lr=1e-3, momentum=0.9)
    x = torch.randint(outputs, (shape[0], shape[-1])) if name == "gpt2" else torch.randn(shape)
    x = x.cuda()
    labels = x.flatten() if name == "gpt2" else x.new_zeros(len(x), dtype=torch.long)
    for _ in range(2):
        optimizer.zero_grad()
        if name == "fourcastnet":
            F.mse_loss(model(x), x.clone()).backward()
        else:
            F.cross_entropy(model(x).flatten(0, -2), labels).backward()
        optimizer.step()
    torch.cuda.synchronize()
    return torch.cuda.max_memory_allocated()


if __name__ == "__main__":
    torch.cuda.set_device(int(sys.argv[1]))
    dist.init_process_group("nccl", init_method=f"file://{os.environ['STANDIN']}/store",
                            rank=int(sys.argv[1]), world_size=2)
    print(json.dumps([peak(*case) for case in json.loads(sys.argv[2])]))
    dist.destroy_process_group()
