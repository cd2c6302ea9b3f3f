"""The settings and the memory with which a program trains, as facts for its findings.

docs/inside-record.md lists the keys. Only `facts` may be called by a thread that does not train.
"""

from __future__ import annotations

import contextlib
import math
import os
import pathlib
import sys
import weakref
from typing import Any

from .guard import tolerated

MEMORY_POINTS = 16  # at equal numbers of steps; then every second one is dropped
TENSOR_CORES_FROM = 8  # the compute capability of Ampere, which brought TF32
_ENVIRONMENTS = ("dm_env", "envpool", "gym", "gymnasium", "pettingzoo", "pufferlib", "torchrl")
TRAININGS = ("the process runs several trainings, so the set-up of later ones counts as a part of "
             "steps")


def has_environments() -> bool:
    """Whether the program has imported a library for reinforcement learning."""
    return not sys.modules.keys().isdisjoint(_ENVIRONMENTS)


def usable_cores() -> int:
    """Returns the processors of this process, within the quotas of its control groups."""
    cores = len(os.sched_getaffinity(0))
    with contextlib.suppress(OSError, ValueError):
        for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines():
            _, controllers, group = line.split(":", 2)
            if not controllers or "cpu" in controllers.split(","):
                own = pathlib.PurePath(group)
                for each in (own, *own.parents):
                    cores = min(cores, _quota(f"/sys/fs/cgroup/{controllers}{each}") or cores)
    return cores


def _quota(folder: str) -> int | None:
    for names in (["cpu.max"], ["cpu.cfs_quota_us", "cpu.cfs_period_us"]):
        with contextlib.suppress(OSError, ValueError):  # Without a quota, it is "max" or -1.
            text = " ".join(pathlib.Path(folder, name).read_text() for name in names)
            quota, period = map(int, text.split())
            return math.ceil(quota / period) if quota > 0 else None
    return None


def _host_memory() -> int:
    """Returns the resident bytes that are neither shared nor mapped from a file."""
    _, resident, shared, *_ = pathlib.Path("/proc/self/statm").read_text().split()
    return (int(resident) - int(shared)) * os.sysconf("SC_PAGE_SIZE")


def _free_host_memory() -> int:
    text = pathlib.Path("/proc/meminfo").read_text()
    return 1024 * int(text.split("MemAvailable:")[1].split()[0])


class Conditions:
    def __init__(self, torch: Any) -> None:
        self.gpu: int | None = None  # of the loss
        self.passes = self.anomaly_passes = 0  # backward
        self.updates = 0
        self._torch = torch
        self._detects_anomalies = torch.is_anomaly_enabled
        self._replicated = torch.nn.parallel.DistributedDataParallel
        self._facts: dict[str, Any] = {}
        self._optimizers: dict[int, weakref.ref[Any]] = {}
        self._weight: int | None = None  # the id of the newest optimizer's first one
        self._called: set[int] = set()  # models of DDP that will sum the next pass's gradients
        self._summed: set[int] = set()  # those that have done so since the last update
        self._sums = self._needless_sums = 0
        self._flops = self._float32_flops = 0
        self._stride = 1  # updates between two points of the memory
        self._memory: dict[str, list[int]] = {"host_memory": [], "gpu_memory": []}

    def call(self, model: Any) -> None:
        """A model is called with gradients, in a program with several ranks."""
        if type(model).__name__ == "OptimizedModule":  # of torch.compile
            model = getattr(model, "_orig_mod", model)
        if not isinstance(model, self._replicated):
            return
        if model.require_backward_grad_sync:
            self._called.add(id(model))
        else:
            self._facts["no_sync"] = 1

    def layer(self, layer: Any, arguments: Any) -> None:
        """A model calls one of its layers for the first time. Convolutions use TF32 by default."""
        torch = self._torch
        with tolerated:  # Lazy weights and nested tensors have no sizes, and scripts no `get`.
            weight = layer._parameters.get("weight")
            if weight is None or not arguments or type(arguments[0]) is not torch.Tensor:
                return
            if weight.is_cuda and weight.dim() > 1 and arguments[0].is_floating_point():
                flops = arguments[0].numel() * weight.numel() // max(1, weight.shape[1])
                self._flops += flops
                # FSDP casts the weight only after this, but the input shows the product's type.
                if (weight.dim() == 2 and weight.dtype == arguments[0].dtype == torch.float32
                        and not torch.is_autocast_enabled()):
                    self._float32_flops += flops

    def backward(self) -> None:
        self.passes += 1
        self.anomaly_passes += self._detects_anomalies()
        if self._called:
            self._sums += len(self._called)
            self._needless_sums += len(self._called & self._summed)
            self._summed |= self._called
            self._called.clear()

    def begins_training(self, optimizer: Any) -> bool:
        """Whether the optimizer is new, has other weights, and all before it are gone."""
        known = self._optimizers.get(id(optimizer))
        if known and known() is optimizer:
            return False
        self._optimizers = {key: each for key, each in self._optimizers.copy().items()
                            if each() is not None}
        self._optimizers[id(optimizer)] = weakref.ref(optimizer)
        before = self._weight
        with tolerated:  # A wrapper may have no groups.
            weight = optimizer.param_groups[0]["params"][0]
            self._weight = id(weight)
            if self.gpu is not None:
                self._facts["update_device"] = "gpu" if weight.is_cuda else "cpu"
        return len(self._optimizers) == 1 and before not in (None, self._weight)

    def updated(self) -> None:
        self._summed.clear()
        self.updates += 1
        if self.updates % self._stride == 0:
            self._note_memory()
        if self.updates & (self.updates - 1) == 0:
            self._note_settings()

    def facts(self) -> dict[str, Any]:
        facts = {**self._facts, "passes": self.passes}
        if self.anomaly_passes:
            facts["anomaly_passes"] = self.anomaly_passes
        if self._sums:
            facts["needless_all_reduces"] = f"{self._needless_sums / self._sums:.3f}"
        return facts

    def _note_settings(self) -> None:
        facts, cores = self._facts, usable_cores()
        # Ranks that have a part of the node are taken to have their own.
        shares_cores = len(os.sched_getaffinity(0)) == os.cpu_count()
        ranks = os.environ.get("LOCAL_WORLD_SIZE", "1")
        sharing = int(ranks) if shares_cores and ranks.isdecimal() else 1
        facts.update(device="cpu" if self.gpu is None else "gpu",
                     threads=self._torch.get_num_threads(), cores=cores / max(1, sharing))
        if has_environments():
            facts["environments"] = 1
        if self._flops and self.gpu is not None and not self._torch.version.hip:
            with tolerated:
                major = self._torch.cuda.get_device_properties(self.gpu).major
                is_slow = major >= TENSOR_CORES_FROM and not self._allows_tf32()
                facts["float32_flops"] = f"{is_slow * self._float32_flops / self._flops:.3f}"

    def _allows_tf32(self) -> bool:
        """From PyTorch 2.9 on, asking for the older setting fails once the newer one is used."""
        matmul = self._torch.backends.cuda.matmul
        if os.environ.get("TORCH_ALLOW_TF32_CUBLAS_OVERRIDE") == "1":
            return True
        try:
            return bool(matmul.fp32_precision == "tf32")
        except (AttributeError, AssertionError):
            return bool(matmul.allow_tf32)

    def _note_memory(self) -> None:
        with tolerated:
            self._memory["host_memory"].append(_host_memory())
            self._facts["host_free_bytes"] = _free_host_memory()
        if self.gpu is not None:
            with tolerated:  # Other allocators keep no statistics.
                numbers = self._torch.cuda.memory_stats(self.gpu)
                self._memory["gpu_memory"].append(numbers["allocated_bytes.all.current"])
                self._facts.update(
                    gpu_peak_bytes=numbers["allocated_bytes.all.peak"],
                    gpu_bytes=self._torch.cuda.get_device_properties(self.gpu).total_memory,
                    allocation_retries=numbers["num_alloc_retries"])
        for key, points in self._memory.items():
            if points:
                self._facts[key] = " ".join(map(str, [self._stride, *points]))
        if self.updates == self._stride * MEMORY_POINTS:
            self._stride *= 2
            for points in self._memory.values():
                del points[::2]
