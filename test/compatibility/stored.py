#!/usr/bin/env python3
"""What a release has stored, opened by the program of today: one case a call.

    stored.py PROGRAM FOLDER CASE     PROGRAM: bin/parajoule; FOLDER: where cases may write
    stored.py --registered CASE...    fails unless these are all the cases
    stored.py --show PROGRAM          stores the JSON that PROGRAM shows of all stored records

A case is called like its function and the release, as in records_0.1.0. The files of a release are
in released/*/files.tar.xz; `make` has written them.
"""

from __future__ import annotations

import contextlib
import json
import lzma
import math
import pathlib
import re
import shutil
import sqlite3
import sys
import tarfile
import tempfile
import tomllib
from typing import Any

import jobs
import trainings
import written
from trainings import REPEATING, newest_checkpoint, run, run_folder, weights, words_of

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import cases

RELEASED = sorted(pathlib.Path(__file__).resolve().parent.glob("released/*"))
# Every method is stored; these have each kind of state of their own. The others go on in
# `every_checkpoint`.
QUICK = {
    # None, weights, weights with a sum under way, gradients held back.
    "0.1.0": ("synchronous", "local_sgd", "overlap_local_sgd", "coarse_sparse"),
    # A server's optimizer, messages under way between two ranks, a rank that was lost.
    "0.2.0": ("single_asp", "sgp", "elastic"),
    # The choice of convolutions, shards, stages, residuals with an outer momentum.
    "0.3.0": ("winograd", "zero", "pipeline", "compressed_diloco"),
    # A compressed fragment under way.
    "0.4.0": ("four_bits",),
    # Asynchronous ranks, in virtual time and with a common budget of batches.
    "0.5.0": ("simulated_asp", "balanced_adpsgd"),
}
# Kernels of another processor differ by 1e-16 a step; a moment or a sample that is lost by 1e-3.
MOST_APART = 1e-9
RENAMED_KEYS = {"strategy": "method", "sum": "allreduce", "give_up_seconds": "timeout_seconds",
                "merge_bytes": "bucket_bytes"}
# This is the JSON of `runs show` for each stored record, by release and file. After a figure was
# corrected, list it in CHANGELOG.md and store this file anew.
SHOWN = trainings.HERE / "shown.json.xz"


class Bench:
    """The stored files, unpacked, and the program under test."""

    def __init__(self, program: str, folder: pathlib.Path) -> None:
        self.program = pathlib.Path(program)
        self.folder = folder
        self.root = trainings.HERE.parents[1]  # the checkout of the program
        self.release, = (each for each in RELEASED if folder.name.endswith(f"_{each.name}"))
        self.most_apart = MOST_APART
        self.unpack()
        shutil.copytree(self.release / "keys", self.folder / "keys")
        # A user who wrote this study for 0.4.0 or earlier has followed the steps of the upgrade.
        study_file = self.folder / "study.toml"
        study_file.write_text(re.sub(r"\w+(?= =)", lambda key: RENAMED_KEYS.get(key[0], key[0]),
                                     study_file.read_text()))

    def unpack(self) -> None:
        with tarfile.open(self.release / "files.tar.xz") as files:
            files.extractall(self.folder)

    def run(self, *words: str | pathlib.Path) -> str:
        return run([self.program, *words], self.folder)

    def records(self) -> dict[str, pathlib.Path]:
        """By the name of the run."""
        files = sorted(self.folder.glob("records/*.db"))
        assert files, "no records were stored"
        return {file.stem.split("-", 1)[1].rpartition("-")[0]: file for file in files}

    def tidy(self) -> None:
        pass


Tables = dict[str, list[dict[str, Any]]]


def rows_of(file: pathlib.Path) -> Tables:
    """All that a record holds, by SQLite alone. The tables that it leaves out only repeat others."""
    database = sqlite3.connect(file)
    database.row_factory = sqlite3.Row
    names = [name for name, in database.execute(
        "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite_%'")]
    tables = {name: [dict(row) for row in database.execute(f'SELECT * FROM "{name}"')]
              for name in names if name not in ("note_fact", "overview", "run_sum")}
    database.close()
    return tables


def held(row: dict[str, Any], today: dict[str, Any]) -> bool:
    """Whether a row of today has all that the stored one has; it may have more columns."""
    return all(key in today and today[key] == value for key, value in row.items())


def exported_rows(bench: Bench, file: pathlib.Path) -> Tables:
    """Returns the rows of a record, and fails unless today's export has them all."""
    stored = rows_of(file)
    today = json.loads(trainings.output(
        [bench.program, "runs", "export", file, "--json", "--provenance"], bench.folder))
    for table, rows in stored.items():
        read = today[table] if isinstance(today[table], list) else [today[table]]
        assert len(read) == len(rows), f"{file}: {table} has {len(read)} of {len(rows)} rows"
        lost = [row for row, other in zip(rows, read) if not held(row, other)]
        assert not lost, f"{file}: {table} has lost {lost[0]}"
    return stored


def records(bench: Bench) -> None:
    """Every row of every table is there with its values, and each record can be shown."""
    filled = set()
    for name, file in bench.records().items():
        stored = exported_rows(bench, file)
        filled |= {table for table, rows in stored.items() if rows}
        shown = bench.run("runs", "show", file)
        assert stored["run"][0]["id"] in shown
        if any(row["key"] == "rehearsal.device_memory_bytes" for row in stored["setting"]):
            is_bound = stored["run"][0]["version"] == "0.1.0"
            assert ("at least" in shown) == is_bound, f"{name}: its memory is shown as\n{shown}"
    tables = {"run", "setting", "node", "source", "reading", "phase", "step", "epoch", "note"}
    assert tables <= filled, f"nothing is stored of {tables - filled}"


def energies(bench: Bench) -> None:
    """Energies from the stored readings are those that were told when the run ended."""
    for name in ("finished", "regions"):
        bench.run("runs", "recompute", bench.records()[name])


def convolutions_in(checkpoint: pathlib.Path) -> bytes:
    """The algorithm of each layer; empty if none is stored."""
    return trainings.entries(checkpoint).get("convolutions.algorithms", (b"",))[-1]


def goes_on(bench: Bench, method: str) -> None:
    """A training that was interrupted goes on. If it repeats, it ends with the stored weights."""
    folder = run_folder(bench.folder, method)
    before = newest_checkpoint(folder)
    algorithms = convolutions_in(before)
    assert method != "winograd" or b"winograd" in algorithms, f"stored are {algorithms!r}"
    run(words_of(bench.program, method), bench.folder)
    after = newest_checkpoint(run_folder(bench.folder, method))
    assert int(after.stem) > int(before.stem), f"{method}: no step was taken"
    # A new choice would change the weights by less than MOST_APART.
    assert not algorithms or convolutions_in(after) == algorithms, f"{method}: other convolutions"
    whole = bench.folder / "expected" / f"{method}.ckpt"
    expected, found = weights(whole), weights(after)
    assert expected.keys() == found.keys(), f"{method}: other weights: {list(found)}"
    if method not in REPEATING:
        return
    apart = max(abs(one - other) for name in expected
                for one, other in zip(expected[name], found[name], strict=True))
    assert apart <= bench.most_apart, f"{method}: weights are {apart} from those of a run in one go"


def checkpoints(bench: Bench) -> None:
    for method in QUICK[bench.release.name]:
        goes_on(bench, method)


def every_checkpoint(bench: Bench) -> None:
    methods = sorted(file.stem for file in bench.folder.glob("expected/*.ckpt")
                     if ".rank" not in file.name)
    assert set(QUICK[bench.release.name]) < set(methods), methods
    for method in methods:
        goes_on(bench, method)


def study(bench: Bench) -> None:
    """Only what is missing is run: what is done stays as it is, what was interrupted goes on."""
    runs = bench.folder / "studies/study/runs"

    def states() -> dict[str, list[str]]:
        return {str(file.relative_to(runs)): [row["state"] for row in rows_of(file)["run"]]
                for file in sorted(runs.glob("*/*.db"))}
    before = states()
    assert sorted(before.values()) == [["done"], ["done"], ["stopped"]], before
    done = {runs / file: (runs / file).read_bytes() for file, state in before.items()
            if state == ["done"]}
    bench.run("sweep", "study.toml")
    after = states()
    assert all(file.read_bytes() == content for file, content in done.items()), "done runs changed"
    assert sum(state == ["done"] for state in after.values()) == 4, after
    assert len(after) == 5 and len(list(runs.iterdir())) == 4, after
    continued = [row for file in runs.glob("*/*.db") for row in rows_of(file)["setting"]
                 if row["key"] == "continues"]
    assert len(continued) == 1, f"{len(continued)} runs went on"
    bench.run("sweep", "study.toml")
    assert states() == after, "a study that is done was run again"


def simulated_study(bench: Bench) -> None:
    """The runs that are done stay, with their verdict, and the others are run."""
    runs = bench.folder / "studies/simulated/runs"
    done = {file: file.read_bytes() for file in runs.glob("*/*.db")
            if rows_of(file)["run"][0]["state"] == "done"}
    assert len(done) == 3, done.keys()
    bench.run("report", "simulated.toml", "--to=before")
    assert "changed since" not in (bench.folder / "before/report.json").read_text()
    assert "5 runs in studies/simulated, 3 done" in bench.run("sweep", "simulated.toml")
    assert all(file.read_bytes() == content for file, content in done.items()), "done runs changed"
    assert "5 runs in studies/simulated, 5 done" in bench.run("sweep", "simulated.toml")
    assert len(list(runs.iterdir())) == 5
    defaults = runs.with_name("defaults")
    defaults.write_text(defaults.read_text()[:-2])
    assert "defaults: is damaged" in run([bench.program, "sweep", "simulated.toml"], bench.folder, 2)
    defaults.write_text(defaults.read_text().rpartition("\n")[0] + "\n")


def other_defaults(bench: Bench) -> None:
    """A program whose defaults of three keys differ (CMakeLists.txt) resumes runs and studies as
    they began, also those that today's program began."""
    today = bench.program
    other = today.parents[1] / "other_defaults/bin/parajoule"
    trainings.interrupt(words_of(today, "local_sgd", "--set=checkpoints=of_today"), bench.folder)
    (bench.folder / "today.toml").write_text(written.STUDY.format(seeds="1").replace(
        'name = "study"', 'name = "today"').replace("resume = true", ""))
    bench.run("sweep", "today.toml")
    bench.program = other
    new_run = bench.run("train", "small.toml", "--settings")
    for setting in ("optimizer = adamw", "schedule = constant", "convolutions = libtorch"):
        assert setting in new_run, new_run

    checkpoints(bench)
    study(bench)
    if (bench.folder / "simulated.toml").exists():
        simulated_study(bench)
    assert "2 runs in studies/today, 2 done" in bench.run("sweep", "today.toml")
    for file in bench.folder.glob("studies/*/runs/*/*.db"):
        settings = {row["key"]: row["value"] for row in rows_of(file)["setting"]}
        if set(settings) == {"process"}:  # The release was stopped before this run had begun.
            continue
        assert settings["schedule"] == "cosine" and settings["optimizer"] != "adamw", file

    run(words_of(other, "local_sgd", "--set=checkpoints=of_today"), bench.folder)
    run(words_of(today, "local_sgd", "--set=checkpoints=in_one_go"), bench.folder)
    (resumed,), (in_one_go,) = ((bench.folder / name).iterdir() for name in ("of_today", "in_one_go"))
    assert weights(newest_checkpoint(resumed)) == weights(newest_checkpoint(in_one_go))


def prepared(bench: Bench) -> None:
    """Pictures and weather are read whole, and a net that was trained on them forecasts."""
    found = bench.run("data", "check", "images", "--set=folder=prepared/pictures", "--set=size=8",
                      "--set=resize=8")
    assert "16" in found, found
    bench.run("forecast", "weather.toml", "--steps=2")
    assert (bench.folder / "forecast/tables/forecast.csv").exists()
    bench.run("train", "weather.toml", "--set=name=more", "--set=start_from=weather",
              "--set=steps=1")


def keys_in(experiment: dict[str, Any]) -> list[str]:
    return [key for name, value in experiment.items() for key in
            ([f"{name}.{option}" for option in value] if isinstance(value, dict) else [name])]


def machines(bench: Bench) -> None:
    """Machines and profiles that name every key of their time are read."""
    for profile in bench.folder.glob("keys/*profile.toml"):
        bench.run("simulate", "small.toml", "--machine=keys/machine.toml", f"--profile={profile}",
                  "--no-record")


def keys(bench: Bench) -> None:
    """The other files that name every key of the last release are read."""
    experiment = bench.folder / "keys/experiment.toml"
    promised = re.findall(r"(?m)^experiment: (\S+)$", (bench.release / "surface").read_text())
    missing = set(promised) - set(keys_in(tomllib.loads(experiment.read_text())))
    assert promised and not missing, f"{experiment} lacks {sorted(missing)}"
    bench.run("train", experiment, "--settings")
    for study_file in ("keys/study.toml", "keys/axes.toml", "keys/cases.toml"):
        bench.run("sweep", study_file, "--dry-run")
    problems = sorted(bench.folder.glob("keys/*.json"))
    assert len(problems) >= 5, problems
    for problem in problems:
        method = "asp" if problem.stem == "events" else "synchronous"
        bench.run("trace", problem, f"--method={method}", "--world=virtual", "--steps=2")
    refused = run([bench.program, "sensors", "--meters=keys/meters.toml"], bench.folder, 2)
    assert "no_such_key" in refused, refused


def differences(stored: Any, today: Any, place: str) -> list[str]:
    """Where JSON of today lacks a stored value. It may have more members."""
    if isinstance(stored, dict) and isinstance(today, dict):
        return [found for name in stored
                for found in differences(stored[name], today.get(name, ...), f"{place}.{name}")]
    if isinstance(stored, list) and isinstance(today, list) and len(stored) == len(today):
        return [found for pair in zip(stored, today) for found in differences(*pair, f"{place}[]")]
    close = isinstance(stored, float) and isinstance(today, float) and \
        math.isclose(stored, today, rel_tol=MOST_APART, abs_tol=MOST_APART)
    return [] if close or stored == today else [f"{place} was {stored}, and is {today}"]


def shown_records(bench: Bench) -> dict[str, Any]:
    files = sorted(bench.folder.rglob("*.db"))
    for file in files:  # A killed run is shown otherwise on the machine that wrote it.
        if rows_of(file)["run"][0]["state"] == "running":
            with contextlib.closing(sqlite3.connect(file)) as record, record:
                record.execute("UPDATE setting SET value = 'other' || value WHERE key = 'process'")
    names = [str(file.relative_to(bench.folder)) for file in files]
    return {name: json.loads(trainings.output([bench.program, "runs", "show", name, "--json"],
                                              bench.folder)) for name in names}


def shown(bench: Bench) -> None:
    stored = json.loads(lzma.decompress(SHOWN.read_bytes()))[bench.release.name]
    wrong = differences(stored, shown_records(bench), "")
    assert stored and not wrong, "\n".join(wrong)


def store_shown(program: str) -> None:
    of_releases = {}
    with tempfile.TemporaryDirectory() as scratch:
        for release in RELEASED:
            folder = pathlib.Path(scratch, f"shown_{release.name}")
            of_releases[release.name] = shown_records(Bench(program, folder))
    SHOWN.write_bytes(lzma.compress(json.dumps(of_releases).encode(), preset=9))


def prediction(bench: Bench) -> None:
    """The experiment that a plan wrote can be run, and its stored run keeps its prediction."""
    stored, = json.loads((bench.folder / "validate.json").read_text())["runs"]
    bench.run("train", "plans/small/run-1/experiment.toml", "--set=records=predicted")
    runs = json.loads(bench.run("validate", "predicted", "--json"))["runs"]
    assert len(runs) == 2, runs
    for member in ("predicted_seconds", "predicted_joules", "label"):
        assert [each[member] for each in runs] == [stored[member]] * 2, f"{member}: {runs}"


def ranking(bench: Bench) -> None:
    """Measured profiles and a calibrated machine give rankings."""
    for words in written.BEST.values():
        assert json.loads(trainings.output([bench.program, *words.split()], bench.folder))["ranked"]


def states(bench: Bench) -> None:
    """A PyTorch program goes on from the state of each method, and from that of a Sampler."""
    trainings.with_torch(bench.root, bench.program, "resume", bench.folder / "states.pt",
                         str(bench.most_apart))


def resume_groups(bench: Bench, kind: str, python: trainings.Word) -> None:
    trainings.with_package(bench.root, bench.program, [
        python, "groups_program.py", "resume", kind, bench.folder / "groups" / kind,
        str(bench.most_apart)])


def ddp_groups(bench: Bench) -> None:
    """Groups go on from the states of `Method(across=)`, and end with the stored weights."""
    resume_groups(bench, "ddp", trainings.TORCH_PYTHON)


def fsdp_groups(bench: Bench) -> None:
    resume_groups(bench, "fsdp", jobs.newest_python())


def energy_log(bench: Bench) -> None:
    trainings.with_package(bench.root, bench.program, [
        sys.executable, "logs_program.py", "resume", bench.folder / "energy_log.json"])


def measured_jobs(bench: Bench) -> None:
    """The records of `measure --torch` are whole, give their energy, and serve predictions."""
    files = sorted(bench.folder.glob("jobs/*/record.db"))
    assert len(files) >= 5, files
    for file in files:
        result = json.loads(file.with_name("measure.json").read_text())
        exported_rows(bench, file)
        recomputed = bench.run("runs", "recompute", file)
        assert ("give the saving" in recomputed) == bool(result.get("saving")), recomputed
    for name in ("model_measured", "plan_of_job"):
        bench.run(*jobs.QUESTIONS[name].split())


CASES = {case.__name__: case for case in (
    records, shown, energies, checkpoints, every_checkpoint, study, simulated_study, other_defaults,
    prepared, machines, keys, prediction, ranking, states, ddp_groups, fsdp_groups, energy_log,
    measured_jobs)}
# Earlier releases did not store the files of these cases.
FIRST_RELEASE = {prediction: "0.2.0", states: "0.2.0", ranking: "0.3.0", ddp_groups: "0.4.0",
                 fsdp_groups: "0.4.0", energy_log: "0.4.0", measured_jobs: "0.4.0",
                 simulated_study: "0.5.0", keys: RELEASED[-1].name}
ALL = {f"{name}_{release.name}": case for release in RELEASED for name, case in CASES.items()
       if release.name >= FIRST_RELEASE.get(case, "")}

if __name__ == "__main__":
    if sys.argv[1:2] == ["--show"]:
        store_shown(str(pathlib.Path(sys.argv[2]).resolve()))
    else:
        cases.run(ALL, Bench, sys.argv[1:])
