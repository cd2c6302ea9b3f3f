#!/usr/bin/env python3
"""What a release has stored, opened by the program of today: one case a call.

    stored.py PROGRAM FOLDER CASE     PROGRAM: bin/parajoule; FOLDER: where cases may write
    stored.py --registered CASE...    fails unless these are all the cases

A case is called like its function and the release, as in records_0.1.0. The files of a release are
in released/*/files.tar.xz; `make` has written them.
"""

from __future__ import annotations

import json
import math
import pathlib
import re
import shutil
import sqlite3
import sys
import tarfile
import tomllib
from typing import Any

import jobs
import renamed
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
}
# Kernels of another processor differ by 1e-16 a step; a moment or a sample that is lost by 1e-3.
MOST_APART = 1e-9
JOULES_IN = {"µJ": 1e-6, "mJ": 1e-3, "J": 1, "kJ": 1e3, "Wh": 3600}
# Members of JSON that are text for people: in a plan and its validation, and in a ranking.
SENTENCES = {"assumed", "why", "pilot", "left_out",
             "answer", "basis", "checked", "description", "reason", "pytorch", "remarks"}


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
    """All that a record holds, by SQLite alone. `note_fact` only repeats the notes."""
    database = sqlite3.connect(file)
    database.row_factory = sqlite3.Row
    names = [name for name, in database.execute(
        "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite_%'")]
    tables = {name: [dict(row) for row in database.execute(f'SELECT * FROM "{name}"')]
              for name in names if name != "note_fact"}
    database.close()
    return tables


def held(row: dict[str, Any], today: dict[str, Any]) -> bool:
    """Whether a row of today has all that the stored one has; it may have more columns."""
    return all(key in today and today[key] == value for key, value in row.items())


def exported_rows(bench: Bench, file: pathlib.Path) -> Tables:
    """Returns the rows of a record, and fails unless today's export has them all."""
    stored = rows_of(file)
    today = json.loads(bench.run("runs", "export", file, "--json"))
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


def goes_on(bench: Bench, method: str, *words: str) -> None:
    """A training that was interrupted goes on. If it repeats, it ends with the stored weights."""
    folder = run_folder(bench.folder, method)
    before = newest_checkpoint(folder)
    algorithms = convolutions_in(before)
    assert method != "winograd" or b"winograd" in algorithms, f"stored are {algorithms!r}"
    run([bench.program, *words] if words else words_of(bench.program, method), bench.folder)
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


def new_keys(bench: Bench) -> None:
    """A run and a study go on after their files were rewritten with the new names of keys."""
    # 0.1.0 has stored the renamed keys at their defaults, later releases with other values.
    method = "synchronous" if bench.release.name == "0.1.0" else "ring"
    settings = {"sum": "auto", "give_up_seconds": "600", "merged.merge_bytes": "4194304",
                **trainings.settings_of(method)}
    name = settings.pop("name")
    lines = "".join(f"{key} = {value if value.isdigit() else json.dumps(value)}\n"
                    for key, value in settings.items())
    for file, before in (("small.toml", lines), ("study.toml", "")):
        text = before + (bench.folder / file).read_text()
        (bench.folder / file).write_text(renamed.respelled(text, renamed.KEYS))
    goes_on(bench, method, "train", "small.toml", f"--set=name={name}")
    study(bench)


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


def keys(bench: Bench) -> None:
    """Files that name every key of their kind are read."""
    for experiment in bench.folder.glob("keys/experiment.toml"):  # from 0.2.0 on
        promised = re.findall(r"(?m)^experiment: (\S+)$", (bench.release / "surface").read_text())
        missing = set(promised) - set(keys_in(tomllib.loads(experiment.read_text())))
        assert promised and not missing, f"{experiment} lacks {sorted(missing)}"
        bench.run("train", experiment, "--settings")
    for study_file in ("keys/study.toml", "keys/axes.toml", *bench.folder.glob("keys/cases.toml")):
        bench.run("sweep", study_file, "--dry-run")
    for profile in ("keys/profile.toml", *bench.folder.glob("keys/counted_profile.toml")):
        bench.run("rehearse", "small.toml", "--machine=keys/machine.toml", f"--profile={profile}",
                  "--no-record")
    problems = sorted(bench.folder.glob("keys/*.json"))
    assert len(problems) >= 5, problems
    for problem in problems:
        method = "asp" if problem.stem == "events" else "synchronous"
        bench.run("trace", problem, f"--strategy={method}", "--world=virtual", "--steps=2")
    refused = run([bench.program, "sensors", "--meters=keys/meters.toml"], bench.folder, 2)
    assert "no_such_key" in refused, refused


def differences(stored: Any, today: Any, place: str = "it") -> list[str]:
    """Where JSON of today lacks a stored value. It may have more members, and other sentences."""
    if isinstance(stored, dict) and isinstance(today, dict):
        return [found for name in stored.keys() - SENTENCES
                for found in differences(stored[name], today.get(name, ...), f"{place}.{name}")]
    if isinstance(stored, list) and isinstance(today, list) and len(stored) == len(today):
        return [found for pair in zip(stored, today) for found in differences(*pair, f"{place}[]")]
    close = isinstance(stored, float) and isinstance(today, float) and \
        math.isclose(stored, today, rel_tol=MOST_APART)
    return [] if close or stored == today else [f"{place} was {stored}, and is {today}"]


def correct(stored: Any) -> None:
    """Mends the plan of 0.2.0, which ignored the power of the pilot run on two nodes."""
    ratio = 0.032 * 115 / (0.031 * 115 + 0.001 * 40)  # measured / modelled, from written.PILOTS
    for then in stored["choices"]:
        if then["nodes"] > 1:
            then["joules"] = {bound: ratio * joules for bound, joules in then["joules"].items()}
    # One node now saves over 2 % against two, so it is listed and recommended.
    min(stored["choices"], key=lambda choice: choice["joules"]["value"])["run"] = stored["best"] = 5


def correct_intervals(stored: Any) -> None:
    """The plans of 0.2.0 to 0.4.0 get today's bounds, by nodes, local batch size and cap."""
    bounds = {
        (4, 4, None): {"seconds": {"high": 0.3646692271}, "joules": {"high": 164.2190708}},
        (4, 4, 100): {"seconds": {"low": 0.3024124382, "high": 0.3929843965},
                      "joules": {"low": 126.8127792, "high": 154.5843293}},
        (2, 4, 100): {"seconds": {"low": 0.5882416552, "high": 0.6981837401},
                      "joules": {"low": 124.8717924, "high": 149.7455578}},
        (1, 4, 100): {"seconds": {"low": 1.108258078, "high": 1.318930285},
                      "joules": {"low": 119.3921173, "high": 143.5504489}}}
    for then in stored["choices"]:
        setup = then["nodes"], then["local_batch_size"], then["power_cap_watts"]
        for kind, corrected in bounds.get(setup, {}).items():
            then[kind].update(corrected)


def prediction(bench: Bench) -> None:
    """The plan is the same, its run is validated as before, and its experiment can be run."""
    for name, words in (("plan", written.PLAN), ("validate", "validate predicted --json")):
        stored = json.loads((bench.folder / f"{name}.json").read_text())
        today = json.loads(bench.run(*words.split()))
        if name == "plan" and bench.release.name == "0.2.0":
            correct(stored)
        if name == "plan" and bench.release.name in ("0.2.0", "0.3.0", "0.4.0"):
            correct_intervals(stored)
        wrong = differences(stored, today)
        assert not wrong, f"{name}: {wrong}"
    bench.run("train", "plans/small/run-1/experiment.toml", "--set=records=predicted")
    before, again = json.loads(bench.run("validate", "predicted", "--json"))["runs"]
    for member in ("predicted_seconds", "predicted_joules", "label"):
        assert before[member] == again[member], f"{before} and {again} differ in {member}"


def corrected_for_pytorch(bench: Bench, stored: Any, today: Any) -> Any:
    """Returns today's ranking of the profile without its frozen weights, which 0.3.0 never gathered.
    It also added a margin to counted activations, so `stored` gets the memory without that."""
    for then, now in zip(stored["ranked"], today["ranked"], strict=True):
        slower = now["seconds_per_step"] / then["seconds_per_step"] > 1 + MOST_APART
        assert now["description"] == then["description"], now
        assert slower == (then["method"] != "synchronous"), now
    wrong = differences([0.003171927602, 0.003171927602, 0.004552530981],
                        [row["seconds_per_step"] for row in today["ranked"]
                         if row["method"] != "synchronous"])
    assert not wrong, wrong
    memory = (300154184, 300154184, 300252680, 300125256, 300418568, 300460040)
    for row, corrected in zip(stored["ranked"] + stored["approximate"], memory, strict=True):
        row["memory_bytes"] = corrected
    stored["limits"]["local_batch_size"] = 1089125
    profile = bench.folder / "pytorch.toml"
    profile.write_text(re.sub(r", frozen_bytes = \d+", "", profile.read_text()))
    words = written.BEST["best_pytorch"].split()
    return json.loads(trainings.output([bench.program, *words], bench.folder))


def ranking(bench: Bench) -> None:
    """Measured profiles and a calibrated machine give the rankings that they gave."""
    for name, words in written.BEST.items():
        stored = json.loads((bench.folder / f"{name}.json").read_text())
        today = json.loads(trainings.output([bench.program, *words.split()], bench.folder))
        if name == "best" and bench.release.name == "0.3.0":
            stored["simulations"] += 3  # more numbers of stages
        if name == "best_pytorch" and bench.release.name == "0.3.0":
            today = corrected_for_pytorch(bench, stored, today)
        if name == "best_pytorch" and bench.release.name == "0.4.0":
            stored["approximate"][-1]["memory_bytes"] = 300290056.0  # with the temporaries of `half`
        wrong = differences(stored, today)
        assert stored["ranked"] and not wrong, f"{name}: {wrong}"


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


def correct_waiting(stored: Any, today: Any) -> None:
    """Each cause of waiting now gets the energy of its own moments, but their sum must stay."""
    for key in ("measured_joules", "modelled_joules"):
        then = {cause: each[key] for cause, each in stored["waiting"].items() if each[key]}
        now = {cause: today["waiting"][cause][key] for cause in then}
        assert math.isclose(sum(then.values()), sum(now.values()), rel_tol=MOST_APART), (then, now)
        for cause, joules in now.items():
            assert math.isclose(joules, then[cause], rel_tol=0.02), (cause, then, now)
            stored["waiting"][cause][key] = joules
        # The steps lose exactly what the waiting for pauses gains.
        if moved := sum(now[cause] - then[cause] for cause in now.keys() & {"evaluation", "checkpoint"}):
            for unit in ("step", "sample", "token"):
                stored[unit][key] -= moved / stored[f"{unit}s"]


def measured_jobs(bench: Bench) -> None:
    """The records of `measure --torch` give the counts, energies and savings of their JSON."""
    files = sorted(bench.folder.glob("jobs/*/record.db"))
    assert len(files) >= 5, files
    for file in files:
        result = json.loads(file.with_name("measure.json").read_text())
        exported_rows(bench, file)
        recomputed = bench.run("runs", "recompute", file)
        assert ("give the saving" in recomputed) == bool(result.get("saving")), recomputed
        today = json.loads(trainings.output([bench.program, "runs", "show", file, "--json"], bench.folder))
        correct_waiting(result["training"], today["training"])
        wrong = differences({name: result[name] for name in ("totals", "training", "saving")}, today)
        assert not wrong, f"{file}: {wrong}"


def with_earlier_launches(bench: Bench, words: str) -> str:
    """0.4.0 assumed 4 operators for each of 7 adapters, and published runs give 2.4. The returned
    command has a CPU that is slower by as much, for a block with 30 other operators."""
    seconds = 33e-6 * (30 + 7 * 4) / (30 + 7 * 2.4)
    machine = (bench.folder / "a100-hdr.toml").read_text()
    (bench.folder / "slower.toml").write_text(
        machine.replace("\n[kernels]\n", f"\n[kernels]\nlaunch_seconds = {seconds}\n"))
    return words.replace("a100-hdr.toml", "slower.toml")


def job_predictions(bench: Bench) -> None:
    """`simulate --model` and `plan` answer as they did, also from a record of `measure --torch`."""
    for name, words in jobs.QUESTIONS.items():
        stored = json.loads((bench.folder / f"{name}.json").read_text())
        corrected = name == "model_lora" and bench.release.name == "0.4.0"
        command = with_earlier_launches(bench, words) if corrected else words
        today = json.loads(trainings.output([bench.program, *command.split()], bench.folder))
        if name == "model_best" and bench.release.name == "0.4.0":
            stored["simulations"] -= 688  # pipelines with zero 2 or 3, which PyTorch runs as 1
        wrong = differences(stored, today)
        assert not wrong, f"{name}: {wrong}"


CASES = {"records": records, "energies": energies, "checkpoints": checkpoints,
         "every_checkpoint": every_checkpoint, "study": study, "prepared": prepared,
         "keys": keys, "prediction": prediction, "ranking": ranking, "states": states,
         "new_keys": new_keys, "ddp_groups": ddp_groups, "fsdp_groups": fsdp_groups,
         "energy_log": energy_log, "measured_jobs": measured_jobs,
         "job_predictions": job_predictions}
# Earlier releases did not store the files of these cases.
FIRST_RELEASE = {prediction: "0.2.0", states: "0.2.0", ranking: "0.3.0", ddp_groups: "0.4.0",
                 fsdp_groups: "0.4.0", energy_log: "0.4.0", measured_jobs: "0.4.0",
                 job_predictions: "0.4.0"}
ALL = {f"{name}_{release.name}": case for release in RELEASED for name, case in CASES.items()
       if release.name >= FIRST_RELEASE.get(case, "")}

if __name__ == "__main__":
    cases.run(ALL, Bench, sys.argv[1:])
