#!/usr/bin/env python3
"""The verdict on two versions of a training, in `report` and in `runs compare`.

    verdict.py PROGRAM FOLDER CASE    PROGRAM: bin/parajoule; FOLDER: where cases may write
    verdict.py --registered CASE...   fails unless these are all the cases
"""

import html
import json
import math
import os
import pathlib
import re
import sys
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import cases
from job_page import as_command, job
from made_up import HOST, ROOT, WATTS
from report import Bench, table
from schema import check

TOKENS_PER_STEP = 2000  # of both ranks, without padding


def program(bench: Bench, name: str, padding: float = 0, command: str = "python train.py",
            **shape: Any) -> str:
    """Writes a run whose passes take as much longer as it has padding, and returns its id."""
    shape = {"epochs": 3, "steps": 10, "evaluation": 0, "scatter": 0.005, "data_wait": 0,
             "exposed_communication": 0, "update": 0, **shape}
    steps, places = shape["epochs"] * shape["steps"], 1 / (1 - padding)
    facts = {"ranks": 2, "node": 0, "tokens": round(TOKENS_PER_STEP / 2 * steps * places),
             "seen.passes": steps, "seen.padding": padding}
    settings = {f"process.{rank}.{key}": value for rank in range(2)
                for key, value in {"rank": rank, "gpu": f"GPU-{rank}", **facts}.items()}
    settings.update(shape.pop("settings", {}))
    change = as_command(command) + "DELETE FROM setting WHERE key = 'epochs';" + shape.pop("change", "")
    # A score is an SQL expression of the epoch.
    for score, value in shape.pop("scores", {}).items():
        change += (f"INSERT INTO epoch SELECT epoch, seconds, 'rank 0', '{score}', {value}, 1 FROM epoch "
                   "WHERE metric = 'top1_error';")
    change += "DELETE FROM epoch WHERE \"set\" NOT LIKE 'rank %';"
    return job(bench, name, change, forward=0.3 * places, backward=0.6 * places, settings=settings, **shape)


def joules_per_step(padding: float = 0, evaluation: float = 0) -> float:
    passes = 0.3 * (2 * WATTS["forward"] + HOST) + 0.6 * (2 * WATTS["backward"] + HOST)
    return float(passes / (1 - padding) + evaluation / 10 * (2 * WATTS["evaluation"] + HOST))


def write_side(bench: Bench, name: str, runs: int, **shape: Any) -> None:
    for seed in range(runs):
        program(bench, name, seed=seed, number=seed, **shape)
    (bench.folder / "records").rename(bench.folder / name)


def compared(bench: Bench, *words: str) -> Any:
    status, output, errors = bench.run("runs", "compare", *words, "--json")
    assert output, errors
    told = json.loads(output)
    schema = json.loads((ROOT / "docs/compare.schema.json").read_text())
    check(told, schema, schema, "comparison")
    assert told["status"] == status, told
    return told


def one_verdict(bench: Bench) -> None:
    """The better version runs longer and has the longer start, so its whole runs take more."""
    write_side(bench, "before", 3, padding=0.5, evaluation=5)
    write_side(bench, "<b>after", 3, epochs=8, begin=20)
    page, _ = bench.report("before", "<b>after")
    told = compared(bench, "before", "<b>after")
    verdict = page["verdict"]
    assert told["verdict"] == verdict and (verdict["result"], told["status"]) == ("less", 0), told
    assert told["quantities"][0]["change_percent"] > 0, told
    before = joules_per_step(0.5, 5)
    assert abs(verdict["energy"]["change_percent"] - 100 * (joules_per_step() / before - 1)) < 1, verdict
    points = {cause["cause"]: cause["points"] for cause in verdict["causes"]}
    assert abs(points["padding"] + 100 * joules_per_step() / before) < 1, points
    assert abs(points["evaluation"] + 100 * (1 - joules_per_step(0.5) / before)) < 1, points

    said = verdict["said"]
    assert said[0].startswith("<b>after took 59 % less energy than before ("), said
    assert said[1] == "The difference comes mostly from padding (−41 points) and evaluation (−17).", said
    assert said[2].startswith("Quality was not compared; call parajoule.score("), said
    for output in (bench.output, bench.run("runs", "compare", "before", "<b>after")[1]):
        assert output.splitlines()[:len(said)] == said, output
    text = (bench.folder / "page/index.html").read_text()
    assert all(f">{html.escape(each, quote=False)}<" in text for each in said) and "<b>after" not in text

    work = json.loads(bench.run("runs", "show", "--records", "before", "--json")[1])["training"]["work"]
    assert (work["unit"], work["count"]) == ("token", 30 * TOKENS_PER_STEP), work
    assert math.isclose(work["per_unit"]["measured_joules"], before / TOKENS_PER_STEP, rel_tol=0.02), work
    definitions = [json.loads((ROOT / f"docs/{name}.schema.json").read_text())["$defs"]
                   for name in ("compare", "report")]
    assert definitions[0].items() <= definitions[1].items()


def breakdown(bench: Bench) -> None:
    """The short run ends before an evaluation is due, so it must not seem to have saved one."""
    write_side(bench, "before", 1, evaluation=5)
    write_side(bench, "short", 1, epochs=1, steps=8)
    write_side(bench, "long", 1, epochs=6)
    for name, has_saved in (("short", False), ("long", True)):
        bench.report("before", name)
        text = (bench.folder / "page/index.html").read_text()
        rows = text[text.index("energy went, per token"):].partition("</table>")[0]
        assert (">evaluation<" in rows) == has_saved, rows


def guard(bench: Bench) -> None:
    """The worse version is the shorter one, so its whole runs take less."""
    write_side(bench, "base", 3, epochs=6)
    write_side(bench, "worse", 3, padding=0.2)
    write_side(bench, "single", 1, padding=0.2)
    assert compared(bench, "base", "worse")["judgements"] == [{"of": "joules_for_equal_work", "judgement": "worse"}]
    for second, limit, status in (("worse", "joules_for_equal_work>+3%", 1), ("worse", "joules_for_equal_work>+40%", 0),
                                  ("worse", "joules_for_equal_work>+25%", 7), ("worse", "energy_joules>+3%", 0),
                                  ("base", "joules_for_equal_work>+3%", 0), ("single", "joules_for_equal_work>+3%", 7)):
        assert compared(bench, "base", second, "--fail-if", limit)["status"] == status, (second, limit)
    told = compared(bench, "base", "single")
    assert (told["status"], told["verdict"]["result"]) == (7, "unknown"), told
    assert any("one run of single" in said for said in told["verdict"]["said"]), told
    (bench.folder / "table.csv").write_text("series,devices,device_hours,energy_kwh\na,2,1,1\n")
    status, output, _ = bench.run("runs", "compare", "base", "table.csv", "--fail-if", "joules_for_equal_work>+3%")
    assert status == 7 and "each side needs one version of the same training" in output, output


def name_means_repeats(bench: Bench) -> None:
    old, new = {"git_commit": "abc", "folder": "/a"}, {"git_commit": "abc-dirty.1", "folder": "/a"}
    program(bench, "after", padding=0.5, number=0, settings=old)
    program(bench, "after", padding=0.5, command="python train.py --pad", number=1, settings=new)
    program(bench, "after", number=2, settings=new, change="UPDATE run SET state = 'failed';")
    program(bench, "after2", padding=0.5, number=3, settings=new)
    earlier = program(bench, "after", number=4, settings=new)
    program(bench, "after", number=5, settings={**new, "continues": earlier})
    for seed in range(2):
        last = program(bench, "after", command=f"python train.py --seed {seed}", number=10 + seed,
                       settings={**new, "folder": f"/checkout{seed}"})
    for seed, folder in enumerate(("/other", "/a", "/a")):
        program(bench, "before", padding=0.5, number=20 + seed, settings={"folder": folder})
    page, sections = bench.report("before", "after")
    verdict = page["verdict"]
    assert (verdict["first"]["runs"], verdict["second"]["runs"], verdict["result"]) == (2, 3, "less"), verdict
    assert abs(verdict["energy"]["change_percent"] + 50) < 1, verdict
    assert compared(bench, "before", "after")["verdict"] == verdict
    causes = [row["cause"] for row in table(sections["inputs"], "missing")]
    assert len(causes) == 2 and "not finished" in causes[0] and causes[1].startswith("3 runs: "), causes
    assert compared(bench, "before", last)["verdict"]["second"]["runs"] == 1
    assert table(bench.report("after")[1]["runs"], "runs")[0]["repeats"] == 1


def stopped_samples(bench: Bench) -> None:
    """After Ctrl-C, a program may exit with 0, torchrun with 1, and `timeout` with 124."""
    ended = "UPDATE setting SET value = '{}' WHERE key = 'status';".format
    program(bench, "before", padding=0.75, number=0)
    program(bench, "before", padding=0.75, number=1, change=ended(1))
    for seed, steps in enumerate((6, 14, 10)):
        program(bench, "before", padding=0.5, steps=steps, seed=seed, number=10 + seed, change=ended(seed % 2),
                settings={"interrupted": "true"})
        program(bench, "after", steps=2 * steps, seed=seed, number=20 + seed, change=ended(124))
    program(bench, "after", number=30, change=ended(124) + "DELETE FROM step; DELETE FROM phase;")
    verdict = bench.report("before", "after")[0]["verdict"]
    assert (verdict["result"], verdict["first"]["runs"], verdict["second"]["runs"]) == ("less", 3, 3)
    assert abs(verdict["energy"]["change_percent"] + 50) < 1, verdict
    told = compared(bench, "before", "after")
    assert told["status"] == 0 and told["verdict"]["energy"] == verdict["energy"]
    assert compared(bench, "after", "before", "--fail-if", "joules_for_equal_work>+3%")["status"] == 1
    assert compared(bench, "before", "after", "--fail-if", "energy_joules>+3%")["status"] == 7
    program(bench, "after", number=40, change=ended(1))
    status, _, errors = bench.run("runs", "compare", "before", "after")
    assert status == 2 and "4 runs: left out, because the last run of this name has not finished" in errors, errors


def whole_job(bench: Bench) -> None:
    rates = {"price_per_kilowatt_hour": 0.2, "carbon_grams_per_kilowatt_hour": 400, "pue": 1.5}
    write_side(bench, "before", 2, padding=0.5, evaluation=5, scatter=0, settings=rates)
    write_side(bench, "after", 2, begin=20, scatter=0)
    first, second = (1e6 * joules / 3.6e6 for joules in (joules_per_step(0.5, 5), joules_per_step()))
    for length in ("2B tokens", "512Msamples", "1M steps", f"{1e6 * (1.8 + 0.5)}s"):
        found = compared(bench, "before", "after", "--job-length", length)["verdict"]["whole_job"]
        for member, wanted in (("work", 2e9), ("first_kwh", first), ("second_kwh", second),
                               ("saved_cost", 0.3 * (first - second)), ("saved_co2_grams", 600 * (first - second))):
            assert math.isclose(found[member], wanted, rel_tol=0.005), (length, member, found)
    page, sections = bench.report("before", "after", "--job-length", "2B tokens")
    assert page["verdict"] == compared(bench, "before", "after", "--job-length", "2B tokens")["verdict"]
    assert re.fullmatch(r"That is 22\d kWh instead of 53\d kWh, which saves 9\d\.\d in money and 18\d kg of CO2\.",
                        page["answer"][1]), page["answer"]
    assert any(said.startswith("No checkpoint recurred") for said in page["answer"]), page["answer"]
    wanted_rows = [("before", None, first), ("before", "padding", second), ("before", "evaluation", first - 2 * second),
                   ("after", None, second)]
    for row, (name, cause, kwh) in zip(table(sections["whole-job"], "whole-job"), wanted_rows, strict=True):
        assert (row["run"], row["cause"]) == (name, cause) and math.isclose(row["cost"], 0.3 * kwh, rel_tol=0.01), row
    bench.report("before", "--job-length", "2B tokens")
    assert re.search(r"\nPadding.*: up to 22\d kWh, 6\d\.\d in money and 13\d kg of CO2 could be saved", bench.output), bench.output

    short = compared(bench, "before", "after", "--job-length", "2 steps")["verdict"]
    assert (short["result"], short["causes"][0]["cause"]) == ("more", "once"), short
    job(bench, "images")
    (bench.folder / "table.csv").write_text("series,devices,device_hours,energy_kwh\na,2,1,1\n")
    for word, length, message in (("before", "2B", "with its unit"), ("before", "0 steps", "whole number"),
                                  ("before", "5M", "with its unit"), ("before", "100.000 steps", "whole number"),
                                  ("before", "0.1s", "start and end"), ("images", "1k tokens", "no count of tokens"),
                                  ("table.csv", "1h", "needs one training")):
        for command in (("report", word), ("runs", "compare", word, word)):
            status, _, errors = bench.run(*command, "--job-length", length)
            assert status == 2 and message in errors, (command, length, errors)


def scores(bench: Bench) -> None:
    """An epoch has 10 steps of 512 samples, and the loss falls by 1 in each."""
    for name, offset, shape in (("before", 0, {"epochs": 4, "padding": 0.5}), ("after", 0.5, {})):
        for seed in range(3):
            values = {"validation_loss": f"{4.9 + offset + seed / 10} - epoch", "<q>": "0.25", "lost": "NULL", "z": "1"}
            program(bench, name, seed=seed, number=seed, scores=values, **shape)
        (bench.folder / "records").rename(bench.folder / name)
    page, sections = bench.report("before", "after")
    verdict = page["verdict"]
    assert compared(bench, "before", "after")["verdict"] == verdict
    assert verdict["said"][2:6] == [
        "The validation loss after 15360 samples was 3.50 ± 0.25 instead of 3.00 ± 0.25, which differs beyond chance.",
        "The <q> after 15360 samples was 0.250 in both.", "The lost after 15360 samples was not a number in both.",
        "The JSON has 1 more score."], verdict["said"]
    assert [score["name"] for score in verdict["scores"]] == ["validation_loss", "<q>", "lost", "z"], verdict
    assert "<q>" not in (bench.folder / "page/index.html").read_text()
    curve = sections["scores"]["figures"][0]["curves"][0]["marks"]
    assert [mark["x"] for mark in curve] == [epoch * 10 * TOKENS_PER_STEP for epoch in (1, 2, 3, 4)], curve
    for limit, status in (("validation_loss>+5%", 1), ("validation_loss>+15%", 7), ("validation_loss>+30%", 0),
                          ("<q><-1%", 0), ("lost>+1%", 7), ("unknown>+1%", 7)):
        assert compared(bench, "before", "after", "--fail-if", f"score.{limit}")["status"] == status, limit

    write_side(bench, "diverged", 1, scores={"validation_loss": "NULL"})
    assert compared(bench, "before", "diverged", "--fail-if", "score.validation_loss > +1 %")["status"] == 1
    assert "validation_loss" in bench.run("runs", "compare", "before", "after", "--fail-if", "score.Loss>+1%")[2]

    for name, shape, sentence in (
            ("between", {"epochs": 1, "steps": 25, "scores": {"validation_loss": "7"}},
             "The validation loss after 12800 samples was 7.00 instead of 3.50 ± 0.25; for before, that is interpolated"),
            ("short", {"epochs": 1, "steps": 8, "scores": {"validation_loss": "7"}}, "were not evaluated after equal work"),
            ("renamed", {"scores": {"loss": "7"}}, "because the scores have different names"),
            ("silent", {}, "because silent has no scores")):
        write_side(bench, name, 1, **shape)
        said = compared(bench, "before", name)["verdict"]["said"]
        assert any(sentence in each for each in said), said


def scores_of_trainer(bench: Bench) -> None:
    job(bench, "a", "UPDATE epoch SET numerator = 200 - 50 * epoch;")
    job(bench, "b", "UPDATE epoch SET numerator = 300 - 50 * epoch;", number=1, forward=0.1)
    said = compared(bench, "a", "b")["verdict"]["said"]
    assert "The validation top1 error after 10240 samples was 25.0 % instead of 15.0 %." in said, said


CASES = {function.__name__: function for function in (
    one_verdict, breakdown, guard, name_means_repeats, stopped_samples, whole_job, scores,
    scores_of_trainer)}


if __name__ == "__main__":
    os.environ.update(PATH="", PARAJOULE_CONDA="")  # gnuplot is slow, and draws nothing of these pages.
    cases.run(CASES, Bench, sys.argv[1:])
