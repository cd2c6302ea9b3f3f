"""Each way of waiting for other ranks is exposed communication to `measure --torch`.

Rank 1 is late in every step. It begins its nap only when rank 0 is about to wait, and half of the
naps suffice, so that a busy machine does not hide the wait.
"""

from __future__ import annotations

import threading
import time
import unittest
import warnings

from marks_test import recorded  # which comes first, because it observes PyTorch's import

# isort: split
import ranks
import stages
import torch
import torch.distributed as dist
from local_steps_test import lines_about_waiting
from parajoule.phases.table import WAIT
from torch import nn
from torch.utils.checkpoint import checkpoint

STEPS = 3
LATE = 0.1  # seconds


def be_late():
    """The ranks meet in the store, which is no communication to the recorder."""
    store = dist.distributed_c10d._get_default_store()
    if dist.get_rank() == 0:
        store.set(f"step{store.add('steps0', 1)}", "")
    else:
        store.wait([f"step{store.add('steps1', 1)}"])
        time.sleep(LATE)


def train(communicate):
    """Returns what `communicate` has returned in the last step."""
    model = nn.Linear(4, 4)
    optimizer = torch.optim.SGD(model.parameters(), 0.01)
    for _ in range(STEPS):
        model(torch.ones(2, 4)).sum().backward()
        values = torch.full((2,), 1.0 + dist.get_rank())
        if dist.get_world_size() > 1:
            be_late()
        result = communicate(values)
        optimizer.step()
    return (values if result is None else result).tolist()


def future_of_sum(values):
    return dist.all_reduce(values, async_op=True).get_future()


def coalesced(collective):
    def communicate(values):
        with dist._coalescing_manager():
            result = collective(values)
        return result

    return communicate


class Waits(unittest.TestCase):
    def check(self, program, result):
        told = recorded(program, 2)[0]
        self.assertEqual((told.result, told.samples, told.said), (result, [2] * STEPS, []))
        self.assertGreater(told.times[WAIT], STEPS * LATE / 2)

    def check_call(self, communicate, result):
        self.check(lambda: train(communicate), result)

    def test_a_future(self):
        self.check_call(lambda values: future_of_sum(values).wait()[0], [3, 3])

    def test_a_chain_of_futures(self):
        def communicate(values):
            doubled = future_of_sum(values).then(lambda future: 2 * future.wait()[0])
            return doubled.then(lambda future: future.value() + 1).wait()

        self.check_call(communicate, [7, 7])

    def test_all_of_several_futures(self):
        def communicate(values):
            futures = [future_of_sum(factor * values) for factor in (1, 2)]
            return torch.futures.wait_all(futures)[1][0]

        self.check_call(communicate, [6, 6])

    def test_a_future_without_peers_is_no_communication(self):
        def compute(values):
            future = torch.futures.Future()
            threading.Timer(0.01, future.set_result, [2 * values]).start()
            return future.wait()

        told = recorded(lambda: train(compute))
        self.assertEqual(told.result, [2, 2])
        self.assertNotIn(WAIT, told.times)

    def test_the_error_of_a_future_reaches_the_program(self):
        def communicate(values):
            with self.assertRaisesRegex(RuntimeError, "ZeroDivisionError"):
                future_of_sum(values).then(lambda _: 1 / 0).wait()

        self.check_call(communicate, [3, 3])

    def test_a_batch_of_messages(self):
        def communicate(values):
            other, received = 1 - dist.get_rank(), torch.empty(2)
            for work in dist.batch_isend_irecv([dist.P2POp(dist.isend, values, other),
                                                dist.P2POp(dist.irecv, received, other)]):
                work.wait()
            return received

        self.check_call(communicate, [2, 2])

    def test_a_monitored_barrier(self):
        self.check_call(lambda _: dist.monitored_barrier(), [1, 1])

    def test_coalesced_sums(self):
        if stages.since("2.1", "coalesced sums"):
            self.check_call(coalesced(dist.all_reduce), [3, 3])

    def test_coalesced_gathers_and_scatters(self):
        def gather(values):
            dist.all_gather_single(whole := torch.empty(4), values)
            return whole

        def scatter(values):
            dist.reduce_scatter_single(part := torch.empty(1), values)
            return part

        if stages.since("2.16", "coalesced gathers and scatters with gloo"):
            self.check_call(coalesced(gather), [1, 1, 2, 2])
            self.check_call(coalesced(scatter), [3])

    def test_ddp_whose_last_gradient_arises_in_a_reentrant_checkpoint(self):
        class Checkpointed(nn.Linear):
            def forward(self, x):
                return checkpoint(super().forward, x, use_reentrant=True)

        def program():
            model = nn.parallel.DistributedDataParallel(Checkpointed(4, 1))
            optimizer = torch.optim.SGD(model.parameters(), 0.01)
            for _ in range(STEPS):
                optimizer.zero_grad()
                loss = model(torch.ones(2, 4, requires_grad=True)).sum()
                be_late()
                (loss * (1 + dist.get_rank())).backward()
                optimizer.step()
            return model.module.bias.grad.tolist()

        self.check(program, [3])


class LocalSteps(unittest.TestCase):
    def test_a_coalesced_call_is_named_once_and_a_sender_not_at_all(self):
        def gather(*_):
            dist.all_gather_coalesced([[torch.empty(1)], [torch.empty(1)]], [torch.ones(1)])

        def exchange(*_):
            other = 1 - dist.get_rank()
            for work in dist.batch_isend_irecv([dist.P2POp(kind, torch.ones(1), other)
                                                for kind in (dist.isend, dist.irecv)]):
                work.wait()

        def body(rank, communicate):
            warnings.simplefilter("ignore")  # all_gather_coalesced is deprecated.
            return lines_about_waiting(rank, communicate, 15)

        for communicate in (gather, exchange):
            (line,), _ = ranks.values(2, body, communicate)
            self.assertRegex(line, rf" 8 times in 8 of 8 steps at \S+ \({communicate.__name__}\);")


if __name__ == "__main__":
    unittest.main()
