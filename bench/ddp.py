#!/usr/bin/env python3
"""Two ranks of ours beside two ranks of the newest PyTorch's DistributedDataParallel (DDP), on the
same network, batch, images and cores, with one thread a rank, taking turns.

    bench/ddp.py build/release [--case mlp] [--rounds 10] [--before BUILD] [--json FILE]

The contenders:
    ours             `parajoule train`
    eager, compiled  ddp_peer.py without and with torch.compile. The higher median counts.
    libtorch         ours with `convolutions = "libtorch"`, the baseline for time and peak memory
    before           another build, which --before makes the baseline instead

The case `quickstart` runs only on request. It times steps of the quickstart against the baseline.

Each side chooses its own kernels. Rates and CPU time are those of the steps after the settling
ones. Ratios are medians over the rounds, with a 95 % interval from a bootstrap. The share of the
matrix-product rate counts the operations of direct convolution, so it can exceed 100 %.
"""

from __future__ import annotations

import argparse
import contextlib
import ctypes.util
import datetime
import gzip
import json
import math
import os
import random
import sqlite3
import statistics
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

ROOT = Path(__file__).resolve().parents[1]
RANKS = 2
FASHION_MNIST = Path("/usr/share/datasets/fashion-mnist")
FORMS = ("eager", "compiled")
FIRST_ROUNDS = 3  # in which every contender runs
MEMORY_TARGET = 1.1  # ours / the baseline, at most
QUICKSTART_TARGET = 0.85  # the same for the quickstart's time
SPEED, CPU, PEAK = "samples_per_second", "cpu_seconds_per_sample", "peak_bytes"
Result = dict[str, Any]
Rounds = dict[str, list[Result]]  # by contender


class Case(NamedTuple):
    batch: int  # of each rank
    settling: int
    steps: int  # that are timed
    parameters: int | None = None
    target: float | None = None  # our speed / DDP's, at least
    large: bool = False  # images of 224 x 224, and steps of seconds
    learning_rate: float = 0.01


CASES = {
    "mlp": Case(64, 30, 200, 1_863_690, target=1.9),
    "resnet20": Case(64, 4, 16, 269_434, target=1.4),
    "resnet50": Case(8, 1, 2, 23_528_522, target=1.2, large=True, learning_rate=0.001),
    "vgg16": Case(8, 1, 1, 134_301_514, target=1.5, large=True, learning_rate=0.001),
    "quickstart": Case(32, 10, 40),
}


def write_idx(path: Path, extents: Sequence[int], values: bytes) -> None:
    header = bytes([0, 0, 8, len(extents)]) + struct.pack(f">{len(extents)}I", *extents)
    path.write_bytes(header + values)


def enlarge(picture: bytes) -> bytes:
    """28x28 grey to 3x224x224, each pixel eight times as wide and high."""
    rows = b"".join(bytes(value for value in picture[28 * y:28 * y + 28] for _ in range(8)) * 8
                    for y in range(28))
    return rows * 3


def write_data(case: Case, folder: Path) -> None:
    """The training set is the start of Fashion-MNIST, and lasts for all steps. Each rank evaluates
    one image, because the evaluation is not compared."""
    needed = RANKS * case.batch * (case.settling + case.steps)
    pictures = gzip.decompress((FASHION_MNIST / "train-images-idx3-ubyte.gz").read_bytes())[16:]
    labels = gzip.decompress((FASHION_MNIST / "train-labels-idx1-ubyte.gz").read_bytes())[8:]
    for part, count in (("train", needed), ("t10k", RANKS)):
        extents = (count, 3, 224, 224) if case.large else (count, 28, 28)
        values = pictures[:count * 784]
        if case.large:
            values = b"".join(enlarge(values[784 * i:784 * i + 784]) for i in range(count))
        write_idx(folder / f"{part}-images-idx3-ubyte", extents, values)
        write_idx(folder / f"{part}-labels-idx1-ubyte", (count,), labels[:count])


class Peer:
    """The ranks of ddp_peer.py, which sleep between requests."""

    def __init__(self, name: str, folder: Path, arguments: argparse.Namespace) -> None:
        self.case = case = CASES[name]
        python = subprocess.check_output([ROOT / ".ci/python-torch", "newest"], text=True).strip()
        cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
        environment = dict(os.environ, OPENBLAS_NUM_THREADS="1", OMP_NUM_THREADS="1",
                           MKL_NUM_THREADS="1", TORCHINDUCTOR_COMPILE_THREADS="1",
                           GLOO_SOCKET_IFNAME="lo", WORLD_SIZE=str(RANKS))
        environment.setdefault("TORCHINDUCTOR_CACHE_DIR", str(cache / "parajoule/inductor"))
        if not arguments.default_malloc:  # TCMalloc keeps freed memory, as our ranks do.
            environment.update(LD_PRELOAD=arguments.tcmalloc, TCMALLOC_RELEASE_RATE="0")
        words = [python, ROOT / "bench/ddp_peer.py", name, case.batch, case.learning_rate, folder]
        self.ranks = [
            subprocess.Popen(["taskset", "-c", str(core), *map(str, words)], text=True, bufsize=1,
                             env=dict(environment, RANK=str(rank)), stdin=subprocess.PIPE,
                             stdout=subprocess.PIPE)
            for rank, core in enumerate(sorted(os.sched_getaffinity(0)))]

    def close(self) -> None:
        for rank in self.ranks:
            rank.kill()
            rank.wait()

    def ask(self, *request: object) -> list[Any]:
        for rank in self.ranks:
            print(json.dumps(request), file=rank.stdin)
        lines = [rank.stdout.readline() for rank in self.ranks if rank.stdout]
        assert all(lines), f"the peer failed at {request}"
        return [json.loads(line) for line in lines]

    def warm_up(self) -> Result:
        """Both forms take a step, which compiles. The result describes the peer and its network."""
        facts: Result = self.ask("facts")[0]
        assert facts["parameters"] == self.case.parameters, f"not the same network: {facts}"
        for form in FORMS:
            self.ask("train", form, 0, 1)
        return facts

    def run(self, form: str) -> Result:
        case = self.case
        # A large network has settled in the warm-up: no cache holds it from step to step.
        ranks = self.ask("train", form, 0 if case.large else case.settling, case.steps)
        samples = RANKS * case.batch * case.steps
        return {SPEED: samples / statistics.fmean(rank["seconds"] for rank in ranks),
                CPU: sum(rank["cpu_seconds"] for rank in ranks) / samples,
                "losses": [statistics.fmean(step) for step in zip(*(r["losses"] for r in ranks))]}


def cpu_seconds(pid: int) -> float:
    """The CPU time of a process and its living descendants; utime and stime in proc(5)."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    return ((int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
            + sum(cpu_seconds(int(child)) for child in children))


def watch(words: list[str], folder: str) -> Iterator[tuple[float, float]]:
    """A command runs in `folder`; the readings are the time of day and its CPU seconds."""
    log = Path(folder, "log")
    with log.open("w") as out, subprocess.Popen(words, cwd=folder, stdout=out, stderr=out) as run:
        while run.poll() is None:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # one has just ended
                yield time.time(), cpu_seconds(run.pid)
            time.sleep(0.1)
    assert run.returncode == 0, f"ours failed: {' '.join(words)}\n{log.read_text()}"


def read_record(record: Path, case: Case, readings: list[tuple[float, float]]) -> Result:
    with contextlib.closing(sqlite3.connect(record)) as database:
        ends, counts, losses = zip(*database.execute(
            "SELECT avg(seconds), sum(samples), avg(loss) FROM step GROUP BY step ORDER BY step"))
        settings = dict(database.execute("SELECT key, value FROM setting"))
        peaks = [int(text.split()[2]) for text, in database.execute(
            "SELECT text FROM note WHERE text LIKE 'peak memory: %'")]
        started, = database.execute("SELECT started_utc FROM run").fetchone()
    assert counts == (RANKS * case.batch,) * (case.settling + case.steps), f"batches of {counts}"
    origin = datetime.datetime.fromisoformat(started).timestamp()
    begin, end = ends[case.settling - 1], ends[-1]
    within = [reading for reading in readings if begin <= reading[0] - origin <= end]
    assert len(within) > 1, f"too few readings of /proc in the {end - begin:.2f} s of the steps"
    busy_cores = (within[-1][1] - within[0][1]) / (within[-1][0] - within[0][0])
    speed = sum(counts[case.settling:]) / (end - begin)
    return {SPEED: speed, CPU: busy_cores / speed, "losses": losses,
            **({PEAK: max(peaks)} if peaks else {}),  # early releases do not record it
            **{key: settings[key] for key in ("libtorch", "blas_kernel")}}


def run_ours(name: str, contender: str, folder: Path, arguments: argparse.Namespace) -> Result:
    case = CASES[name]
    settings = ["data=idx", f"idx.folder={folder}", f"ranks={RANKS}", "threads=1",
                f"global_batch_size={RANKS * case.batch}", "records=records", "settling_steps=0"]
    experiment = folder / "experiment.toml"
    if name == "quickstart":  # An earlier build may not know the key, so the GPUs are hidden instead.
        lines = (ROOT / "examples/fashion_mnist.toml").read_text().splitlines(keepends=True)
        experiment.write_text("".join(line for line in lines if not line.startswith("device")))
    else:
        experiment.write_text("version = 1\n")
        settings += [f"model={name}", f"learning_rate={case.learning_rate}", "schedule=constant",
                     "optimizer=sgd", "sgd.momentum=0.9"]
    if contender == "libtorch":
        settings.append("convolutions=libtorch")
    build = arguments.before if contender == "before" else arguments.build
    words = ["env", "CUDA_VISIBLE_DEVICES=", str(build.resolve() / "bin/parajoule"), "train", str(experiment),
             *(f"--set={setting}" for setting in settings)]
    with tempfile.TemporaryDirectory(dir=folder) as run:
        readings = list(watch(words, run))
        record, = Path(run).glob("records/*.db")
        return read_record(record, case, readings)


def learned(losses: Sequence[float]) -> bool:
    """The loss must be finite, and fall if there are enough steps to tell."""
    part = len(losses) // 4
    return all(map(math.isfinite, losses)) and (
        len(losses) < 20 or sum(losses[-part:]) < sum(losses[:part]))


def ratio(ours: Sequence[float], other: Sequence[float], less_is_better: bool = False) -> Result:
    """Median over the rounds, and the bootstrap's 2.5 % and 97.5 %."""
    pairs = [b / a if less_is_better else a / b for a, b in zip(ours, other)]
    draw = random.Random(0)
    medians = sorted(statistics.median(draw.choices(pairs, k=len(pairs))) for _ in range(10000))
    return {"median": statistics.median(pairs), "low": medians[250], "high": medians[-251],
            "rounds": len(pairs)}


def column(results: list[Result], key: str) -> list[float]:
    return [result[key] for result in results]


def goes_on(contender: str, case: Case, rounds: Rounds) -> bool:
    """The first rounds suffice for a form of the peer that lost each by 5 %, and for the baseline
    of a large network."""
    if contender not in FORMS:
        return contender == "ours" or not case.large
    fastest = map(max, *(column(rounds[form], SPEED) for form in FORMS))
    return any(own > 0.95 * best for own, best in zip(column(rounds[contender], SPEED), fastest))


def compare(name: str, folder: Path, peer: Peer | None, arguments: argparse.Namespace) -> Result:
    baseline = "before" if arguments.before else None if name == "mlp" else "libtorch"
    active = ["ours", *(FORMS if peer else ()), *([baseline] if baseline else [])]
    rounds: Rounds = {contender: [] for contender in active}
    outcome: Result = {"case": name, "rounds": rounds, "baseline": baseline,
                       "load": os.getloadavg()[0]}
    if peer:
        print(f"  {name}: the peer compiles", file=sys.stderr)
        outcome.update(peer.warm_up(), product_flops=[])
    for turn in range(arguments.rounds):
        if turn == FIRST_ROUNDS:
            active = [each for each in active if goes_on(each, CASES[name], rounds)]
        if peer:
            outcome["product_flops"].append(statistics.fmean(peer.ask("product")))
        first = turn % len(active)
        for contender in active[first:] + active[:first]:
            result = (peer.run(contender) if peer and contender in FORMS
                      else run_ours(name, contender, folder, arguments))
            assert learned(result.pop("losses")), f"{contender} learns nothing"
            rounds[contender].append(result)
            print(f"  {name}, round {turn + 1}: {contender:9s}{result[SPEED]:9.2f} samples/s",
                  file=sys.stderr)
    outcome["ratios"] = {
        other: {key: ratio(column(rounds["ours"], key), column(results, key), key == CPU)
                for key in (SPEED, CPU, PEAK) if key in results[0]}
        for other, results in rounds.items() if other != "ours"}
    if peer:
        outcome["peer"] = max((form for form in FORMS if form in active),
                              key=lambda form: statistics.median(column(rounds[form], SPEED)))
        flops = [each[SPEED] / RANKS * outcome["flop_per_sample"] for each in rounds["ours"]]
        outcome["share"] = ratio(flops, outcome["product_flops"])
    return outcome


def shown(found: Result) -> str:
    """A ratio of under six rounds has no interval: even its range covers less than 95 %."""
    interval = f" ({found['low']:.3f} .. {found['high']:.3f})" if found["rounds"] > 5 else ""
    return f"{found['median']:.3f}{interval}"


def answer(outcome: Result) -> str:
    name, baseline, ratios = outcome["case"], outcome["baseline"], outcome["ratios"]
    verdict = {True: "met", False: "MISSED"}
    if "peer" in outcome:
        speed, target = ratios[outcome["peer"]][SPEED], CASES[name].target
        lines = [(f"{shown(speed)} times as fast as DDP, {outcome['peer']}; "
                  f"at least {target}: {verdict[speed['median'] >= target]}")]
    else:
        rounds = outcome["rounds"]
        taken = ratio(column(rounds[baseline], SPEED), column(rounds["ours"], SPEED))
        lines = [(f"{shown(taken)} of the step time of '{baseline}'; at most "
                  f"{QUICKSTART_TARGET}: {verdict[taken['median'] <= QUICKSTART_TARGET]}")]
    if baseline:
        against = ", which does not record its peak memory"
        if PEAK in ratios[baseline]:
            memory = ratios[baseline][PEAK]["median"]
            against = (f", with {memory:.3f} of its peak memory; at most {MEMORY_TARGET}: "
                       f"{verdict[memory <= MEMORY_TARGET]}")
        lines.append(f"{shown(ratios[baseline][SPEED])} times as fast as '{baseline}'{against}")
    if "share" in outcome:
        lines.append(f"{100 * outcome['share']['median']:.0f} % of a core's matrix-product rate, "
                     f"which is {statistics.median(outcome['product_flops']) / 1e9:.0f} GFLOP/s")
    return f"{name:12s}" + f"\n{'':12s}".join(lines)


def table(outcome: Result) -> str:
    name, ours = outcome["case"], outcome["rounds"]["ours"][0]
    peer = f"; PyTorch {outcome['torch']}, {outcome['malloc']}" if "peer" in outcome else ""
    rows = [["", "rounds", "samples/s", "CPU ms/sample", "rank's peak MB", "ours faster by",
             "less CPU time by"]]
    for contender, results in outcome["rounds"].items():
        row = [contender, str(len(results))]
        row += [f"{unit * statistics.median(column(results, key)):.{digits}f}"
                if key in results[0] else ""
                for key, unit, digits in ((SPEED, 1, 2), (CPU, 1e3, 3), (PEAK, 1e-6, 0))]
        if contender != "ours":
            row += [shown(outcome["ratios"][contender][key]) for key in (SPEED, CPU)]
        rows.append(row)
    title = (f"{name}, measured on {RANKS} ranks x {CASES[name].batch} samples: libtorch "
             f"{ours['libtorch']}, BLAS kernel {ours['blas_kernel']}{peer}; load before "
             f"{outcome['load']:.2f}")
    widths = (10, 7, 11, 15, 16, 24, 24)
    return "\n".join([title, *("".join(map(str.rjust, row, widths)) for row in rows)])


def read_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=Path, help="folder of the build, which holds bin/parajoule")
    parser.add_argument("--case", choices=CASES, action="append")
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--before", type=Path, metavar="BUILD", help="the baseline")
    parser.add_argument("--default-malloc", action="store_true",
                        help="run the peer without TCMalloc")
    parser.add_argument("--json", type=Path, help="file for all rounds, written after each case")
    arguments = parser.parse_args()
    if arguments.rounds < 1:
        parser.error(f"--rounds is {arguments.rounds}; it must be at least 1")
    if len(os.sched_getaffinity(0)) < RANKS:
        parser.error(f"it needs {RANKS} cores, one for each rank")
    for build in filter(None, (arguments.build, arguments.before)):
        if not (build / "bin/parajoule").exists():
            parser.error(f"{build} has no bin/parajoule; name the folder of a build")
    arguments.tcmalloc = ctypes.util.find_library("tcmalloc_minimal")
    if not (arguments.tcmalloc or arguments.default_malloc or arguments.case == ["quickstart"]):
        parser.error("TCMalloc is missing; install libtcmalloc-minimal4, or give --default-malloc")
    return arguments


def main() -> None:
    arguments = read_arguments()
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:RANKS])
    outcomes = []
    try:
        for name in arguments.case or [name for name in CASES if name != "quickstart"]:
            with contextlib.ExitStack() as stack:
                folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
                write_data(CASES[name], folder)
                peer = None if name == "quickstart" else stack.enter_context(
                    contextlib.closing(Peer(name, folder, arguments)))
                outcomes.append(compare(name, folder, peer, arguments))
            if arguments.json:
                arguments.json.write_text(json.dumps(outcomes, indent=1))
    finally:  # The finished cases are also shown after a failure or an interrupt.
        print("\n".join(map(answer, outcomes)), *map(table, outcomes), sep="\n\n")


if __name__ == "__main__":
    main()
