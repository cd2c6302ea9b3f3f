#!/usr/bin/env python3
"""One rank of what ddp.py compares with: PyTorch's DistributedDataParallel over gloo, with channels
last, fused SGD, gradients as views of the buckets, and batches that lie ready in memory.

    ddp_peer.py MODEL BATCH LEARNING_RATE FOLDER

RANK and WORLD_SIZE come from the environment. Each line of input is a request in JSON, and gets one
line of JSON: ["facts"], ["product"], or ["train", "eager" or "compiled", SETTLING, STEPS].
"""

import json
import os
import sys
import time
from pathlib import Path
from typing import Any

import numpy
import torch
import torch._dynamo
import torch.distributed as dist
import torch.nn.functional as F
from torch.nn.parallel import DistributedDataParallel
from torch.utils.flop_counter import FlopCounterMode

sys.path.append(str(Path(__file__).resolve().parents[1] / "examples"))
from torch_models import build

MEAN, DEVIATION, CLASSES = 0.5, 0.5, 10
Batch = tuple[torch.Tensor, torch.Tensor]


def read_idx(path: Path) -> torch.Tensor:
    plain = path.read_bytes()
    dimensions = plain[3]
    extents = [int.from_bytes(plain[4 + 4 * i:8 + 4 * i], "big") for i in range(dimensions)]
    return torch.frombuffer(bytearray(plain[4 + 4 * dimensions:]), dtype=torch.uint8).view(extents)


def read_batches(folder: Path, size: int) -> list[Batch]:
    pictures = read_idx(folder / "train-images-idx3-ubyte")
    pictures = pictures.unsqueeze(1) if pictures.dim() == 3 else pictures
    labels = read_idx(folder / "train-labels-idx1-ubyte")
    batches = list(zip(pictures.split(size), labels.split(size)))
    return [(((x / 255 - MEAN) / DEVIATION).clone(memory_format=torch.channels_last), y.long())
            for x, y in batches[dist.get_rank()::dist.get_world_size()]]


def count(name: str, shape: torch.Size) -> dict[str, int]:
    """The parameters, and the operations of convolutions and linear layers in both passes."""
    with torch.device("meta"), FlopCounterMode(display=False) as counter:
        net = build(name, shape, CLASSES)
        net(torch.empty(1, *shape)).sum().backward()
    return {"parameters": sum(each.numel() for each in net.parameters()),
            "flop_per_sample": counter.get_total_flops()}


def product() -> float:
    """FLOP/s of a float32 matrix product on all ranks at once, by PyTorch's BLAS or NumPy's,
    whichever is faster on this processor."""
    side = 1536
    tensors = list(torch.rand(3, side, side))
    rates = []
    for library, (a, b, c) in ((torch, tensors), (numpy, [each.numpy() for each in tensors])):
        library.matmul(a, b, out=c)
        dist.barrier()
        begin, products = time.perf_counter(), 0
        while (seconds := time.perf_counter() - begin) < 0.25:
            library.matmul(a, b, out=c)
            products += 1
        rates.append(2 * side**3 * products / seconds)
    return max(rates)


class Peer:
    def __init__(self, name: str, batches: list[Batch], learning_rate: float) -> None:
        self.name, self.batches, self.shape = name, batches, batches[0][0].shape[1:]
        self.net = build(name, self.shape, CLASSES).to(memory_format=torch.channels_last)
        model = DistributedDataParallel(self.net, forward_sync_buffers=False,
                                        gradient_as_bucket_view=True)
        self.initial = {key: values.clone() for key, values in self.net.state_dict().items()}
        self.optimizer = torch.optim.SGD(model.parameters(), learning_rate, 0.9, fused=True)
        # The graph stays whole: a rank's one core cannot communicate while it computes.
        torch._dynamo.config.optimize_ddp = False
        self.forms = {"eager": model, "compiled": torch.compile(model, dynamic=False)}

    def facts(self) -> dict[str, Any]:
        tcmalloc = "libtcmalloc" in Path("/proc/self/maps").read_text()
        return {"torch": torch.__version__, **count(self.name, self.shape),
                "malloc": "TCMalloc" if tcmalloc else "default malloc"}

    def step(self, form: str, batch: Batch) -> float:
        self.optimizer.zero_grad()
        loss = F.cross_entropy(self.forms[form](batch[0]), batch[1])
        loss.backward()
        self.optimizer.step()
        return float(loss.item())

    def train(self, form: str, settling: int, steps: int) -> dict[str, Any]:
        """Each training starts anew, as ours does. In a long one, the momentum of dead units would
        decay to denormal numbers, which are slow."""
        self.net.load_state_dict(self.initial)
        for state in self.optimizer.state.values():
            state["momentum_buffer"].zero_()
        losses = [self.step(form, batch) for batch in self.batches[:settling]]
        dist.barrier()
        begin, begin_cpu = time.perf_counter(), time.process_time()
        losses += [self.step(form, self.batches[settling + step]) for step in range(steps)]
        return {"seconds": time.perf_counter() - begin,
                "cpu_seconds": time.process_time() - begin_cpu, "losses": losses}


def main(name: str, batch: str, learning_rate: str, folder: str) -> None:
    answers = os.fdopen(os.dup(1), "w")
    os.dup2(2, 1)  # What libraries print must not be taken for an answer.
    torch.set_num_threads(1)
    torch.manual_seed(0)
    dist.init_process_group("gloo", f"file://{folder}/store", rank=int(os.environ["RANK"]),
                            world_size=int(os.environ["WORLD_SIZE"]))
    peer = Peer(name, read_batches(Path(folder), int(batch)), float(learning_rate))
    requests: dict[str, Any] = {"facts": peer.facts, "product": product, "train": peer.train}
    for line in sys.stdin:
        request, *arguments = json.loads(line)
        print(json.dumps(requests[request](*arguments)), file=answers, flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
