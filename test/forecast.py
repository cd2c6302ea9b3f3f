"""Files of weather become a page of forecasts: made ready, trained on for a few steps, forecast.

forecast.py PROGRAM FOLDER"""

import csv
import os
import pathlib
import re
import shutil
import subprocess
import sys

STORM = os.environ.get("SHARE", "/usr/share") + "/ncarg/data/cdf"
EXPERIMENT = """
version = 1
name = "small"
model = "fourcastnet"
data = "weather"
steps = 3
local_batch_size = 4

[weather]
folder = "ready"

[fourcastnet]
patch = 4
width = 8
depth = 1
blocks = 2
"""


def main(program, folder):
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)

    def run(*words, status=0):
        done = subprocess.run([program, *words], cwd=folder, capture_output=True, text=True,
                              timeout=100)
        assert done.returncode == status, f"{words}: {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    # Some files call their variable by one name: it becomes that of the file and its own.
    run("data", "prepare", "weather", "ready", "--set", f"files={STORM}/{{U500,U,T}}storm.cdf",
        "--set", "time_unit=hours since 1996-01-05", "--set", "multiple=4")
    (folder / "small.toml").write_text(EXPERIMENT)
    run("train", "small.toml")
    said = run("forecast", "small.toml", "--steps", "8")
    assert "U500storm.u" in said and "left out" not in said, said
    page = (folder / "forecast" / "index.html").read_text()
    assert page.count("<svg") == 3 * 2 + 3 + 1, "maps of two steps, and curves"

    # A forecast that the mean state beats is not spoken for, even where persistence is worse.
    summary = (folder / "forecast" / "summary.md").read_text()
    spoken_for, _, rest = summary.partition("What to keep in mind:")
    with open(folder / "forecast" / "tables" / "forecast.csv", encoding="utf-8") as table:
        last = [row for row in csv.DictReader(table) if row["lead_time"] == "2 days"]
    beaten = [row["variable"] for row in last
              if float(row["climatology_rmse"]) < float(row["rmse"]) < float(row["persistence_rmse"])]
    assert beaten, last
    for name in beaten:
        assert f" {name} (" not in "".join(re.findall("2 days ahead.*", spoken_for)), summary
        assert f" {name} (" in "".join(re.findall("2 days ahead.*", rest)), summary

    # What cannot be written to is told before the work.
    (folder / "file").write_text("")
    for place, status, words in (("file", 3, "cannot make the folder"), ("", 2, "needs the name of a folder")):
        said = run("forecast", "small.toml", "-o", place, status=status)
        assert words in said and "forecasts of" not in said, said
    assert "was trained with other settings" in run(
        "forecast", "small.toml", "--set", "fourcastnet.target=tendency", status=2)
    shutil.rmtree(folder)


main(sys.argv[1], pathlib.Path(sys.argv[2]))
