"""One small training of each method, which releases store."""

from __future__ import annotations

import array
import os
import pathlib
import random
import shutil
import signal
import struct
import subprocess
import sys
import time
from collections.abc import Sequence
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "examples"))
from read_checkpoint import entries

Word = str | pathlib.Path
Entry = tuple[str, tuple[int, ...], bytes]  # of a checkpoint: type, shape and content

HERE = pathlib.Path(__file__).resolve().parent
START_SECONDS = 100  # a machine under load takes its time to start ranks
DONE, STOPPED = 0, 75
TORCH_PYTHON = os.environ.get("PARAJOULE_TORCH_PYTHON", "/usr/bin/python3")

# What each method needs to be itself on two ranks that train: none may fall back to another one.
# A training is called like its method, unless it sets `method`. These repeat bit for bit.
REPEATING: dict[str, dict[str, str]] = {
    "synchronous": {},
    "local_sgd": {"local_sgd.period": "3"},
    "lsgd": {"ranks": "3"},
    "pipe_sgd": {"pipe_sgd.width": "3"},
    "hierarchical_parallel_sgd": {"sgd.momentum": "0"},
    "delayed_averaging": {},
    "coarse_sparse": {"coarse_sparse.chunk": "100", "coarse_sparse.sparsity": "0.5"},
    "post_local_sgd": {"post_local_sgd.first_decay": "false", "post_local_sgd.from_epoch": "1",
                       "post_local_sgd.period": "3"},
    "cocod_sgd": {"cocod_sgd.period": "3"},
    "overlap_local_sgd": {"overlap_local_sgd.period": "3"},
    "oldsgd": {"oldsgd.period": "3"},
    "biased_local_sgd": {"biased_local_sgd.slow_ranks": "[1]", "biased_local_sgd.fast_steps": "3"},
    "daso": {"ranks_per_node": "1", "daso.warmup_epochs": "0", "daso.cooldown_epochs": "0"},
    "bsp": {"ranks": "4", "bsp.servers": "2"},
    "gossip_pull": {},
    "gossip_push": {"gossip_push.period": "2"},
    "dpsgd": {},
    "sgp": {"sgp.late": "2"},
    "noloco": {"noloco.period": "3"},
    "static_prague": {"method": "prague", "prague.generator": "static", "prague.group_size": "2"},
    # With a single rank that trains, an asynchronous server repeats too.
    "single_asp": {"method": "asp", "asp.staleness": "compensated"},
    "single_easgd": {"method": "easgd", "easgd.period": "3"},
    "ring": {"method": "synchronous", "allreduce": "ring", "merged.bucket_bytes": "64",
             "timeout_seconds": "500"},
    "elastic": {"method": "local_sgd", "local_sgd.period": "3", "elastic": "true",
                "global_batch_size": "18"},
    "diloco": {"diloco.period": "4"},
    "compressed_diloco": {"method": "diloco", "diloco.period": "4", "compression": "powersgd",
                          "powersgd.rank": "1"},
    "streaming_diloco": {"streaming_diloco.period": "6", "streaming_diloco.fragments": "2",
                         "streaming_diloco.delay": "2"},
    "four_bits": {"method": "streaming_diloco", "streaming_diloco.period": "6",
                  "streaming_diloco.fragments": "2", "streaming_diloco.delay": "2",
                  "compression": "four_bits"},
    "half": {"method": "synchronous", "compression": "half"},
    "topk": {"method": "synchronous", "compression": "topk", "topk.density": "0.25",
             "topk.momentum": "0.9", "sgd.momentum": "0"},
    "one_bit": {"method": "synchronous", "compression": "one_bit"},
    "powersgd": {"method": "synchronous", "compression": "powersgd", "powersgd.rank": "1"},
    "zero": {"optimizer": "adamw", "clip_norm": "0.5"},
    "zero1": {"method": "zero", "zero.stage": "1"},
    "zero2": {"method": "zero", "zero.stage": "2"},
    "hybrid": {"hybrid.groups": "1"},
    "pipeline": {"pipeline.microbatches": "2"},
    "interleaved": {"method": "pipeline", "pipeline.order": "interleaved",
                    "pipeline.microbatches": "2", "pipeline.recompute": "true",
                    "mlp.hidden": "[2, 4, 4]"},
    "pipelined_backpropagation": {},
    # The last stage of this ResNet gets Winograd's algorithm only with pictures of this size.
    "winograd": {"method": "synchronous", "model": "resnet20", "resnet20.width": "2",
                 "idx.folder": "large_pictures", "sgd.momentum": "0"},
    "gpt2": {"method": "synchronous", "model": "gpt2", "gpt2.layers": "1", "gpt2.width": "4",
             "gpt2.heads": "2", "gpt2.context": "4", "data": "text", "text.path": "text.txt",
             "sgd.momentum": "0"},
    # In virtual time, an asynchronous method repeats too.
    "simulated_asp": {"method": "asp", "ranks": "3", "simulation.machine": "a100-hdr.toml",
                      "simulation.pass_seconds": "0.01"},
}
# The order of their exchanges depends on timing, so their weights differ from run to run.
ASYNCHRONOUS: dict[str, dict[str, str]] = {
    "asp": {"ranks": "3"},
    "ssp": {"ranks": "3"},
    "dssp": {"ranks": "3"},
    "easgd": {"ranks": "3", "easgd.period": "3"},
    "backup_workers": {"ranks": "3"},
    "adpsgd": {},
    "hierarchical_adpsgd": {"ranks_per_node": "1"},
    "prague": {"prague.group_size": "2"},
    "balanced_adpsgd": {"method": "adpsgd", "load_balancing": "dynamic"},
    "free_gossip_push": {"method": "gossip_push", "gossip_push.mode": "free"},
}
METHODS = REPEATING | ASYNCHRONOUS

# Double precision: the kernels of another processor change the last digits of 16, not of 8.
EXPERIMENT = """
version = 1
name = "small"
seed = 7
model = "mlp"
data = "idx"
ranks = 2
threads = 1
local_batch_size = 8
epochs = 3          # of six steps each
learning_rate = 0.1
precision = "float64"
evaluation_batch_size = 16

[mlp]
hidden = [4]

[idx]
folder = "pictures"
flip = true
random_crop = 1

[sgd]
momentum = 0.9
"""
INTERRUPTED_AT = 9  # within the second epoch


def write_idx(path: pathlib.Path, extents: tuple[int, ...], values: list[int]) -> None:
    header = bytes([0, 0, 8, len(extents)]) + struct.pack(f">{len(extents)}I", *extents)
    path.write_bytes(header + bytes(values))


def write_pictures(folder: pathlib.Path, zoom: int = 1) -> None:
    """Bright stripes whose place is the class, and noise, in 8 x 8 squares of `zoom` pixels."""
    folder.mkdir()
    chance = random.Random(7)
    for part, count in (("train", 96), ("t10k", 32)):
        labels = [sample % 4 for sample in range(count)]
        rows = [[chance.randrange(120) + (130 if row // 2 == label else 0) for _ in range(8)]
                for label in labels for row in range(8)]
        pixels = [pixel for row in rows for _ in range(zoom) for pixel in row for _ in range(zoom)]
        write_idx(folder / f"{part}-images-idx3-ubyte", (count, 8 * zoom, 8 * zoom), pixels)
        write_idx(folder / f"{part}-labels-idx1-ubyte", (count,), labels)


def write_experiment(folder: pathlib.Path) -> None:
    """Paths in it begin at the folder it is started in, so that all of it can be moved."""
    write_pictures(folder / "pictures")
    write_pictures(folder / "large_pictures", zoom=6)
    (folder / "text.txt").write_text("".join(f"{n} squared is {n * n}. " for n in range(24)))
    (folder / "small.toml").write_text(EXPERIMENT)
    shutil.copy(HERE.parents[1] / "machines/a100-hdr.toml", folder)


def environment(**more: str) -> dict[str, str]:
    """Ours without what would change a run: variables of the program, and of a job around us."""
    kept = {name: value for name, value in os.environ.items()
            if not name.startswith(("PARAJOULE_", "SLURM_", "PMI"))}
    return {**kept, "PARAJOULE_SECRET": "the secret of these tests", **more}


def run(words: Sequence[Word], folder: pathlib.Path, status: int = DONE,
        **variables: str) -> str:
    """What a command prints on both streams; fails if it ends with another status."""
    done = subprocess.run([str(word) for word in words], check=False, cwd=folder,
                          env=environment(**variables), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          errors="replace", timeout=300)
    assert done.returncode == status, \
        f"{' '.join(map(str, words))}: status {done.returncode}, not {status}:\n{done.stdout}"
    return done.stdout


def output(words: Sequence[Word], folder: pathlib.Path) -> str:
    """The standard output of a command that must succeed."""
    done = subprocess.run([str(word) for word in words], check=False, cwd=folder, env=environment(),
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300)
    assert done.returncode == DONE, \
        f"{' '.join(map(str, words))}: status {done.returncode}:\n{done.stderr}"
    return done.stdout


def with_package(root: pathlib.Path, program: pathlib.Path, words: Sequence[Word],
                 **variables: str) -> str:
    """Runs a command here, with the package of the checkout `root` and the build of `program`."""
    libraries = program.resolve().parents[1] / "lib"
    return run(words, HERE, PYTHONDONTWRITEBYTECODE="1",
               PYTHONPATH=str(root / "python"), OMP_NUM_THREADS="1",
               PARAJOULE_LIBRARY=str(libraries / "libparajoule_meter.so.1"),
               PARAJOULE_METHOD_LIBRARY=str(libraries / "libparajoule_method.so.1"), **variables)


def with_torch(root: pathlib.Path, program: pathlib.Path, *words: Word) -> str:
    return with_package(root, program, [TORCH_PYTHON, "torch_program.py", *words])


def settings_of(method: str) -> dict[str, str]:
    return {"name": method, "method": method, **METHODS[method]}


def words_of(program: pathlib.Path, method: str, *more: str) -> list[Word]:
    """The command line of one method's training; its run is called like the method."""
    return [program, "train", "small.toml", *more,
            *(f"--set={key}={value}" for key, value in settings_of(method).items())]


def start_waiting(words: Sequence[Word], folder: pathlib.Path,
                  **variables: str) -> subprocess.Popen[bytes]:
    """Starts a command and comes back when rank 0 waits in the step INTERRUPTED_AT."""
    mark = folder / "mark"
    fault = f"rank=0 step={INTERRUPTED_AT} kind=slow_forward seconds=60 mark={mark}"
    with open(folder / "said", "wb") as said:
        process = subprocess.Popen([str(word) for word in words], cwd=folder, stdout=said,
                                   stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL,
                                   env=environment(PARAJOULE_FAULT=fault, **variables))
    began = time.monotonic()
    while not mark.exists():
        assert process.poll() is None and time.monotonic() - began < START_SECONDS, \
            f"{words} never took step {INTERRUPTED_AT}:\n{(folder / 'said').read_text()}"
        time.sleep(0.01)
    mark.unlink()
    return process


def interrupt(words: Sequence[Word], folder: pathlib.Path, **variables: str) -> None:
    """Starts a command and tells it to stop in the step INTERRUPTED_AT."""
    process = start_waiting(words, folder, **variables)
    process.send_signal(signal.SIGUSR1)
    ended = process.wait(START_SECONDS)
    assert ended == STOPPED, f"{words}: status {ended}:\n{(folder / 'said').read_text()}"
    (folder / "said").unlink()


def run_folder(folder: pathlib.Path, method: str) -> pathlib.Path:
    """Where the one run of this method keeps its checkpoints."""
    found = list((folder / "checkpoints").glob(f"*-{method}-*"))
    assert len(found) == 1, f"{folder}: {method} has {len(found)} run folders: it began anew"
    return found[0]


def newest_checkpoint(run: pathlib.Path) -> pathlib.Path:
    files = [file for file in run.glob("*.ckpt") if file.stem.isdigit()]
    assert files, f"{run} holds no checkpoint"
    return max(files, key=lambda file: int(file.stem))


def numbers(entry: Entry) -> list[Any]:
    kind, _, data = entry
    return array.array({"float32": "f", "float64": "d", "int64": "q"}[kind], data).tolist()


def shard_files(file: pathlib.Path) -> list[pathlib.Path]:
    """The ranks' files beside the checkpoint of a split model; none for a whole model."""
    ranks = sum(name.startswith("split.shards.") for name in entries(file))
    return [file.with_suffix(f".rank{rank}.ckpt") for rank in range(ranks)]


def joined_shards(file: pathlib.Path) -> list[float]:
    """The flat weights of a split model, which do not depend on how it was split."""
    stored, by_place = entries(file), {}
    for rank, part in enumerate(shard_files(file)):
        ends = numbers(stored[f"split.shards.{rank}"])
        places = [place for begin, end in zip(ends[::2], ends[1::2]) for place in range(begin, end)]
        by_place.update(zip(places, numbers(entries(part)["shard.weights"]), strict=True))
    return [by_place[place] for place in range(numbers(stored["split.count"])[0])]


def weights(file: pathlib.Path) -> dict[str, list[float]]:
    """What was evaluated last: of all ranks, or of each where they differ."""
    stored = entries(file)
    found = {name: numbers(entry) for name, entry in stored.items()
             if name.startswith(("model.", "evaluated.")) and entry[0] in ("float32", "float64")}
    if "split.count" in stored:
        found["shards"] = joined_shards(file)
    assert found, f"{file} holds no weights"
    return found
