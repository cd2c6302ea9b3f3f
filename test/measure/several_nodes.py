"""The nodes of a job have one id and one summary, with a scheduler and without."""

import contextlib
import csv
import json
import os
import signal
import subprocess
from typing import Any

from long_jobs import said
from together import ended, meeting, on_node, started, tables

from bench import Bench, descendants, wait_for


def ending_together(bench: Bench) -> None:
    """Of nodes that end at once, one prints the summary and appends the rows. There are so many
    that each keeps its sum."""
    count = 18
    meet = meeting(bench, count)
    status, errors = ended([started(bench, node, count, meet, ["--csv", "out.csv"], nodes=count,
                                    node=node, layout=f"1(x{count})", words=on_node(bench, node))
                            for node in range(count)])
    assert status == [0] * count and tables(errors) == 1, errors
    assert f"nodes {count} of {count}".encode() in b" ".join(errors.split()), errors
    with open(bench.folder / "out.csv", newline="") as file:
        rows = list(csv.DictReader(file))
    run = json.loads(said(bench, "runs", "show", "--json"))
    assert len(run["nodes"]) == count and len(rows) == len(run["devices"]), rows
    assert all(b"node_sum" in file.read_bytes() for file in bench.records())


def node_dies_at_the_end(bench: Bench) -> None:
    """The job ends right after a node's death, and a third has never begun. The summary and the
    metrics say both."""
    command = ["/bin/sh", "-c", "touch began.$PET_NODE_RANK; until [ -e end ]; do sleep 0.05; done; exit 1"]
    dying, last = (bench.start([], words=on_node(bench, node) + bench.words(command, ["--prometheus", "out"]),
                               environment={"PET_NNODES": "3", "PET_NODE_RANK": str(node)})
                   for node in range(2))
    wait_for("the commands", lambda: len(list(bench.folder.glob("began.*"))) == 2)
    wait_for("a node that is past its start",
             lambda: json.loads(said(bench, "runs", "show", "--json") or "{}").get("wall_seconds", 0) > 2)
    for process in (dying.pid, *descendants(dying.pid)):
        with contextlib.suppress(ProcessLookupError):
            os.kill(process, signal.SIGKILL)
    (bench.folder / "end").touch()
    status, errors = ended([last])
    assert status == [1] and tables(errors) == 1 and b"breaks off" in b" ".join(errors.split()), errors
    assert 'parajoule_job_partial{missing="1 of 3 nodes"} 1' in (bench.folder / "out").read_text()


def without_scheduler(bench: Bench) -> None:
    """Three pods run the same line twice. Each launch is one run, and the second continues the
    first."""
    for attempts in (1, 2):
        meet = meeting(bench, 3, "$PET_NODE_RANK")
        words = bench.words(meet, ["--name", "llm", "--continues", "llm"])
        status, errors = ended([bench.start([], words=on_node(bench, node) + words,
                                            environment={"PET_NNODES": "3", "PET_NODE_RANK": str(node)})
                                for node in range(3)])
        assert status == [0] * 3 and tables(errors) == 1, errors
        run = json.loads(said(bench, "runs", "show", "--json"))
        assert (len(run["nodes"]), len(run["job"]["attempts"])) == (3, attempts), run["job"]
    assert not list((bench.folder / "records").glob(".*"))


def beside_a_running_job(bench: Bench) -> None:
    """A run that goes on is no earlier attempt of one that begins meanwhile."""
    def shown(run: str) -> Any:
        return json.loads(said(bench, "runs", "show", run, "--json") or "{}")

    first = bench.start(["cat"], ["--name", "first"], stdin=subprocess.PIPE)
    wait_for("the readings", lambda: shown("first").get("wall_seconds"))
    bench.run(["true"], ["--name", "second", "--continues", "first"])
    wait_for("the warning", lambda: "went on beside" in " ".join(shown("second")["doubts"]))
    first.communicate()
    assert len(shown("second")["job"]["attempts"]) == 1


def two_clusters(bench: Bench) -> None:
    """Clusters that share a folder may give two jobs the same number."""
    for cluster in ("north", "south"):
        task = started(bench, 0, 2, ["true"], nodes=2, layout="1(x2)",
                       environment={"SLURM_CLUSTER_NAME": cluster})
        assert ended([task])[0] == [0]
    assert len(bench.records()) == 2, bench.records()


CASES = {"ending_together": ending_together, "without_scheduler": without_scheduler,
         "node_dies_at_the_end": node_dies_at_the_end,
         "beside_a_running_job": beside_a_running_job, "two_clusters": two_clusters}
