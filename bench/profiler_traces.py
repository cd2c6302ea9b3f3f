#!/usr/bin/env python3
"""Imports published traces of real GPUs, and times that against HolisticTraceAnalysis (HTA).

    bench/profiler_traces.py BUILD FOLDER [--hta PYTHON] [--rounds N] [--gigabytes N] [PART...]

FOLDER holds clones of the repositories below, named `owner+name`; missing ones are cloned from
GitHub. The parts are:

    answers   shares within a point of the published ones, and the largest loss as the first finding
    speed     from the packed file to the verdict, interleaved with HTA's temporal breakdown and with
              unpacking alone. PYTHON has the package HolisticTraceAnalysis. Target: 10 times as fast
    memory    a made-up trace of 5 GB. Target: 500 MB
    ranks     64 made-up ranks. Target: all cores are busy
"""

from __future__ import annotations

import argparse
import gzip
import io
import json
import os
import re
import statistics
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

KINETO = ("pytorch/kineto", "041e7ce9")
HTA = ("facebookresearch/HolisticTraceAnalysis", "f4d0062c")
PARAM = ("facebookresearch/param", "1e115ffc")
DEEPSEEK = ("deepseek-ai/profile-data", "44960242")
GAPS = {"small_batches", "synchronisation", "host_work", "allocation"}


class Published(NamedTuple):
    repository: tuple[str, str]
    path: str
    percents: dict[str, float]  # by the keys of `percents_of`
    causes: set[str] | None  # one of them must be the first finding's; empty if there is no loss


TRACES = {
    # The plug-in's own test has these figures, in tb_plugin/test/result_check_file.txt.
    "resnet50": Published(
        KINETO, "tb_plugin/samples/resnet50_num_workers_0/worker0.1623143089861.pt.trace.json.gz",
        {"loader": 33.4, "computing": 55.5}, {"data_wait"}),
    # The next three have the figures of HTA's temporal breakdown.
    "df_index_resolver": Published(
        HTA, "tests/data/df_index_resolver/df_index_resolver.json.gz",
        {"computing": 35.8, "idle": 42.3, "other kernels": 21.9}, GAPS),
    "nccl_parser_config": Published(HTA, "tests/data/nccl_parser_config/nccl_data.json.gz",
                                    {"idle": 76.7, "other kernels": 6.2}, GAPS),
    "ns_resolution_trace": Published(
        HTA, "tests/data/ns_resolution_trace/rank-0.Apr_03_18_51_38.1102.pt.trace.json.gz",
        {"idle": 2.5}, set()),
    "dlrm": Published(PARAM, "et_replay/tests/inputs/dlrm_kineto.tar.gz", {}, None),
    "deepseek": Published(DEEPSEEK, "train.json", {}, None)}

BREAKDOWN = """
import sys, time
from hta.trace_analysis import TraceAnalysis
begin = time.perf_counter()
TraceAnalysis(trace_dir=sys.argv[1]).get_temporal_breakdown(visualize=False)
print(time.perf_counter() - begin)
"""

# A child begins with its parent's peak memory, so this small process starts each command.
TIMER = """
import os, sys, time
begin = time.perf_counter()
_, status, used = os.wait4(os.posix_spawnp(sys.argv[1], sys.argv[1:], os.environ), 0)
print(time.perf_counter() - begin, used.ru_utime + used.ru_stime, used.ru_maxrss)
sys.exit(status != 0)
"""


class Usage(NamedTuple):
    seconds: float
    cpu_seconds: float
    megabytes: float
    output: str


def usage_of(*command: str | Path) -> Usage:
    done = subprocess.run([sys.executable, "-S", "-c", TIMER, *command], text=True, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert done.returncode == 0, done.stdout
    output, _, figures = done.stdout.rstrip().rpartition("\n")
    seconds, cpu_seconds, kibibytes = map(float, figures.split())
    return Usage(seconds, cpu_seconds, kibibytes * 1024 / 1e6, output)


def median_of(usages: Iterable[Usage]) -> Usage:
    seconds, cpu_seconds, megabytes, _ = zip(*usages)
    return Usage(statistics.median(seconds), statistics.median(cpu_seconds),
                 statistics.median(megabytes), "")


def fetched(name: str, clones: Path, scratch: Path) -> Path:
    """Returns a new folder with the trace's files."""
    (repository, commit), path, *_ = TRACES[name]
    clone, folder = clones / repository.replace("/", "+"), Path(tempfile.mkdtemp(dir=scratch))
    if not clone.exists():
        subprocess.run(["git", "clone", "--bare", "--filter=blob:none",
                        f"https://github.com/{repository}", clone], check=True)
    data = subprocess.check_output(["git", "-C", clone, "show", f"{commit}:{path}"])
    if not path.endswith(".tar.gz"):
        (folder / Path(path).name).write_bytes(data)
        return folder
    with tarfile.open(fileobj=io.BytesIO(data)) as archive:
        for member in archive:
            if member.isfile() and (file := archive.extractfile(member)):
                (folder / Path(member.name).name).write_bytes(file.read())
    return folder


def imported(program: Path, folder: Path) -> tuple[Usage, dict[str, Any]]:
    with tempfile.TemporaryDirectory() as records:
        usage = usage_of(program, "import", "--records", records, folder)
        shown = usage_of(program, "runs", "show", "last", "--records", records, "--json")
    return usage, json.loads(shown.output)


def percents_of(run: dict[str, Any]) -> dict[str, float]:
    trace = run["trace"]
    seconds = {"computing": trace["computing_seconds"], "idle": trace["idle_seconds"],
               "other kernels": trace["exposed_communication_seconds"] + trace["copying_seconds"],
               "loader": run["training"]["activities"].get("data_wait", {}).get("seconds", 0)}
    return {name: 100 * each / trace["loop_seconds"] for name, each in seconds.items()}


def check_answers(given: argparse.Namespace, scratch: Path) -> bool:
    are_right = True
    for name, published in TRACES.items():
        _, run = imported(given.program, fetched(name, given.clones, scratch))
        ours, first = percents_of(run), (run["findings"] or [None])[0]
        is_right = all(abs(ours[key] - theirs) <= 1 for key, theirs in published.percents.items())
        if published.causes is not None:
            is_right &= first["cause"] in published.causes if first else not published.causes
        shares = ", ".join(
            f"{key} {percent:.1f}" + (f" ({published.percents[key]})"
                                      if key in published.percents else "")
            for key, percent in ours.items())
        finding = f"{first['title']}, {100 * first['share_of_loop_time']:.0f} %" if first else "none"
        print(f"{name}: {shares}; first finding: {finding}{'' if is_right else '; WRONG'}")
        are_right &= is_right
    return are_right


def repeated(folder: Path, turns: int) -> Iterator[bytes]:
    """Yields a trace that repeats the events of the published one in `folder`, each time later."""
    text = gzip.decompress(next(folder.iterdir()).read_bytes())
    begin, end = text.index(b"[", text.index(b'"traceEvents"')) + 1, text.rindex(b"]")
    events = text[begin:end].rstrip()
    # The moments of df_index_resolver have the same first eight digits, which count 100 s.
    moment = re.search(rb'"ts": (\d{8})', events)
    assert moment
    yield text[:begin]
    for turn in range(turns):
        later = events.replace(moment[0], b'"ts": %d' % (int(moment[1]) + turn))
        yield b"," * (turn > 0) + later.replace(b'"correlation": ', b'"correlation": %d' % (turn + 100))
    yield text[end:]


def write_large(source: Path, file: Path, gigabytes: float) -> Path:
    turns = round(gigabytes * 1e9 / len(gzip.decompress(next(source.iterdir()).read_bytes())))
    file.parent.mkdir()
    with gzip.open(file, "wb", compresslevel=1) as out:
        out.writelines(repeated(source, turns))
    return file.parent


def compare_speed(given: argparse.Namespace, scratch: Path) -> bool:
    source = fetched("df_index_resolver", given.clones, scratch)
    folders = {"nccl_parser_config": fetched("nccl_parser_config", given.clones, scratch),
               "df_index_resolver": source,
               "the same 10 times": write_large(source, scratch / "large/rank1.json.gz", 0.54)}
    is_fast = True
    for name, folder in folders.items():
        rounds = [(imported(given.program, folder)[0], usage_of(given.hta, "-c", BREAKDOWN, folder),
                   usage_of("gzip", "--test", next(folder.iterdir()))) for _ in range(given.rounds)]
        ours, peer, unpacking = map(median_of, zip(*rounds))
        after_imports = statistics.median(float(each[1].output.split()[-1]) for each in rounds)
        print(f"{name}:")
        for who, usage in ("parajoule", ours), ("HTA", peer), ("gzip --test", unpacking):
            print(f"  {who:12}{usage.seconds:7.3f} s{usage.cpu_seconds:8.3f} s of CPU"
                  f"{usage.megabytes:7.0f} MB")
        print(f"  {peer.seconds / ours.seconds:.1f} times as fast as HTA; "
              f"{after_imports / ours.seconds:.1f} times without its start and imports")
        is_fast &= after_imports >= 10 * ours.seconds
    return is_fast


def check_memory(given: argparse.Namespace, scratch: Path) -> bool:
    source = fetched("df_index_resolver", given.clones, scratch)
    usage, run = imported(given.program,
                          write_large(source, scratch / "huge/rank1.json.gz", given.gigabytes))
    print(f"{given.gigabytes} GB with {run['training']['steps']} steps: {usage.seconds:.1f} s, "
          f"{usage.cpu_seconds:.1f} s of CPU, {usage.megabytes:.0f} MB")
    return bool(usage.megabytes <= 100 * given.gigabytes)


def check_ranks(given: argparse.Namespace, scratch: Path) -> bool:
    ranks, cores = 64, len(os.sched_getaffinity(0))
    file = next(fetched("nccl_parser_config", given.clones, scratch).iterdir())
    head, key, events = gzip.decompress(file.read_bytes()).partition(b'"traceEvents"')
    packed_events = gzip.compress(key + events.replace(b'"Group size": 2', b'"Group size": 64'))
    for rank in range(ranks):
        own = head.replace(b'"rank": 0, "world_size": 2', b'"rank": %d, "world_size": 64' % rank)
        file.with_name(f"rank{rank}.json.gz").write_bytes(gzip.compress(own) + packed_events)
    file.unlink()
    usage, run = imported(given.program, file.parent)
    busy = usage.cpu_seconds / usage.seconds
    print(f"{len(run['training']['ranks'])} ranks with {run['trace']['matched_collectives']} matched "
          f"collectives: {usage.seconds:.2f} s, {busy:.2f} of {cores} cores, {usage.megabytes:.0f} MB")
    return busy > 0.8 * min(cores, ranks)


def main() -> None:
    parts = {"answers": check_answers, "speed": compare_speed, "memory": check_memory,
             "ranks": check_ranks}
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("program", type=lambda build: Path(build).resolve() / "bin/parajoule")
    parser.add_argument("clones", type=Path)
    parser.add_argument("parts", nargs="*", default=list(parts))
    parser.add_argument("--hta", default=sys.executable)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--gigabytes", type=float, default=5)
    given = parser.parse_intermixed_args()
    with tempfile.TemporaryDirectory() as scratch:
        missed = [part for part in given.parts if not parts[part](given, Path(scratch))]
    sys.exit(f"missed: {', '.join(missed)}" if missed else 0)


if __name__ == "__main__":
    main()
