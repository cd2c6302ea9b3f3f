#!/usr/bin/env python3
"""Streaming DiLoCo in four bits between two groups of FSDP2 ranks, beside HSDP and torchft's DiLoCo.

    bench/two_hosts.sh --ranks-per-host 2 --rate 100mbit PYTHON bench/groups.py

Each host is a group. A decoder of 10.9 million weights learns the bytes of Debian's fortunes. All
ways have the same start, batches and AdamW, and take turns of 10 steps. After `--steps`, the local
ones go on until they have HSDP's validation loss. torchft takes part if it is installed. The status
is 1 if Streaming DiLoCo misses one of its bounds.
"""

from __future__ import annotations

import argparse
import contextlib
import importlib.util
import os
import shutil
import socket
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from parajoule.torch import Method
from torch import nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard

WIDTH, BLOCKS, LENGTH, BATCH = 384, 6, 64, 4
PERIOD, TURN, WARM_UP, HELD_OUT = 40, 10, 20, 128
HOSTS = ("10.99.0.1", "10.99.0.2")  # as two_hosts.sh numbers them


class Decoder(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.bytes, self.places = nn.Embedding(256, WIDTH), nn.Embedding(LENGTH, WIDTH)
        self.blocks = nn.ModuleList(
            nn.TransformerEncoderLayer(WIDTH, 6, 4 * WIDTH, 0, "gelu", batch_first=True,
                                       norm_first=True) for _ in range(BLOCKS))
        self.norm, self.head = nn.LayerNorm(WIDTH), nn.Linear(WIDTH, 256)

    def forward(self, rows: torch.Tensor) -> torch.Tensor:
        x = self.bytes(rows[:, :-1]) + self.places(torch.arange(LENGTH))
        mask = nn.Transformer.generate_square_subsequent_mask(LENGTH)
        for block in self.blocks:
            x = block(x, mask, is_causal=True)
        return nn.functional.cross_entropy(self.head(self.norm(x)).transpose(1, 2), rows[:, 1:])


def pieces() -> torch.Tensor:
    files = sorted(each for each in Path("/usr/share/games/fortunes").iterdir() if not each.suffix)
    text = bytearray().join(each.read_bytes() for each in files if each.is_file())
    rows = torch.frombuffer(text, dtype=torch.uint8).unfold(0, LENGTH + 1, LENGTH + 1).long()
    return rows[torch.randperm(len(rows), generator=torch.Generator().manual_seed(0))]


def link() -> str:
    return next(name for _, name in socket.if_nameindex() if name.startswith("pj"))


def link_bytes() -> int:
    """In both directions."""
    line = next(each for each in Path("/proc/net/dev").read_text().splitlines() if link() in each)
    fields = line.partition(":")[2].split()
    return int(fields[0]) + int(fields[8])


class Way:
    """FSDP2 over `mesh`. Over both of its dimensions, that is HSDP."""

    name = "HSDP"

    def __init__(self, mesh: Any, rows: torch.Tensor) -> None:
        torch.manual_seed(1)
        self.model, self.rows = Decoder(), rows
        for part in [*self.model.blocks, self.model]:
            fully_shard(part, mesh=mesh)
        self.optimizer = torch.optim.AdamW(self.model.parameters(), fused=True)
        self.optimizer.register_step_pre_hook(lambda *_: self.count(1))
        self.optimizer.register_step_post_hook(lambda *_: self.count(-1))
        self.steps = self.bytes = 0
        self.seconds = self.exchanging = 0.0  # the latter: in `update`, outside of AdamW
        self.loss = float("inf")

    def count(self, sign: int) -> None:
        self.exchanging += sign * time.perf_counter()

    def update(self) -> None:
        self.optimizer.step()

    def averaged(self) -> Any:
        return contextlib.nullcontext()

    def train(self, steps: int) -> None:
        dist.barrier()
        begin, sent = time.perf_counter(), link_bytes()
        for _ in range(steps):
            first = HELD_OUT + (self.steps * dist.get_world_size() + dist.get_rank()) * BATCH
            self.steps += 1
            self.optimizer.param_groups[0]["lr"] = 6e-4 * min(1, self.steps / WARM_UP)
            self.optimizer.zero_grad()
            self.model(self.rows[first:first + BATCH]).backward()
            self.count(-1)
            self.update()
            self.count(1)
        dist.barrier()
        self.seconds += time.perf_counter() - begin
        self.bytes += link_bytes() - sent

    def evaluate(self) -> None:
        with self.averaged(), torch.no_grad():
            loss = self.model(self.rows[:HELD_OUT][dist.get_rank()::dist.get_world_size()])
        self.model.reshard()
        dist.all_reduce(loss)
        self.loss = float(loss) / dist.get_world_size()


class Streaming(Way):
    name = "streaming_diloco, four bits"

    def __init__(self, mesh: Any, rows: torch.Tensor) -> None:
        super().__init__(mesh["shard"], rows)
        self.method = Method("streaming_diloco", self.model, self.optimizer, period=PERIOD,
                             across=mesh["replica"], compression="four_bits")

    def update(self) -> None:
        self.method.step()

    def averaged(self) -> Any:
        return self.method.averaged()


class Torchft(Way):
    """Its DiLoCo with the paper's outer step. It quantizes only on GPUs."""

    name = "torchft's DiLoCo"

    def __init__(self, mesh: Any, rows: torch.Tensor) -> None:
        from torchft import Manager, ProcessGroupGloo
        from torchft.coordination import LighthouseServer
        from torchft.local_sgd import DiLoCo
        super().__init__(mesh["shard"], rows)
        group, rank = mesh.get_coordinate()
        self.lighthouse = dist.get_rank() == 0 and LighthouseServer(f"{HOSTS[0]}:29510", 2)
        self.store = dist.TCPStore(HOSTS[group], 29511, is_master=rank == 0, wait_for_workers=False)
        dist.barrier()
        self.manager = Manager(
            ProcessGroupGloo(), None, None, min_replica_size=2, use_async_quorum=False, rank=rank,
            world_size=2, store_addr=HOSTS[group], store_port=29511, replica_id=str(group),
            lighthouse_addr=f"http://{HOSTS[0]}:29510", hostname=HOSTS[group], init_sync=False)
        outer = torch.optim.SGD(self.model.parameters(), 0.7, 0.9, nesterov=True)
        DiLoCo(self.manager, [self.model], self.optimizer, outer, PERIOD, pin_memory=False,
               backup_device=torch.device("cpu"), use_bucketization=True).__enter__()


def resumes(way: Streaming, mesh: Any) -> bool:
    """Whether a run that is saved while a fragment is under way goes on bit for bit."""
    folder = [tempfile.mkdtemp() if dist.get_rank() == 0 else ""]
    dist.broadcast_object_list(folder)
    way.train(TURN - 1)
    dcp.save({"method": way.method}, checkpoint_id=folder[0])
    again = Streaming(mesh, way.rows)
    dcp.load({"method": again.method}, checkpoint_id=folder[0])
    again.steps = way.steps
    for each in (way, again):
        each.train(3)
        each.method.finish()
    same = torch.tensor(int(all(torch.equal(p.to_local(), q.to_local()) for p, q in zip(
        way.model.parameters(), again.model.parameters(), strict=True))))
    dist.all_reduce(same, dist.ReduceOp.MIN)
    if dist.get_rank() == 0:
        shutil.rmtree(folder[0])
    return bool(same)


def report(way: Way, hsdp: Way) -> float:
    """Prints a row, and returns the largest share of its time that a rank has exchanged."""
    share = torch.tensor(way.exchanging / way.seconds)
    dist.all_reduce(share, dist.ReduceOp.MAX)
    if dist.get_rank() == 0:
        print(f"{way.name:28} {way.steps:5} {way.loss:6.3f} {way.seconds:8.0f} "
              f"{way.seconds / hsdp.seconds:8.2f} {way.bytes / 1e6:8.1f} "
              f"{f'1/{hsdp.bytes / way.bytes:.0f}':>8} "
              f"{'' if way is hsdp else f'{float(share):.1%}':>10}", flush=True)
    return float(share)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--steps", type=int, default=160, help=f"a multiple of {PERIOD}")
    steps = parser.parse_args().steps
    torch.set_num_threads(1)
    os.environ["GLOO_SOCKET_IFNAME"] = link()
    dist.init_process_group("gloo", f"tcp://{HOSTS[0]}:29500", world_size=4,
                            rank=int(os.environ["OMPI_COMM_WORLD_RANK"]))
    mesh, rows = init_device_mesh("cpu", (2, 2), mesh_dim_names=("replica", "shard")), pieces()
    hsdp, streaming = Way(mesh, rows), Streaming(mesh, rows)
    ways = [hsdp, streaming, *([Torchft(mesh, rows)] if importlib.util.find_spec("torchft") else [])]
    for _ in range(steps // TURN):
        for way in ways:
            way.train(TURN)
    if dist.get_rank() == 0:
        print(f"{'':28} steps   loss  seconds  of HSDP       MB  of HSDP exchanging")
    for way in ways:
        way.evaluate()
        shares = [report(way, hsdp)]
        while way.loss > hsdp.loss and way.steps < 3 * steps:
            way.train(PERIOD)
            way.evaluate()
            shares.append(report(way, hsdp))
        if way is streaming:
            good = (shares[-1] <= 0.05 and 100 * way.bytes <= hsdp.bytes and way.loss <= hsdp.loss
                    and way.seconds < hsdp.seconds)
    same = resumes(streaming, mesh)
    if dist.get_rank() == 0:
        print(f"a stopped run resumes bit for bit: {'yes' if same else 'no'}", flush=True)
    return int(not (good and same) and dist.get_rank() == 0)


if __name__ == "__main__":
    status = main()
    dist.barrier()
    sys.stdout.flush()
    os._exit(status)  # torchft's servers have threads that Python would wait for
