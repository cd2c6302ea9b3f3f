#!/usr/bin/env python3
"""Simulated studies, from their file to their verdicts.

usage: simulated_sweep.py BUILD plain|training|interrupted|claims
"""

import json
import re
import signal
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
BUILD = Path(sys.argv[1]).resolve()
PROGRAM = BUILD / "bin/parajoule"

PLAIN = """
train = false
experiment.simulation = {machine = "machine.toml", profile = "profile.toml"}
set = {ranks = 2, simulation.pass_seconds = 100}
published = {source = "Nobody", note = "A test."}
cases.even = {}
cases.slow = {slow.ranks = [1], slow.factor = 4, simulation.profile = "mlp"}
cases.slower = {slow.ranks = [1], slow.factor = 5}
findings = [{case = "even", less = "time", than = "slow", ratio = [4], control = "slower"},
            {case = "even", less = "time", than = "slow", ratio = [4], assumed = ["slow.factor"]},
            {claim = "traces are met", lacks = "the traces"}]
"""

TRAINING = """
seeds = [0, 1]
tuning.learning_rate = [1e6, 0.05]
cases.trained = {}
cases.plain = {train = false, simulation.samples = 80}
cases.long = {train = false, simulation.samples = 88}
cases.unstable = {learning_rate = 5e5}
cases.wrong = {elastic = true}
findings = [{case = "trained", equal = "error", value = 0.5, control = "unstable"},
            {case = "trained", equal = "time", to = "plain", tolerance = 0.01, control = "long"},
            {case = "trained", equal = "energy", to = "plain", tolerance = 0.01, control = "long"}]
[experiment]
model = "mlp"
mlp.hidden = [16]
sgd.weight_decay = 0.01
data = "idx"
ranks = 2
local_batch_size = 2
simulation = {machine = "machine.toml", profile = "profile.toml", pass_seconds = 10}
"""


def run(folder, *words, status=0):
    done = subprocess.run(words, cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == status, done
    return done.stdout + done.stderr


def runs_in(output):
    return len(re.findall(r"^\d+/\d+  ", output, re.MULTILINE))


def write_study(folder, text):
    """The study lies with its files in another folder than the one where it runs."""
    own = folder / "own"
    own.mkdir()
    for name, source in ("machine", "one-gpu"), ("profile", "alexnet"):
        (own / f"{name}.toml").write_text((ROOT / f"bench/claims/inputs/{source}.toml").read_text())
    (own / "tiny.toml").write_text(text)
    return own / "tiny.toml"


def plain(folder):
    study = write_study(folder, PLAIN)
    assert runs_in(run(folder, sys.executable, ROOT / "bench/claims.py", BUILD, study, "--to=.")) == 5
    table, page = (folder / "verdicts.md").read_text(), (folder / "index.html").read_text()
    assert "| agrees | even has less time than slow | Simulated: 4 times as fast, which is within 25 %. |" in table, table
    assert "<td>undecided<td>agrees, but with slow.factor halved: direction only" in page, page
    assert "the gain is 2 to 8, which includes" in page and "<td>not tested<td>it lacks the traces" in page, page
    folder = folder / "teacher"
    run(folder, PROGRAM, "measure", "--records", "real", "--", "true")
    assert "Claim" not in run(folder, PROGRAM, "report", study, "real")
    (folder / "studies/tiny/runs/20250101120000").mkdir()  # Somebody has made a dated copy.
    for name, old, new, repeated in [("machine", "# Nodes", "# Hosts", 0), ("machine", "250", "251", 5),
                                     ("profile", "34944", "34848", 2)]:
        file = study.with_stem(name)
        file.write_text(file.read_text().replace(old, new))
        assert runs_in(run(folder, PROGRAM, "sweep", study)) == repeated, (name, new)
    study.write_text(PLAIN.replace("even = {}", "even = {local_batch_size = 50000}"))
    run(folder, PROGRAM, "sweep", study)
    assert "no result (even does not fit" in run(folder, PROGRAM, "report", study)
    study.write_text(PLAIN.replace("factor = 4", "factor = 1"))
    assert "no result (the study has changed" in run(folder, PROGRAM, "report", study)
    for key, why in [("idle_seconds = 1", "measure nothing"), ("repeats = 2", "repeat exactly"),
                     ("slurm = {}", "--here"), ("resume = true", "starts again")]:
        study.write_text(key + PLAIN)
        assert why in run(folder, PROGRAM, "sweep", study, "--dry-run", status=2)


def training(folder, interrupt=False):
    for name, count in ("train", 80), ("t10k", 10):
        labels = bytes(i % 2 for i in range(count))
        pixels = bytes(170 * (i % 2) + (i + count) % 83 for i in range(count) for _ in range(4))
        (folder / f"{name}-labels-idx1-ubyte").write_bytes(struct.pack(">2I", 0x801, count) + labels)
        (folder / f"{name}-images-idx3-ubyte").write_bytes(
            struct.pack(">4I", 0x803, count, 2, 2) + pixels)
    study = write_study(folder, TRAINING)
    with subprocess.Popen([PROGRAM, "sweep", study], cwd=folder, text=True,
                          stdout=subprocess.PIPE) as first:
        output = ""
        for line in first.stdout:
            output += line
            if interrupt and line == "tuned trained: learning_rate 0.05\n":
                first.send_signal(signal.SIGTERM)
    assert first.returncode == (75 if interrupt else 0), output
    assert "cannot be run: elastic = true" in output and "1000000, seed 1000: diverged" in output, output
    if interrupt:
        output += run(folder, PROGRAM, "sweep", study)
    # Three rates are tried, the two stable ones with a second seed. Two cases have two seeds, and two none.
    assert runs_in(output) == 11, output
    run(folder, PROGRAM, "report", study)
    sections = json.loads((folder / "report/report.json").read_text())["sections"]
    tables = {table["id"]: table["rows"] for section in sections for table in section["tables"]}
    assert [row["verdict"] for row in tables["verdicts"]] == ["agrees"] * 3, tables["verdicts"]
    assert [row["best"] for row in tables["tuning"]] == [0.05], tables["tuning"]


def claims(folder):
    studies = sorted(ROOT.glob("bench/claims/*.toml"))
    assert studies
    for study in studies:
        output = run(folder, PROGRAM, "sweep", study, "--dry-run")
        assert "cannot be run" not in output and "warning" not in output, output


with tempfile.TemporaryDirectory() as temporary:
    {"plain": plain, "training": training, "claims": claims,
     "interrupted": lambda folder: training(folder, interrupt=True)}[sys.argv[2]](Path(temporary))
