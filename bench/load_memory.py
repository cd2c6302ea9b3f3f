#!/usr/bin/env python3
"""The memory that each rank takes, and the bytes that it reads, while it loads a pretrained GPT-2.

    bench/load_memory.py PARAJOULE FOLDER     a folder with config.json, tokenizer.json and a model.safetensors in float32

A rank counts as loading while it has that file open; /proc is read every few milliseconds."""

import contextlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

CASES = ("ranks=1", "ranks=2 method=zero zero.stage=3", "ranks=4 method=zero zero.stage=3", "ranks=2 method=pipeline")


def family(process: Path) -> list[Path]:
    children = (process / "task" / process.name / "children").read_text().split()
    return [process, *(each for child in children for each in family(Path("/proc", child)))]


def counters(process: Path) -> dict[str, int]:
    text = (process / "status").read_text() + (process / "io").read_text()
    return {key: int(value) * (1024 if unit else 1) for key, value, unit in re.findall(r"(\w+):\s+(\d+)( kB)?", text)}


def watch(command: list[str], folder: str, file: Path) -> list[list[dict[str, int]]]:
    """For each rank, its counters just before it loads, and all while it does."""
    before: dict[Path, dict[str, int]] = {}
    loading: dict[Path, list[dict[str, int]]] = {}
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL) as run:
        while run.poll() is None:
            time.sleep(0.002)
            with contextlib.suppress(OSError):  # A process may end at any time.
                for process in family(Path("/proc", str(run.pid))):
                    now = counters(process)
                    if str(file) not in map(os.readlink, (process / "fd").iterdir()):
                        before[process] = now
                    elif b"--run" in (process / "cmdline").read_bytes():
                        loading.setdefault(process, [before[process]]).append(now)
    if run.returncode or not loading:
        sys.exit("the training failed, or no rank was seen to load")
    return list(loading.values())


def main(program: str, model: str) -> None:
    file = Path(model, "model.safetensors").resolve()
    print(f"in MB; the file has {file.stat().st_size / 1e6:.0f}")
    for case in CASES:
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "t.bin").write_bytes(bytes(range(160)) * 2)
            shutil.copy(Path(model, "tokenizer.json"), folder)
            Path(folder, "e.toml").write_text('version = 1\nsteps = 1\nglobal_batch_size = 4\ngpt2.context = 8\n'
                                              'tokens.path = "t.bin"\ndevice = "cpu"\nthreads = 1\n')
            settings = [f"--set={one}" for one in (f"start_from={Path(model).resolve()}", *case.split())]
            for first, *_, last in watch([str(Path(program).resolve()), "train", "e.toml", *settings], folder, file):
                print(f"{case:34} had {first['VmRSS'] / 1e6:5.0f}, grew by {(last['VmHWM'] - first['VmRSS']) / 1e6:4.0f}, "
                      f"read {(last['rchar'] - first['rchar']) / 1e6:4.0f}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
