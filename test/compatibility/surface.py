#!/usr/bin/env python3
"""The public surface as a list: what programs and scripts may name, a line each.

    surface.py ROOT BUILD                  prints it, for the checkout ROOT with its folder BUILD
    surface.py ROOT BUILD --keeps FILE     fails if something that FILE lists is gone; names it
    surface.py --self-test                 shows that what is gone is found, and what is new passes

`(needed)` ends a line of what must be given: later it may be left out, and nothing else may become
needed. `(always)` ends a line of what an output always has.
"""

from __future__ import annotations

import csv
import importlib.util
import inspect
import json
import os
import pathlib
import re
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterator, Sequence
from typing import Any

import jobs
import trainings
import written
from trainings import Word

NEEDED, ALWAYS = " (needed)", " (always)"
ANY = "*"  # ends a line of a list that was empty: what its members hold could not be seen


def said(words: Sequence[Word], status: int = 0, **more: Any) -> str:
    """Standard output of a command that must end with this status."""
    done = subprocess.run([str(word) for word in words], check=False, text=True,
                          stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, timeout=300,
                          env=trainings.environment(), **{"stdout": subprocess.PIPE, **more})
    assert done.returncode == status, f"{words}: {done.returncode}, not {status}\n{done.stderr}"
    return done.stdout or ""


# Commands, as --help has them.

def entries_of(text: str) -> Iterator[tuple[str, str, str]]:
    """Of each entry below a heading: the heading, its names, and what follows them."""
    heading = ""
    for line in text.splitlines():
        if found := re.fullmatch(r"(\w[\w ]*):", line):
            heading = found[1].lower()
        elif found := re.match(r"  ([^\s].*?)(  |$)", line):
            names, _, rest = found[1].partition(" ")
            yield heading, names, rest


def help_of(program: pathlib.Path, command: str) -> str:
    """Empty if there is no such command."""
    done = subprocess.run([program, *command.split()[1:], "--help"], capture_output=True,
                          text=True, check=False, env=trainings.environment())
    return done.stdout if done.returncode == 0 else ""


def listed(program: pathlib.Path, command: str = "parajoule") -> Iterator[str]:
    """A command and all that its help lists. That of the program has a heading for each group."""
    yield command
    for heading, names, _ in entries_of(help_of(program, command)):
        if heading == "subcommands" or (command == "parajoule" and heading != "options"):
            for name in filter(None, names.split(",")):
                yield from listed(program, f"{command} {name}")


def command_line(program: pathlib.Path, owner: str) -> Iterator[str]:
    text = help_of(program, owner)
    # For a word that it does not know, a command prints its own help.
    if not text or (" " in owner and text == help_of(program, owner.rpartition(" ")[0])):
        return
    yield owner
    usage = next(line for line in text.splitlines() if line.startswith("Usage: "))
    arguments = 0
    for heading, names, rest in entries_of(text):
        if heading in {"positionals", "arguments"}:
            arguments += 1
            needed = "" if f"[{names}]" in usage else NEEDED
            many = " ..." if "..." in rest + usage.partition(names)[2][:4] else ""
            yield f"{owner}: argument {arguments}{many}{needed}"
        elif names.startswith("-"):
            needed = NEEDED if "REQUIRED" in rest else ""
            value = " VALUE" if rest else ""
            many = " ..." if rest.endswith("...") else ""
            for name in names.split(","):
                yield f"{owner}: {name}{value}{many}{needed}"


# Exit statuses, each by a command line that ends with it.

def statuses(program: pathlib.Path) -> Iterator[str]:
    with tempfile.TemporaryDirectory() as scratch:
        folder = pathlib.Path(scratch)
        trainings.write_experiment(folder)
        (folder / "one.csv").write_text("series,devices,device_hours\na,2,1\n")
        (folder / "two.csv").write_text("series,devices,device_hours\na,2,1\nb,2,8\n")
        wild = said([program, "trace", "--example"]).replace('"learning_rate": 0.1',
                                                             '"learning_rate": 1e300')
        (folder / "wild.json").write_text(wild)
        compare: list[Word] = [program, "runs", "compare"]
        train: list[Word] = [program, "train", "small.toml", "--ranks=1"]
        slower = "--fail-if=wall_seconds>+3%"
        tried: list[tuple[int, str, list[Word], str]] = [
            (0, "runs compare: within the limit", [*compare, "two.csv", "two.csv", slower], ""),
            (1, "runs compare: worse", [*compare, "two.csv", "two.csv",
                                        "--fail-if=wall_seconds>-3%"], ""),
            (7, "runs compare: cannot tell", [*compare, "one.csv", "one.csv", slower], ""),
            (2, "no such command", [program, "trian"], ""),
            (2, "no such file", [program, "train", "nowhere.toml"], ""),
            (6, "weights that are not numbers", [program, "trace", "wild.json",
                                                 "--method=synchronous"], ""),
            (4, "a rank died", train, "step=1 kind=kill_forward"),
            (5, "a fault of the program", train, "step=1 kind=throw_forward"),
            (42, "measure: that of the command", [program, "measure", "--quiet", "--", "sh", "-c",
                                                  "exit 42"], ""),
            (127, "measure: no such program", [program, "measure", "--quiet", "--", "./none"], "")]
        for status, what, words, fault in tried:
            variables = {"PARAJOULE_FAULT": fault} if fault else {}
            trainings.run(words, folder, status, **variables)
            yield f"exit status {status}: {what}"
        with open("/dev/full", "w") as full:
            said([program, "runs", "list"], 3, cwd=folder, stdout=full)
        yield "exit status 3: no room for what is written"
        trainings.interrupt([*train, "--fresh"], folder)
        yield "exit status 75: stopped, and can go on"


# Keys of experiments, as `train --keys` has them.

def keys(program: pathlib.Path) -> Iterator[str]:
    """A default is part of it: an experiment that leaves the key out goes on meaning the same."""
    tables, choice = [""], ""
    values: dict[tuple[str, str], list[str]] = {}  # that a table allows for a key

    def key(name: str, default: str | None, allowed: list[str]) -> Iterator[str]:
        for table in tables:
            values[table, name] = allowed
            whole = f"{table}.{name}" if table else name
            yield f"experiment: {whole}"
            if default:
                yield f"experiment: {whole} is {default} if left out"
            yield from (f"experiment: {whole} = {each}" for each in allowed)

    for line in said([program, "train", "--keys"]).splitlines():
        if line.startswith("## "):
            found = re.match(r"## `(\w+)`", line)
            tables, choice = [""], found[1] if found else ""
        elif line.startswith("### "):
            tables = re.findall(r"`(\w+)`", line)
            yield from (f"experiment: {choice or 'recipe'} = {table}" for table in tables)
        elif found := re.match(r"Default `\"(\w+)\"`", line):
            yield f"experiment: {choice} is {found[1]} if left out"
        elif found := (re.match(r"\| `(?P<name>\w+)`(?: \((?P<allowed>.*?)\))? \| (?:`(?P<default>.*?)`)?", line)
                       or re.match(r"- `(?P<name>\w+)=(?P<default>.*?)`(?: \((?P<allowed>.*?)\))?: ", line)):
            allowed = found["allowed"] or ""
            words = re.split(", | or ", allowed.removeprefix("one of ")) if re.search("^one of | or ", allowed) else []
            yield from key(found["name"], found["default"], words)
        elif found := re.match(r"As for `(\w+)`: (.*)", line):
            for name, default in re.findall(r"`(\w+)=?([^`]*)`", found[2]):
                yield from key(name, default, values[found[1], name])


# What programs in C and Python call.

def library(file: pathlib.Path) -> Iterator[str]:
    """What is declared of them is held to by a program that is compiled: program.c."""
    for line in said(["nm", "-D", "--defined-only", file]).splitlines():
        _, kind, name = line.split()
        if kind != "A":
            yield f"libparajoule_meter.so.1: {name.partition('@')[0]}"


def arguments(owner: str, function: Any) -> Iterator[str]:
    parameters = [each for each in inspect.signature(function).parameters.values()
                  if each.name != "self"]
    for number, each in enumerate(parameters, 1):
        place = "keyword" if each.kind == each.KEYWORD_ONLY else f"argument {number}"
        if each.kind in (each.VAR_POSITIONAL, each.VAR_KEYWORD):
            yield f"{owner}: {each.replace(annotation=each.empty)}"
        elif each.default is each.empty:
            yield f"{owner}: {place} {each.name}{NEEDED}"
        else:
            yield f"{owner}: {place} {each.name}"
            yield f"{owner}: {each.name} is {each.default!r} if left out"


def signature(owner: str, value: Any) -> Iterator[str]:
    """The arguments of a function; or the bases of a class, and its fields or arguments."""
    yield owner
    if not isinstance(value, type):
        yield from arguments(owner, value)
        return
    yield from (f"{owner} is a {base.__name__}" for base in value.__mro__[1:-1]
                if not base.__name__.startswith("_")
                and base.__name__ not in (owner.split()[-1], "Generic"))
    fields = getattr(value, "_fields", ())
    yield from (f"{owner}: field {number} {field}" for number, field in enumerate(fields, 1))
    if not fields and not issubclass(value, Exception):
        yield from arguments(owner, value.__init__)


def interface(owner: str, value: Any) -> Iterator[str]:
    """The signature, and the methods of a class that is neither a tuple nor an exception."""
    yield from signature(owner, value)
    if isinstance(value, type) and not issubclass(value, (tuple, Exception)):
        for method, body in inspect.getmembers(value, inspect.isfunction):
            if method[0] != "_" or method in ("__enter__", "__call__", "__len__", "__iter__"):
                yield f"{owner}.{method}"
                yield from arguments(f"{owner}.{method}", body)


def python(file: pathlib.Path, meter: pathlib.Path) -> Iterator[str]:
    os.environ["PARAJOULE_LIBRARY"] = str(meter)
    spec = importlib.util.spec_from_file_location("parajoule", file)
    assert spec and spec.loader, file
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    for name, value in vars(module).items():
        if not name.startswith("_") and getattr(value, "__module__", "") == "parajoule":
            yield from interface(f"parajoule.py: {name}", value)


# What outputs hold.

def members(place: str, schema: dict[str, Any], whole: dict[str, Any]) -> Iterator[str]:
    """Every member that a schema describes, with what it can be."""
    if "$ref" in schema:
        name = schema["$ref"].split("/")[-1]
        yield f"{place} is {name}"
        return
    for one in schema.get("anyOf", ()):
        yield from members(place, one, whole)
    kind = schema.get("type")
    if isinstance(kind, str):
        yield f"{place} is {kind}"
    for value in schema.get("enum", [schema["const"]] if "const" in schema else []):
        yield f"{place} = {json.dumps(value)}"
    for name, each in schema.get("properties", {}).items():
        always = ALWAYS if name in schema.get("required", ()) else ""
        yield f"{place}.{name}{always}"
        yield from members(f"{place}.{name}", each, whole)
    if "items" in schema:
        yield from members(f"{place}[]", schema["items"], whole)


def schemas(folder: pathlib.Path) -> Iterator[str]:
    for file in sorted(folder.glob("*.schema.json")):
        whole = json.loads(file.read_text())
        name = file.name.partition(".")[0]
        yield from members(f"JSON of {name}: it", whole, whole)
        for part, schema in whole.get("$defs", {}).items():
            yield from members(f"JSON of {name}: {part}", schema, whole)


def found_in(place: str, value: Any) -> Iterator[str]:
    """Every member that a value has."""
    if isinstance(value, dict):
        for name, each in value.items():
            yield f"{place}.{name}"
            yield from found_in(f"{place}.{name}", each)
    if isinstance(value, list):
        if not value:
            yield f"{place}[]{ANY}"
        for each in value:
            yield from found_in(f"{place}[]", each)


def types_in(place: str, value: Any) -> Iterator[str]:
    """Every member that a value has, with its type unless it is null."""
    kinds = {bool: "boolean", int: "integer", float: "number", str: "string", list: "array",
             dict: "object"}
    yield place if value is None else f"{place} is {kinds[type(value)]}"
    if isinstance(value, dict):
        for name, each in value.items():
            yield from types_in(f"{place}.{name}", each)
    if isinstance(value, list):
        for each in value:
            yield from types_in(f"{place}[]", each)


def predictions(program: pathlib.Path, archive: pathlib.Path) -> Iterator[str]:
    """The JSON of `plan`, `validate`, `pipelines` and `simulate`, for a release's files."""
    with tempfile.TemporaryDirectory() as folder, tarfile.open(archive) as files:
        files.extractall(folder)
        for words in (written.PLAN.split(), ["validate", "predicted", "--json"],
                      ["pipelines", "1f1b", "--json"]):
            answer = json.loads(said([program, *words], cwd=folder))
            yield from types_in(f"JSON of {words[0]}: it", answer)
        for question in written.BEST.values():
            answer = json.loads(said([program, *question.split()], cwd=folder))
            # The members of `settings` are keys of an experiment, and depend on the ranking.
            yield from (line for line in types_in("JSON of simulate --best: it", answer)
                        if ".settings." not in line)
        for question in jobs.QUESTIONS.values():
            if question.startswith(jobs.MODEL):
                answer = json.loads(said([program, *question.split()], cwd=folder))
                yield from types_in("JSON of simulate --model: it", answer)


def outputs(program: pathlib.Path, records: pathlib.Path) -> Iterator[str]:
    """What no schema describes: by what the commands print."""
    for command in ("sensors", "doctor", "doctor --admin"):
        text = subprocess.run([program, *command.split(), "--json"], stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL, text=True, check=False,
                              env=trainings.environment()).stdout
        yield from found_in(f"JSON of {command}: it", json.loads(text))
    record = json.loads(said([program, "runs", "export", records / "version1.db", "--json"]))
    yield from found_in("JSON of runs export: it", record)
    with tempfile.TemporaryDirectory() as scratch:
        folder = pathlib.Path(scratch)
        said([program, "runs", "export", records / "version1.db", "--csv", "--to", folder / "rows"])
        said([program, "measure", "--quiet", "--csv=measure.csv", "--prometheus=measure.prom", "--",
              "sleep", "0.2"], cwd=folder)
        for file in (*sorted(folder.glob("rows/*.csv")), folder / "measure.csv"):
            with file.open(newline="") as rows:
                columns = next(csv.reader(rows))
            for number, column in enumerate(columns, 1):
                yield f"CSV of {file.stem}: column {number} {column}"
        prometheus = (folder / "measure.prom").read_text()
        for name in re.findall(r"(?m)^# TYPE (\w+ \w+)$", prometheus):
            yield f"Prometheus: {name}"


def of(root: pathlib.Path, build: pathlib.Path, archive: pathlib.Path) -> list[str]:
    """All of it, each line once. `archive`: the stored files of the newest release."""
    program, meter = build / "bin/parajoule", build / "lib/libparajoule_meter.so.1"
    return list(dict.fromkeys([
        *(line for owner in listed(program) for line in command_line(program, owner)),
        *statuses(program), *keys(program), *library(meter),
        *python(root / "python/parajoule.py", meter),
        *trainings.with_torch(root, program, "surface").splitlines(), *schemas(root / "docs"),
        *outputs(program, root / "test/records"), *predictions(program, archive)]))


def broken(promised: list[str], today: list[str]) -> list[str]:
    """What no longer holds, a line each."""
    have = set(today)
    empty = {line.removesuffix(ANY) for line in today if line.endswith(ANY)}
    unseen = tuple(place for place in empty
                   if not any(line.startswith(f"{place}.") for line in today))
    gone = [line for line in promised
            if not {line, line.removesuffix(NEEDED), line + ALWAYS} & have
            and not line.endswith(ANY) and not (unseen and line.startswith(unseen))]
    owners = {line.rpartition(": ")[0] for line in promised} | set(promised)
    new = [line for line in today if line.endswith(NEEDED) and line not in promised
           and line.rpartition(": ")[0] in owners]
    return [f"gone: {line}" for line in gone] + [f"is needed now: {line}" for line in new]


def self_test() -> None:
    old = ["parajoule runs", "parajoule runs: --all", "parajoule runs: --wall VALUE (needed)",
           "JSON: .a", "JSON: .b (always)", "JSON: .list[].c"]
    assert broken(old, old) == []
    assert broken(old, [*old, "parajoule runs: --new", "parajoule more: --x (needed)"]) == []
    assert broken(old, [line for line in old if "--all" not in line]) == \
        ["gone: parajoule runs: --all"]
    assert broken(old, [*old, "parajoule runs: argument 1 (needed)"]) == \
        ["is needed now: parajoule runs: argument 1 (needed)"]
    eased = [line.replace("VALUE (needed)", "VALUE").replace(".a", ".a (always)") for line in old]
    assert broken(old, eased) == []
    assert "is needed now: parajoule runs: --wall VALUE (needed)" in broken(eased, old)
    assert broken(old, [line.replace(" (always)", "") for line in old]) == \
        ["gone: JSON: .b (always)"]
    assert broken(old, [*old[:-1], "JSON: .list[]*"]) == []
    assert broken(old, [*old[:-1], "JSON: .list[]*", "JSON: .list[].d"]) == \
        ["gone: JSON: .list[].c"]


def main(words: list[str]) -> None:
    if words == ["--self-test"]:
        return self_test()
    if len(words) != 2 and (len(words) != 4 or words[2] != "--keeps"):
        sys.exit(__doc__)
    root, build = (pathlib.Path(word).resolve() for word in words[:2])
    today = of(root, build, max(trainings.HERE.glob("released/*/files.tar.xz")))
    if len(words) == 2:
        print(*today, sep="\n")
    elif wrong := broken(pathlib.Path(words[3]).read_text().splitlines(), today):
        print("A promise of docs/compatibility.md no longer holds:", *wrong, sep="\n")
        sys.exit(1)


if __name__ == "__main__":
    main(sys.argv[1:])
