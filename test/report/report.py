#!/usr/bin/env python3
"""`parajoule report` and `runs compare` on records of made-up runs.

    report.py PROGRAM FOLDER CASE    PROGRAM: bin/parajoule; FOLDER: where cases may write
    report.py --registered CASE...   fails unless these are all the cases
"""

import json
import pathlib
import re
import signal
import sqlite3
import subprocess
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import cases  # noqa: E402
from made_up import HOST, ROOT, WATTS, write  # noqa: E402
from schema import check  # noqa: E402


class Bench:
    """A folder of its own, and the program under test."""

    def __init__(self, program, folder):
        self.program, self.folder = program, pathlib.Path(folder)
        self.folder.mkdir(parents=True)
        self.started = []
        self.output = ""  # of the last report

    def run(self, *words):
        done = subprocess.run([self.program, *words], cwd=self.folder, capture_output=True,
                              text=True, timeout=60, check=False)
        return done.returncode, done.stdout, done.stderr

    def report(self, *words):
        """The page as programs read it, by section."""
        status, self.output, errors = self.run("report", *words, "-o", "page")
        assert status == 0, errors
        page = json.loads((self.folder / "page" / "report.json").read_text())
        schema = json.loads((ROOT / "docs" / "report.schema.json").read_text())
        check(page, schema, schema, "report.json")
        return page, {section["id"]: section for section in page["sections"]}

    def tidy(self):
        for process in self.started:
            process.kill()
            process.wait()


def table(section, name):
    found, = [each for each in section["tables"] if each["id"] == name]
    return found["rows"]


def first_suggestion(bench, records):
    """What the table of the only run says first, with the Wh it would save."""
    _, sections = bench.report(records)
    found, = [each for each in sections["uses"]["tables"] if each["id"] == "uses-1"]
    total = sum(row["wh"] for row in found["rows"] if row["use"] != "total")
    whole, = [row["wh"] for row in found["rows"] if row["use"] == "total"]
    assert abs(total / whole - 1) < 1e-3, found  # of rounded numbers; the sum itself has a unit test
    if not found["notes"]:
        return None, None
    change, _, saved = found["notes"][0].partition(" That would save ")
    return change, float(saved.split(" ")[0])


# Watts of one of four GPUs with its share of the node's processors.
def share(phase):
    return WATTS[phase] + HOST / 4


def planted_wastes(bench):
    """The first suggestion names what was planted, and its saving within a tenth."""
    work = 100 * 0.98  # seconds of training of a rank
    evaluation = work * 0.26 / 0.74
    write(bench.folder / "evaluation", evaluation=evaluation / 5, training_set=24000, scatter=0)
    change, saved = first_suggestion(bench, "evaluation")
    true = 4 * evaluation * share("evaluation") * 0.96 / 3600
    assert "evaluate_training_set = false" in change, change
    assert abs(saved / true - 1) < 0.1, (saved, true)

    wait = 0.98 * 0.4 / 0.6
    write(bench.folder / "data", data_wait=wait, scatter=0)
    change, saved = first_suggestion(bench, "data")
    true = 4 * 100 * wait * share("data_wait") / 3600
    assert "loader_threads" in change, change
    assert abs(saved / true - 1) < 0.1, (saved, true)

    write(bench.folder / "slow", slow_rank=2, scatter=0,
          settings={f"rank.{rank}.gpu": f"GPU-{rank}" for rank in range(4)})
    change, saved = first_suggestion(bench, "slow")
    # Without the delay the others wait less, and the slow rank computes less.
    true = 100 * (3 * 0.9 * share("exposed_communication") + 0.3 * share("forward") +
                  0.6 * share("backward")) / 3600
    assert change.startswith("Slow rank 2"), change
    assert "Rank 2 on n0 is slow" in bench.output, bench.output
    assert abs(saved / true - 1) < 0.1, (saved, true)


def clean_run(bench):
    write(bench.folder / "clean")
    change, saved = first_suggestion(bench, "clean")
    assert saved is None, change


def sensors_on_an_equal_footing(bench):
    """One device seen by a sensor that shows moments and by one that shows means of a second.

    It draws 300 and 330 W in turn, fifty seconds each, with a ripple that is nothing over a second.
    """
    device = {"ranks": 1, "epochs": 1, "steps": 2, "scatter": 0, "ripple_hertz": 7, "begin": 0,
              "forward": 50, "backward": 50, "data_wait": 0, "exposed_communication": 0, "update": 0,
              "evaluation": 0}
    write(bench.folder / "both", name="moments", **device)
    write(bench.folder / "both", name="means", window=1.0, hardware="NVIDIA H100 80GB HBM3", **device)
    _, sections = bench.report("both")
    means, moments = sorted(table(sections["power-over-time"], "profiles"),
                            key=lambda row: row["deviation_as_read_percent"])
    assert moments["deviation_as_read_percent"] > 1.5 * means["deviation_as_read_percent"]
    for seen in (moments, means):
        assert seen["deviation_percent"] == 4.8, seen  # 15 W of 315 W
        assert abs(seen["mean_watts"] - 315) < 0.2, seen


def unmetered_part(bench):
    """Runs with a node's own meter tell what the others do not see."""
    for number, ranks in enumerate((1, 2, 3, 4, 4)):
        write(bench.folder / "runs", ranks=ranks, ripple=0, number=number, scatter=0,
              local_batch=256 + number, node_meter=(90, 0.1))
    write(bench.folder / "runs", ranks=2, ripple=0, number=9, local_batch=32, scatter=0)
    _, sections = bench.report("runs")
    rows = table(sections["coverage"], "whole-nodes")
    assert [row["from"] for row in rows].count("their own meter") == 5, rows
    fitted, = [row for row in rows if row["from"] == "fitted"]
    like, = [row for row in rows if row["devices"] == 2 and row["local_batch_size"] == 257]
    assert abs(fitted["whole_kwh"] / like["whole_kwh"] - 1) < 0.002, (fitted, like)
    assert any("a node takes 90" in said for said in sections["coverage"]["said"])


def methods_apart(bench):
    """Runs that differ in a setting alone are no repeats of each other."""
    for number in range(4):
        file, _ = write(bench.folder / "runs", seed=number, number=number,
                        settings={"method": "local_sgd" if number % 2 else "synchronous"})
        record = sqlite3.connect(file)
        record.executescript(f"UPDATE step SET sent_bytes = {(1 if number % 2 else 8) * 10**7}")
        record.close()
    _, sections = bench.report("runs")
    names = {row["series"] for row in table(sections["inputs"], "behind")}
    assert names == {"made_up, method local_sgd", "made_up, method synchronous"}, names
    methods = table(sections["runs"], "runs")
    sent = sorted((row["run"], row["sent_gigabytes"]) for row in methods)
    assert sent == [("local_sgd", 4), ("synchronous", 32)], sent  # 4 ranks, 100 steps
    for column in ("error", "wall_minutes", "waiting_percent", "energy_kwh"):
        assert all(row.get(column) is not None for row in methods), (column, methods)
    rows = table(sections["uses"], "uses-by-configuration")
    assert {row["run"] for row in rows} == {"local_sgd", "synchronous"}, rows


def quality_on_the_way(bench):
    for seed in range(3):
        write(bench.folder / "runs", seed=seed, number=seed)
    _, sections = bench.report("runs", "--target-error", "40")
    row, = table(sections["cost"], "target")
    # The error is below 40 after the second of five epochs: after about two fifths of the run.
    whole, = table(sections["scaling"], "scaling-1")
    assert row["reached"] == 3, row
    assert 0.38 < row["energy_kwh"] / whole["energy_kwh"] < 0.42, (row, whole)


def odd_records(bench):
    """What is wrong with a record is told; the page is made of the rest and draws no line."""
    folder = bench.folder / "runs"
    write(folder, number=1)
    spoilt = {
        "no energy": "DELETE FROM reading; DELETE FROM source",
        "is in 'kilojoules'": "UPDATE source SET unit = 'kilojoules' WHERE quantity = 'energy'",
        "does not say how many GPUs": "DELETE FROM step",
        "failed, so it is left out": "UPDATE run SET state = 'failed'",
        "": "UPDATE step SET loss = NULL; UPDATE epoch SET numerator = NULL",  # NaN, as SQLite has it
    }
    for number, change in enumerate(spoilt.values()):
        file, _ = write(folder, ranks=1 + number, number=2 + number)
        record = sqlite3.connect(file)
        record.executescript(change)
        record.close()
    (folder / "20251130T101112Z-cut-abcdefgh.db").write_bytes(file.read_bytes()[:5000])
    _, sections = bench.report("runs")
    causes = [row["cause"] for row in table(sections["inputs"], "missing")]
    for told in (*spoilt, "cut-abcdefgh.db"):
        assert any(told in cause for cause in causes), (told, causes)
    assert len(causes) == len(spoilt), causes
    rows = [row for each in sections["scaling"]["tables"] for row in each["rows"]]
    assert sorted(row["devices"] or 0 for row in rows) == [0, 1, 4, 5], rows
    line, = [each for each in sections["energy-per-device-hour"]["figures"] if each["id"] == "energy-line"]
    assert not any("line" in curve["name"] for curve in line["curves"]), line


def comparison(bench):
    for side, factor in (("a", 1), ("b", 1.2)):
        for seed in range(3):
            write(bench.folder / side, seed=seed, number=seed, forward=0.3 * factor,
                  backward=0.6 * factor)
    status, output, _ = bench.run("runs", "compare", "a", "b", "--json", "--fail-if",
                                  "energy_joules>+3%")
    told = json.loads(output)
    schema = json.loads((ROOT / "docs" / "compare.schema.json").read_text())
    check(told, schema, schema, "comparison")
    assert status == told["status"] == 1, told
    assert bench.run("runs", "compare", "a", "a", "--fail-if", "energy_joules>+3%")[0] == 0


def commands_without_devices(bench):
    """`measure` of a command on processors alone: its time can be compared, and nothing is told."""
    for side in ("a", "b"):
        for _ in range(2):
            status, _, errors = bench.run("measure", "--quiet", "--records", side, "--", "true")
            assert status == 0, errors
    status, output, errors = bench.run("runs", "compare", "a", "b", "--json")
    told = {each["quantity"]: each for each in json.loads(output)["quantities"]}
    assert errors == "", errors
    assert told["wall_seconds"]["configurations"] == 1, told
    assert told["wall_seconds"]["repeats"] == 2, told


def seen_by_a_person(bench):
    """The page without what only programs read."""
    return (bench.folder / "page" / "summary.md").read_text()


def one_afternoon(bench):
    """Logs that have nothing in common: one table, and nothing is compared or fitted."""
    (bench.folder / "jobs.txt").write_text(
        "JobID|JobName|State|Start|ElapsedRaw|AllocNodes|AllocTRES|ConsumedEnergyRaw\n"
        "81|resnet50|COMPLETED|2025-11-28T09:10:02|14558|4|cpu=608,gres/gpu=16,node=4|92311040\n"
        "82|unet|COMPLETED|2025-11-28T18:10:00|7200|2|cpu=304,gres/gpu=8,node=2|7200000\n")
    lines = ["timestamp, index, name, power.draw [W]"]
    for second in range(240):
        for gpu in range(2):
            lost = gpu == 1 and 80 <= second < 140
            lines.append(f"2025/11/28 14:{second // 60:02}:{second % 60:02}.000, {gpu}, NVIDIA A100-SXM4-40GB, " +
                         ("[Unknown Error]" if lost else "100.00 W"))
    (bench.folder / "gpus.csv").write_text("\n".join(lines) + "\n")
    for log in ("jobs.txt", "gpus.csv"):
        status, _, errors = bench.run("import", log, "--records", "runs")
        assert status == 0, errors
    page, sections = bench.report("runs")
    assert page["supported"][0].startswith("resnet50 took the most energy, 25.6 kWh, and gpus the"), page
    assert {row["run"] for row in table(sections["runs"], "runs")} == {"resnet50", "unet", "gpus"}
    text = seen_by_a_person(bench)
    assert "## How do time and energy scale" not in text and "a node takes" not in text, text

    # Where one of both was lost, their sum is a gap, and its own curve too; the other goes on.
    figures = {each["id"]: each for each in sections["power-over-time"]["figures"]}
    for name, curve, gap in (("power-profiles", 0, True), ("profile-1", 0, False), ("profile-1", 1, True)):
        marks = figures[name]["curves"][curve]["marks"]
        assert all(95 < mark["y"] < 105 for mark in marks), marks
        assert any(90 < mark["x"] < 130 for mark in marks) != gap, (name, marks)


def which_is_cheaper(bench):
    """Three runs of each of two kinds: the first sentence says which, by how much, and how sure."""
    for name, factor in (("fast", 1), ("slow", 2)):
        for seed in range(3):
            write(bench.folder / "runs", name=name, seed=seed, number=seed, forward=0.3 * factor,
                  backward=0.6 * factor)
    page, sections = bench.report("runs")
    rows = {row["run"]: row["energy_kwh"] for row in table(sections["runs"], "runs")}
    start = (1 + 0.2) * (4 * WATTS["idle"] + HOST) / 3.6e6
    more = 100 * ((rows["slow"] - start) / (rows["fast"] - start) - 1)
    found = re.match(r"slow took (\d+) % more energy than fast \(\d+ to \d+\) for equal work\.$",
                     page["supported"][0])
    assert found and abs(float(found[1]) - more) < 1, (more, page["supported"])
    assert "The 95 % interval covers the scatter between 3 runs of each." in page["supported"], page
    status, output, _ = bench.run("runs", "compare", *(f"{side}" for side in ("runs", "runs")))
    assert status == 0 and output.startswith("No difference in energy beyond chance"), output


def rehearsals(bench):
    """Of more devices than a rehearsal writes down, by two methods: those are no repeats."""
    for method in ("synchronous", "local_sgd"):
        for ranks in ("8", "256"):
            status, _, errors = bench.run(
                "simulate", ROOT / "examples/imagenet_goyal.toml", "--machine",
                ROOT / "machines/a100-hdr.toml", "--ranks", ranks, "--set", f"method={method}",
                "--records", "runs")
            assert status == 0, errors
    page, sections = bench.report("runs")
    rows = [(row["run"], row["devices"], row["repeats"]) for row in table(sections["runs"], "runs")]
    assert sorted(rows) == [(method, ranks, 1) for method in ("local_sgd", "synchronous")
                            for ranks in (8, 256)], rows
    assert "All energies are simulated, not measured." in page["not_supported"], page


def predictions(bench):
    """Ten runs that were planned: one of them took 6 s longer."""
    shape = {"epochs": 1, "scatter": 0, "ripple": 0}
    _, joules = write(bench.folder / "first", **shape)
    told = f"seconds 21 20 22 joules {joules} {0.9 * joules} {1.1 * joules} measured"
    for number in range(10):
        write(bench.folder / "runs", number=number, seed=number, settings={"prediction": told},
              forward=0.6 if number == 3 else 0.3, **shape)
    _, sections = bench.report("runs")
    said = sections["predictions"]["said"]
    assert said == ["9 of 10 runs took as long as predicted, and 9 of 10 as much energy."], said
    rows = table(sections["predictions"], "predictions")
    late, = [row for row in rows if row["minutes_interval_held"] == "no"]
    assert abs(60 * late["minutes"] - 27.1) < 0.2, late
    assert abs(late["minutes_difference_percent"] - 100 * (21 / 27.1 - 1)) < 1, late
    assert len(table(sections["runs"], "runs")) == 1, "predictions make no other configuration"


def watching(bench):
    """The page follows the folder, and stays when the watch is ended."""
    write(bench.folder / "runs", number=1)
    process = subprocess.Popen([bench.program, "report", "runs", "--watch", "-o", "page"],
                               cwd=bench.folder, stdout=subprocess.PIPE, text=True)
    bench.started.append(process)
    updates = (line for line in process.stdout if "index.html" in line)
    assert "1 configuration:" in next(updates)
    write(bench.folder / "runs", number=2, ranks=2)
    assert "2 configurations:" in next(updates)
    page = bench.folder / "page" / "index.html"
    assert 'http-equiv="refresh"' in page.read_text()
    process.send_signal(signal.SIGINT)
    assert process.wait(60) == 0
    assert 'http-equiv="refresh"' not in page.read_text()


CASES = {function.__name__: function for function in (
    planted_wastes, clean_run, sensors_on_an_equal_footing, unmetered_part, methods_apart,
    quality_on_the_way, odd_records, comparison, commands_without_devices, one_afternoon,
    which_is_cheaper, rehearsals, predictions, watching)}


if __name__ == "__main__":
    cases.run(CASES, Bench, sys.argv[1:])
