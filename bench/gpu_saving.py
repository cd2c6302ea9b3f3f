#!/usr/bin/env python3
"""Holds the claim of `--save-energy 5%` against a second run, on the visible NVIDIA GPUs.

    gpu_saving.py BUILD [--seconds 240] [--set-limit-with COMMAND]

Each of the two runs takes about so many seconds. The exit status is 1 if a check fails, and 3 if
the limits cannot be set. With GPU_TEST=cpu, a tiny model trains on one core instead, at a fixed
pace, because the speed of a CPU varies by more than the checks allow.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

ON_CPU = os.environ.get("GPU_TEST") == "cpu"
DRIFT = 0.01  # is allowed between two runs
CPU_STEP_SECONDS = 0.1


def train(steps: int) -> None:
    import torch

    device = torch.device("cpu" if ON_CPU else f"cuda:{os.environ['LOCAL_RANK']}")
    if not ON_CPU:
        torch.cuda.set_device(device)
    torch.distributed.init_process_group("gloo" if ON_CPU else "nccl")
    width, depth = (16, 1) if ON_CPU else (1024, 8)
    layers = [torch.nn.TransformerEncoderLayer(width, 16, 4 * width, batch_first=True)
              for _ in range(depth)]
    model = torch.nn.parallel.DistributedDataParallel(torch.nn.Sequential(*layers).to(device))
    optimizer = torch.optim.AdamW(model.parameters(), lr=1e-5)
    begun = time.monotonic()
    for step in range(1, steps + 1):
        inputs = torch.randn(16, width // 2, width, device=device)
        with torch.autocast(device.type, enabled=not ON_CPU):
            loss = (model(inputs) - inputs.flip(1)).square().mean(2).sum() / width
        optimizer.zero_grad()
        loss.backward()
        if ON_CPU:
            time.sleep(max(0, begun + step * CPU_STEP_SECONDS - time.monotonic()))
        optimizer.step()
    loss.item()
    torch.distributed.destroy_process_group()


def measured(build: Path, options: list[str], steps: int) -> Any:
    """Without steps, the command does nothing."""
    command = [sys.executable, "-m", "torch.distributed.run", "--master_addr=127.0.0.1",
               f"--nproc_per_node={1 if ON_CPU else 'gpu'}", __file__, "train", str(steps)]
    with tempfile.TemporaryDirectory() as folder:
        done = subprocess.run(
            [build / "bin/parajoule", "measure", *options, "--quiet", "--records", folder,
             "--json", f"{folder}/result", "--", *(command if steps else ["true"])], check=False)
        if done.returncode:
            sys.exit(1 if steps else done.returncode)
        return json.loads(Path(folder, "result").read_text())


def total(result: Any, key: str, without: tuple[str, ...] = ()) -> float:
    return float(sum(phase[key] for phase in result["training"]["phases"]
                     if phase["phase"] not in without))


def limits(result: Any) -> list[str]:
    return [value for key, value in result["settings"].items() if key.startswith("limit_watts.")]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--seconds", type=float, default=240)
    parser.add_argument("--set-limit-with")
    given = parser.parse_args()
    options = ["--save-energy", "5%"]
    if given.set_limit_with:
        options += ["--set-limit-with", given.set_limit_with]
    before = measured(given.build, options, 0)
    step = measured(given.build, ["--torch"], 200)["training"]["step"]["seconds"]
    saved, plain = (measured(given.build, each, round(given.seconds / step))
                    for each in (options, ["--torch"]))
    if not saved["saving"]["slowdown"]:
        sys.exit("FAILED: too few reference windows; raise --seconds")
    checks = {"the limits are those that were found": limits(before) == limits(plain)}
    for name, member, key, sign in (("saving", "measured", "measured_joules", -1),
                                    ("slowdown", "slowdown", "seconds", 1)):
        more = total(saved, key, ("start", "end")) - total(plain, key, ("start", "end"))
        seen, claim = sign * more / (total(saved, key) - more), saved["saving"][member]
        checks[f"{name}: claimed {claim['value']:.1%} ({claim['low']:.1%} to {claim['high']:.1%}), "
               f"between the runs {seen:.1%}"] = claim["low"] - DRIFT < seen < claim["high"] + DRIFT
    checks["the slowdown is within 5%"] = seen < 0.05 + DRIFT
    for text, holds in checks.items():
        print(f"{'ok' if holds else 'FAILED':8}{text}")
    sys.exit(not all(checks.values()))


if __name__ == "__main__":
    if sys.argv[1:2] == ["train"]:
        train(int(sys.argv[2]))
    else:
        main()
