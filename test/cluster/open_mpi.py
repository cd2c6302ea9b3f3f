#!/usr/bin/env python3
"""What Parajoule asks of the mpirun on PATH, on the hosts a and b. The arguments are those of cluster.py.

    bench/three_hosts.sh --rate 1gbit HOMES open_mpi.py PROGRAM FOLDER CASE
"""

import json
import os
import pathlib
import signal
import sys

from cluster import (
    DONE,
    ELASTIC,
    ENDLESS,
    ENVIRONMENT,
    RANK_DIED,
    STOPPED,
    Cluster,
    Process,
    Record,
    cases,
    checkpoint,
)

# Like ssh, it passes on none of the caller's variables. The paths stand for a login script.
SSH = """#!/bin/sh
shift
exec env -i PATH="$PATH" LD_LIBRARY_PATH="$LD_LIBRARY_PATH" OPENBLAS_CORETYPE=Prescott on b sh -c "$*"
"""


class TwoHosts(Cluster):
    def __init__(self, program: str, folder: pathlib.Path) -> None:
        super().__init__(program, folder)
        # ./check sets these for ranks that share a machine. With the second, Open MPI 5 fills the
        # first host's cores, whatever its slots.
        for policy in ("OMPI_MCA_hwloc_base_binding_policy", "PRTE_MCA_rmaps_default_mapping_policy"):
            os.environ.pop(policy, None)
        (self.folder / "hosts").write_text("a slots=1\nb slots=1\n")
        (self.folder / "agent").write_text(SSH)
        (self.folder / "agent").chmod(0o755)

    def on_hosts(self, words: list[str], **variables: str) -> Process:
        return Process(self, words, {"OMPI_MCA_orte_default_hostfile": str(self.folder / "hosts"),
                                     "OMPI_MCA_plm_rsh_agent": str(self.folder / "agent"),
                                     "PRTE_MCA_plm_ssh_agent": str(self.folder / "agent"), **variables})

    def ranks(self) -> dict[str, int]:
        """Returns the process of each host's rank."""
        found = {}
        for process in self.processes():
            variables = pathlib.Path(f"/proc/{process}/environ").read_text().split("\0")
            if any(each.startswith("OMPI_COMM_WORLD_RANK=") for each in variables):
                found["b" if "PARAJOULE_NODE=b" in variables else "a"] = process
        return found


def trains(bench: TwoHosts) -> None:
    """The weights are those of two ranks without MPI."""
    Process(bench, bench.train([]), {}).ends(DONE)
    expected = bench.newest_checkpoint().rename(bench.folder / "expected")
    bench.forget()
    bench.on_hosts(bench.train([])).ends(DONE)
    assert not checkpoint.differences(expected, bench.newest_checkpoint())
    settings = Record(bench.records()[-1]).settings
    assert [settings[key] for key in ("transport_used", "rank.0.host", "rank.1.host")] == ["mpi", "a", "b"]


def binds_and_stops(bench: TwoHosts) -> None:
    cores = os.sched_getaffinity(0)
    for bound, variables in ((True, {}), (False, {"OMPI_MCA_hwloc_base_binding_policy": "none"}),
                             (True, {"PRTE_MCA_hwloc_default_binding_policy": "core"})):
        before = bench.last_step()
        run = bench.on_hosts(bench.train([ENDLESS]), **variables)
        run.awaits("steps", lambda before=before: bench.last_step() > before)
        for host in "ab":
            assert (os.sched_getaffinity(bench.ranks()[host]) < cores) == bound, variables
        run.process.send_signal(signal.SIGINT)
        text = run.ends(STOPPED)
        assert "stopped after step" in text and "Forwarding" not in text, text
    assert len(bench.generations()) == 3


def loses_a_rank(bench: TwoHosts) -> None:
    run = bench.on_hosts(bench.train([ENDLESS]))
    run.awaits("steps", lambda: bench.last_step() > 0)
    os.kill(bench.ranks()["b"], signal.SIGKILL)
    text = run.ends(RANK_DIED)
    assert "1 exited without reporting a status" in text.splitlines()[-1], text


def goes_on_without_a_rank(bench: TwoHosts) -> None:
    shared = {"MASTER_ADDR": "10.99.0.1", "PARAJOULE_SECRET": "known to all of this test"}
    run = bench.on_hosts(bench.train([*ELASTIC, ENDLESS]), OMPI_MCA_mca_base_env_list=";".join(shared), **shared)
    run.awaits("steps", lambda: bench.last_step() > 0)
    os.kill(bench.ranks()["b"], signal.SIGKILL)
    run.says("training goes on")
    before = bench.last_step()
    run.awaits("further steps", lambda: bench.last_step() > before + 2000)
    run.process.terminate()
    assert "mpirun ends the others" not in run.ends(STOPPED)


def cannot_start(bench: TwoHosts) -> None:
    """`doctor` and `train` agree, and mpirun's message is shown once."""
    def finding(status: int) -> dict[str, str]:
        text = bench.on_hosts([bench.program, "doctor", "--json"]).ends(status)
        return next(each for each in json.loads(text[text.index("{"):])["findings"] if each["about"] == "MPI")

    assert finding(DONE)["state"] == "ok"
    (bench.folder / "hosts").unlink()
    assert "unable to open the hostfile" in finding(ENVIRONMENT)["what"]
    text = bench.on_hosts(bench.train([])).ends(ENVIRONMENT)
    assert text.count("unable to open the hostfile") == 1 and "could not start the ranks" in text, text


def measures(bench: TwoHosts) -> None:
    """The tasks of both hosts know that they are one job."""
    mpirun = ["mpirun", "--allow-run-as-root", "--bind-to", "none", "--hostfile", "hosts", "-n", "4"]
    (bench.folder / "hosts").write_text("a slots=2\nb slots=2\n")
    # The hosts share a boot id, so their records are merged only if they overlap in time.
    task = "echo on $(hostname) | tee -a begun; until [ $(wc -l <begun) = 4 ]; do sleep 0.05; done; sleep 1"
    text = bench.on_hosts([*mpirun, bench.program, "measure", "--", "sh", "-c", task]).ends(DONE)
    record, = bench.records()
    assert text.count("on b") == 2 and Record(record).settings["tasks"] == "4", text


CASES = {case.__name__: case for case in (trains, binds_and_stops, loses_a_rank, goes_on_without_a_rank,
                                          cannot_start, measures)}

if __name__ == "__main__":
    cases.run(CASES, TwoHosts, sys.argv[1:])
