#!/usr/bin/env python3
"""Plays three real pipelines into `parajoule measure`, and compares its findings with published ones.

The tables of passes and their analysis are in the folder `data` of
github.com/ByteDance-Seed/StragglerAnalysis. That analysis replays every operation, and takes the
schedule's bubble as given. So its cause must be our first finding apart from the bubble.
The exit status is 1 if a cause is wrong, or its gain is off by more than a third.
"""

from __future__ import annotations

import argparse
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from typing import Any

import pandas

# Each job has its published cause, and the stage or rank that has it.
JOBS = {"AR": ("slow_rank", "slow rank 0"), "ST": ("long_stage", "long stage 3"),
        "SE": ("uneven_steps", "uneven batches")}
PHASES = {"forward-compute": "forward", "backward-compute": "backward", "optimizer": "update"}
PLAYED_SECONDS = 4
TOLERANCE = 1 / 3


def step_lines(passes: pandas.DataFrame, begin: float, end: float, scale: float) -> list[str]:
    """Whatever is neither a pass nor the update is waiting."""
    lines, now, waited = [], begin, 0.0
    spans = sorted(zip(begin + scale * passes.start_ts, begin + scale * passes.end,
                       passes.optype.map(PHASES)))
    for start, stop, phase in [*spans, (end, end, "")]:
        if start > now:
            lines.append(f"P {now:.6f} {start:.6f} exposed_communication")
            waited, now = waited + start - now, start
        if stop > now:
            lines.append(f"P {now:.6f} {stop:.6f} {phase}")
            now = stop
    return [*lines, f"S {end:.6f} 1 {waited:.6f}"]


def play(file: pathlib.Path) -> None:
    """Writes the ranks' lines, and lasts as long as they say."""
    table = pandas.read_parquet(file).astype({"start_ts": float, "duration": float, "optype": str})
    table["end"] = table.start_ts + table.duration
    lengths = table.groupby("step").end.max()
    scale = PLAYED_SECONDS / lengths.sum()
    ends = time.monotonic() + scale * lengths.cumsum()
    ranks = table[table.optype.isin([*PHASES])].groupby("rank")
    for number, (_, own) in enumerate(ranks):
        lines = [f"R {number} - {len(ranks)} {own.stage.iloc[0]}",
                 f"F passes {(own.optype == 'backward-compute').sum()}"]
        for step, passes in own.groupby("step"):
            lines += step_lines(passes, ends[step] - scale * lengths[step], ends[step], scale)
        pathlib.Path(os.environ["PARAJOULE_REGIONS"], f"rank{number}").write_text(
            "\n".join(lines) + "\n")
    time.sleep(max(0.0, ends.max() - time.monotonic()))


def measure(build: pathlib.Path, file: pathlib.Path) -> Any:
    with tempfile.TemporaryDirectory() as folder:
        result = pathlib.Path(folder, "result.json")
        subprocess.run([build / "bin/parajoule", "measure", "--records", folder, "--json", result, "--",
                        sys.executable, __file__, "--play", file], check=True, capture_output=True)
        return json.loads(result.read_text())


def compare(build: pathlib.Path, folder: pathlib.Path, job: str) -> bool:
    published = json.loads((folder / f"result-{job}.json").read_text())
    gain, result = 1 - 1 / published["blocking_slowdown"], measure(build, folder / f"trace-{job}.parquet")
    findings = [each for each in result["findings"] if each["share_of_loop_time"]]
    first = next((each for each in findings if each["cause"] != "pipeline_bubble"), None)
    holds = first is not None and (first["cause"], first["title"]) == JOBS[job] and (
        abs(first["share_of_loop_time"] / gain - 1) <= TOLERANCE)
    found = ", ".join(f"{each['title']} {100 * each['share_of_loop_time']:.1f} %" for each in findings)
    print(f"{job}: {result['training']['steps']} steps on {len(result['training']['ranks'])} ranks; "
          f"published: {JOBS[job][1]} {100 * gain:.1f} %; found: {found}{'' if holds else '; MISSED'}")
    return holds


def main() -> int:
    if sys.argv[1:2] == ["--play"]:
        play(pathlib.Path(sys.argv[2]))
        return 0
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path)
    parser.add_argument("folder", type=pathlib.Path)
    given = parser.parse_args()
    return int(sum(compare(given.build, given.folder, job) for job in JOBS) < len(JOBS))


if __name__ == "__main__":
    sys.exit(main())
