"""What `measure --torch` records of torch.distributed.pipelining. Needs the newest PyTorch.

Stages sleep instead of computing. A phase must hold all sleeps that belong to it, which a busy
machine cannot make shorter. Phases do not overlap, so no sleep can be in another one too.
"""

from __future__ import annotations

import dataclasses
import time
import unittest

from marks_test import NAP, recorded  # the recorder has to be there before PyTorch

# isort: split
import torch
import torch.distributed as dist
from parajoule.phases.table import WAIT
from torch import nn
from torch.distributed import pipelining
from torch.utils.data import DataLoader

EPOCHS, BATCHES, MICROBATCHES, BATCH, LENGTH = 2, 2, 3, 6, 5
STEPS = EPOCHS * BATCHES
LONG = 25 * NAP
TEXT = torch.zeros(BATCH, LENGTH, dtype=torch.long)


class Block(nn.Module):
    """A stage that sleeps in its forward pass, and again for its weight's gradient."""

    def __init__(self, nap, evaluation_nap):
        super().__init__()
        self.nap, self.evaluation_nap = nap, evaluation_nap
        self.weight = nn.Parameter(torch.ones(LENGTH))
        self.weight.register_hook(lambda _: time.sleep(nap))

    def forward(self, x):
        time.sleep(self.nap if torch.is_grad_enabled() else self.evaluation_nap)
        return x * self.weight


def slow_loss(output, target):
    time.sleep(NAP)
    return (output - target).sum()


@dataclasses.dataclass
class Training:
    kind: type = pipelining.Schedule1F1B
    chunks: int = 1
    naps: tuple = (NAP, NAP)  # for each rank of a pipeline; None: its stage has no parameters
    readers: tuple = (0,)  # the ranks of a pipeline that read a loader
    replicas: int = 1  # the second one begins each step late
    evaluation_naps: tuple = ()  # with these, each epoch ends with an evaluation

    def recorded(self):
        return recorded(self.train, len(self.naps) * self.replicas)

    def schedule(self, blocks):
        depth = len(self.naps)
        mesh = dist.init_device_mesh("cpu", (self.replicas, depth))
        if self.replicas > 1:
            blocks = [nn.parallel.DistributedDataParallel(block, process_group=mesh.get_group(0))
                      for block in blocks]
        stages = [pipelining.PipelineStage(block, mesh.get_local_rank(1) + depth * chunk,
                                           depth * self.chunks, torch.device("cpu"),
                                           group=mesh.get_group(1))
                  for chunk, block in enumerate(blocks)]
        return self.kind(stages if self.chunks > 1 else stages[0], MICROBATCHES, slow_loss)

    def train(self):
        replica, rank = divmod(dist.get_rank(), len(self.naps))
        nap, evaluation_nap = self.naps[rank], (self.evaluation_naps or self.naps)[rank]
        blocks = [nn.Tanh() if nap is None else Block(nap, evaluation_nap)
                  for _ in range(self.chunks)]
        schedule = self.schedule(blocks)
        optimizers = [torch.optim.SGD([block.weight], 0.1) for block in blocks if nap is not None]
        for optimizer in optimizers:
            optimizer.register_step_pre_hook(lambda *_: time.sleep(NAP))
        loader = DataLoader(TEXT.repeat(BATCHES, 1), BATCH)
        for _ in range(EPOCHS):
            for text in loader if rank in self.readers else [TEXT] * BATCHES:
                time.sleep(replica * LONG)
                schedule.step(*[text][rank:], target=text)
                for optimizer in optimizers:
                    optimizer.step()
            if self.evaluation_naps:
                with torch.no_grad():
                    schedule.eval(*[TEXT][rank:], target=TEXT)


class Metering(unittest.TestCase):
    def check(self, training):
        """Returns the time of each phase, for each rank."""
        ranks, depth = training.recorded(), len(training.naps)
        for rank, told in enumerate(ranks):
            stage = rank % depth
            samples = BATCH if stage == 0 else 0
            self.assertEqual((told.stage, told.samples, told.tokens, told.said),
                             (str(stage), [samples] * STEPS, [samples * LENGTH] * STEPS, []))
            passes = STEPS * MICROBATCHES * training.chunks * training.naps[stage]
            losses = STEPS * MICROBATCHES * NAP if stage == depth - 1 else 0
            self.assertGreaterEqual(told.times["forward"], passes + losses)
            self.assertGreaterEqual(told.times["backward"], passes)
            self.assertGreaterEqual(told.times["update"], STEPS * training.chunks * NAP)
            self.assertEqual("evaluation" in told.times, bool(training.evaluation_naps))
        return [told.times for told in ranks]

    def test_schedules(self):
        for kind, chunks, readers in ((pipelining.ScheduleGPipe, 1, (0, 1, 2)),
                                      (pipelining.Schedule1F1B, 1, (0, 2)),
                                      (pipelining.ScheduleInterleaved1F1B, 2, (0,)),
                                      (pipelining.ScheduleInterleavedZeroBubble, 2, (0, 2))):
            with self.subTest(kind.__name__):
                first, _, last = self.check(Training(kind, chunks, (NAP, 4 * NAP, NAP), readers))
                # The middle rank sleeps 5 or 6 naps more per microbatch than its neighbours.
                for times in (first, last):
                    self.assertGreater(times[WAIT],
                                       STEPS * MICROBATCHES * chunks * 3 * NAP)

    def test_waiting_for_another_replica_is_no_backward_pass(self):
        for times in self.check(Training(replicas=2, readers=(0, 1)))[:2]:
            self.assertGreater(times[WAIT], STEPS * LONG / 2)
            self.assertLess(times["backward"], STEPS * LONG / 2)

    def test_waiting_in_an_evaluation_is_no_bubble(self):
        for kind, chunks in ((pipelining.Schedule1F1B, 1), (pipelining.ScheduleInterleaved1F1B, 2)):
            with self.subTest(kind.__name__):
                nap = 10 * NAP / chunks
                # PyTorch makes one more pass to find the shapes, which is the margin here.
                for times in self.check(Training(kind, chunks, evaluation_naps=(nap, 0))):
                    self.assertGreater(times["evaluation"], EPOCHS * MICROBATCHES * chunks * nap)

    def test_a_stage_without_parameters_takes_as_many_steps_as_the_others(self):
        first, last = Training(naps=(NAP, None)).recorded()
        self.assertEqual((first.samples, last.samples), ([BATCH] * STEPS, [0] * STEPS))


if __name__ == "__main__":
    unittest.main()
