"""A metered region covers the work that it has launched on GPUs, and disturbs nothing."""

from __future__ import annotations

import os
import unittest
import warnings
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import parajoule
import standin
import torch
from torch import cuda

WORK = 0.1  # seconds


def in_rank(program: Callable[[], Any], *, measured: bool = True) -> Any:
    """`measured`: as under `parajoule measure`."""

    def body(_rank: int) -> Any:
        os.environ["STANDIN_CLOCKS"] = "1"
        if measured:
            os.environ["PARAJOULE_REGIONS"] = os.environ["STANDIN"]
        return program()

    return standin.run(1, body).values[0]


def waits_of_a_region() -> int:
    before = standin.waits()
    with parajoule.region("empty"):
        pass
    return standin.waits() - before


def in_thread(function: Callable[[], Any]) -> Any:
    with ThreadPoolExecutor() as pool:
        return pool.submit(function).result()


class Regions(unittest.TestCase):
    def test_cover_their_own_work_on_any_stream_and_gpu(self) -> None:
        def program() -> tuple[bool, float]:
            torch.empty(1, device="cuda:0")
            with parajoule.metering(hertz=100):
                standin.work(WORK)
                with parajoule.region("product") as region:
                    began_idle = cuda.current_stream().query()
                    with cuda.device(1), cuda.stream(cuda.Stream()):
                        standin.work(WORK)
            return began_idle, region.result().seconds

        began_idle, seconds = in_rank(program, measured=False)
        self.assertTrue(began_idle)
        self.assertGreaterEqual(seconds, WORK)

    def test_do_not_wait_unless_metered(self) -> None:
        def program() -> int:
            torch.empty(1, device="cuda")
            return waits_of_a_region()

        self.assertEqual(in_rank(program, measured=False), 0)

    def test_wait_as_they_are_told(self) -> None:
        def program() -> tuple[list[int], list[str]]:
            torch.empty(1, device="cuda")
            calls: list[str] = []
            waits = [waits_of_a_region()]
            for wait in (lambda: calls.append("own"), None):
                parajoule.synchronise_with(wait)
                waits.append(waits_of_a_region())
            return waits, calls

        self.assertEqual(in_rank(program), ([2, 0, 0], ["own", "own"]))

    def test_start_neither_cuda_nor_a_context(self) -> None:
        def program() -> list[Any]:
            seen = [waits_of_a_region(), cuda.is_initialized()]
            cuda.init()
            seen += [waits_of_a_region(), standin.contexts()]
            cuda.set_device(1)
            torch.empty(1, device="cuda")
            return [*seen, in_thread(waits_of_a_region), standin.contexts()]

        self.assertEqual(in_rank(program), [0, False, 0, [], 2, [1]])

    def test_leave_a_capture_whole(self) -> None:
        def program() -> list[int]:
            waits = []
            for region in (waits_of_a_region, lambda: in_thread(waits_of_a_region)):
                graph = cuda.CUDAGraph()
                with cuda.graph(graph):
                    standin.work(WORK / 10)
                    waits.append(region())
                graph.replay()
                waits.append(waits_of_a_region())
            return waits

        self.assertEqual(in_rank(program), [0, 2, 0, 2])

    def test_leave_the_gpu_alone_in_a_forked_child(self) -> None:
        def program() -> int:
            torch.empty(1, device="cuda")
            waits_of_a_region()
            child = os.fork()
            if child == 0:
                status = 1
                try:
                    status = waits_of_a_region()
                finally:
                    os._exit(status)
            return os.waitpid(child, 0)[1]

        self.assertEqual(in_rank(program), 0)

    def test_leave_compiled_graphs_as_they_are(self) -> None:
        def step(x: torch.Tensor) -> torch.Tensor:
            x = x.sin()
            with parajoule.region("inner"):
                x = x.cos()
            return x.exp()

        def program() -> tuple[list[str], set[str], int]:
            graphs = []

            def backend(graph: Any, _inputs: Any) -> Any:
                graphs.append(graph.code)
                return graph

            compiled, x = torch.compile(step, backend=backend), torch.empty(4, device="cuda")
            with warnings.catch_warnings(record=True) as said:
                compiled(x)
                before = standin.waits()
                for _ in range(3):
                    compiled(x)
            return graphs, {str(each.message) for each in said}, standin.waits() - before

        graphs, said, _ = in_rank(program, measured=False)
        self.assertEqual(in_rank(program), (graphs, said, 6))
