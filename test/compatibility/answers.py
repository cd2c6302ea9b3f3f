"""What a program says about stored records, as values that side_by_side can compare by name."""

from __future__ import annotations

import contextlib
import csv
import hashlib
import io
import json
import math
import pathlib
import re
import shutil
import sqlite3
import subprocess
from collections.abc import Iterator
from typing import Any, NamedTuple

import jobs
import stored
import trainings

# Of the trainer's many records, these have rules of their own in the analysis.
METHODS = ("local_sgd", "bsp", "asp", "elastic", "pipeline", "zero", "gpt2")
RECORDS = ("finished", "killed", "regions", "rehearsed", "weather", *METHODS)
SENTENCES = stored.SENTENCES | {"title", "heading", "said", "note", "notes", "supported",
                                "not_supported"}
FOR_PEOPLE = {".html", ".md", ".svg", ".png", ".gnuplot"}
Values = Iterator[tuple[str, Any]]


class Answer(NamedTuple):
    values: dict[str, Any]
    text: str


def mark_as_done(bench: stored.Bench) -> None:
    """The methods' trainings were interrupted, so `plan` and `report` might only refuse them."""
    for name in METHODS:
        with contextlib.closing(sqlite3.connect(bench.records()[name])) as record, record:
            record.execute("UPDATE run SET state = 'done'")


def questions(bench: stored.Bench) -> Iterator[str]:
    """Yields command lines for the folder of `bench`. They write only into `out`."""
    records = bench.records()
    measured = sorted(bench.folder.glob("jobs/*/record.db"))
    for file in [*measured, *(records[name] for name in RECORDS)]:
        record = file.relative_to(bench.folder)
        yield f"runs show {record}"
        yield f"runs recompute {record}"
        yield f"report {record} --to=out/page"
        for option in ("--json", "--csv --to=out/rows", "--timeline=out/timeline.json",
                       "--tensorboard=out/logs", "--perun=out/perun.hdf5"):
            yield f"runs export {record} {option}"
        yield f"plan --pilots={record} --samples=100000 --json"
        yield f"{jobs.MODEL} --measured={record}"
    for inputs in ("records", "study.toml", "predicted", "published/resnet50_a100_runs.csv",
                   " ".join(f"jobs/{file.parent.name}" for file in measured)):
        yield f"report {inputs} --to=out/page"
    yield "runs list --all"
    yield "runs compare jobs/saving jobs/own_gpus --json"
    yield "runs compare records records --json"
    yield "validate predicted --json"


def json_values(place: str, value: Any) -> Values:
    """Elements with an id are named by it, so that sections and tables may be added or moved."""
    if isinstance(value, dict):
        for name, member in value.items():
            if name not in SENTENCES and name != "columns":  # The CSV files have their order.
                yield from json_values(f"{place}.{name}", member)
    elif isinstance(value, list):
        by_id = {each["id"]: each for each in value if isinstance(each, dict) and "id" in each}
        if len(by_id) < len(value) or not (value or place.endswith((".tables", ".figures"))):
            yield f"{place}.length", len(value)
            by_id = dict(enumerate(value))
        for name, element in by_id.items():
            yield f"{place}[{name}]", "present"
            yield from json_values(f"{place}[{name}]", element)
    else:
        yield place, value


def event_values(name: str, content: bytes) -> Values:
    """A digest of each curve's events, byte for byte and in their order."""
    curves: dict[str, bytes] = {}
    while content:
        size = 16 + int.from_bytes(content[:8], "little")  # with the length and two checksums
        event, content = content[:size], content[size:]
        scalar = re.search(rb"([a-z]+/\w+)\x15.{8}\Z", event, re.DOTALL)
        tag = scalar[1].decode() if scalar else "header"
        curves[tag] = curves.get(tag, b"") + event
    for tag, events in curves.items():
        yield f"{name}.curve[{tag}]", hashlib.sha256(events).hexdigest()[:16]


def text_values(name: str, text: str) -> Values:
    """The values of a JSON or CSV file."""
    if name.endswith(".json"):
        yield from json_values(name, json.loads(text))
        return
    columns, *rows = csv.reader(io.StringIO(text, newline=""))
    yield from ((f"{name}.column[{place}]", column) for place, column in enumerate(columns))
    yield from json_values(name, [dict(zip(columns, row)) for row in rows])


def file_values(name: str, file: pathlib.Path) -> Values:
    yield name, "present"
    if file.suffix in (".json", ".csv"):
        yield from text_values(name, file.read_bytes().decode())
    else:
        content, written = file.read_bytes(), int(file.stat().st_mtime)
        if file.suffix == ".hdf5":  # HDF5 stamps each data set with the second of its creation.
            for second in range(written - 10, written + 2):
                content = content.replace(second.to_bytes(4, "little"), bytes(4))
            dump = subprocess.check_output(["h5dump", "--format=%.12g", file])
            yield f"{name}.contents", hashlib.sha256(dump).hexdigest()[:16]
        elif ".tfevents." in name:
            yield from event_values(name, content)
        yield f"{name}.sha256", hashlib.sha256(content).hexdigest()[:16]


def answer(program: pathlib.Path, question: str, folder: pathlib.Path) -> Answer:
    out = folder / "out"
    out.mkdir()
    done = subprocess.run([program, *question.split()], cwd=folder, env=trainings.environment(),
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
                          timeout=600)
    values: dict[str, Any] = {"status": done.returncode}
    text = done.stdout + done.stderr
    if "--json" in question.split() and done.stdout:
        values.update(json_values("it", json.loads(done.stdout)))
    for file in sorted(each for each in out.rglob("*") if each.is_file()):
        if file.suffix == ".md":
            text += file.read_text()
        elif file.suffix not in FOR_PEOPLE:
            values.update(file_values(str(file.relative_to(out)), file))
    shutil.rmtree(out)
    return Answer(values, text)


def changes(before: dict[str, Any], after: dict[str, Any]) -> Iterator[str]:
    """Values may be added. A file or element that is gone takes one line, with all that it held."""
    gone: tuple[str, ...] = ()
    for place, then in before.items():
        if place.startswith(gone):
            continue
        if place not in after:
            gone = (f"{place}.", f"{place}[")
            yield f"{place} was {then}, and is gone"
        elif then != (now := after[place]) and not (
                isinstance(then, float) and isinstance(now, float) and math.isclose(then, now)):
            yield f"{place} was {then}, and is {now}"
