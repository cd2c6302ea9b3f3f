"""PyTorch's side of launches.py, which starts it on the stand-in and ends it.

    launches_peer.py MODEL PEER PRECISION RANKS [KEY=VALUE...]

The keys are for the peer `Method`.
"""

from __future__ import annotations

import gc
import os
import sys
import warnings

import torch
import torch._dynamo  # The first optimizer would import it on each rank.
import torch.distributed as dist
import transformers
from launches import BATCH, CLASSES, SIDE, TOKENS
from parajoule.torch import Method
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks, powerSGD_hook
from torch.distributed.fsdp import MixedPrecisionPolicy, fully_shard
from transformers.models.gpt2.modeling_gpt2 import GPT2Block
from transformers.models.resnet.modeling_resnet import ResNetBottleNeckLayer


def parallel(model: torch.nn.Module, peer: str, precision: torch.dtype) -> torch.nn.Module:
    if peer == "FSDP2":
        blocks = [each for each in model.modules() if isinstance(each, ResNetBottleNeckLayer | GPT2Block)]
        for each in (*blocks, model):
            fully_shard(each, mp_policy=MixedPrecisionPolicy(precision, torch.float32))
        for buffer in filter(torch.is_floating_point, model.buffers()):
            buffer.data = buffer.to(precision)
        return model
    model.to(memory_format=torch.channels_last)
    if peer == "Method":
        return model
    ddp = torch.nn.parallel.DistributedDataParallel(model, gradient_as_bucket_view=True, init_sync=False)
    if peer == "fp16_compress_hook":
        ddp.register_comm_hook(None, default_hooks.fp16_compress_hook)
    if peer == "powerSGD_hook":
        state = powerSGD_hook.PowerSGDState(None, matrix_approximation_rank=2, start_powerSGD_iter=2,
                                            batch_tensors_with_same_shape=True)
        ddp.register_comm_hook(state, powerSGD_hook.powerSGD_hook)
    return ddp


def train(name: str, peer: str, precision: torch.dtype, keys: dict[str, str]) -> None:
    with torch.device("cuda"):
        model = (transformers.GPT2LMHeadModel(transformers.GPT2Config(use_cache=False))
                 if name == "gpt2" else
                 transformers.ResNetForImageClassification(transformers.ResNetConfig(num_labels=CLASSES)))
    model = parallel(model, peer, precision)
    if name == "gpt2":
        optimizer = torch.optim.AdamW(model.parameters(), fused=True)
        batch = [torch.zeros(BATCH, TOKENS, dtype=torch.long)]
    else:
        optimizer = torch.optim.SGD(model.parameters(), momentum=0.9, weight_decay=1e-4,
                                    fused=peer != "FSDP2" or None)  # DTensors have no fused SGD.
        order = torch.contiguous_format if peer == "FSDP2" else torch.channels_last
        batch = [torch.zeros(BATCH, 3, SIDE, SIDE).to(memory_format=order),
                 torch.zeros(BATCH, dtype=torch.long)]
    batch = [each.pin_memory() for each in batch]
    updater = (Method(keys.pop("method", "synchronous"), model, optimizer, **keys)
               if peer == "Method" else optimizer)
    while True:
        x, *labels = (each.cuda(non_blocking=True) for each in batch)
        with torch.autocast("cuda", precision, enabled=precision != torch.float32 and peer != "FSDP2"):
            loss = model(x, labels=labels[0] if labels else x).loss
        loss.backward()
        updater.step()
        optimizer.zero_grad()


def main() -> None:
    name, peer, precision, ranks, *settings = sys.argv[1:]
    warnings.simplefilter("ignore")
    gc.freeze()
    rank = next((other for other in range(1, int(ranks)) if os.fork() == 0), 0)
    torch.cuda.set_device(rank)
    dist.init_process_group("nccl", init_method=f"file://{os.environ['STANDIN']}/store", rank=rank,
                            world_size=int(ranks), device_id=rank)
    train(name, peer, getattr(torch, precision), dict(each.split("=") for each in settings))


if __name__ == "__main__":
    main()
