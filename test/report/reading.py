#!/usr/bin/env python3
"""What a person reads on the page of `parajoule report`: sentences, columns, keys of figures.

    reading.py PROGRAM FOLDER CASE    PROGRAM: bin/parajoule; FOLDER: where cases may write
    reading.py --registered CASE...   fails unless these are all the cases
"""

import csv
import pathlib
import random
import re
import sys
from xml.etree import ElementTree

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import cases
from made_up import ROOT, write
from report import Bench, table


def page_of(bench: Bench, *inputs: str) -> str:
    bench.report(*inputs)
    return str((bench.folder / "page" / "summary.md").read_text())


def page_of_rows(bench: Bench, rows: list[tuple[str, int, float, float]]) -> str:
    with (bench.folder / "runs.csv").open("w", newline="") as file:
        csv.writer(file).writerows([("series", "gpus", "device_hours", "energy_kwh"), *rows])
    return page_of(bench, "runs.csv")


def texts_in(bench: Bench, figure: str) -> list[str]:
    svg = ElementTree.parse(bench.folder / "page" / "figures" / f"{figure}.svg")
    return ["".join(text.itertext()).strip() for text in svg.iterfind(".//{*}text")]


def import_gpu_logs(bench: Bench, month: int) -> None:
    """Three runs on two GPUs, a folder of records each; `lost` loses a GPU half way."""
    for day, (name, watts) in enumerate((("lost", 100), ("whole", 100), ("hungry", 200)), start=1):
        lines = ["timestamp, index, name, power.draw [W]"]
        for second in range(60):
            for gpu in range(2):
                lost = name == "lost" and gpu == 1 and second >= 30
                power = "[Unknown Error]" if lost else f"{watts} W"
                lines.append(f"2025/{month}/0{day} 14:00:{second:02}.000, {gpu}, A100, {power}")
        (bench.folder / f"{name}.csv").write_text("\n".join(lines) + "\n")
        assert bench.run("import", f"{name}.csv", "--records", name)[0] == 0


def partly_metered(bench: Bench) -> None:
    """A GPU that was lost is no saving."""
    import_gpu_logs(bench, 10)
    why = "configurations was metered for only a part of the time"
    text = page_of(bench, "lost", "whole")
    assert f"\nThese runs cannot tell which takes less energy: 1 of the 2 {why}.\n" in text, text
    assert re.search(r"^\| lost .* GPUs alone, part of the time \|$", text, re.MULTILINE), text
    assert re.search(r"^\| whole .* GPUs alone \|$", text, re.MULTILINE), text
    text = page_of(bench, "lost", "whole", "hungry")
    assert "and lost the least, 2.50 Wh or more." in text, text  # 100 W for 59 s and for 31 s
    import_gpu_logs(bench, 11)  # repeats: now the three are meant to be compared
    text = page_of(bench, "lost", "whole", "hungry")
    assert re.search(r"\nwhole (took|takes) 50.* % less energy than hungry\. ", text), text
    assert f"1 of the 3 {why}, and is not counted here." in text, text
    status, output, errors = bench.run("runs", "compare", "whole", "lost")
    assert status == 7 and re.search(r"energy_joules +0 +0 +-\n", output), output
    assert "lost: its energy is not compared" in errors, errors


def sweep_of_methods(bench: Bench) -> None:
    """The cheapest method wins narrowly, and its error is 0.8 points above the best."""
    number = 0
    for method, wait, error in (("synchronous", 0.2, 28), ("local_sgd", 0.05, 28.8),
                                ("easgd", 0.08, 30)):
        for ranks in (2, 4, 8):
            for seed in range(3):
                number += 1
                own = random.Random(number).gauss(1, 0.01)
                write(bench.folder / "runs", name="resnet", ranks=ranks, seed=seed, number=number,
                      steps=40 // ranks, forward=0.3 * own, backward=0.6 * own, error=error,
                      exposed_communication=wait * ranks / 4, settings={"strategy": method},
                      scatter=0.01)
    _, sections = bench.report("runs")
    text = (bench.folder / "page" / "summary.md").read_text()
    saved = re.search(r"Of the 3, local\\_sgd takes the least energy: (\S+) ± (\S+) % less than "
                      r"easgd\. That is more than chance", text)
    assert saved and float(saved[1]) > float(saved[2]), text
    worse = re.search(r"higher top-1 error than synchronous, by (\S+) percentage points", text)
    assert worse and abs(float(worse[1]) - 0.8) < 0.1, text
    # Three configurations support no model of nodes, so only programs get those of each method.
    first = table(sections["node"], "node-model")[0]
    assert first["host_kw_half_width_95"] > first["host_kw"], first
    assert "host, kW per node" not in text, text
    assert "| time, s |" in text and "| wall time, s |" in text, text


def published_study(bench: Bench) -> None:
    """Rows can be told apart on a phone, and notes speak only of what is there."""
    text = page_of(bench, str(ROOT / "published/resnet50_a100_runs.csv"))
    assert "| run | GPUs | energy, kWh | time, min |" in text, text
    assert "global batch 8192; 1 of its configurations is listed under another series." in text
    assert "| 0.220 ± 0.020 | 0.247 ± 0.044 |" in text, text
    assert "†" not in text and "seed" not in text and "energy of |" not in text, text
    script = (bench.folder / "page/figures/figures.gnuplot").read_text()
    plot = next(line for line in script.splitlines() if "Pareto front" in line)
    fronts = re.findall(r"dt 2 lc rgb '(#\w+)'", plot)
    assert len(fronts) == 2 and fronts[0] == fronts[1], plot


def names_stay_text(bench: Bench) -> None:
    other = "=a † <b> ]]> &amp; \"q\" 's'"
    for name, written in (("# a ~~b~~ $c$", r"\# a \~\~b\~\~ \$c\$"), ("1. a", r"1\. a"),
                          ("- a", r"\- a")):
        text = page_of_rows(bench, [(name, 1, 1, 0.2), (name, 2, 1, 0.21),
                                    (other, 1, 1, 0.4), (other, 2, 1, 0.42)])
        assert f"\n{written} takes 50" in text, text
    assert other in texts_in(bench, "energy")
    assert "<b>" not in (bench.folder / "page" / "index.html").read_text()
    with (bench.folder / "page/tables/runs.csv").open() as file:
        assert [row["run"] for row in csv.DictReader(file)][-1] == "'" + other


def long_names(bench: Bench) -> None:
    """The key of a figure keeps what tells them apart."""
    command = "python, train.py, --config configs/imagenet/resnet50_baseline.yaml, --lr "
    page_of_rows(bench, [(command + rate, gpus, 1, 0.3) for rate in ("0.1", "0.4") for gpus in (1, 2)])
    assert {"… --config … --lr 0.1", "… --config … --lr 0.4"} <= set(texts_in(bench, "energy"))
    page_of_rows(bench, [("ä" * 30 + "ö" * 30, gpus, 1, 0.3) for gpus in (1, 2)])
    assert "ä" * 21 + "…" + "ö" * 22 in texts_in(bench, "energy")


CASES = {function.__name__: function for function in (
    partly_metered, sweep_of_methods, published_study, names_stay_text, long_names)}


if __name__ == "__main__":
    cases.run(CASES, Bench, sys.argv[1:])
