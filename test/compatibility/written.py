"""All that a release writes, small: an interrupted training of each method, a record of each kind,
an unfinished study, prepared data, a prediction, measured profiles and a calibrated machine, states
and records of PyTorch programs. It is stored for later releases, which open it: stored.py."""

from __future__ import annotations

import os
import pathlib
import shutil
import signal
import socket
import struct
import subprocess
import sys
import time

import jobs
import trainings
from trainings import METHODS, interrupt, run, words_of

STUDY = """
version = 1
name = "study"
experiment = "small.toml"
seeds = [{seeds}]
resume = true
idle_seconds = 0.2

[set]
allreduce = "ring"
timeout_seconds = 500
merged.bucket_bytes = 64

[axes]
ranks = [1]
method = ["synchronous"]

[cases]
plain = {{}}
compressed = {{ optimizer = "adam", compression = "powersgd", powersgd.rank = 1 }}
"""

# Its finding makes the sweep store a checksum of the plan.
SIMULATED_STUDY = """
name = "simulated"
experiment = "small.toml"
seeds = [{seeds}]

[set]
allreduce = "ring"
precision = "float32"
simulation.machine = "a100-hdr.toml"
simulation.pass_seconds = 0.01

[cases]
plain = {{ merged.bucket_bytes = 64 }}
local = {{ method = "local_sgd", local_sgd.period = 3 }}
untrained = {{ train = false, method = "diloco" }}

[[findings]]
case = "local"
less = "time"
than = "plain"
"""

WEATHER = """
version = 1
name = "weather"
model = "fourcastnet"
data = "weather"
threads = 1
epochs = 2
local_batch_size = 4
keep_best = true

[weather]
folder = "prepared/weather"

[fourcastnet]
patch = 4
width = 8
depth = 1
blocks = 2
"""

# What a program writes down of its regions, in the form that docs/measuring.md promises.
REGIONS = """
import os, pathlib, time
told = pathlib.Path(os.environ["PARAJOULE_REGIONS"], str(os.getpid()))
now = lambda: time.clock_gettime(time.CLOCK_MONOTONIC)
with told.open("w") as file:
    for number, name in enumerate(("first", "second%20one"), 1):
        file.write(f"B {number} {now()} {name}\\n")
        time.sleep(0.3)
        file.write(f"E {number} {now()}\\n")
"""

BOARD = """timestamp, index, name, power.draw [W]
2025/11/30 10:11:12.000, 0, NVIDIA A100-SXM4-40GB, 100.00 W
2025/11/30 10:11:13.000, 0, NVIDIA A100-SXM4-40GB, [N/A]
2025/11/30 10:11:14.000, 0, NVIDIA A100-SXM4-40GB, 200.00 W
2025/11/30 10:11:15.000, 0, NVIDIA A100-SXM4-40GB, 300.00 W
"""

PILOTS = """nodes,devices_per_node,local_batch_size,power_cap_watts,step_seconds,node_watts
,,,,,40
1,1,4,,0.016,126
1,1,8,,0.031,115
1,1,8,100,0.033,98
2,1,8,,0.032,115
"""
PRICES = """time,price_per_kwh
2026-12-24T00:00Z,0.4
2026-12-24T01:00Z,0.2
2026-12-24T02:00Z,0.3
"""
# Every limit and every cost, and a batch that cannot be predicted: the answer has all its members.
PLAN = ("plan small.toml --pilots=pilots.csv --nodes=1..4 --batches=4,8,16 --deadline=2h "
        "--max-kwh=1 --max-node-hours=10 --max-global-batch=16 --price=prices.csv "
        "--carbon=300 --start=2026-12-24T00:00Z --json")
# Questions about the measured files. Together their answers have
# every member: a whole run, stages, excluded and approximate methods, and advice for PyTorch.
BEST = {"best": "simulate small.toml --profile=measured.toml --machine=calibrated.toml --ranks=4 "
                "--set=precision=float32 --set=clip_norm=1 --samples=96 --best --json",
        "best_pytorch": "simulate --profile=pytorch.toml --machine=calibrated.toml --ranks=8 "
                        "--samples=25600 --best --json"}


def write_wall(file: pathlib.Path) -> None:
    """A wall meter's readings of the next minutes, for a source that is measured anywhere."""
    now = time.time()
    file.write_text("time,watts\n" + "".join(
        f"{now + second:.1f},{100 + second % 7}\n" for second in range(-10, 300)))


def write_netcdf(file: pathlib.Path) -> None:
    """Waves that travel, on 24 steps of 8 x 8 cells: classic NetCDF, by its specification."""
    def text(word: str) -> bytes:
        return struct.pack(">I", len(word)) + word.encode() + b"\0" * (-len(word) % 4)
    extents = {"time": 24, "lat": 8, "lon": 8}
    units = {"time": "hours since 2001-01-01", "lat": "degrees_north", "lon": "degrees_east",
             "t": "K", "u": "m/s"}
    grid = [(step, row, column) for step in range(24) for row in range(8) for column in range(8)]
    content = {"time": [6.0 * step for step in range(24)],
               "lat": [70.0 - 10 * row for row in range(8)],
               "lon": [10.0 * column for column in range(8)],
               "t": [280 + (step + row * column) % 9 + row / 8 for step, row, column in grid],
               "u": [(2 * step + row + column) % 7 - 3.0 for step, row, column in grid]}
    dimensions = struct.pack(">II", 10, 3) + b"".join(
        text(name) + struct.pack(">I", extent) for name, extent in extents.items())

    def variables(begin: int) -> bytes:
        told = struct.pack(">II", 11, len(content))
        for name, numbers in content.items():
            of = [list(extents).index(name)] if name in extents else [0, 1, 2]
            told += (text(name) + struct.pack(f">I{len(of)}I", len(of), *of)
                     + struct.pack(">II", 12, 1) + text("units") + struct.pack(">I", 2)
                     + text(units[name]) + struct.pack(">III", 5, 4 * len(numbers), begin))
            begin += 4 * len(numbers)
        return told

    before = b"CDF\x01" + struct.pack(">I", 0) + dimensions + struct.pack(">II", 0, 0)
    header = before + variables(len(before) + len(variables(0)))
    file.write_bytes(header + b"".join(struct.pack(f">{len(numbers)}f", *numbers)
                                       for numbers in content.values()))


def undisturbed(program: pathlib.Path, method: str, folder: pathlib.Path) -> pathlib.Path:
    """The last checkpoint of a training in one go, which runs only once for each folder."""
    if not folder.exists():
        folder.mkdir()
        trainings.write_experiment(folder)
    if not any(folder.glob(f"checkpoints/*-{method}-*")):
        run(words_of(program, method), folder)
    return trainings.newest_checkpoint(trainings.run_folder(folder, method))


def interrupt_elastic(program: pathlib.Path, folder: pathlib.Path) -> None:
    """Three ranks lose one, and the others are interrupted."""
    words = words_of(program, "elastic", "--ranks=3")
    with socket.socket() as reserved:  # nobody else is given this port, but rank 0 can listen at it
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        world = {"WORLD_SIZE": "3", "MASTER_ADDR": "127.0.0.1",
                 "MASTER_PORT": str(reserved.getsockname()[1])}
        others = [subprocess.Popen(words, cwd=folder, stdout=subprocess.DEVNULL,
                                   env=trainings.environment(
                                       RANK=rank, PARAJOULE_FAULT="rank=2 step=4 kind=kill_forward",
                                       **world)) for rank in "12"]
        interrupt(words, folder, RANK="0", **world)
    ended = [process.wait(trainings.START_SECONDS) for process in others]
    assert ended == [trainings.STOPPED, -signal.SIGKILL], ended


def resumed(program: pathlib.Path, method: str, folder: pathlib.Path) -> pathlib.Path:
    """The last checkpoint of an interrupted training, which goes on in a copy of the folder."""
    copy = shutil.copytree(folder, folder.parent / f"resumed_{method}")
    run(words_of(program, method), copy)
    return trainings.newest_checkpoint(trainings.run_folder(copy, method))


def trained(program: pathlib.Path, folder: pathlib.Path) -> None:
    """An interrupted training of each method, and the weights that an undisturbed one ends with."""
    (folder / "expected").mkdir()
    for method in METHODS:
        if method == "elastic":
            interrupt_elastic(program, folder)
        else:
            interrupt(words_of(program, method), folder)
        # No undisturbed run is like one that has lost a rank, or whose pipeline or asynchronous
        # ranks have come to rest to stop.
        if method in ("elastic", "pipelined_backpropagation", "simulated_asp"):
            last = resumed(program, method, folder)
        else:
            last = undisturbed(program, method, folder.parent / "undisturbed")
        for file in (last, *trainings.shard_files(last)):
            shutil.copy(file, folder / "expected" / file.name.replace(last.stem, method, 1))
        keep_newest(trainings.run_folder(folder, method))


def keep_newest(checkpoints: pathlib.Path) -> None:
    """Removes the checkpoint before the newest, which would only make the archive larger."""
    newest = trainings.newest_checkpoint(checkpoints).stem
    for file in checkpoints.glob("[0-9]*.ckpt"):
        if not file.name.startswith(f"{newest}."):
            file.unlink()


def killed(program: pathlib.Path, folder: pathlib.Path) -> None:
    """A run whose process is gone at once leaves its record as it was, with a log beside it."""
    process = trainings.start_waiting([program, "train", "small.toml", "--set=name=killed",
                                       "--set=ranks=1"], folder)
    time.sleep(1)  # rows are written three times a second
    children = pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text()
    for child in children.split():
        os.kill(int(child), signal.SIGKILL)
    process.wait()
    (folder / "said").unlink()


def rehearsed(program: pathlib.Path, root: pathlib.Path, folder: pathlib.Path) -> None:
    shutil.copy(root / "models/mlp.toml", folder)
    run([program, "simulate", "small.toml", "--machine=a100-hdr.toml", "--profile=mlp.toml",
         "--set=precision=float32", "--set=name=rehearsed"], folder)


def recorded(program: pathlib.Path, root: pathlib.Path, folder: pathlib.Path) -> None:
    """A record of each kind."""
    write_wall(folder / "wall.csv")
    run([program, "train", "small.toml", "--wall", "wall.csv", "--set=name=finished",
         "--set=keep_best=true", "--set=settling_steps=2"], folder)
    killed(program, folder)
    run([program, "measure", "--idle", "300ms", "--wall", "wall.csv", "--pue", "1.2", "--name",
         "regions", "--quiet", "--", "python3", "-c", REGIONS], folder)
    (folder / "board.csv").write_text(BOARD)
    run([program, "import", "board.csv"], folder)
    rehearsed(program, root, folder)


def studied(program: pathlib.Path, folder: pathlib.Path) -> None:
    """A study on real ranks and a simulated one. The runs of the first seed are done, and those of
    the second were interrupted or have not begun."""
    for name, text in (("study.toml", STUDY), ("simulated.toml", SIMULATED_STUDY)):
        (folder / name).write_text(text.format(seeds="1"))
        run([program, "sweep", name], folder)
        (folder / name).write_text(text.format(seeds="1, 2"))
        interrupt([program, "sweep", name], folder)


def prepared(program: pathlib.Path, folder: pathlib.Path) -> None:
    """Pictures, and weather with a net that was trained on it."""
    (folder / "prepared").mkdir()
    run([program, "data", "prepare", "idx", "prepared/pictures", "--set=folder=pictures",
         "--samples=16"], folder)
    write_netcdf(folder / "waves.nc")
    run([program, "data", "prepare", "weather", "prepared/weather", "--set=files=waves.nc"], folder)
    (folder / "waves.nc").unlink()
    (folder / "weather.toml").write_text(WEATHER)
    run([program, "train", "weather.toml"], folder)


def planned(program: pathlib.Path, folder: pathlib.Path) -> None:
    """A plan, the experiment that it writes, the record of that run, and its validation."""
    (folder / "pilots.csv").write_text(PILOTS)
    (folder / "prices.csv").write_text(PRICES)
    run([program, "plan", "small.toml", "--pilots=pilots.csv", "--batches=8", "--write=1"], folder)
    run([program, "train", "plans/small/run-1/experiment.toml", "--set=records=predicted"], folder)
    (folder / "validate.json").write_text(run([program, "validate", "predicted", "--json"], folder))


def measured(program: pathlib.Path, root: pathlib.Path, folder: pathlib.Path) -> None:
    """The profile of a built-in model and of one in PyTorch, and this machine."""
    (folder / "measured.toml").write_text(trainings.output(
        [program, "models", "mlp", "--measure", "--batch-size=8", "--threads=1", "--input=1x8x8",
         "--classes=4", "--set=hidden=[256, 256, 256]"], folder))
    trainings.with_torch(root, program, "profile", folder / "pytorch.toml")
    run([program, "calibrate", "--seconds=0.5", "--network=0.125,5e-5", "--write=calibrated.toml"],
        folder)


def saved_states(program: pathlib.Path, root: pathlib.Path, folder: pathlib.Path) -> None:
    """The states of Method, without and with groups, and of an EnergyLog."""
    trainings.with_torch(root, program, "write", folder / "states.pt")
    for kind, python in (("ddp", trainings.TORCH_PYTHON), ("fsdp", jobs.newest_python())):
        trainings.with_package(root, program, [python, "groups_program.py", "write", kind,
                                               folder / "groups" / kind])
    with jobs.simulated_gpus(program) as gpus:
        trainings.with_package(root, program, [sys.executable, "logs_program.py", "write",
                                               folder / "energy_log.json"], **gpus)


def write_all(root: pathlib.Path, program: pathlib.Path, folder: pathlib.Path) -> None:
    """By `program`, which is of the checkout `root`, into a new folder."""
    folder.mkdir()
    trainings.write_experiment(folder)
    trained(program, folder)
    recorded(program, root, folder)
    studied(program, folder)
    prepared(program, folder)
    planned(program, folder)
    measured(program, root, folder)
    saved_states(program, root, folder)
    jobs.write_all(program, folder)
