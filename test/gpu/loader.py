"""The loader's threads on the test device. `train` runs this under `on`."""

from __future__ import annotations

import os
import subprocess
import time
from pathlib import Path

from trainer import Case, Run

# Processors that sysfs does not know count as one core each.
SIX_CORES = """
#define _GNU_SOURCE
#include <sched.h>
int sched_getaffinity(pid_t process, size_t bytes, cpu_set_t* set) {
  CPU_ZERO_S(bytes, set);
  for (int i = 1000; i < 1006; ++i) CPU_SET_S(i, bytes, set);
  return 0;
}
"""


class LoaderThreads(Case):
    def setUp(self) -> None:
        super().setUp()
        subprocess.run(["gcc", "-shared", "-fPIC", "-xc", "-", "-o", "cores.so"], input=SIX_CORES,
                       text=True, check=True)

    def start(self, *settings: str, ranks: int = 1, fault: str = "") -> Run:
        return Run("mlp", *settings, ranks=ranks, PARAJOULE_FAULT=fault, STANDIN_STREAMS="early",
                   OMPI_MCA_hwloc_base_binding_policy="none",
                   LD_PRELOAD=f"{os.environ['LD_PRELOAD']}:{Path('cores.so').resolve()}")

    def test_a_gpu_gets_all_cores_of_its_rank_but_one(self) -> None:
        run = self.start("device=auto", ranks=2).ends()
        self.assertEqual(run.setting("rank.1.cores"), "3")
        self.assertEqual(run.setting("rank.1.loader_threads"), "2")
        self.assertEqual(self.start("device=auto", "allreduce=ring").ends().setting("loader_threads"),
                         "1", "it trains on CPUs")

    def test_a_run_with_one_thread_resumes_with_the_default(self) -> None:
        stopped = self.start("loader_threads=1", fault="step=2 kind=slow_data seconds=100 mark=mark")
        while not Path("mark").exists() and stopped.process.poll() is None:
            time.sleep(0.05)
        stopped.process.terminate()
        self.assertEqual(stopped.ends(75).setting("loader_threads"), "1")
        resumed = self.start().ends()
        self.assertEqual(resumed.setting("loader_threads"), "5")
        self.assertEqual(stopped.losses() + resumed.losses(),
                         self.start("name=whole").ends().losses())

    def test_a_loader_that_sleeps_needs_no_more_cores(self) -> None:
        run = self.start(fault="kind=lag_data seconds=0.3").ends()
        self.assertRegex(run.said, "advice +try larger batches, or faster storage")
