#!/usr/bin/env python3
"""The page of one job, and of two versions of it.

    job_page.py PROGRAM FOLDER CASE    PROGRAM: bin/parajoule; FOLDER: where cases may write
    job_page.py --registered CASE...   fails unless these are all the cases
"""

import contextlib
import json
import math
import os
import pathlib
import re
import sqlite3
import struct
import sys
from xml.etree import ElementTree

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import cases
from made_up import HOST, WATTS, write
from report import Bench, seen_by_a_person, table


def job(bench: Bench, name: str, change: str = "", **shape: object) -> str:
    """Writes 20 steps on two GPUs, and returns the run's id."""
    shape = {"ranks": 2, "epochs": 2, "steps": 10, "ripple": 0, "scatter": 0, **shape}
    file, _ = write(bench.folder / "records", name=name, **shape)
    with contextlib.closing(sqlite3.connect(file)) as record:
        record.executescript(change)
    return str(file.stem[-8:])


def as_command(command: str) -> str:
    return f"UPDATE run SET kind = 'measure', command = '{command}'; INSERT INTO setting VALUES('status', '0', 'found');"


def numbers_after(beginning: str, bench: Bench) -> list[float]:
    line = next(line for line in seen_by_a_person(bench).splitlines() if line.startswith(beginning))
    return [float(number) for number in re.findall(r"-?\d+\.?\d*", line.removeprefix(beginning))]


def shows(beginning: str, bench: Bench, value: float) -> bool:
    """Whether the first number of a line is `value`, rounded to its last digit."""
    line = next(line for line in seen_by_a_person(bench).splitlines() if line.startswith(beginning))
    number = line.removeprefix(beginning).split()[0]
    return number == f"{value:.{len(number.partition('.')[2])}f}" and len(number.replace(".", "").lstrip("0")) > 1


def lanes(bench: Bench) -> list[str]:
    svg = ElementTree.parse(bench.folder / "page/figures/timeline-1.svg")
    return [text.text for text in svg.iterfind(".//{*}text") if text.text and re.match(r"rank |\d+-", text.text)]


def first_screen(bench: Bench) -> None:
    factors = {"pue": 1.5, "price_per_kilowatt_hour": 200, "carbon_grams_per_kilowatt_hour": 400}
    ranks = {f"process.{rank}.{key}": value for rank in range(2)
             for key, value in (("rank", rank), ("ranks", 2), ("node", 0), ("gpu", f"GPU-{rank}"))}
    job(bench, "other")
    identity = job(bench, "wanted", as_command("python a.py"), number=1, evaluation=8, data_wait=0.3,
                   settings={**factors, **ranks})
    (bench.folder / "records").rename(bench.folder / "elsewhere")
    for word in ("wanted", identity[:5], "last"):
        page, sections = bench.report(word, "--records", "elsewhere")
        assert page["title"].endswith("wanted"), page["title"]
    kwh = sum(row["joules"] for row in table(sections["uses"], "activities")) / 3.6e6
    for fact, factor in (("Energy of the whole run", 1000), ("Cost", 300), ("CO₂", 600)):
        assert shows(f"- {fact}:", bench, factor * kwh), (fact, kwh)
    assert math.isclose(table(sections["runs"], "conversions")[0]["co2_grams"], 600 * kwh, rel_tol=1e-3)
    first, second = table(sections["uses"], "findings")
    assert (first["cause"], second["cause"]) == ("evaluation", "data_wait")
    assert math.isclose(first["saving_joules"], 16 * (2 * WATTS["evaluation"] + HOST), rel_tol=0.01), first
    text, shown = seen_by_a_person(bench), bench.run("runs", "show", "--records", "elsewhere")[1]
    for pattern in (r"Per sample: (\S+ ± \S+ m?J)", r"\n1\. Evaluation.*(up to \S+ Wh)", r"whole run: (\S+ ± \S+ Wh)"):
        found = re.search(pattern, text)
        assert found and found[1] in " ".join(shown.split()), (pattern, text, shown)
    assert "2 × NVIDIA A100" in text and "**Hosts**" not in text and table(sections["ranks"], "hosts"), text
    assert lanes(bench) == ["rank 0", "rank 1"]
    steps = sections["timeline"]["figures"][1]["curves"][0]["marks"]
    assert {round(mark["y"], 3) for mark in steps} == {1.27}, steps


def many_ranks(bench: Bench) -> None:
    """Neighbours share a lane, but not the slow rank."""
    job(bench, "wide", ranks=32, slow_rank=13, rate=1, epochs=1, steps=16)
    bench.report("wide")
    assert lanes(bench) == ["0-3", "4-7", "8-11", "rank 12", "rank 13", "14-15", "16-19", "20-23", "24-27", "28-31"]
    assert (bench.folder / "page/index.html").stat().st_size < 100_000


def two_versions(bench: Bench) -> None:
    for seed in range(3):
        job(bench, "before", seed=seed, evaluation=7 + seed)
        job(bench, "after", "UPDATE run SET name = '<u>after'", seed=seed, number=1, evaluation=0.4)
    bench.report("records")
    wh_per_second = 2 * (2 * WATTS["evaluation"] + HOST) / 3600
    wanted = (8, 0.4, -7.6, 4.303 / math.sqrt(3))  # the last is Student's interval of 7, 8 and 9
    for found, seconds in zip(numbers_after("| evaluation |", bench), wanted, strict=True):
        assert abs(found - seconds * wh_per_second) < 0.02, (found, seconds)
    html = (bench.folder / "page/index.html").read_text()
    assert html.count("Evaluation (in 3 of 3 runs)") == 1 and "<u>" not in html


def unequal_length(bench: Bench) -> None:
    """The short run has the cheaper steps, but its start makes a sample of the whole run dearer."""
    phases = {"data_wait": 0, "exposed_communication": 0, "update": 0, "evaluation": 0, "begin": 30}
    job(bench, "long", "", steps=40, forward=0.4, backward=0.8, **phases)
    job(bench, "short", "", forward=0.3, backward=0.6, **phases)
    page, _ = bench.report("long", "short")
    assert page["answer"][0].startswith("short took 25 % less energy than long ("), page["answer"]
    assert any(said.startswith("It took 25 % less time") for said in page["answer"]), page["answer"]
    before, after, _ = numbers_after("| backward |", bench)
    assert math.isclose(after / before, 0.75, rel_tol=0.02) and "| start |" not in seen_by_a_person(bench)


def unrelated(bench: Bench) -> None:
    for steps, (name, command) in enumerate((("a", "python a.py"), ("b", "python b.py"), ("c", "python3 a.py -v")), 1):
        job(bench, name, as_command(command) + "DELETE FROM step; DELETE FROM phase", steps=steps)
    assert "Nothing says that these runs did equal work" in bench.report("a", "b")[0]["answer"][1]
    assert bench.report("a", "c")[0]["answer"][0].endswith("less energy than c.")
    ranks = "".join(f"INSERT INTO setting VALUES('process.{rank}.rank', '{rank}', 'found');" for rank in (0, 1))
    tokens = "".join(f"INSERT INTO setting VALUES('process.{rank}.tokens', '1000', 'found');" for rank in (0, 1))
    for steps, (name, script, more) in enumerate((("d", "cv/src/main.py", ""), ("e", "asr/src/main.py", ""),
                                                  ("f", "./main.py", ""), ("g", "main.py", tokens)), 3):
        job(bench, name, as_command(f"python {script}") + ranks + more, steps=steps)
    assert bench.report("d", "f")[0]["verdict"]["unit"] == "sample"
    for pair in ("de", "fg"):
        assert "Nothing says that these runs did equal work" in bench.report(*pair)[0]["answer"][1]


def interrupted(bench: Bench) -> None:
    whole = [job(bench, "job", seed=seed) for seed in range(2)]
    clean = table(bench.report("records")[1]["runs"], "runs")
    cut = job(bench, "job", "UPDATE run SET state = 'stopped'", steps=3)
    _, sections = bench.report("records")
    assert table(sections["runs"], "runs") == clean
    assert [(row["state"], row["steps"]) for row in table(sections["runs"], "incomplete")] == [("interrupted", 6)]
    assert bench.report(cut)[0]["title"].endswith("job (interrupted)") and "could not be used" not in bench.output
    killed = job(bench, "killed", "UPDATE run SET state = 'failed'", steps=3)
    assert bench.run("runs", "compare", whole[0], killed)[0] == 2
    job(bench, "trial", "UPDATE run SET state = 'stopped'", steps=3, backward=2)
    assert re.match(r"trial \(interrupted\) took \d+ % more energy than job",
                    bench.report(*whole, "trial")[0]["answer"][0])


def last_in_tensorboard(folder: pathlib.Path, tag: str) -> float:
    """In an event, the value follows its tag and one byte that names its field."""
    events = b"".join(file.read_bytes() for file in sorted(folder.rglob("*tfevents*")))
    return float(struct.unpack_from("<f", events, events.rindex(tag.encode()) + len(tag) + 1)[0])


def attempts_differ(bench: Bench) -> None:
    """Each attempt has its own price or else the latest, and one has no energy."""
    ids: list[str] = []
    for attempt, (price, change) in enumerate(((100, ""), (300, "DELETE FROM reading;"), (500, ""), (None, ""))):
        settings = {**({"price_per_kilowatt_hour": price} if price else {}), **({"continues": ids[-1]} if ids else {})}
        span = "INSERT INTO setting VALUES('command.0.begin_seconds', 0, 'found'), ('command.0.end_seconds', 20, 'found');"
        ids.append(job(bench, "job", as_command("python a.py") + span + change, number=60 * attempt, settings=settings))
    whole = json.loads(bench.run("runs", "show", "--json")[1])["job"]
    total = whole["totals"]["measured"]
    assert len(total["partial"]) == 1 and ids[1] in total["partial"][0], total
    cost = total["energy_kilowatt_hours"] / 3 * (100 + 500 + 500)
    assert math.isclose(whole["amounts"][0]["value"], cost), whole["amounts"]
    assert re.search(r"(?m)^  energy .* measured \(partial\)", bench.run("runs", "show")[1])
    bench.report("last")
    assert shows("- Cost:", bench, cost)
    assert "each attempt's own rate" in seen_by_a_person(bench)


def restarted_twice(bench: Bench) -> None:
    """A command and a training, whose readings lie 0.1 s apart at first and 7 s later on."""
    thinned = "DELETE FROM reading WHERE seconds > 20 AND round(10 * seconds) % 70 != 0;"
    ranks = {f"process.{rank}.rank": rank for rank in range(2)}
    for name, change, settings in (("command", as_command("python a.py"), ranks), ("training", "", {})):
        ids: list[str] = []
        for attempt, steps in enumerate((60, 45, 30)):
            state = "UPDATE run SET state = 'stopped';" if attempt < 2 else ""
            ids.append(job(bench, name, change + thinned + state, steps=steps, number=600 * attempt,
                           settings={**settings, **({"continues": ids[-1]} if ids else {})}))
        shown = [json.loads(bench.run("runs", "show", each, "--json")[1]) for each in ids]
        joules = sum(each["totals"]["measured"]["energy_joules"] for each in shown)
        assert math.isclose(shown[-1]["job"]["totals"]["measured"]["energy_joules"], joules)

        terminal = bench.run("runs", "show", name)[1]
        assert re.search(rf"(?m)^ *(energy|together) .*\b({joules / 3600:.2f}|{joules / 3600:.1f} ±) ", terminal), terminal

        assert bench.run("runs", "export", name, "--tensorboard", f"board/{name}")[0] == 0
        assert math.isclose(last_in_tensorboard(bench.folder / "board" / name, "energy/measured_joules"), joules,
                            rel_tol=1e-6)

        _, sections = bench.report(name)
        row, = table(sections["runs"], "runs")
        assert math.isclose(row["energy_kwh"] * 3.6e6, joules, rel_tol=1e-4), row
        assert shows("- Energy of the whole run:", bench, joules / 3600)
        power, = table(sections["power-over-time"], "profiles")
        under_curve = power["mean_watts"] * row["device_hours"] / 1000
        assert math.isclose(under_curve, row["gpu_kwh"], rel_tol=3e-3), (under_curve, row)


CASES = {function.__name__: function for function in (
    first_screen, many_ranks, two_versions, unequal_length, unrelated, interrupted, attempts_differ,
    restarted_twice)}


if __name__ == "__main__":
    os.environ.update(PATH="", PARAJOULE_CONDA="")  # gnuplot is slow, and draws nothing of these pages.
    cases.run(CASES, Bench, sys.argv[1:])
