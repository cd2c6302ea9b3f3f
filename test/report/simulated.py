#!/usr/bin/env python3
"""Reports and summaries of made-up trainings on simulated machines.

    simulated.py PROGRAM FOLDER CASE
    simulated.py --registered CASE...
"""

import contextlib
import itertools
import json
import math
import os
import pathlib
import sqlite3
import sys
from typing import Any

from made_up import ROOT, SCHEMA, write
from report import Bench, cases, check, table

COSTS = "ime and energy are simulated for resnet50 on big"
ERRORS = "those of the stand-in mlp"
DIVERGED = "failed: the loss is not a number in step 5 (learning rate 1): lower the learning rate"
NUMBERS = itertools.count()


def train(folder: pathlib.Path, errors: list[float], step: float = 10, failure: str = "",
          ending: float = 0, **given: Any) -> str:
    """Writes a record, and returns its id. Each error ends an epoch of 6 s of waiting and three
    steps. The two GPUs draw 100 and 300 W, and their host 600 W."""
    name = "run" + "".join(chr(ord("a") + int(digit)) for digit in f"{next(NUMBERS):05}")
    settings = {"method": "synchronous", "model": "mlp", "data": "fashion_mnist", "ranks": 2,
                "local_batch_size": 8, "global_batch_size": 16, "epochs": len(errors), "seed": 0,
                "learning_rate": 0.1, "compression": "none", **given}
    facts = {"machine": "big", "rehearsal.trained": "true", "rehearsal.ranks": "2",
             "rehearsal.stands_in_for": "resnet50"}
    epoch, watts = 6 + 3 * step, [100, 300, 600]
    end = len(errors) * epoch + ending
    rows: dict[str, list[Any]] = {
        "run": [(name, "m", "rehearsal", "failed" if failure else "done",
                 "2025-11-01T00:00:00.000Z", "1", "made up")],
        "setting": [(key.replace("__", "."), str(value), "file") for key, value in settings.items()]
        + [(key, value, "rehearsal") for key, value in facts.items()],
        "node": [(0, "none", "big-0", 4, 0)],
        "source": [(i, 0, f"device {i}", kind, "energy", "joules", "simulated", kind, *[None] * 5,
                    "made up") for i, kind in enumerate(["gpu", "gpu", "platform"])],
        "reading": [(i, at, at * watts[i], None) for at in (0, end) for i in range(3)],
        "epoch": [(i, (i + 1) * epoch, "validation", "top1_error", error, 100)
                  for i, error in enumerate(errors)],
        "note": [(end, None, "error" if failure else "note", failure or "done")],
        "note_fact": [(failure, "failure", "", "", 0)],
        "phase": [], "step": []}
    for rank, i in itertools.product(range(2), range(len(errors))):
        begin = i * epoch + 6
        rows["phase"] += [(rank, "data_wait", begin - 6, begin),
                          (rank, "forward", begin, begin + 3 * step)]
        rows["step"] += [(rank, 3 * i + k, begin + (k + 1) * step, 8, 1, 0, 0) for k in range(3)]
    folder.mkdir(exist_ok=True)
    with contextlib.closing(sqlite3.connect(folder / f"20251101T000000Z-m-{name}.db")) as record:
        record.executescript("PRAGMA synchronous = OFF;" + SCHEMA)
        for kind, own in rows.items():
            record.executemany(f"INSERT INTO {kind} VALUES({','.join('?' * len(own[0]))})", own)
        record.commit()
    return name


def simulated_ranking(bench: Bench) -> None:
    runs = bench.folder / "runs"
    for seed in (0, 1, 1):  # The third is a copy of the second.
        train(runs, [30, 20, 10], seed=seed)
        train(runs, [30, 20, 10], 22, seed=seed, slow__factor=2)
        train(runs, [40, 30, 20], 4, seed=seed, method="asp")
        train(runs, [50, 40, 30], 4, seed=seed, method="asp", learning_rate=0.01)
        train(runs, [15], 4, DIVERGED, seed=seed, method="asp", learning_rate=1, epochs=3)
        train(runs, [20 + seed] * 3, 1, seed=seed, method="sgp")
        train(runs, [90], 1, DIVERGED, seed=seed, method="easgd", epochs=3)
    page, sections = bench.report("runs", "--target-error", "20")
    columns = "method", "place", "energy_kwh", "learning_rate", "runs", "reached", "diverged"
    rows = [[row[key] for key in columns] for row in table(sections["cluster-1"], "ranking-1")]
    assert rows == [["asp", 1, 0.015, 0.1, 2, 2, 0], ["synchronous", 2, 0.02, 0.1, 2, 2, 0],
                    ["sgp", None, 0.0025, 0.1, 2, 1, 0], ["easgd", None, None, 0.1, 2, 0, 2]], rows
    slow, = table(sections["cluster-2"], "ranking-2")
    assert (slow["cluster"], slow["wall_minutes"]) == ("big (slow.factor 2)", 2.4), slow
    curve = [(row["wall_minutes"], row["energy_kwh"], row["error"])
             for row in table(sections["cluster-2"], "evaluations-2") if row["seed"] == 0]
    assert curve == [(1.2, 0.02, 30), (2.4, 0.04, 20), (3.6, 0.06, 10)], curve
    assert page["answer"][0].startswith("On big, asp reached a top-1 error of 20 % with the least "
                                        "energy: 15.0 Wh in 54.0 s (simulated)."), page["answer"]
    axes = [figure["x"] for figure in sections["cluster-1"]["figures"]]
    assert axes == ["time, min (simulated)", "energy, kWh (simulated)"], axes
    for file in (bench.folder / "page/tables").iterdir():
        assert all(COSTS in row and ERRORS in row for row in file.read_text().splitlines()[1:]), file
    assert "0.01 missed, 1 diverged" in (bench.folder / "page/summary.md").read_text()
    assert "only synchronous reached a top-1 error of 11 %" in bench.report("runs")[0]["answer"][0]


def simulated_ending(bench: Bench) -> None:
    """A method that never exchanges still has to average its replicas once."""
    names = {"study": "mine", "study__regime": "mine, rare"}
    train(bench.folder / "runs", [20, 10], 4, "", 54, method="diloco", **names)
    train(bench.folder / "runs", [20, 10], study="mine", study__regime="mine, often")
    section = bench.report("runs", "--target-error", "20")[1]["cluster-1"]
    rows = [(row["method"], row["wall_minutes"], row["energy_kwh"])
            for row in table(section, "ranking-1")]
    assert rows == [("often", 0.6, 0.01), ("rare", 1.2, 0.02)], rows
    assert {figure["y"] for figure in section["figures"]} == {"top-1 error, % (stand-in)"}


def simulated_phases(bench: Bench) -> None:
    train(bench.folder / "records", [30], rehearsal__computing_watts_above_idle=60)
    costs = json.loads(bench.run("runs", "show", "--json")[1])["training"]["ranks"][0]["activities"]
    joules = [round(costs[phase]["simulated_joules"]) for phase in ("data_wait", "forward")]
    assert joules == [6 * 350, 30 * 410], joules


def simulated_labels(bench: Bench) -> None:
    first = train(bench.folder / "records", [30, 20])
    for command in ("runs list", "runs show", "runs watch --once", "runs watch", "report last",
                    "runs export --csv --table step", "runs export --timeline -",
                    "runs compare last last", "runs compare last last --json"):
        _, output, errors = bench.run(*command.split())
        text = " ".join((output + errors).split())
        assert COSTS in text and ERRORS in text, (command, text)
        assert not any(word in text for word in ("measured", "modelled", "no meter")), text
    for command in ("runs export --perun file.h5", "runs join --wall file.csv"):
        status, _, errors = bench.run(*command.split())
        assert status == 2 and "is simulated" in errors, errors
    run = json.loads(bench.run("runs", "show", "--json")[1])
    schema = json.loads((ROOT / "docs/measure.schema.json").read_text())
    check(run, schema, schema, "runs show")
    assert run["simulation"]["stand_in"] == "mlp", run["simulation"]
    # Each rank has its own GPU and half of the host.
    joules = [sum(cost["simulated_joules"] for cost in rank["activities"].values())
              for rank in run["training"]["ranks"]]
    assert [round(each) for each in joules] == [72 * 400, 72 * 600], joules
    second = train(bench.folder / "records", [10], continues=first)
    text = " ".join(bench.run("runs", "show", second)[1].split())
    assert "simulated time simulated energy" in text and "together 1 min 48 s 30.00 Wh" in text, text


def simulated_beside_real(bench: Bench) -> None:
    for method in ("asp", "sgp", "easgd"):
        train(bench.folder / "simulated", [30, 20], method=method)
    train(bench.folder / "simulated", [90], failure=DIVERGED)
    write(bench.folder / "real", epochs=1, steps=4)
    alone, together = bench.report("real")[0], bench.report("simulated", "real")[0]
    for page in (alone, together):
        assert page["sections"].pop()["id"] == "inputs"
    assert alone == together
    status, output, _ = bench.run("runs", "compare", "real", "simulated")
    assert status == 7 and "Only one side is simulated" in output, output


def simulated_beside_published(bench: Bench) -> None:
    train(bench.folder / "runs", [30, 20])
    (bench.folder / "theirs.csv").write_text(
        "series,gpus,local_batch_size,dataset_samples,epochs,device_hours,energy_kwh\n"
        "a,2,8,480,100,20.00,10.00\n")
    (bench.folder / "study.toml").write_text(
        'version = 1\nexperiment.model = "mlp"\npublished = {source = "A", runs = "theirs.csv"}\n')
    row, = table(bench.report("study.toml", "runs")[1]["published"], "scaled_to_published")
    seconds = 100 * (6 + 30 * 10)
    assert math.isclose(row["simulated_minutes"], seconds / 60), row
    assert (row["simulated_kwh"], row["energy_difference_percent"]) == (8.5, -15), row


def simulated_steps(bench: Bench) -> None:
    for words in ("", "method=local_sgd", "slow.rank=1 slow.factor=2"):
        settings = ["simulation.network_bytes_per_second=1e8", *words.split()]
        status, _, errors = bench.run(
            "simulate", ROOT / "examples/imagenet_goyal.toml", "--machine=horeka-a100", "--ranks=8",
            "--records=runs", *(f"--set={word}" for word in settings))
        assert status == 0, errors
    _, sections = bench.report("runs")
    rows = table(sections["cluster-1"], "steps-1")
    assert [row["method"] for row in rows] == ["local_sgd", "synchronous"], rows
    slow, = table(sections["cluster-2"], "steps-2")
    totals = json.loads(bench.run("runs", "show", "--json", "--records=runs")[1])["totals"]
    assert math.isclose(slow["joules_per_sample"] * slow["samples_per_second"],
                        totals["simulated"]["mean_power_watts"], rel_tol=1e-3), (slow, totals)


CASES = {function.__name__: function for function in (
    simulated_ranking, simulated_labels, simulated_beside_real, simulated_beside_published,
    simulated_steps, simulated_ending, simulated_phases)}


if __name__ == "__main__":
    os.environ.update(PATH="", PARAJOULE_CONDA="")  # gnuplot is slow, and no case needs it.
    cases.run(CASES, Bench, sys.argv[1:])
