"""What the case speed compares with: ResNet-50 under DistributedDataParallel, at its best without
torch.compile. Each rank writes its Speed to FOLDER/RANK.json.

    gpu_train_ddp.py GPUS FOLDER

Its batches lie ready in pinned memory, so it never waits for a loader. Like Parajoule, it uploads
float32 images on a second stream during the step before.
"""

from __future__ import annotations

import json
import math
import os
import sys
import time
from collections.abc import Iterator

import torch
import torch.distributed as dist
from gpu_machine import FULL_SIZE, ON_GPU
from gpu_train_speed import CLASSES, RATE, SIZE, Speed
from torch_models import build


def batches() -> Iterator[list[torch.Tensor]]:
    ready = [torch.randn(SIZE.batch, SIZE.side, SIZE.side, 3), torch.randint(CLASSES, [SIZE.batch])]
    while not ON_GPU:
        yield ready
    ready = [each.pin_memory() for each in ready]
    now, following = ([each.cuda() for each in ready] for _ in range(2))
    upload, compute = torch.cuda.Stream(), torch.cuda.current_stream()
    while True:
        compute.wait_stream(upload)
        upload.wait_stream(compute)
        with torch.cuda.stream(upload):
            for there, here in zip(following, ready):
                there.copy_(here, non_blocking=True)
        yield now
        now, following = following, now


def settled() -> float:
    if ON_GPU:
        torch.cuda.synchronize()
    return time.time()


def train(device: torch.device) -> Speed:
    net = build("resnet50", (3, SIZE.side, SIZE.side), CLASSES, width=SIZE.width)
    net.to(device, memory_format=torch.channels_last)
    model = torch.nn.parallel.DistributedDataParallel(
        net, broadcast_buffers=False, gradient_as_bucket_view=True, static_graph=True)
    optimizer = torch.optim.SGD(net.parameters(), RATE, momentum=0.9, fused=True)
    for step, (images, labels) in zip(range(SIZE.steps), batches()):
        if step == SIZE.settling:
            begin = settled()
        optimizer.zero_grad()
        with torch.autocast(device.type, torch.bfloat16, enabled=ON_GPU):
            loss = torch.nn.functional.cross_entropy(model(images.permute(0, 3, 1, 2)), labels)
        loss.backward()
        optimizer.step()
    end = settled()
    if not math.isfinite(loss.item()):
        sys.exit("the loss of DDP is not finite")
    return Speed(begin, end, 0.0, torch.cuda.max_memory_allocated() if ON_GPU else math.nan)


def be_rank(rank: int, ranks: int, folder: str) -> None:
    os.environ.update(RANK=str(rank), LOCAL_RANK=str(rank), WORLD_SIZE=str(ranks))
    device = torch.device(f"cuda:{rank}" if ON_GPU else "cpu")
    if ON_GPU:
        torch.cuda.set_device(device)
    torch.set_num_threads(1)
    torch.manual_seed(rank)
    torch.backends.cudnn.enabled = FULL_SIZE
    torch.backends.cudnn.benchmark = True
    dist.init_process_group("nccl" if ON_GPU else "gloo", f"file://{folder}/store", rank=rank,
                            world_size=ranks)
    speed = train(device)
    with open(f"{folder}/{rank}.json", "w") as file:
        json.dump(speed, file)
    dist.destroy_process_group()


if __name__ == "__main__":
    import torch._dynamo  # The first optimizer would import it on each rank.
    gpus = int(sys.argv[1])
    torch.multiprocessing.start_processes(be_rank, (gpus, sys.argv[2]), gpus, start_method="fork")
