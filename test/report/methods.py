#!/usr/bin/env python3
"""The page of a study of methods on a few hosts: targets, servers, slow ranks, elastic runs.

    methods.py PROGRAM FOLDER CASE    PROGRAM: bin/parajoule; FOLDER: where cases may write
    methods.py --registered CASE...   fails unless these are all the cases
"""

import contextlib
import json
import math
import os
import pathlib
import re
import sqlite3
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import cases
from made_up import write
from report import Bench, table

HOST = "<b>old</b>"


def training(bench, method, evaluations, found=(), change="", **shape):
    """Three ranks, of which the last one serves with `asp`; a step sends 1 MB.

    `evaluations` are (epoch, seconds, set, error). Returns the record and its joules."""
    ranks = shape.pop("ranks", 2 if method == "asp" else 3)
    settings = {"method": method, "data": "mnist", "ranks": ranks + (method == "asp"),
                **shape.pop("settings", {})}
    shape = {"epochs": 2, "steps": 5, "ripple": 0, "scatter": 0, "begin": 3, **shape}
    file, joules = write(bench.folder / "runs", ranks=ranks, local_batch=60 // ranks,
                         settings=settings, **shape)
    with contextlib.closing(sqlite3.connect(file)) as record, record:
        record.executescript(f"DELETE FROM epoch; UPDATE step SET sent_bytes = 1000000; {change}")
        record.executemany("INSERT INTO setting VALUES(?, ?, 'found')", dict(found).items())
        for *when, error in evaluations:
            record.execute("INSERT INTO epoch VALUES(?, ?, ?, 'loss', ?, 50)", (*when, error))
            record.execute("INSERT INTO epoch VALUES(?, ?, ?, 'top1_error', ?, 100)", (*when, error))
    return file, joules


def by_run(section, name):
    return {row["run"]: row for row in table(section, name)}


def write_study(bench):
    """Rank 1 is slow. `adpsgd` waits least, but never gets to 22 %."""
    for method, wait, errors in (("synchronous", 1, (21, 21, 23)), ("asp", 2, (25, 25, 25)),
                                 ("adpsgd", 0.01, (24, 24, 24)), ("prague", 0.1, (20, 21, 22))):
        for seed, error in enumerate(errors):
            found = {"rank.0.node": 0, "rank.1.node": 1, "rank.2.node": 0, "transport_used": "tls",
                     "rank.1.network": "eth0, link of 20 Mbit/s", "speed.1": 10 + seed}
            if method == "asp":
                found["rank.2.sent_bytes"] = 20_000_000
            training(bench, method, [(0, 9, "validation", 40), (1, 19 + seed, "validation", error)],
                     found, f"INSERT INTO node VALUES(1, 'b', '{HOST}', 2, 1)", seed=seed,
                     slow_rank=1, exposed_communication=wait, scatter=0.003,
                     settings={"asp.speeds": "[]", "adpsgd.speeds": "[]"})


def target_first(bench):
    write_study(bench)
    training(bench, "asp", [], change="UPDATE run SET state = 'failed'", seed=9)
    page, sections = bench.report("runs", "--target-error", "22")
    first, *rest = page["answer"]
    assert first.startswith("Only prague reached a top-1 error of 22 % in all 3 runs, in 20.0 s and "), first
    assert rest[0] == "synchronous reached it in 2 of 3 runs.", rest
    assert re.fullmatch("(asp and adpsgd|adpsgd and asp) never reached the target.", rest[1]), rest
    assert rest[2:] == [
        "Runs that failed or did not finish are not counted: 1 of asp.",
        f"Rank 1 on {HOST} is slow: it needs 1.9 times as long per sample as the median rank."], rest
    assert bench.output.splitlines()[:5] == page["answer"], bench.output
    assert [row["reached"] for row in table(page["sections"][0], "target")] == [3, 2, 0, 0]
    assert any("start-up before the first step: 15 %" in line for line in page["not_supported"]), page
    assert {"host": HOST, "network": "eth0, link of 20 Mbit/s", "transport": "tls"} in table(
        sections["ranks"], "hosts")
    rows = [(row["host"], row["milliseconds_per_sample"], row["remark"], row["auto_samples_per_second"])
            for row in table(sections["ranks"], "ranks") if row["run"] == "asp"]
    assert rows == [("n0", 32, None, None), (HOST, 62, "slow", 11), ("n0", None, "server", None)], rows
    assert not any("containers" in line for line in page["not_supported"]), page
    assert "<b>" not in (bench.folder / "page/index.html").read_text()

    script = (bench.folder / "page/figures/figures.gnuplot").read_text()
    drawn = re.findall(r'title "(?:made_up, method )?(asp|adpsgd|prague|synchronous)" [^,]*(#\w+)', script)
    assert len(drawn) > 24 and len(set(drawn)) == len({colour for _, colour in drawn}) == 4, drawn
    for axis in ("time", "energy"):
        assert f"(figures/learning-{axis}.svg)" in (bench.folder / "page/summary.md").read_text()


def servers(bench):
    """A server changes the devices and the local batch, but not the work."""
    write_study(bench)
    page, sections = bench.report("runs")
    assert page["answer"][0].startswith("Of the 4, adpsgd takes the least energy"), page["answer"]
    runs = by_run(sections["runs"], "runs")
    asp = runs["asp"]
    assert (asp["sent_gigabytes"], runs["synchronous"]["sent_gigabytes"]) == (0.04, 0.03), runs
    assert math.isclose(asp["whole_run_kw"], 60 * asp["energy_kwh"] / asp["wall_minutes"], rel_tol=0.01)
    assert "per GPU hour |" not in (bench.folder / "page/summary.md").read_text()
    advice = table(sections["uses"], "advice")
    assert {row["run"] for row in advice if row["use"] == "exposed communication"} == {"synchronous", "asp"}
    assert {row["run"] for row in advice if 'set load_balancing' in row["change"]} == {"asp", "adpsgd"}, advice


def compressions(bench):
    """An older record lacks the key, and is a repeat only of runs without a compression."""
    for seed, settings in enumerate(({}, {"compression": "topk"}, {"compression": "none"})):
        training(bench, "synchronous", [], settings=settings, seed=seed)
        if settings:
            names = sorted(row["run"] for row in table(bench.report("runs")[1]["runs"], "runs"))
            assert names == ["synchronous", "synchronous with topk"], names


def containers(bench):
    """The ranks share a node, but not its name."""
    training(bench, "synchronous", [], {f"rank.{rank}.host": host for rank, host in enumerate(("n0", "b", "c"))})
    page, sections = bench.report("runs")
    assert any("containers on one machine" in line for line in page["not_supported"]), page
    for name in ("ranks", "hosts"):
        assert sorted(row["host"] for row in table(sections["ranks"], name)) == ["b", "c", "n0"]


def own_pace(bench):
    """Rank 2 was too slow for a step. The others waited only after their last one."""
    training(bench, "adpsgd", [], {"speed.0": 900, "speed.1": 900, "speed.2": 1},
             "DELETE FROM step WHERE rank = 2; UPDATE step SET waited_seconds = 0", exposed_communication=2)
    _, sections = bench.report("runs")
    last = table(sections["ranks"], "ranks")[2]
    assert (last["remark"], last["samples"], last["auto_samples_per_second"]) == (None, 0, 1), last
    assert 30 < table(sections["runs"], "runs")[0]["waiting_percent"] < 80


def older_records(bench):
    """They lack the hosts of the ranks and the server's traffic. Both methods run on 3 and 4 ranks."""
    for ranks in (3, 4):
        node = "INSERT INTO node VALUES(1, 'b', 'n1', 2, 1)"
        training(bench, "synchronous", [], change=node, ranks=ranks)
        training(bench, "asp", [], change=node, ranks=ranks - 1)
    page, sections = bench.report("runs")
    assert "over 2 configurations" in page["answer"][1], page["answer"]
    assert by_run(sections["runs"], "runs")["asp"]["sent_gigabytes"] is None
    assert {row["host"] for row in table(sections["ranks"], "ranks")} == {None}
    assert [row["host"] for row in table(sections["ranks"], "hosts")] == ["n0", "n1"]


def ended_at_the_target(bench):
    """Repeats take different numbers of steps, and evaluate within their epoch."""
    for seed, steps in enumerate((6, 8, 10)):
        training(bench, "local_sgd", [(0, 5, "interim", 40), (0, 7, "interim", 30),
                                      (0, 3 + steps, "validation", 7)],
                 seed=seed, epochs=1, steps=steps, settings={"target_error": 7, "epochs": 100})
    page, _ = bench.report("runs")
    assert "reached a top-1 error of 7 % in all 3 runs, in 11.0 s" in page["answer"][0], page["answer"]
    page, _ = bench.report("runs", "--target-loss", "0.7")
    assert "reached a loss of 0.7 in all 3 runs, in 7.00 s" in page["answer"][0], page["answer"]


def elastic(bench):
    """One of two repeats loses a rank, and the samples of a step with it."""
    settings = {"elastic": "true", "epochs": 2}
    _, whole = training(bench, "local_sgd", [(1, 13, "validation", 20)], settings=settings)
    first, before = training(bench, "local_sgd", [(0, 8, "validation", 40)], seed=1, epochs=1, number=1,
                             change="UPDATE run SET state = 'stopped'", begin=3.05, settings=settings)
    _, after = training(bench, "local_sgd", [(1, 7, "validation", 20)], {"continues": first.stem[-8:]},
                        seed=1, epochs=1, steps=4, ranks=2, number=2, settings=settings)
    page, sections = bench.report("runs", "--target-error", "22")
    said, = page["answer"]
    assert "in both runs, in 14.2 s" in said, said  # 13 s; 8.4 s to the last reading + 7 s
    assert "could not be used" not in bench.output, bench.output
    row, = table(sections["runs"], "runs")
    assert (row["devices"], row["dataset_samples"]) == (3, 300), row
    assert math.isclose(row["energy_kwh"], (whole + before + after) / 2 / 3.6e6, rel_tol=0.02), row
    assert math.isclose(table(sections["uses"], "uses")[1]["wh"], (before + after) / 3600, rel_tol=0.02)
    first.unlink()
    _, _, errors = bench.run("runs", "compare", "runs", "runs")
    assert f"its earlier record {first.stem[-8:]} cannot be read" in errors, errors


def one_run(bench):
    """Slow ranks, staleness and dropped gradients are shown; an evaluation within an epoch is no result."""
    file, _ = training(bench, "asp", [(0, 8, "validation", 40), (1, 10, "interim", 30)],
                       {"staleness.0.mean": 0.25, "staleness.0.max": 2, "staleness.0.dropped": 0,
                        "staleness.1.dropped": 10}, slow_rank=1, steps=6, settings={"asp.speeds": "auto"})
    shown = bench.run("runs", "show", file)[1]
    assert re.search(r"\n0 +n0 +360 +32 ms\n1 +n0 +360 +62 ms +slow\n2 +n0 +0 +- +server\n", shown), shown
    assert re.search(r"mean +highest +dropped gradients\n(.*\n)?0 +0.25 +2 +0\n1 +- +- +10\n", shown), shown
    assert "interim" not in shown and "40.00 %" in shown, shown
    assert re.search(r" 1 +40.00 %", bench.run("runs", "list", "--records", "runs")[1])
    exported = json.loads(bench.run("runs", "export", file, "--json")[1])
    assert {"key": "staleness.1.dropped", "value": "10", "origin": "found"} in exported["setting"]
    _, sections = bench.report("runs")
    assert [row["dropped"] for row in table(sections["staleness"], "staleness")] == [0, 10]
    assert any("replace speeds by" in row["change"] for row in table(sections["uses"], "advice")), sections["uses"]


CASES = {function.__name__: function for function in (
    target_first, servers, compressions, containers, own_pace, older_records, ended_at_the_target, elastic, one_run)}


if __name__ == "__main__":
    if sys.argv[-1] != "target_first":
        # gnuplot is slow, and the other cases look at no figure.
        os.environ.update(PATH="", PARAJOULE_CONDA="")
    cases.run(CASES, Bench, sys.argv[1:])
