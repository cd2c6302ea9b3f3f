"""`parajoule measure --torch` on programs that know nothing of it."""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import re
import sqlite3
import subprocess
import sys
import tempfile
import unittest
from typing import Any

from backports import TestCase

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "test"))
from schema import check

PROGRAM = sys.argv.pop(1)
SCHEMA = json.loads((ROOT / "docs/measure.schema.json").read_text())

BEGIN = """
import importlib.util
importlib.util.find_spec("torch")  # as Transformers does before it imports it
import hashlib, time, torch
from torch.utils.data import DataLoader, TensorDataset
torch.manual_seed(1)
torch.set_num_threads(1)
class Timed:
    "Knows how long it has slept, or computed."
    def __init__(self, call): self.call, self.seconds = call, 0
    def __call__(self, *arguments):
        begin = time.perf_counter()
        try: return self.call(*arguments)
        finally: self.seconds += time.perf_counter() - begin
def digest(model):
    weights = b"".join(p.detach().numpy().tobytes() for p in model.parameters())
    return hashlib.sha256(weights).hexdigest()
def model_of(width):
    return torch.nn.Sequential(torch.nn.Linear(64, width), torch.nn.ReLU(), torch.nn.Dropout(),
                               torch.nn.Linear(width, 10))
data = TensorDataset(torch.randn(640, 64), torch.randint(10, (640,)))
"""

LOOP = BEGIN + """
import json, sys, sitecustomize
def collate(batch):
    time.sleep(0.15)  # so long that the pauses of a busy machine are a small part of the loop
    return torch.utils.data.default_collate(batch)
def passes(x, y):
    loss = torch.nn.functional.cross_entropy(model(x), y)
    if model.training: loss.backward()
class Slow:
    "Takes so long to save that a pause of the machine does not count."
    def __reduce__(self):
        time.sleep(0.2)
        return int, ()
load, compute, save = Timed(collate), Timed(passes), Timed(torch.save)
model = model_of(2048)
optimizer = torch.optim.SGD(model.parameters(), 0.1, momentum=0.9)
begin, update, evaluation = time.perf_counter(), Timed(optimizer.step), 0
for epoch in range(2):
    model.train()
    for x, y in DataLoader(data, 64, shuffle=True, collate_fn=load):
        optimizer.zero_grad()
        compute(x, y)
        update()
    model.eval()
    with torch.no_grad():
        evaluation -= time.perf_counter()
        for x, y in DataLoader(data, 128, num_workers=1): passes(x, y)
        evaluation += time.perf_counter()
    save((model.state_dict(), Slow()), sys.argv[1])
timed = evaluation + sum(part.seconds for part in (load, compute, update, save))
untimed_share = 1 - timed / (time.perf_counter() - begin)
# Some versions of PyTorch add a new temporary folder to the path.
of_torch = getattr(sys.modules.get("torch.distributed.nn.jit.instantiator"),
                   "INSTANTIATED_TEMPLATE_DIR_PATH", None)
print(json.dumps({"digest": digest(model), "load": load.seconds, "compute": compute.seconds,
                  "save": save.seconds, "untimed_share": untimed_share,
                  "hidden": getattr(sitecustomize, "OWN", None),
                  "path": [each for each in sys.path if each != of_torch]}))
"""

RANKS = BEGIN + """
import sys
import torch.distributed as dist
import torch.multiprocessing
def validate(): time.sleep(0.5)
def body(rank):
    dist.init_process_group("gloo", init_method="file://" + sys.argv[1], rank=rank, world_size=2)
    model = torch.nn.parallel.DistributedDataParallel(model_of(512))
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    def collate(batch):
        if rank == 1: time.sleep(0.05)
        return torch.utils.data.default_collate(batch)
    for step, (x, y) in enumerate(DataLoader(data, 32, collate_fn=collate)):
        optimizer.zero_grad()
        torch.nn.functional.cross_entropy(model(x), y).backward()
        optimizer.step()
        if rank == 0 and step == 9: validate()
torch.multiprocessing.start_processes(body, nprocs=2, start_method="fork")
"""

WARNED = BEGIN + """
import functools, warnings
import parajoule.torch.telling
model = model_of(8)
method = parajoule.torch.Method("synchronous", model, torch.optim.SGD(model.parameters(), 0.1))
method.before_update(functools.partial(parajoule.torch.telling.warn, "within a step"))
model(data[0][0]).sum().backward()
with warnings.catch_warnings(record=True) as told: method.step()
print(told[0].filename)
"""

# Writes what a recorder would of 40 steps of 5 ms, most of which are a wait for data.
MADE_UP = """
import os, sys, time
begin = time.monotonic()
with open(os.environ["PARAJOULE_REGIONS"] + "/rank", "w") as file:
    print("R 0 - 1", file=file)
    if sys.argv[1] == "?": print("U samples are unknown: for a reason", file=file)
    for at in (begin + step * 0.005 for step in range(40)):
        print(f"P {at:.6f} {at + 0.003:.6f} data_wait", file=file)
        print(f"P {at + 0.003:.6f} {at + 0.005:.6f} backward", file=file)
        print(f"S {at + 0.005:.6f} {sys.argv[1]} 0", file=file)
time.sleep(0.2)
"""

# Takes steps of 2 ms with a batch size. After the number of steps that follows, the loss is 1.
SCORED = """
import os, sys, time
begin, batch, needed, steps = time.monotonic(), *map(int, sys.argv[1:])
with open(os.environ["PARAJOULE_REGIONS"] + "/rank", "w") as file:
    print("R 0 - 1", file=file)
    for step in range(1, steps + 1):
        end = begin + step * 0.002
        print(f"P {end - 0.002:.6f} {end:.6f} backward\\nS {end:.6f} {batch} 0", file=file)
        print(f"V {end + 1e-5:.6f} 0 {needed / step} loss", file=file)
time.sleep(0.002 * steps + 0.01)
"""

# The same of two ranks that wait for the network, with a fact about them.
WAITING = """
import os, sys, time
begin = time.monotonic()
for rank in range(2):
    with open(f"{os.environ['PARAJOULE_REGIONS']}/{rank}", "w") as file:
        print(f"R {rank} - 2\\nF inputs 1\\nF {sys.argv[1]}", file=file)
        for at in (begin + step * 0.005 for step in range(60)):
            print(f"P {at:.6f} {at + 0.001:.6f} forward", file=file)
            print(f"P {at + 0.001:.6f} {at + 0.005:.6f} exposed_communication", file=file)
            print(f"S {at + 0.005:.6f} 4 0.004", file=file)
time.sleep(0.3)
"""


class PhasesTest(TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_program(self, text: str, *words: object, options: tuple[str, ...] = ("--torch",),
                    path: str = "") -> tuple[str, dict[str, Any]]:
        """What the program printed, and what was told of it."""
        file = self.folder / "measured.json"
        environment = {**os.environ, "PYTHONPATH": path,
                       "PARAJOULE_RECORDS": str(self.folder / "records")}
        done = subprocess.run(
            [PROGRAM, "measure", "--quiet", "--json", file, *options, "--", sys.executable, "-c",
             text, *map(str, words)],
            env=environment, capture_output=True, text=True, check=False)
        said = re.sub(r"parajoule: (synchronous|local_sgd .*) on 1 rank\n", "", done.stderr)
        self.assertEqual((done.returncode, said), (0, ""))
        told = json.loads(file.read_text())
        check(told, SCHEMA, SCHEMA, "measured.json")
        return done.stdout, told

    def test_a_loop(self) -> None:
        own = self.folder / "own"
        own.mkdir()
        (own / "sitecustomize.py").write_text("OWN = 'runs too'\n")
        plain, told = self.run_program(LOOP, self.folder / "m.pt", options=(), path=str(own))
        self.assertIsNone(told["training"])
        # A run is repeated if the program's own timers show that the machine paused between them.
        for _ in range(3):
            metered, told = self.run_program(LOOP, self.folder / "m.pt", path=str(own))
            knows, training = json.loads(metered), told["training"]
            if knows["untimed_share"] < 0.02:
                break
        for same in ("digest", "hidden", "path"):
            self.assertEqual(knows[same], json.loads(plain)[same])
        self.assertEqual(knows["hidden"], "runs too")
        self.assertEqual((training["steps"], training["samples"]), (20, 1280))
        times = {phase["phase"]: phase["seconds"] for phase in training["phases"]}
        self.assertEqual(set(times), {"data_wait", "forward", "backward", "update", "evaluation",
                                      "checkpoint", "other", "start", "end"})
        self.assert_nearly(times["data_wait"], knows["load"])
        self.assert_nearly(times["forward"] + times["backward"], knows["compute"])
        loop = sum(times.values()) - times["start"] - times["end"]
        self.assertLess(times["other"], 0.02 * loop)
        self.assert_nearly(times["checkpoint"], knows["save"])
        energies = [phase["measured_joules"] or phase["modelled_joules"]
                    for phase in training["phases"]]
        self.assertNotIn(None, energies)
        totals = told["totals"]["measured"] or told["totals"]["modelled"]
        self.assertAlmostEqual(sum(energies) / totals["energy_joules"], 1, 2)

    def assert_nearly(self, found: float, known: float) -> None:
        self.assertGreater(found, 0.9 * known)
        self.assertLess(found, 1.2 * known)

    def test_ranks_that_are_forked(self) -> None:
        _, told = self.run_program(RANKS, self.folder / "store")
        training = told["training"]
        self.assertEqual([(rank["rank"], rank["steps"]) for rank in training["ranks"]],
                         [(0, 20), (1, 20)])
        self.assertEqual(training["slowest_rank"], 1)
        times = [rank["phase_seconds"] for rank in training["ranks"]]
        self.assertGreater(times[1]["data_wait"], 20 * 0.05)
        waits = [rank["waiting_seconds"] for rank in training["ranks"]]
        self.assertGreater(waits[0]["slow_rank"], waits[1].get("slow_rank", 0))
        self.assertEqual(["evaluation" in each for each in waits], [False, True])
        self.assert_is_a_pilot_run()

    def assert_is_a_pilot_run(self) -> None:
        done = subprocess.run([PROGRAM, "plan", "--pilots", self.folder / "records", "--json",
                               "--samples", "640000"], capture_output=True, text=True, check=True)
        run, = json.loads(done.stdout)["choices"]
        self.assertEqual((run["nodes"], run["ranks"], run["local_batch_size"]), (1, 2, 32))
        self.assertGreater(run["seconds"]["value"], 640000 / 64 * 0.04)  # sleeps 50 ms a step

    def parajoule(self, *words: object, status: int = 0) -> str:
        done = subprocess.run([PROGRAM, *map(str, words)], cwd=self.folder, text=True, check=False,
                              env={**os.environ, "PARAJOULE_RECORDS": "records"},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def made_up(self, samples: str, *options: object) -> str:
        return self.parajoule("measure", "--torch", "--name", "made_up", *options, "--",
                              sys.executable, "-S", "-c", MADE_UP, samples)

    def test_the_ending(self) -> None:
        ending = self.made_up("?", "--samples-per-step", 8, "--tokens-per-step", 80)
        for row in ("training     40 steps on 1 rank, 320 samples, 3200 tokens\n",
                    "speed        1600 samples/s, 16000 tokens/s, 5 ms per step\n", "per token ",
                    "waste        data wait: 60 % of the loop's 0.2 s\n", "num_workers"):
            self.assertIn(row, ending)
        self.assertNotIn("unknown", ending)
        self.assertLessEqual(len(ending.splitlines()), 15)
        self.assertLessEqual(max(map(len, ending.splitlines())), 80)

    def test_advice_is_in_the_terms_of_the_program(self) -> None:
        for fact, term in (("library ddp", "no_sync()"), ("sums group", "tensor parallelism"),
                           ("library fsdp2", "reshard_after_forward")):
            ending = self.parajoule("measure", "--torch", "--records", fact, "--", sys.executable,
                                    "-S", "-c", WAITING, fact)
            self.assertIn(term, ending)
            self.assertEqual("no_sync()" in ending, "ddp" in fact)
        self.parajoule("report", fact, "-o", "page")
        self.assertIn(term, (self.folder / "page/index.html").read_text())

    def test_steps_of_unknown_size_are_planned_and_validated(self) -> None:
        self.assertIn("(--samples-per-step sets them): for a reason", self.made_up("?"))
        self.assertIn("plan with --steps", self.parajoule("plan", "--samples", 1000, status=7))
        run, = json.loads(self.parajoule("plan", "--steps", 4000, "--json"))["choices"]
        self.assertEqual((run["steps"], run["local_batch_size"]), (4000, 0))
        self.assertGreater(run["seconds"]["value"], 19.99)
        for steps in (40, 80):
            self.parajoule("plan", "--steps", steps, "--write", 1)
            self.made_up("?", "--prediction", "plans/run-1.prediction")
        validated = json.loads(self.parajoule("validate", "--json"))
        self.assertEqual(len(validated["runs"]), 1)
        self.assertRegex(validated["left_out"][0], "took 40 steps, its prediction 80")
        for text in ("seconds 1 2 3", "seconds nan 1 3 joules 2 1 3 measured work 40 1 8",
                     "seconds 2 1 3 joules -2 1 3 measured work 40 1 8",
                     "seconds 2 1 3 joules 2 1 3 measured work 0 1 8"):
            (self.folder / "wrong").write_text(text + "\n")
            self.assertIn("is not a prediction", self.parajoule(
                "measure", "--torch", "--prediction", "wrong", "--", "true", status=2))

    def test_a_run_to_a_target_is_validated_with_any_steps(self) -> None:
        def train(*numbers: int, options: tuple[str, ...] = ()) -> None:
            self.parajoule("measure", "--torch", "--name", "scored", *options, "--", sys.executable,
                           "-S", "-c", SCORED, *numbers)

        train(8, 60, 60)
        train(64, 20, 20)
        self.assertIn("train until loss = 1", self.parajoule(
            "plan", "--target-score", "loss<=1", "--batches", 64, "--write", 1))
        for numbers in ((64, 30, 30), (64, 30, 20), (64, 10, 20), (32, 20, 20)):
            train(*numbers, options=("--prediction", "plans/run-1.prediction"))
        validated = json.loads(self.parajoule("validate", "--json"))
        self.assertEqual(len(validated["runs"]), 1)
        self.assertCountEqual([line.split(": ")[1] for line in validated["left_out"]],
                              ["did not reach loss = 1 in 20 steps",
                               "reached loss = 1 after 10 steps, but went on to 20",
                               "had a local batch of 32, its prediction 64"])

    def test_steps_need_a_size_among_several(self) -> None:
        self.made_up("8")
        self.made_up("16")
        self.assertIn("8, 16; say with --batches", self.parajoule("plan", "--steps", 50, status=2))
        planned = json.loads(self.parajoule("plan", "--steps", 50, "--batches", 16, "--json"))
        self.assertEqual(planned["samples"], 800)

    def test_warnings_of_a_method_name_the_line_of_the_program(self) -> None:
        self.assertEqual(self.run_program(WARNED, path=os.environ["PYTHONPATH"])[0], "<string>\n")

    def test_a_method_is_recorded_with_its_options(self) -> None:
        self.run_program(WARNED.replace('"synchronous", model', '"local_sgd", model')
                         .replace("0.1))", "0.1), period=3)"), path=os.environ["PYTHONPATH"])
        with contextlib.closing(sqlite3.connect(next(self.folder.glob("records/*.db")))) as record:
            settings = dict(record.execute("select key, value from setting"))
        self.assertRegex(settings["process.0.seen.method"], r"^local_sgd, period=3\b")
        self.assertEqual(settings["process.0.seen.replicas"], "1")

    def test_other_programs(self) -> None:
        """One that trains nothing, and one that may not see us."""
        for text in ("import torch; torch.ones(1).sum()", "print(1)"):
            self.assertIsNone(self.run_program(text)[1]["training"])


if __name__ == "__main__":
    unittest.main()
