"""Groups of FSDP2 ranks over PyTorch's real NCCL back end: memory, waits and the order of calls."""

from __future__ import annotations

import os
import sys
import unittest
import warnings

import standin
import torch
from parajoule.torch import Method
from torch import nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard

PERIOD = 8
CASES = {"local_sgd": {}, "diloco": {}, "streaming_diloco": {"compression": "four_bits"}}


class Training:
    """Two groups of two ranks. Without a name, FSDP2 alone within each."""

    def __init__(self, name, width, layers, scaled=False):
        warnings.filterwarnings("ignore", "FSDP2-wrapped module")
        standin.init()
        mesh = init_device_mesh("cuda", (2, 2), mesh_dim_names=("replica", "shard"))
        self.model = nn.Sequential(*(nn.Linear(width, width, device="cuda") for _ in range(layers)))
        for part in [*self.model, self.model]:
            fully_shard(part, mesh=mesh["shard"])
        self.optimizer = torch.optim.AdamW(self.model.parameters(), fused=True)
        self.x, self.scaler = torch.ones(1, width, device="cuda"), torch.amp.GradScaler(enabled=scaled)
        if scaled:
            self.scaler.scale(self.x)
            self.scaler._scale.copy_(torch.tensor(8.0))  # a kernel was to fill it
        torch.cuda.reset_peak_memory_stats()
        self.method = name and Method(name, self.model, self.optimizer, across=mesh["replica"],
                                      period=PERIOD, scaler=self.scaler, **CASES[name])
        if name:
            self.method.clip(1.0)

    def steps(self, count):
        for _ in range(count):
            self.optimizer.zero_grad()
            self.scaler.scale(self.model(self.x).sum()).backward()
            (self.method or self.optimizer).step()


def peak(_, name):
    """Bytes from the making of the method to its end, and those of a shard."""
    training = Training(name, 1024, 32)
    training.steps(PERIOD + 3)
    if name:
        with training.method.averaged(), torch.no_grad():
            training.model(training.x)
        training.method.state_dict()
        training.steps(PERIOD)
        training.method.finish()
    return (torch.cuda.max_memory_allocated(),
            sum(p.to_local().nbytes for p in training.model.parameters()))


def steady(_, name, scaled, variables):
    """Waits of the host from the third step on, and the times that two communicators overlapped."""
    os.environ.update(variables)
    training = Training(name, 8, 4, scaled)
    training.steps(2)
    waits = standin.waits()
    training.steps(13)
    waits = standin.waits() - waits
    training.method.finish()
    return waits, standin.count("overlaps")


class Across(unittest.TestCase):
    def test_a_method_adds_at_most_two_shards_and_a_fifth(self):
        alone, shard = standin.run(4, peak, None).values[0]
        for name in CASES:
            added = max(found - alone for found, _ in standin.run(4, peak, name).values) / shard
            print(f"\n{name} adds {added:.2f} shards", file=sys.stderr)
            self.assertLessEqual(added, 0.2 if name == "local_sgd" else 2.2, name)

    def test_no_step_waits_for_the_gpu_and_nccl_gets_through(self):
        for name, scaled in (*((name, False) for name in CASES), ("diloco", True)):
            with self.subTest(name, scaled=scaled):
                found = standin.run(4, steady, name, scaled, {})
                self.assertEqual(found.values, [(0, 0)] * 4)
                self.assertIsNone(standin.deadlock(found.calls))

    def test_fragments_overlap_the_steps_if_nccl_orders_its_launches(self):
        found = standin.run(4, steady, "streaming_diloco", False, {"NCCL_LAUNCH_ORDER_IMPLICIT": "1"})
        self.assertEqual([waits for waits, _ in found.values], [0] * 4)
        self.assertGreater(min(overlaps for _, overlaps in found.values), 0)
