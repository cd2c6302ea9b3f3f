"""`parajoule measure --torch` on programs with GPUs, which know nothing of it."""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import sqlite3
import subprocess
import sys
import tempfile
import unittest
from typing import Any

# Trains on GPU 2, of which nothing tells but the tensors, and saves in the background.
LOADER = """
import ctypes, io, sys, threading, torch
from torch.utils.data import DataLoader, TensorDataset
if sys.argv[1] == "set_device": torch.cuda.set_device(2)
model = torch.nn.Linear(4, 4).to("cuda:2")
optimizer = torch.optim.SGD(model.parameters(), 0.1)
for epoch in range(2):
    for x, in DataLoader(TensorDataset(torch.ones(8, 4)), 2, num_workers=1):
        optimizer.zero_grad()
        model(x.to("cuda:2")).sum().backward()
        optimizer.step()
    thread = threading.Thread(target=torch.save, args=({"epoch": epoch}, io.BytesIO()))
    thread.start()
    thread.join()
print("contexts", bin(ctypes.CDLL(None).standin_count(4)))
"""

ALL_REDUCE = """
import multiprocessing, os, torch, torch._dynamo, torch.distributed as dist
def train(rank):
    os.environ["RANK"] = str(rank)
    torch.cuda.set_device(rank)
    dist.init_process_group("nccl", f"file://{os.environ['STANDIN']}/store", rank=rank, world_size=2)
    model = torch.nn.Linear(4, 4, bias=False).cuda()
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    for _ in range(10):
        optimizer.zero_grad()
        model(torch.ones(2, 4).cuda()).sum().backward()
        dist.all_reduce(model.weight.grad)
        optimizer.step()
    dist.destroy_process_group()
ranks = [multiprocessing.get_context("fork").Process(target=train, args=(r,)) for r in range(2)]
for rank in ranks: rank.start()
for rank in ranks: rank.join()
assert [rank.exitcode for rank in ranks] == [0, 0]
"""

# Each wait of the training's stream for another one takes 10 ms, and is counted.
SHARDED = """
import multiprocessing, os, sys, time, torch, torch._dynamo, torch.distributed as dist
from torch import nn
from torch.distributed.fsdp import fully_shard
from torch.distributed.tensor import parallel
sys.path.append(sys.argv[2])
import standin
naps, wait = [], torch.cuda.Event.wait
def slowly(event, stream):
    if stream == torch.cuda.default_stream(): naps.append(time.sleep(0.01))
    wait(event, stream)
torch.cuda.Event.wait = slowly
def train(rank):
    os.environ["RANK"] = str(rank)
    torch.cuda.set_device(rank)
    dist.init_process_group("nccl", f"file://{os.environ['STANDIN']}/store", rank=rank, world_size=2)
    model = nn.Sequential(nn.Embedding(9, 8), nn.Linear(8, 16), nn.Linear(16, 8)).cuda()
    if sys.argv[1] == "fsdp2":
        for part in (*model, model): fully_shard(part)
    else:
        parallel.parallelize_module(model, dist.init_device_mesh("cuda", (2,)), {
            "1": parallel.ColwiseParallel(), "2": parallel.RowwiseParallel()}, src_data_rank=None)
    optimizer = torch.optim.SGD(model.parameters(), 0.1, foreach=False)
    ids = torch.ones(3, 5, dtype=torch.long).cuda()
    for step in range(10):
        if step == 1: waits = standin.waits()
        model(ids).sum().backward()
        optimizer.step()
    assert standin.waits() == waits
    if rank == 0: print(len(naps), flush=True)
""" + ALL_REDUCE[ALL_REDUCE.index("    dist.destroy"):]

# The model applies one layer twice. GPU 0 only holds a stray tensor.
SEVERAL = """
import ctypes, sys, threading, torch
from torch import nn
how = sys.argv[1]
stray = torch.ones(1, device="cuda:0")
torch.cuda.set_device(2)
torch.cuda.nccl.is_available = lambda tensors: False  # The stand-in has one GPU for each rank.
torch._C._broadcast_coalesced = lambda tensors, gpus, size: [
    [each.to(gpu, copy=True) for each in tensors] for gpu in gpus]
shared = nn.Linear(8, 8)
model = nn.Sequential(nn.Embedding(9, 8), shared, shared, nn.Linear(8, 9)).cuda()
ids = torch.ones(7, 5, dtype=torch.long).cuda()
teacher = nn.Linear(2, 2).to("cuda:1")
teach = torch.no_grad()(lambda: teacher(torch.ones(1, 2, device="cuda:1")))
if how == "split":
    model[0].to("cuda:1").register_forward_hook(lambda layer, given, result: result.cuda())
    ids = ids.to("cuda:1")
if how == "replicas": model = nn.DataParallel(model, [2, 1])
if how == "columns": model, ids = nn.DataParallel(model, [2, 1], dim=1), ids.t()
optimizer = torch.optim.SGD(model.parameters(), 0.1)
for step in range(4):
    if how == "teacher": teach()
    if how == "thread" and step == 2:
        thread = threading.Thread(target=teach)
        thread.start()
        thread.join()
    model(ids).sum().backward()
    optimizer.step()
print("contexts", bin(ctypes.CDLL(None).standin_count(4)))
"""

# Trains until all four GPUs have lower limits.
FOUR_GPUS = """
import pathlib, time, torch
model = torch.nn.Sequential(*(torch.nn.Linear(4, 4).to(f"cuda:{gpu}") for gpu in range(4)))
for layer in model:
    layer.register_forward_pre_hook(lambda layer, given: given[0].to(layer.weight.device))
optimizer = torch.optim.SGD(model.parameters(), 0.1)
for step in range(3000):
    model(torch.ones(2, 4, device="cuda:0")).sum().backward()
    optimizer.step()
    time.sleep(0.02)
    if all(int(pathlib.Path(gpu).read_text().split()[0]) < 399_000 for gpu in "0123"):
        print("lowered")
        break
"""


class Phases(unittest.TestCase):
    def measured(self, text: str, *words: str, **variables: str) -> tuple[str, dict[str, Any]]:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        file = pathlib.Path(folder, "measured.json")
        done = subprocess.run(
            ["parajoule", "measure", "--torch", "--quiet", "--json", file, "--records", folder,
             "--", sys.executable, "-c", text, *words],
            env={**os.environ, "STANDIN": folder, **variables}, capture_output=True, text=True,
            check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        path, = pathlib.Path(folder).rglob("*.db")
        with contextlib.closing(sqlite3.connect(path)) as record:
            self.settings = dict(record.execute("select key, value from setting"))
        return done.stdout, json.loads(file.read_text())["training"]

    def test_loader_processes_live_and_only_the_model_s_gpu_is_used(self) -> None:
        for how in ("set_device", "only tensors"):
            with self.subTest(how):
                output, training = self.measured(LOADER, how)
                self.assertEqual((training["steps"], training["samples"]), (8, 16))
                self.assertIn("contexts 0b100\n", output)
                self.assertRegex(self.settings["process.0.gpu"], "^33333333-3333")

    def test_a_rank_names_all_gpus_that_it_computes_on(self) -> None:
        for how in ("split", "teacher", "thread", "replicas", "columns"):
            with self.subTest(how):
                output, training = self.measured(SEVERAL, how)
                # A copy between GPUs makes PyTorch itself create further contexts.
                with tempfile.TemporaryDirectory() as folder:
                    contexts = subprocess.check_output([sys.executable, "-c", SEVERAL, how], text=True,
                                                       env={**os.environ, "STANDIN": folder})
                self.assertEqual(output.splitlines()[0], contexts.strip())
                self.assertRegex(self.settings["process.0.gpu"], "^[3-]{36},[2-]{36}$")
                self.assertEqual([self.settings.get(f"process.0.{key}")
                                  for key in ("rank", "ranks", "stage")], ["0", "1", None])
                self.assertEqual((training["samples"], training["tokens"]), (28, 140))
                self.assertEqual(training["flops_per_token"], 6 * (2 * 64 + 72))

    def test_saving_lowers_all_gpus_of_a_model(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        for gpu in "0123":
            pathlib.Path(folder, gpu).write_text("400000 0 0")
        done = subprocess.run(
            ["parajoule", "measure", "--save-energy", "30%", "--", sys.executable, "-c", FOUR_GPUS],
            env={**os.environ, "STANDIN": folder, "NVML_STUB_GPUS": folder,
                 "LD_LIBRARY_PATH": os.environ["PARAJOULE_BUILD"] + "/test/standin/nvml",
                 "PARAJOULE_RUNTIME_DIR": "caps", "PARAJOULE_SAVING_WINDOW": "0.3"},
            cwd=folder, capture_output=True, text=True, check=False)
        self.assertEqual((done.returncode, done.stdout), (0, "lowered\n"), done.stderr)

    def test_a_plain_all_reduce_is_communication(self) -> None:
        """The stand-in sleeps in each, so they cannot have taken less."""
        _, training = self.measured(ALL_REDUCE, STANDIN_SUM_SECONDS="0.1")
        self.assertEqual(len(training["ranks"]), 2)
        for rank in training["ranks"]:
            self.assertGreater(rank["phase_seconds"].get("exposed_communication", 0), 0.8)

    def test_fsdp2_waits_where_its_stream_waits_for_another(self) -> None:
        output, training = self.measured(SHARDED, "fsdp2", os.path.dirname(__file__))
        self.assertEqual((training["samples"], training["tokens"]), (60, 300))
        naps = int(output.split()[0])
        self.assertGreater(naps, 60)
        self.assertGreater(training["ranks"][0]["phase_seconds"]["exposed_communication"],
                           0.0099 * naps)

    def test_tensor_parallelism_counts_once_and_waits_in_both_passes(self) -> None:
        _, training = self.measured(SHARDED, "tensor", os.path.dirname(__file__),
                                    STANDIN_SUM_SECONDS="0.1")
        self.assertEqual((training["samples"], training["tokens"]), (30, 150))
        self.assertGreater(training["ranks"][0]["phase_seconds"]["exposed_communication"], 1.9)
