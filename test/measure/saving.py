"""`measure --save-energy` on simulated GPUs, whose power and speed follow their limits."""

import contextlib
import itertools
import json
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import sqlite3
import sys
import time

import saving_job
from together import ended, on_node, started

from bench import Record, descendants, is_dead, own_group, wait_for

sys.path.insert(0, str(pathlib.Path(__file__).parents[1]))
from schema import check

SAVE = ["--save-energy", "5%"]
JOB = [sys.executable, "-S", saving_job.__file__, "lines", "1", "0.8"]
FOUND = [400, 400]
SCRIPT = f"""#!{sys.executable} -S
import os, sys, time
open("arguments", "w").write(repr(sys.argv[1:-2]))
time.sleep(float(os.environ.get("SCRIPT_SECONDS", "0")))
try:
    os.remove("hang")
    time.sleep(100)
except FileNotFoundError:
    pass
if os.path.exists("fail"):
    sys.exit("not today")
file = os.path.join(os.environ["NVML_STUB_GPUS"], str(int(sys.argv[-2][-1]) - 1))
(limit, counter, then), now = map(float, open(file).read().split()), time.monotonic()
with open(file + str(now), "w") as draft:
    print(round(1000 * float(sys.argv[-1])), int(counter + (now - then) * limit), now, file=draft)
os.rename(draft.name, file)
"""


class Node:
    def __init__(self, bench, name="node", gpus=2, window=0.2):
        self.bench, self.folder = bench, bench.folder / name
        self.folder.mkdir()
        (self.folder / "libnvidia-ml.so.1").symlink_to(os.environ["NVML_STUB"])
        self.files = [self.folder / str(gpu) for gpu in range(gpus)]
        for file in self.files:
            file.write_text("400000 0 0")
        self.options = []
        self.environment = {
            "LD_LIBRARY_PATH": str(self.folder), "NVML_STUB_GPUS": str(self.folder),
            "PARAJOULE_RUNTIME_DIR": str(self.folder / "caps"), "OMP_NUM_THREADS": "1",
            "CUDA_VISIBLE_DEVICES": ",".join(file.name for file in self.files),
            "PARAJOULE_SAVING_WINDOW": str(window)}

    def without_root(self):
        (self.folder / "set").write_text(SCRIPT)
        (self.folder / "set").chmod(0o755)
        self.environment["NVML_STUB_NO_ROOT"] = "1"
        self.options = ["--set-limit-with", f"{self.folder.name}/set '$HOME; *' >x"]
        return self

    def limits(self):
        return [int(file.read_text().split()[0]) / 1000 for file in self.files]

    def is_restored(self):
        return set(self.limits()) == {400} and not list(self.folder.glob("caps/*"))

    def wait_until_lowered(self):
        wait_for("a lower limit", lambda: min(self.limits()) < 399)

    def start(self, *options):
        (self.bench.folder / "end").unlink(missing_ok=True)
        return self.bench.start(JOB, [*SAVE, *self.options, *options],
                                environment=self.environment, preexec_fn=own_group)

    def run(self, command, *options):
        return self.bench.run(command, [*self.options, *options], environment=self.environment)


def finish(bench, *processes):
    (bench.folder / "end").touch()
    statuses, errors = ended(processes)
    assert not any(statuses), errors
    return " ".join(errors.decode().split())


def command(bench, *words):
    status, output, errors = bench.run([], words=[bench.program, *words])
    return status, " ".join((output + errors).decode().split())


def rounds(bench):
    time.sleep(0.2)
    with contextlib.suppress(sqlite3.Error, TypeError):  # a record that is just being made
        return [json.loads(value) for file in bench.records()
                for key, value in Record(file).settings.items() if key.startswith("saving.round.")]
    return []


def saves(bench):
    """The waiting GPU is slowed more, and the claim is in the summary, JSON, record and report."""
    node = Node(bench)
    process = node.start("--json", "out.json")
    wait_for("nine rounds", lambda: len(rounds(bench)) > 8)
    said = finish(bench, process)
    assert "of the measured energy" in said and "of 5 % allowed" in said, said
    assert re.search(r"last lowered to \d+ to \d+ W, from 400 W", said), said
    assert "(GPUs only) slowdown" in said or re.search(r"needs a run of \S+ \w+ slowdown", said), "the line is whole"
    assert node.is_restored()
    slow, waiting = [w for r in rounds(bench) for w in r if w["lowered"]][-1]["nodes"][0]["limits"]
    assert waiting < slow <= 400, (slow, waiting)
    result = json.loads((bench.folder / "out.json").read_text())
    schema = json.loads((pathlib.Path(__file__).parents[2] / "docs/measure.schema.json").read_text())
    check(result, schema, schema, "")
    assert result["saving"]["measured"]["value"] > 0.01, result["saving"]
    status, said = command(bench, "runs", "recompute", "last")
    assert status == 0 and "readings give the saving" in said, said
    assert command(bench, "report", "records", "-o", "page")[0] == 0
    assert len(list(bench.folder.glob("page/**/saving_*.svg"))) == 3
    assert "power limits saved" in (bench.folder / "page/summary.md").read_text().split("##")[0]
    assert "varied under --save-energy" in command(bench, "plan", "--samples", "1000")[1]
    # Energy moves between windows, and the run's total stays.
    # It moves only into references that a lowered window follows: between two, it may cancel.
    windows = [window for each in rounds(bench)[1:8] for window in each]
    at_edges = " OR ".join(f"abs(seconds - {before['nodes'][0]['end']}) < 0.1"
                           for before, after in itertools.pairwise(windows)
                           if after["lowered"] and not before["lowered"])
    scale = """UPDATE setting SET value = json_set(value, '$[0].nodes[0].energy.measured',
        {} * json_extract(value, '$[0].nodes[0].energy.measured')) WHERE key = 'saving.round.3'"""
    for change, wanted, words in [
            (scale.format(2), 1, "do not give the saving"), (scale.format(0.5), 0, "give the saving"),
            (f"UPDATE reading SET value = value + 20 WHERE value > 1000 AND ({at_edges})", 1,
             "do not give the saving"),
            ("UPDATE setting SET value = '[{}]' WHERE key = 'saving.round.2'", 2, "is damaged")]:
        with contextlib.closing(sqlite3.connect(bench.records()[0])) as record, record:
            record.execute(change)
        status, said = command(bench, "runs", "recompute", "last")
        assert status == wanted and words in said, said
    status, said = command(bench, "runs", "show")
    assert status == 0 and "of 5 % allowed" in said and "is damaged, and not in the claim" in said, said


def saving_refused(bench):
    """The job is not started, and one line says why."""
    node = Node(bench)
    node.environment["NVML_STUB_NO_ROOT"] = "1"
    for options, wanted, words in [
            (["--save-energy", "0.05"], 2, b"percent sign"), (["--save-energy", ""], 2, b"percent"),
            (["--save-energy", "nan%"], 2, b"from 0.5%"), ([*SAVE, "--rate", "1"], 2, b"5hz"),
            ([*SAVE, "--power-cap", "200"], 2, b"leave out"), (SAVE, 3, b"--set-limit-with"),
            (["--samples-per-step", "8"], 2, b"--samples-per-step requires --torch"),
            ([*SAVE, "--set-limit-with", " "], 2, b"needs a command"),
            ([*SAVE, "--set-limit-with", "./none"], 3, b"cannot start `./none`"),
            ([*SAVE, "--set-limit-with", "false"], 3, b"`false` failed"),
            ([*SAVE, "--set-limit-with", "sh -ec 'seq 30000; echo no; false'"], 3, b"30000 no"),
            ([*SAVE, "--set-limit-with", "true"], 3, b"left the limit at 400 W")]:
        status, output, errors = node.run(["echo", "ran"], *options)
        assert (status, output) == (wanted, b""), (options, status, errors)
        assert words in errors and errors.count(b"\n") == 1, errors
    statuses, errors = ended([started(bench, rank, 2, ["touch", "ran"], SAVE,
                                      environment=node.environment) for rank in range(2)])
    assert statuses == [3, 3] and b"--set-limit-with" in errors, (statuses, errors)
    assert node.is_restored() and not bench.records() and not (bench.folder / "ran").exists()
    clamps = f"sh -c 'echo 300000 0 0 >{node.files[0]}'"
    status, _, errors = node.run(["true"], *SAVE, "--set-limit-with", clamps)
    assert status == 3 and b"-pl 400" in errors, errors


def saving_lets_go(bench):
    """Limits are lifted while no step comes, and for good when somebody else sets one."""
    node = Node(bench)
    process = node.start()
    node.wait_until_lowered()
    assert b"another run sets the limit" in node.run(["true"], *SAVE)[2]
    doctor = bench.run([], words=[bench.program, "doctor", "--json"], environment=node.environment)
    assert b"has lowered the power limit" in doctor[1], doctor
    (bench.folder / "pause").touch()
    wait_for("lifted limits", lambda: node.limits() == FOUND)
    (bench.folder / "pause").unlink()
    node.wait_until_lowered()
    (node.folder / "other").write_text("123000 0 0")
    (node.folder / "other").rename(node.files[0])
    assert b"GPU 0 has a limit of 123 W" in process.stderr.readline()
    assert "somebody else" in finish(bench, process) and node.limits() == [123, 400]
    assert command(bench, "report", "records", "-o", "page")[0] == 0
    assert "has stopped: somebody else" in (bench.folder / "page/summary.md").read_text()


def saving_loses_steps(bench):
    """Limits are restored when somebody deletes the folder in which the ranks write their steps."""
    node = Node(bench)
    process = node.start()
    node.wait_until_lowered()
    variables = pathlib.Path(f"/proc/{(bench.folder / 'job').read_text()}/environ").read_text()
    shutil.rmtree(variables.split("PARAJOULE_REGIONS=")[1].split("\0")[0])
    assert b"were deleted" in process.stderr.readline()
    wait_for("lifted limits", lambda: node.limits() == FOUND)
    assert "were deleted" in finish(bench, process)


def failing_script(bench):
    """A limit that the script cannot restore is named, and the next measurement restores it."""
    node = Node(bench, window=0.5).without_root()
    process = node.start()
    node.wait_until_lowered()
    (bench.folder / "fail").touch()
    first = process.stderr.readline()
    assert b"failed: not today" in first, first
    assert (node.limits() == FOUND or b"-pl 400" in first
            or b"-pl 400" in process.stderr.readline()), "while the job runs"
    said = finish(bench, process)
    assert (node.limits() != FOUND) == ("-pl 400" in said) and "has stopped" not in said, said
    assert (bench.folder / "arguments").read_text() == repr(["$HOME; *", ">x"])
    (bench.folder / "fail").unlink()
    assert node.run(["true"])[0] == 0 and node.is_restored()


def admin_script(bench):
    """The script of `doctor --admin` passes on only a UUID and watts up to the default."""
    line = json.loads(bench.run([], words=[bench.program, "doctor", "--admin", "--json"])[1])
    script = line["lines"][-1]["line"].split("<<'END'\n")[1].split("\nEND\n")[0]
    (bench.folder / "nvidia-smi").write_text('#!/bin/sh\n[ $3 = -pl ] && echo "$@" || echo 300.00\n')
    (bench.folder / "nvidia-smi").chmod(0o755)
    words = ["sh", "-c", script.replace("PATH=", f"PATH='{bench.folder}':"), "sh"]
    assert "parajoule-set-limit !requiretty" in line["lines"][-1]["line"]
    gpu = saving_job.uuid(0)
    assert bench.run([], words=[*words, gpu, "99.5"])[1].decode() == f"-i {gpu} -pl 99.5\n"
    for wrong in ([gpu, "1000"], [gpu, "-1"], [gpu, ""], [gpu, "200 W"], ["0", "200"], [gpu],
                  [gpu + ",1", "200"]):
        assert bench.run([], words=[*words, *wrong])[0] == 2, wrong


def two_nodes(bench, folders):
    nodes = [Node(bench, f"node{n}") for n in range(2)]
    for node in nodes:
        (node.folder / "users").mkdir()
        node.environment["NVML_STUB_USERS"] = str(node.folder / "users")
    return nodes, [started(bench, n, 2, JOB, [*SAVE, "--records", folders[n]], nodes=2, node=n,
                           layout="1(x2)", words=on_node(bench, n),
                           environment={**nodes[n].environment, "RANKS": "4"}) for n in range(2)]


def saving_on_nodes(bench):
    """Under srun, both nodes have their reference windows together, and one record has them."""
    nodes, tasks = two_nodes(bench, ["records", "records"])
    wait_for("seven rounds", lambda: len(rounds(bench)) > 6)
    said = finish(bench, *tasks)
    assert "reference windows" in said and "has stopped" not in said, said
    for window in (window for each in rounds(bench) for window in each):
        assert [part["limits"] != FOUND for part in window["nodes"]] == [window["lowered"]] * 2
    assert all(node.is_restored() for node in nodes)
    assert len(bench.records()) == 1 and not list(bench.folder.glob("records/.saving*"))
    assert "readings give the saving" in command(bench, "runs", "recompute", "last")[1]


def saving_hint(bench):
    """The option is recommended for long trainings whose GPUs draw nearly their limit."""
    node = Node(bench)
    process = bench.start(JOB, ["--torch"], environment=node.environment)
    wait_for("the job", (bench.folder / "job").exists)
    time.sleep(1)
    assert "--save-energy" not in finish(bench, process)
    for change, hints in [
            ("""UPDATE phase SET begin_seconds = 2e3 * begin_seconds, end_seconds = 2e3 * end_seconds;
                UPDATE step SET seconds = 2e3 * seconds; UPDATE reading SET seconds = 2e3 * seconds;
                UPDATE reading SET value = 2e3 * value WHERE value > 1000;
                UPDATE setting SET value = 2e3 * value WHERE key LIKE 'command.0.%'""", True),
            ("UPDATE setting SET value = 700 WHERE key LIKE 'limit_watts.%'", False)]:
        with contextlib.closing(sqlite3.connect(bench.records()[0])) as record:
            record.executescript(change)
        status, said = command(bench, "runs", "show")
        assert status == 0 and ("try --save-energy" in said) == hints, said


def plan_with_clocks(bench):
    """Pilot runs under `srun --gpu-freq`, which Slurm shows in SLURMD_TRES_FREQ."""
    node = Node(bench)
    for clock, milliwatts in (("high", 400_000), ("1100,verbose", 200_000), ("low", 100_000)):
        (bench.folder / "job").unlink(missing_ok=True)
        (bench.folder / "end").unlink(missing_ok=True)
        node.files[0].write_text(f"{milliwatts} 0 0")
        (bench.folder / "limit").write_text("400000")
        process = bench.start(JOB, ["--torch"], environment={
            **node.environment, "NVML_STUB_LIMIT": "limit", "SLURM_JOB_ID": "1",
            "SLURMD_TRES_FREQ": f"gpu:{clock}"})
        wait_for("the job", (bench.folder / "job").exists)
        time.sleep(1)
        finish(bench, process)
    said = command(bench, "plan", "--samples", "1000000", "--write", "2")[1]
    for words in ("1100 MHz", "srun --gpu-freq=1100 parajoule", "had --gpu-freq=low"):
        assert words in said, said
    choices = json.loads(command(bench, "plan", "--samples", "1000000", "--json")[1])["choices"]
    assert {(each["gpu_freq_megahertz"], each["power_cap_watts"]) for each in choices} == {
        (None, None), (1100, None)}


# The rest is for the stage stress.

def hanging_script(bench):
    node = Node(bench).without_root()
    process = node.start()
    node.wait_until_lowered()
    (bench.folder / "hang").touch()
    assert b"did not end within 10 s" in process.stderr.readline()
    before = len(rounds(bench))
    wait_for("more rounds", lambda: len(rounds(bench)) > before + 1)
    node.wait_until_lowered()
    said = finish(bench, process)
    assert "paused once" in said and "has stopped" not in said and node.is_restored(), said


def saving_suspended(bench):
    """The guard lifts the limits while `measure` is stopped."""
    node = Node(bench, window=1)
    process = node.start()
    node.wait_until_lowered()
    os.killpg(process.pid, signal.SIGSTOP)
    try:
        wait_for("lifted limits", lambda: node.limits() == FOUND)
    finally:
        os.killpg(process.pid, signal.SIGCONT)
    node.wait_until_lowered()
    assert "has stopped" not in finish(bench, process) and node.is_restored()


def saving_apart(bench):
    """Nodes without a common folder leave their limits alone."""
    nodes, tasks = two_nodes(bench, ["a", "b"])
    wait_for("held GPUs", lambda: (bench.folder / "job").exists()
             and not any(node.is_restored() for node in nodes))
    wait_for("the refusal", lambda: all(node.is_restored() for node in nodes))
    assert finish(bench, *tasks).count("must share the folder") == 2


def saving_loses_node(bench):
    nodes, tasks = two_nodes(bench, ["records", "records"])
    nodes[1].wait_until_lowered()
    tasks[0].kill()
    wait_for("the limits that were found", lambda: all(node.is_restored() for node in nodes))
    assert "another node has let go" in finish(bench, tasks[1])


def children_of(parent):
    children = []
    for stat in pathlib.Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            if int(stat.read_text().rpartition(") ")[2].split()[1]) == parent:
                children.append(int(stat.parent.name))
    return children


def kill_once(node, victim, delay):
    """A negative delay is within the start. Returns whether a limit was lower at the kill."""
    job = node.bench.folder / "job"
    process = node.start()
    if delay > 0:
        node.wait_until_lowered()
    elif victim == "job":
        wait_for("the job", lambda: job.exists() and job.read_text())
    time.sleep(abs(delay))
    children, lowered = descendants(process.pid), node.limits() != FOUND
    victims = ([int(job.read_text())] if victim == "job" else [process.pid] if victim == "measure"
               else [-process.pid] if victim == "both" else [*children, -process.pid])
    for each in victims:
        with contextlib.suppress(ProcessLookupError):
            os.kill(each, signal.SIGKILL)
    process.wait()
    if victim == "guard too":
        wait_for("the end of the guard", lambda: all(map(is_dead, children)))
        node.run(["true"])
    wait_for(f"the limits after killing {victim} at {delay}", node.is_restored)
    (node.bench.folder / "end").touch()
    process.communicate()
    wait_for("the end of all processes", lambda: all(map(is_dead, children)))
    job.unlink(missing_ok=True)
    return lowered


def saving_killed(bench):
    """100 kills at random moments, a fifth of them with a script."""
    nodes = [Node(bench, "root", window=0.1), Node(bench, "user", window=0.1).without_root()]
    lowered = sum(kill_once(nodes[trial % 5 == 0], ("job", "measure", "both", "guard too")[trial % 4],
                            random.uniform(-0.2, 1.3)) for trial in range(100))
    print(f"{lowered} of 100 kills came while a limit was lowered")
    assert lowered >= 25 and all(node.is_restored() for node in nodes)


def free_port():
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        return free.getsockname()[1]


def start_torch(bench, name, hosts, options):
    port = free_port()
    processes = []
    for host in range(hosts):
        node = Node(bench, f"{name}{host}", gpus=2 // hosts, window=2)
        # Debian's torchrun cannot parse its own defaults for the last two options.
        torchrun = [os.environ["TORCH_PYTHON"], "-m", "torch.distributed.run", f"--nnodes={hosts}",
                    f"--node_rank={host}", f"--nproc_per_node={2 // hosts}", f"--master_port={port}",
                    "--master_addr=127.0.0.1", "--redirects=9:1", "--tee=9:1"]
        words = bench.words([*torchrun, saving_job.__file__, "torch", "1000"],
                            [*options, "--records", name, "--json", f"{name}{host}.json"])
        processes.append(bench.start([], words=on_node(bench, host) + words, stderr=None,
                                     environment=node.environment))
    return processes


def agrees(bench, hosts):
    """The claim is the difference from a run without the option, and the weights are the same."""
    processes = (start_torch(bench, "plain", hosts, ["--torch"])
                 + start_torch(bench, "saved", hosts, SAVE))
    weights = b"".join(process.communicate(timeout=800)[0] for process in processes).split()
    assert len(weights) == 4 and len(set(weights)) == 1, weights
    results = {name: [json.loads(file.read_text()) for file in bench.folder.glob(f"{name}?.json")]
               for name in ("plain", "saved")}
    assert all([len(run["nodes"]) for run in runs] == [hosts] for runs in results.values())

    def total(name, key, without=()):
        return sum(phase[key] for result in results[name] for phase in result["training"]["phases"]
                   if phase["phase"] not in without)

    claim = results["saved"][0]["saving"]
    for name, key, sign in (("measured", "measured_joules", -1), ("slowdown", "seconds", 1)):
        # The time for loading PyTorch differs by chance.
        more = total("saved", key, ("start", "end")) - total("plain", key, ("start", "end"))
        seen = sign * more / (total("saved", key) - more)
        print(f"{name}: claimed {claim[name]}, difference of the runs {seen:.4f}")
        assert claim[name]["low"] - 0.005 < seen < claim[name]["high"] + 0.005
    assert claim["proven"] and claim["measured"]["value"] > 0.04 and seen < 0.06


def saving_agrees(bench):
    agrees(bench, 1)


def saving_agrees_on_hosts(bench):
    agrees(bench, 2)


def saving_benchmark(bench):
    """`bench/gpu.sh saving` confirms a true claim, and writes the file to send."""
    node = Node(bench, gpus=1, window=1)
    script = pathlib.Path(__file__).parents[2] / "bench/gpu.sh"
    process = bench.start(
        [], words=[script, "saving", os.environ["TORCH_PYTHON"], "--seconds", "90"], stderr=None,
        environment=node.environment | {
            "GPU_TEST": "cpu", "PARAJOULE_BUILD": str(pathlib.Path(bench.program).parents[1]),
            "PET_MASTER_PORT": str(free_port()), "PET_REDIRECTS": "9:1", "PET_TEE": "9:1"})
    print(process.communicate(timeout=800)[0].decode())
    assert process.returncode == 0 and node.is_restored()
    report = (bench.folder / "parajoule-gpu.txt").read_text()
    assert float(re.search(r"ok +saving: .* between the runs (\S+)%", report)[1]) > 4, report


def ending_its_job(case):
    def run(bench):
        try:
            case(bench)
        finally:
            (bench.folder / "end").touch()
    return run


CASES = {case.__name__: ending_its_job(case) for case in (
    saves, saving_refused, saving_lets_go, failing_script, admin_script, saving_on_nodes,
    saving_hint, plan_with_clocks, hanging_script, saving_suspended, saving_apart,
    saving_loses_steps, saving_loses_node, saving_killed, saving_agrees, saving_agrees_on_hosts, saving_benchmark)}
