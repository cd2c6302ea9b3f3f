#!/usr/bin/env python3
"""Ranks that meet without MPI, and that leave and join: real processes, one case a call.

    cluster.py PROGRAM FOLDER CASE     PROGRAM: bin/parajoule; FOLDER: where cases may write
    cluster.py --registered CASE...    fails unless these are all the cases
"""

import contextlib
import itertools
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import sqlite3
import subprocess
import sys
import time
from collections.abc import Callable

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS), str(TESTS / "faults")]
import cases
import checkpoint
from running import START_SECONDS, Bench, Record

DONE, USAGE, ENVIRONMENT, RANK_DIED, STOPPED = 0, 2, 3, 4, 75
ELASTIC = ["method=local_sgd", "elastic=true", "checkpoint_every_steps=0"]
MPIRUN = ["mpirun", "--allow-run-as-root", "--oversubscribe", "--bind-to", "none", "-n", "2"]
BY_MPIRUN = {"OMPI_MCA_orte_default_hostfile": "none"}  # for `parajoule train`
ENDLESS = "epochs=1000000"


class Process:
    def __init__(self, bench: "Cluster", words: list[str], variables: dict[str, str]) -> None:
        self.output = bench.folder / f"output{next(bench.numbers)}"
        everything = dict(os.environ, HOME=str(bench.folder), OPENBLAS_CORETYPE="Prescott",
                          OMPI_MCA_orte_tmpdir_base=str(bench.folder)) | variables
        everything.pop("PARAJOULE_RECORDS", None)
        with self.output.open("wb") as output:
            self.process = subprocess.Popen(words, cwd=bench.folder, env=everything,
                                            stdout=output, stderr=subprocess.STDOUT)

    def text(self) -> str:
        return self.output.read_text(errors="replace")

    def ends(self, status: int, only_line: str | None = None) -> str:
        self.process.wait(3 * START_SECONDS)
        text = self.text()
        assert self.process.returncode == status, f"status {self.process.returncode}:\n{text}"
        if only_line is not None:
            assert text.count("\n") == 1 and only_line in text, text
        return text

    def awaits(self, what: str, condition: Callable[[], object]) -> None:
        deadline = time.monotonic() + 3 * START_SECONDS
        while not condition():
            lives = self.process.poll() is None and time.monotonic() < deadline
            assert lives or condition(), f"no {what}:\n{self.text()}"
            time.sleep(0.05)

    def says(self, words: str) -> None:
        self.awaits(words, lambda: words in self.text())


class Cluster(Bench):
    def __init__(self, program: str, folder: pathlib.Path) -> None:
        super().__init__(program, folder)
        self.numbers = itertools.count()
        # Nobody else is given this port, but rank 0 can listen at it.
        self.reserved = socket.socket()
        self.reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.reserved.bind(("127.0.0.1", 0))
        self.port = self.reserved.getsockname()[1]

    def train(self, settings: list[str]) -> list[str]:
        return [self.program, "train", str(self.file), *(f"--set={each}" for each in settings)]

    def rank(self, rank: int, ranks: int, settings: list[str], **variables: str) -> Process:
        place = {"RANK": str(rank), "WORLD_SIZE": str(ranks), "MASTER_ADDR": "localhost",
                 "MASTER_PORT": str(self.port)}
        return Process(self, self.train(settings), place | variables)

    def join(self, settings: list[str], **variables: str) -> Process:
        return Process(self, [*self.train(settings), "--join", f"localhost:{self.port}"], variables)

    def query(self, record: pathlib.Path, sql: str) -> list[tuple]:
        with contextlib.closing(sqlite3.connect(record)) as database:
            return database.execute(sql).fetchall()

    def last_step(self) -> int:
        """That the newest record knows of; -1 if none."""
        with contextlib.suppress(sqlite3.OperationalError, IndexError, FileNotFoundError):
            return self.query(self.records()[-1], "SELECT ifnull(max(step), -1) FROM step")[0][0]
        return -1

    def generations(self) -> list[Record]:
        """The records, each of which continues the one before with later steps: as a step's
        samples follow from its number, no sample of an epoch was taken twice."""
        records = [Record(path) for path in self.records()]
        for before, after in itertools.pairwise(records):
            assert before.state == "stopped", before.state
            assert after.settings["continues"].startswith(before.id), after.settings["continues"]
        steps = [sorted({step for _, step in record.steps}) for record in records]
        in_order = list(itertools.chain(*steps))
        assert in_order == sorted(set(in_order)), [(each[:1], each[-1:]) for each in steps]
        return records

    def forget(self) -> None:
        for name in ("records", "checkpoints"):
            shutil.rmtree(self.folder / name)


def one_machine(bench: Cluster) -> None:
    """The ranks have one port, which other machines cannot reach."""
    run = Process(bench, bench.train([ENDLESS]), {"PARAJOULE_LISTEN": "0.0.0.0"})
    run.awaits("step", lambda: bench.last_step() > 0)
    files = set()
    for process in bench.processes():
        for file in pathlib.Path(f"/proc/{process}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                files.add(os.readlink(file))
    sockets = [line.split() for table in pathlib.Path("/proc/net").iterdir()
               if table.name in {"tcp", "tcp6", "udp", "udp6"}
               for line in table.read_text().splitlines()[1:]]
    listening, unconnected, loopback = "0A", "07", "0100007F:"
    ours = [words[1] for words in sockets
            if words[3] in {listening, unconnected} and f"socket:[{words[9]}]" in files]
    assert len(ours) == 1 and ours[0].startswith(loopback), ours


def same_weights(bench: Cluster) -> None:
    """Whoever starts two ranks, and whatever connects them: the weights and traces of mpirun."""
    def weights(*processes: Process) -> pathlib.Path:
        for process in processes:
            process.ends(DONE)
        kept = bench.newest_checkpoint().rename(bench.folder / f"{next(bench.numbers)}.kept")
        assert len({rank for rank, _ in Record(bench.records()[-1]).steps}) == 2
        bench.forget()
        return kept

    def by_srun(words: list[str], tasks: int = 2) -> list[Process]:
        return [Process(bench, words, {
            "SLURM_JOB_ID": "1", "SLURM_STEP_ID": "0", "SLURM_STEP_NUM_TASKS": str(tasks),
            "SLURM_PROCID": str(rank), "PARAJOULE_PORT": str(bench.port),
            "PARAJOULE_NODE": str(2 * rank // tasks)}) for rank in range(tasks)]

    train = bench.train([])
    # The default of --redirects and --tee, 0, does not work in PyTorch 1.13 with Python 3.11.
    torchrun = [os.environ["PARAJOULE_TORCH_PYTHON"],
                str(pathlib.Path(__file__).parents[1] / "python/stores.py"), "--no_python",
                "--nproc_per_node=2", f"--master_port={bench.port}", "--redirects=1", "--tee=1"]
    of_mpirun = weights(Process(bench, [*MPIRUN, *train], {}))
    for name, start in {
        "torchrun": lambda: [Process(bench, torchrun + train, {})],
        "srun on two nodes": lambda: by_srun(train),
        "no mpirun": lambda: [Process(bench, train, {"PATH": "/nowhere", "HOME": ""})],
    }.items():
        assert not checkpoint.differences(of_mpirun, weights(*start())), name

    (bench.folder / "problem.json").write_text(
        Process(bench, [bench.program, "trace", "--example"], {}).ends(DONE))
    trace = [bench.program, "trace", "problem.json", "--method=local_sgd"]
    first, *others = (task.ends(DONE) for task in by_srun([*trace, "--world=processes"], 4))
    assert first == Process(bench, trace, {}).ends(DONE) != ""
    assert not any(others), others


def refusals(bench: Cluster) -> None:
    """One line each, and nothing is begun."""
    bench.rank(1, 2, [], PARAJOULE_CONNECT_SECONDS="0.5").ends(
        RANK_DIED, f"rank 0 did not answer at localhost:{bench.port} within 0.5 s")
    first = bench.rank(0, 2, [])
    bench.rank(1, 2, [], PARAJOULE_SECRET="not the one of the run").ends(
        ENVIRONMENT, "has another secret than the one in PARAJOULE_SECRET")
    first.says("it does not know the secret")
    bench.rank(0, 2, []).ends(ENVIRONMENT, f"localhost:{bench.port}: Address already in use")
    bench.rank(1, 2, ["seed=8"]).ends(USAGE, "rank 1: seed = 8, but rank 0 has seed = 7")
    bench.rank(2, 2, []).ends(ENVIRONMENT, "RANK=2: with WORLD_SIZE=2 it must be from 0 to 1")
    bench.rank(1, 2, ["sead=8"], PARAJOULE_CONNECT_SECONDS="0.5").ends(USAGE, "sead")
    assert first.ends(USAGE).splitlines()[1:] == [
        ("parajoule: rank 1: seed = 8, but rank 0 has seed = 7: all ranks must read the same "
         "experiment")], first.text()
    Process(bench, bench.train(["elastic=true"]), {}).ends(USAGE, "synchronous cannot go on when")
    assert not bench.records() and not list(bench.folder.glob("checkpoints/*"))


def other_data(bench: Cluster) -> None:
    """A host whose copy of the data has other labels neither starts nor joins."""
    bench.file.write_text(bench.file.read_text().replace(str(bench.folder), "."))
    copy = bench.folder / "copy"
    copy.mkdir()
    for file in bench.folder.glob("*-ubyte"):
        shutil.copy(file, copy)
    labels = copy / "train-labels-idx1-ubyte"
    content = labels.read_bytes()
    labels.write_bytes(content[:-2] + content[:-3:-1])  # The last two change places.
    reason = "the training set's checksum of the labels is"

    def on_copy(words: list[str], **variables: str) -> Process:
        return Process(bench, ["env", "-C", str(copy), *words], {"PARAJOULE_NODE": "b", **variables})

    first = bench.rank(0, 2, [])
    on_copy(bench.train([]), RANK="1", WORLD_SIZE="2", MASTER_ADDR="localhost",
            MASTER_PORT=str(bench.port)).ends(USAGE, f"rank 1: {reason}")
    first.ends(USAGE, f"rank 1: {reason}")
    assert not bench.records()

    settings = [*ELASTIC, ENDLESS]
    first = bench.rank(0, 1, settings)
    first.awaits("step", lambda: bench.last_step() > 0)
    assert reason in on_copy([*bench.train(settings), "--join", f"localhost:{bench.port}"]).ends(USAGE)
    step = bench.last_step()
    first.awaits("further step", lambda: bench.last_step() > step)
    assert "joined" not in first.text()
    first.process.terminate()
    first.ends(STOPPED)


def dead_rank(bench: Cluster) -> None:
    """Without `elastic`, a rank that dies on another node ends the run and is named."""
    first = bench.rank(0, 2, [], PARAJOULE_NODE="a")
    bench.rank(1, 2, [], PARAJOULE_NODE="b",
               PARAJOULE_FAULT="step=15 kind=kill_communication").ends(-signal.SIGKILL)
    assert "rank 0: rank 1 died" in first.ends(RANK_DIED)
    record = Record(bench.records()[-1])
    assert record.state == "failed"
    assert (record.settings["transport_used"], record.settings["rank.0.network"]) == ("tls", "lo")


def leave_and_join(bench: Cluster) -> None:
    """A rank dies in a sum, one is refused, one joins, one is told to leave; then all stop."""
    settings = [*ELASTIC, ENDLESS]
    first, second = bench.rank(0, 3, settings), bench.rank(1, 3, settings, PARAJOULE_NODE="b")
    bench.rank(2, 3, settings, PARAJOULE_FAULT="step=13 kind=kill_communication")
    first.says("with 2 ranks")
    assert f"--join localhost:{bench.port}" in first.text() and "rank 2 died" in first.text()
    bench.join([*settings, "seed=8"]).ends(USAGE, "seed = 8, but rank 0 has seed = 7")
    newcomer = bench.join(settings, PARAJOULE_NODE="b")
    first.says(f"a process on {socket.gethostname()} joined as rank 2")
    second.process.terminate()
    second.ends(STOPPED)
    first.says("rank 1 left; training goes on")
    first.process.terminate()
    assert "start the same command again to resume" in first.ends(STOPPED)
    said = newcomer.ends(STOPPED)
    assert "joined as rank 2 of 3" in said and "stopped after step" in said, said
    records = bench.generations()
    assert [record.settings["ranks"] for record in records] == ["3", "2", "3", "2"]
    assert {record.settings["global_batch_size"] for record in records} == {"96"}
    # Those that joined have not spoilt what had been learnt.
    errors = [numerator / denominator for record in records[2:] for numerator, denominator
              in bench.query(record.path, "SELECT numerator, denominator FROM epoch "
                                          "WHERE metric = 'top1_error'")]
    assert errors and max(errors) < 0.05, errors


def loses_a_rank(kind: str, *settings: str, **variables: str) -> Callable[[Cluster], None]:
    """Of the ranks that `parajoule train` has started; the run still ends well."""
    def case(bench: Cluster) -> None:
        text = Process(bench, bench.train([*ELASTIC, "ranks=3", *settings]),
                       {"PARAJOULE_FAULT": f"rank=2 step=15 kind={kind}", **variables}).ends(DONE)
        assert re.search(r"rank 2 .*; training goes on after step \d+ with 2 ranks", text), text
        assert [record.state for record in bench.generations()] == ["stopped", "done"]
        assert bench.last_step() == 41
    return case


def hanging_rank(bench: Cluster) -> None:
    loses_a_rank("hang_forward", "timeout_seconds=5")(bench)
    bench.forget()
    loses_a_rank("hang_forward", "timeout_seconds=5", **BY_MPIRUN)(bench)


def eight_ranks(bench: Cluster, method: str = "local_sgd") -> None:
    """On four nodes, three are killed at random moments and two join: the error stays."""
    bench.file = TESTS.parent / "examples/mlp.toml"
    steps = 234 * 12
    settings = [f"method={method}", *ELASTIC[1:], "epochs=12", f"steps={steps}",
                "global_batch_size=256", "precision=float32", "schedule=cosine", "threads=1"]

    def start() -> list[Process]:
        return [bench.rank(rank, 8, settings, PARAJOULE_NODE=str(rank // 2)) for rank in range(8)]

    def error(living: list[Process]) -> float:
        texts = [process.ends(DONE) for process in living]
        assert bench.generations()[-1].state == "done" and bench.last_step() == steps - 1
        return float(re.findall(r"validation loss \S+ top-1 error (\S+) %", texts[0])[-1])

    calm = error(start())
    bench.forget()
    ranks = start()
    events = random.sample(["kill"] * 3 + ["join"] * 2, 5)
    for event, moment in zip(events, sorted(random.sample(range(steps // 3), 5)), strict=True):
        ranks[0].awaits(f"step {moment}", lambda moment=moment: bench.last_step() >= moment)
        print(event, "after step", bench.last_step())
        if event == "kill":
            ranks.pop(random.randrange(1, len(ranks))).process.kill()
            continue
        joined = ranks[0].text().count("joined")
        ranks.append(bench.join(settings, PARAJOULE_NODE=str(random.randrange(5))))
        ranks[0].awaits("join", lambda joined=joined: ranks[0].text().count("joined") > joined)
    rough = error(ranks)
    print(f"top-1 error {rough} %, undisturbed {calm} %")
    assert bench.generations()[-1].settings["ranks"] == "7"
    assert abs(rough - calm) <= 1


CASES = {
    "one_machine": one_machine,
    "same_weights": same_weights,
    "refusals": refusals,
    "other_data": other_data,
    "dead_rank": dead_rank,
    "leave_and_join": leave_and_join,
    "mpirun_loses_a_rank": loses_a_rank("kill_forward", **BY_MPIRUN),
    "hanging_rank": hanging_rank,
    "eight_ranks": eight_ranks,
    "eight_gossiping_ranks": lambda bench: eight_ranks(bench, "adpsgd"),
}

if __name__ == "__main__":
    cases.run(CASES, Cluster, sys.argv[1:])
