"""What the recorder of `measure --torch` writes of trainings whose GPU is far behind the host.

The GPU's work has known lengths (clocks.h). A busy machine can only add to a phase, so each is
compared with the work that was queued in it. Together, the phases must fit into the loop.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import os
import pathlib
import sys
import time
import unittest
import warnings
from collections.abc import Callable, Iterable
from typing import Any
from unittest import mock

import recording
import standin
import torch
import torch.distributed as dist
from parajoule.phases import marks
from parajoule.phases.naming import INFERENCE
from parajoule.phases.table import COMPILATION, REPLAY
from parajoule.phases.table import WAIT as WAITING
from torch import cuda, nn
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import fp16_compress_hook
from torch.distributed.fsdp import fully_shard
from torch.nn.parallel import DistributedDataParallel
from torch.utils.checkpoint import checkpoint
from torch.utils.data import DataLoader

STEPS, ROWS, LENGTH = 8, 4, 16
FORWARD, BACKWARD, UPDATE, NCCL = 0.04, 0.08, 0.02, 0.1  # seconds on the GPU
NAP = 0.3  # seconds


@dataclasses.dataclass
class Told:
    result: Any
    seconds: float  # that the program has taken
    times: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    steps: list[tuple[str, int]] = dataclasses.field(default_factory=list)  # samples and tokens
    facts: dict[str, str] = dataclasses.field(default_factory=dict)
    said: list[str] = dataclasses.field(default_factory=list)

    def read(self, line: str) -> None:
        kind, *words = line.split()
        if kind == "S":
            self.steps.append((words[1], int(words[3])))
        elif kind == "F":
            self.facts[words[0]] = " ".join(words[1:])
        elif kind not in "RPX":
            self.said.append(line)

    def sampled(self, function: Callable[..., Any]) -> float:
        """Returns the seconds of the stacks that pass through a function."""
        return sum(float(value.split()[0]) for key, value in self.facts.items()
                   if key.startswith("stack.") and f":{function.__name__} " in f"{value} ")


def recorded(program: Callable[[], Any], ranks: int = 1) -> list[Told]:
    """Only the ranks are observed, because other tests share this process."""

    def body(_rank: int) -> Told:
        folder = pathlib.Path(os.environ["STANDIN"])
        os.environ.update(STANDIN_CLOCKS="1", STANDIN_NCCL_SECONDS=str(NCCL),
                          PARAJOULE_REGIONS=str(folder))
        for name, attach in marks.ATTACH.items():
            if name in sys.modules:
                attach(sys.modules[name])
        if ranks > 1:
            standin.init()
        begin = time.monotonic()
        result = program()
        cuda.synchronize()
        marks._recorder.finish()
        told = Told(result, time.monotonic() - begin)
        file, = folder.glob(f"{os.getpid()}-torch-*")
        for line in file.read_text().splitlines():
            told.read(line)
        told.times = recording.seconds_in(recording.lines_in(file.read_text()))
        return told

    return standin.run(ranks, body).values


class Work(torch.autograd.Function):
    @staticmethod
    def forward(_context: Any, x: torch.Tensor) -> torch.Tensor:
        standin.work(FORWARD)
        return x.clone()

    @staticmethod
    def backward(_context: Any, gradient: torch.Tensor) -> torch.Tensor:
        standin.work(BACKWARD)
        return gradient


class Net(nn.Module):
    """`is_checkpointed`: all its gradients arise in a reentrant checkpoint, as with LoRA."""

    def __init__(self, is_checkpointed: bool = False) -> None:
        super().__init__()
        self.table, self.head = nn.Embedding(64, 32), nn.Linear(32, 64)
        self.table.requires_grad_(not is_checkpointed)
        self.is_checkpointed = is_checkpointed
        self.cuda()

    def rest(self, hidden: torch.Tensor) -> torch.Tensor:
        return Work.apply(self.head(hidden))

    def forward(self, ids: torch.Tensor) -> torch.Tensor:
        if self.is_checkpointed:
            return checkpoint(self.rest, self.table(ids).requires_grad_(), use_reentrant=True)
        return self.rest(self.table(ids))


class Optimizer(torch.optim.Optimizer):
    def step(self) -> None:
        standin.work(UPDATE)


def nothing() -> None:
    pass


def new_ids() -> torch.Tensor:
    return torch.full((ROWS, LENGTH), int(os.environ["RANK"])).cuda()


def train(model: nn.Module, before_update: Callable[[], Any] = nothing,
          after_update: Callable[[], Any] = nothing, batches: Iterable[Any] = range(STEPS)) -> int:
    """Returns how often the host has waited for the GPU, after the two steps that DDP needs to
    arrange its buckets."""
    optimizer, ids = Optimizer(model.parameters(), {}), new_ids()
    for step, _ in enumerate(batches):
        if step == 2:
            waits = standin.waits()
        model(ids).sum().backward()
        before_update()
        optimizer.step()
        after_update()
    return standin.waits() - waits


def train_with_graph(model: nn.Module, has_update: bool, in_capture: Callable[[], Any] = nothing,
                     ) -> int:
    """The first step warms up, and the others are replayed. Returns the waits during replays."""
    optimizer, ids = Optimizer(model.parameters(), {}), new_ids()
    side, graph = cuda.Stream(), cuda.CUDAGraph()
    side.wait_stream(cuda.current_stream())
    with cuda.stream(side):
        model(ids).sum().backward()
        optimizer.step()
    cuda.current_stream().wait_stream(side)
    with cuda.graph(graph, stream=side):
        model(ids).sum().backward()
        in_capture()
        if has_update:
            optimizer.step()
    waits = standin.waits()
    for _ in range(STEPS - 1):
        graph.replay()
        if not has_update:
            optimizer.step()
    return standin.waits() - waits


def replicated(net: Net) -> DistributedDataParallel:
    """DDP's statistics would wait for the GPU in the first ten steps."""
    model = DistributedDataParallel(net)
    model.logger = mock.Mock(real=model.logger)
    return model


class Case(unittest.TestCase):
    def check(self, program: Callable[[], int], ranks: int = 1, **queued: float) -> list[Told]:
        """`queued`: the least seconds of phases, where they are not those of a plain loop."""
        plain = {"forward": STEPS * FORWARD, "backward": STEPS * BACKWARD, "update": STEPS * UPDATE}
        every = recorded(program, ranks)
        for told in every:
            self.assertEqual((told.steps, told.said), ([(str(ROWS), ROWS * LENGTH)] * STEPS, []))
            self.assertEqual(told.result, 0, "the host has waited for the GPU")
            for phase, seconds in {**plain, **queued}.items():
                self.assertGreaterEqual(told.times[phase], 0.9 * seconds, (phase, told.times))
            self.assertLess(sum(told.times.values()), told.seconds)
        return every


class Loops(Case):
    def test_a_plain_loop(self) -> None:
        told, = self.check(lambda: train(Net()))
        self.assertCountEqual(told.times, ["forward", "backward", "update"])

    def test_a_loader_counts_only_while_the_gpu_waits_for_it(self) -> None:
        def load(ahead: float, then: Callable[[], Any]) -> int:
            def collate(rows: list[int]) -> list[int]:
                then()
                time.sleep(NAP / 2)
                return rows

            return train(Net(), lambda: standin.work(ahead),
                         batches=DataLoader(range(STEPS * ROWS), ROWS, collate_fn=collate))

        hidden, = self.check(lambda: load(NAP, nothing))
        self.assertLess(hidden.times["data_wait"], STEPS * NAP / 4)
        # The last STEPS - 3 batches are loaded while the waits are counted.
        self.check(lambda: load(0, cuda.synchronize) - (STEPS - 3), data_wait=STEPS * NAP / 2)

    def test_a_teacher_is_inference(self) -> None:
        def program() -> int:
            teacher, ids = Net(), new_ids()
            return train(Net(), after_update=torch.no_grad()(lambda: teacher(ids)))

        self.check(program, **{INFERENCE: (STEPS - 1) * FORWARD})

    def test_a_graph_of_the_passes(self) -> None:
        self.check(lambda: train_with_graph(Net(), has_update=False), forward=FORWARD,
                   backward=BACKWARD, **{REPLAY: (STEPS - 1) * (FORWARD + BACKWARD)})

    def test_a_graph_of_the_whole_step(self) -> None:
        self.check(lambda: train_with_graph(Net(), has_update=True), forward=FORWARD,
                   backward=BACKWARD, update=UPDATE,
                   **{REPLAY: (STEPS - 1) * (FORWARD + BACKWARD + UPDATE)})

    def test_a_long_capture_is_compilation_and_stays_valid(self) -> None:
        """Meanwhile the ticker reads the events of the first step."""
        self.check(lambda: train_with_graph(Net(), True, lambda: time.sleep(2 * NAP)), forward=0,
                   backward=0, update=0, **{COMPILATION: 2 * NAP})

    def test_graphed_callables(self) -> None:
        def program() -> int:
            warnings.filterwarnings("ignore", message="The AccumulateGrad node's stream")
            return train(cuda.make_graphed_callables(Net(), (new_ids(),), num_warmup_iters=1))

        told, = self.check(program)
        self.assertNotIn(REPLAY, told.times)

    def test_steps_are_written_while_the_host_sleeps(self) -> None:
        def program() -> int:
            waits = train(Net())
            deadline, folder = time.monotonic() + 60, pathlib.Path(os.environ["STANDIN"])
            while sum(file.read_text().count("\nS ") for file in folder.glob("*-torch-*")) < STEPS:
                self.assertLess(time.monotonic(), deadline)
                time.sleep(0.1)
            return waits

        self.check(program)


class Ranks(Case):
    def check_waits(self, program: Callable[[], int], calls: int = 1, **queued: float) -> None:
        """A slow host hides a part of a collective that runs on another stream."""
        self.check(program, 2, **{WAITING: calls * STEPS * NCCL / 2}, **queued)

    def check_call(self, communicate: Callable[[torch.Tensor, torch.Tensor], Any]) -> None:
        def program() -> int:
            part, whole = torch.empty(32, device="cuda"), torch.empty(64, device="cuda")
            return train(Net(), lambda: communicate(part, whole))

        self.check_waits(program)

    def test_ddp(self) -> None:
        self.check_waits(lambda: train(replicated(Net())))

    def test_ddp_with_a_reentrant_checkpoint(self) -> None:
        self.check_waits(lambda: train(replicated(Net(is_checkpointed=True))),
                         backward=STEPS * (FORWARD + BACKWARD))

    def test_ddp_with_a_hook(self) -> None:
        def program() -> int:
            model = replicated(Net())
            model.register_comm_hook(None, fp16_compress_hook)
            return train(model)

        self.check_waits(program)

    def test_a_graph_with_a_collective(self) -> None:
        def program() -> int:
            gradient = torch.empty(32, device="cuda")
            dist.all_reduce(gradient)
            return train_with_graph(Net(), True, lambda: dist.all_reduce(gradient))

        self.check(program, 2, forward=FORWARD, backward=BACKWARD, update=UPDATE,
                   **{REPLAY: (STEPS - 1) * (FORWARD + BACKWARD + NCCL + UPDATE)})

    def test_fsdp(self) -> None:
        self.check_waits(lambda: train(fully_shard(Net())), calls=2)

    def test_a_collective_on_the_stream_of_the_training(self) -> None:
        self.check_call(dist.reduce_scatter_single)

    def test_a_future(self) -> None:
        self.check_call(lambda part, _: dist.all_reduce(part, async_op=True).get_future().wait())

    def test_a_chain_of_futures(self) -> None:
        self.check_call(lambda part, _: torch.futures.wait_all([
            dist.all_reduce(part, async_op=True).get_future().then(lambda done: done.wait()[0])]))

    def test_coalesced_collectives(self) -> None:
        def scatter(part: torch.Tensor, whole: torch.Tensor) -> None:
            with dist._coalescing_manager():
                dist.reduce_scatter_single(part, whole)

        def gather(part: torch.Tensor, whole: torch.Tensor) -> None:
            with dist._coalescing_manager():
                dist.all_gather_single(whole, part)

        def reduce(part: torch.Tensor, _whole: torch.Tensor) -> None:
            with dist._coalescing_manager(device=part.device):
                dist.reduce(part, 0)

        for communicate in (scatter, gather, reduce):
            with self.subTest(communicate.__name__):
                self.check_call(communicate)

    def test_a_batch_of_messages(self) -> None:
        def exchange(part: torch.Tensor, whole: torch.Tensor) -> None:
            other = 1 - dist.get_rank()
            for work in dist.batch_isend_irecv([dist.P2POp(dist.isend, part[:8], other),
                                                dist.P2POp(dist.irecv, whole[:8], other)]):
                work.wait()

        self.check_call(exchange)

    def test_a_rank_waits_for_a_slower_gpu(self) -> None:
        def program() -> int:
            gradient = torch.empty(32, device="cuda")
            return train(Net(), lambda: (standin.work(NAP * dist.get_rank()),
                                         dist.all_reduce(gradient)))

        fast, slow = self.check(program, 2, **{WAITING: STEPS * NCCL})
        self.assertGreater(fast.times[WAITING] - slow.times[WAITING], STEPS * NAP / 2)


class Hangs(unittest.TestCase):
    def test_a_host_that_reads_a_result_waits_in_the_collective_of_its_gpu(self) -> None:
        def reports() -> list[list[str]]:
            """Returns the words of each rank's last one."""
            texts = sorted(file.read_text()
                           for file in pathlib.Path(os.environ["STANDIN"]).glob("*-torch-*"))
            return [text.rpartition("F standstill ")[2].split("\n")[0].split() for text in texts]

        def program() -> list[list[str]]:
            train(Net(), batches=range(3))
            found, end = [], time.monotonic() + standin.PATIENCE / 2
            while dist.get_rank() == 1 and time.monotonic() < end and (
                    [words[0] for words in found] != ["waits", "stands"]):
                time.sleep(0.1)
                found = reports()
            loss = torch.ones(1).cuda()
            dist.all_reduce(loss)
            loss.item()
            return found

        waiting, late = recorded(program, 2)[1].result
        lines = pathlib.Path(__file__).read_text().splitlines()
        self.assertEqual((*waiting[:2], late[0]), ("waits", "all_reduce", "stands"))
        self.assertIn("dist.all_reduce(loss)", lines[int(waiting[2].split(":")[-2]) - 1])
        self.assertEqual(int(waiting[3].split("=")[1]), int(late[3].split("=")[1]) + 1)


class Lines(unittest.TestCase):
    def test_only_the_line_that_runs_on_an_idle_gpu_is_blamed(self) -> None:
        """Each line takes at least NAP in each of four steps. Those of the last follow the loop."""

        def overlapped() -> None:
            time.sleep(NAP)

        def waiting() -> None:
            torch.empty(1, device="cuda").item()

        def logging() -> None:
            time.sleep(NAP)

        told = recorded(lambda: train(Net(), lambda: standin.work(2 * NAP),
                                      lambda: (overlapped(), waiting(), logging()), range(4)))[0]
        self.assertGreater(told.sampled(logging), 3 * NAP / 2)
        self.assertLess(told.sampled(overlapped) + told.sampled(waiting), 3 * NAP / 2)
        seconds, line = told.facts["gpu_waits"].split()
        self.assertGreater(float(seconds), 4 * NAP / 2)
        self.assertRegex(line, r"times_test\.py:\d+:waiting$")


class Facts(unittest.TestCase):
    def test_float32_without_tensor_cores(self) -> None:
        def share(setting: Callable[[], Any]) -> str:
            def program() -> None:
                with setting() or contextlib.nullcontext():
                    train(Net(), batches=range(3))

            return recorded(program)[0].facts["float32_flops"]

        matmul = torch.backends.cuda.matmul
        self.assertEqual(share(nothing), "1.000")
        for setting in (lambda: torch.autocast("cuda", torch.bfloat16),
                        lambda: torch.set_default_dtype(torch.bfloat16),
                        lambda: torch.set_float32_matmul_precision("high"),
                        lambda: setattr(matmul, "allow_tf32", True),
                        lambda: setattr(matmul, "fp32_precision", "tf32"),
                        lambda: setattr(torch.backends, "fp32_precision", "tf32")):
            with self.subTest(line=setting.__code__.co_firstlineno):
                self.assertEqual(share(setting), "0.000")

    def test_memory_that_grows_and_its_peak(self) -> None:
        leaked, passing, kept = 1 << 20, 1 << 26, []

        def leak() -> None:
            torch.empty(passing, dtype=torch.uint8, device="cuda")
            kept.append(torch.empty(leaked, dtype=torch.uint8, device="cuda"))

        facts = recorded(lambda: train(Net(), leak))[0].facts
        stride, *points = map(int, facts["gpu_memory"].split())
        self.assertEqual((facts["device"], stride), ("gpu", 1))
        self.assertEqual([each - points[0] for each in points], [*range(0, STEPS * leaked, leaked)])
        self.assertEqual(int(facts["gpu_peak_bytes"]), points[-1] - leaked + passing)
