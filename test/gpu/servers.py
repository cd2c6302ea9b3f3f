"""Servers and asynchronous gossip on the test device, with ranks as processes."""

from __future__ import annotations

import math
import os
import subprocess

from trainer import STEPS, Case, Run, lines, uuid


class ThroughTheHost(Case):
    def test_a_server_has_no_gpu(self) -> None:
        run = Run("resnet50", "method=asp", "precision=bfloat16", "ranks_per_node=1", ranks=3).ends()
        self.assertNotIn("NCCL", run.said)
        self.assertRegex(run.said, "GPUs +2 × ")
        self.assertEqual(run.setting("gpu_messages"), "host")
        self.assertTrue(math.isfinite(run.validation_loss()))
        self.assertCountEqual([line[2] for trace in run.traces()
                               for line in lines(trace, "context")], ["0", "1"])
        metered = " ".join(run.column("select covers from source where device_kind = 'gpu'"))
        self.assertEqual([gpu for gpu in range(4) if uuid(gpu) in metered], [0, 1])
        for trace in run.traces():
            self.assertEqual(lines(trace, "nccl"), [])

    def test_servers_between_the_other_ranks(self) -> None:
        run = Run("mlp", "method=lsgd", "ranks_per_group=2", ranks=4, STANDIN_GPUS=2).ends()
        self.assertRegex(run.said, "GPUs +2 × ")
        self.assertEqual(run.setting("rank.2.gpu"), uuid(1))

    def test_a_service_computes_on_its_own_stream(self) -> None:
        run = Run("mlp", "method=adpsgd", "load_balancing=fixed", "precision=float16").ends()
        self.assertTrue(math.isfinite(run.validation_loss()))
        beside = [[line[1] != "0" for line in lines(trace, "kernel") if "lerp" in line[2]]
                  for trace in run.traces()]
        self.assertCountEqual(beside, [[True] * STEPS, [False] * STEPS])

    def test_nccl_reduces_within_a_node(self) -> None:
        first, second = Run("mlp", "method=hierarchical_adpsgd").ends().traces()
        for trace in (first, second):
            self.assertGreaterEqual(len(lines(trace, "nccl")), 2 * STEPS)

    def test_a_killed_rank(self) -> None:
        for method in ("bsp", "adpsgd"):  # With bsp, rank 1 is the server.
            with self.subTest(method):
                settings = [f"method={method}", "evaluate_every_steps=2"]
                run = Run("mlp", *settings, PARAJOULE_FAULT="rank=1 step=5 kind=kill_evaluation")
                self.assertIn("rank 1", run.ends(4).said)
                self.assertIn("resumed after step", Run("mlp", *settings).ends().said)

    def test_a_lost_gpu(self) -> None:
        for method in ("asp", "adpsgd"):
            with self.subTest(method):
                said = Run("mlp", f"method={method}", "steps=30", STANDIN_LOST_AFTER=400).ends(3).said
                self.assertIn("launch failure; check", said)
                self.assertNotRegex(said, r"frame #|terminate called|Warning:")

    def test_doctor_counts_only_the_ranks_that_train(self) -> None:
        for ranks, words in [(3, "of GPU memory"), (4, "need 3 GPUs")]:
            said = subprocess.run(
                ["parajoule", "doctor", "small.toml", f"--ranks={ranks}", "--set=model=mlp",
                 "--set=data=idx", "--set=method=asp"], capture_output=True, text=True,
                env=os.environ | {"STANDIN_GPUS": "2"}, check=False)
            self.assertIn(words, " ".join((said.stdout + said.stderr).split()))
