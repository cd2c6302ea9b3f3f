#!/usr/bin/env python3
"""Whether following the advice of `measure --torch` pays as it says.

    $(.ci/python-torch newest) bench/advice.py build/release [NAME...]

Each inefficiency is planted in two programs. The printed remedy is followed, with its numbers, and
the program is measured again. Savings are those of the loop's energy, so the machine must be quiet.
Both versions do the same work, so that saving is also the truth for the verdict in its four outputs.
GPUs are those of the stand-in, which draw 50 W when idle and 250 W when busy. The status is 1 if a target is missed.
"""

from __future__ import annotations

import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
from typing import Any, NamedTuple

BENCH = pathlib.Path(__file__).resolve().parent
MODELS, GPU_MODELS = ("images", "text"), ("plain", "residual")
SLOWER = 1.05  # Runs of one program differ by less.
VERDICT = re.compile(r"after took (\d+(?:\.\d+)?) % less energy than before")


class Planted(NamedTuple):
    cause: str
    settings: dict[str, Any]
    models: tuple[str, str] = MODELS
    ranks: int = 1


PLANTED = {
    "starved": Planted("data_wait", {"read_seconds": 0.0007}),
    "restarting": Planted("data_wait", {"workers": 1, "worker_start_seconds": 0.3}),
    "checkpoints": Planted("checkpoint", {"save_every": 3}),
    "logging": Planted("between_steps", {"log_every": 1}),
    "no_sync": Planted("missing_no_sync", {"accumulation": 4}, ranks=2),
    "padding": Planted("padding", {"padded_to": 96, "epochs": 4}, ("text", "recurrent")),
    "recompilation": Planted("recompilation", {"is_compiled": True, "epochs": 4}),
    "anomaly": Planted("anomaly_detection", {"anomaly": True}),
    "threads": Planted("too_many_threads", {"threads": 16, "epochs": 4}),
    "batch": Planted("small_batches", {"batch": 1, "epochs": 4}),
    "memory": Planted("memory_growth", {"keeps_outputs": True, "epochs": 40}),
    "gpu_batch": Planted("small_batches", {"batch": 128, "samples": 524_288}, GPU_MODELS),
    "gpu_item": Planted("synchronisation", {"small_layers": 2000, "read_every": 1}, GPU_MODELS),
    "gpu_float32": Planted("float32", {"tf32": False, "samples": 1_000_000}, GPU_MODELS),
    "gpu_memory": Planted("memory_growth", {"keeps_outputs": True, "batch": 32768}, GPU_MODELS)}

# The words of a remedy, and what a user who follows them changes. None takes the remedy's number.
CHANGES: list[tuple[str, dict[str, Any]]] = [
    (r"num_workers=(\d+)", {"workers": None}),
    (r"persistent_workers=True", {"persistent_workers": True}),
    (r"save less often", {"save_every": 100}),
    (r"call log_histograms less often", {"log_every": 100}),
    (r"in model\.no_sync\(\)", {"no_sync": True}),
    (r"only to its longest sequence", {"padded_to": 0}),
    (r"dynamic=True", {"dynamic": True}),
    (r"remove set_detect_anomaly", {"anomaly": False}),
    (r"set_num_threads\((\d+)\)", {"threads": None}),
    (r"use larger batches, with a learning rate", {"batch": 32}),
    (r"use larger batches, or torch\.compile", {"batch": 65536}),
    (r"read it every (\d+) steps", {"read_every": None}),
    (r"set_float32_matmul_precision", {"tf32": True}),
    (r"look for kept tensors", {"keeps_outputs": False})]


class Measured(NamedTuple):
    seconds: float  # of the loop
    joules: float
    findings: list[dict[str, Any]]


def stand_in(build: str, folder: str) -> dict[str, str]:
    libraries = pathlib.Path(build, "test/standin").resolve()
    subprocess.run([BENCH.parent / "test/gpu/libraries", build], check=True)
    return {**os.environ, "STANDIN": folder, "STANDIN_CLOCKS": "1", "STANDIN_GPUS": "1",
            "LD_PRELOAD": str(libraries / "libcuda.so.1"),
            "LD_LIBRARY_PATH": str(libraries / "nvml")}


def parajoule(build: str) -> pathlib.Path:
    return pathlib.Path(build, "bin/parajoule").resolve()


def measure(build: str, folder: str, name: str, settings: dict[str, Any], ranks: int = 1) -> Measured:
    launcher = ["-m", "torch.distributed.run", "--standalone", "--local-addr=127.0.0.1",
                f"--nproc-per-node={ranks}"] if ranks > 1 else []
    on_gpu = settings["model"] in GPU_MODELS
    program = BENCH / ("advice_gpu_program.py" if on_gpu else "advice_program.py")
    with tempfile.TemporaryDirectory() as gpu_state:
        subprocess.run([parajoule(build), "measure", "--torch", "--quiet", "--name", name, "--json",
                        "run.json", "--", sys.executable, *launcher, program, json.dumps(settings)],
                       cwd=folder, check=True, env=stand_in(build, gpu_state) if on_gpu else None)
    run = json.loads(pathlib.Path(folder, "run.json").read_text())
    loop = [each for each in run["training"]["phases"] if each["phase"] not in ("start", "end")]
    return Measured(sum(each["seconds"] for each in loop) / ranks,
                    sum(each["measured_joules"] or each["modelled_joules"] for each in loop),
                    run["findings"])


def gains_shown(build: str, folder: str) -> list[float]:
    """Returns the gain in percent that the terminal, `runs compare`, the page and JSON show, or 0."""
    texts = [subprocess.run([parajoule(build), *command, "before", "after"], cwd=folder, check=False,
                            capture_output=True, text=True).stdout
             for command in (("report", "-o", "page"), ("runs", "compare"))]
    texts.append(re.sub(r"<[^>]*>", "", pathlib.Path(folder, "page/index.html").read_text()))
    verdict = json.loads(pathlib.Path(folder, "page/report.json").read_text())["verdict"]
    return [*(float(found[1]) if (found := VERDICT.search(text.replace("\xa0", " "))) else 0
              for text in texts), -verdict["energy"]["change_percent"] if verdict else 0]


def changes_for(remedy: str) -> dict[str, Any]:
    return {key: int(found[1]) if value is None else value for words, changes in CHANGES
            if (found := re.search(words, remedy)) for key, value in changes.items()}


class Outcome(NamedTuple):
    is_first: bool
    time_ratio: float | None = None  # after the advice to before it
    saving_ratio: float | None = None  # stated to real
    is_verdict_right: bool | None = None  # None if the remedy is for memory, not for energy


def follow(build: str, folder: str, name: str, model: str) -> Outcome:
    planted = PLANTED[name]
    settings = {"model": model, **planted.settings}
    before = measure(build, folder, "before", settings, planted.ranks)
    first: dict[str, Any] = next(iter(before.findings), {"cause": "none", "remedy": ""})
    changes = changes_for(first["remedy"] or "")
    if first["cause"] != planted.cause or not changes:
        print(f"{name:<14}{model:<10}MISSED: {first['cause']}: {first['remedy']}", flush=True)
        return Outcome(False)
    after = measure(build, folder, "after", {**settings, **changes}, planted.ranks)
    saved, stated = before.joules - after.joules, first["saving_joules"]
    gain, shown = 100 * saved / before.joules, gains_shown(build, folder)
    print(f"{name:<14}{model:<10}{before.seconds:6.1f}{after.seconds:7.1f}"
          f"{'-' if stated is None else round(stated):>10}{saved:9.0f}{gain:9.0f}  "
          f"{''.join(f'{each:4.0f}' for each in shown)}  {first['remedy']}", flush=True)
    return Outcome(True, after.seconds / before.seconds,
                   None if stated is None else stated / max(saved, 1e-9),
                   None if planted.cause == "memory_growth"
                   else all(abs(each - gain) <= gain / 5 for each in shown))


def main(build: str, *names: str) -> int:
    print("planted       model   before, s  after  stated, J  saved, J  gain, %  four verdicts, %  advice")
    outcomes, clean = [], []
    for name in names or PLANTED:
        for model in PLANTED[name].models:
            with tempfile.TemporaryDirectory() as folder:
                outcomes.append(follow(build, folder, name, model))
    for model in (*MODELS, "recurrent", *GPU_MODELS):
        with tempfile.TemporaryDirectory() as folder:
            clean.append(measure(build, folder, "clean", {"model": model}).findings)
    verdicts = [each.is_verdict_right for each in outcomes if each.is_verdict_right is not None]
    first = sum(each.is_first for each in outcomes)
    slower = sum((each.time_ratio or 1) > SLOWER for each in outcomes)
    savings = [each.saving_ratio for each in outcomes if each.saving_ratio is not None]
    close = sum(1 / 1.5 <= ratio <= 1.5 for ratio in savings)
    print(f"named first: {first} of {len(outcomes)}; slower: {slower}; savings within a factor of "
          f"1.5: {close} of {len(savings)}; verdicts within a fifth: {sum(verdicts)} of "
          f"{len(verdicts)}; findings in {len(clean)} clean programs: "
          f"{[finding['title'] for findings in clean for finding in findings] or 'none'}")
    return int(first < 0.9 * len(outcomes) or slower > 0 or close < 0.8 * len(savings)
               or not all(verdicts) or any(clean))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if sys.argv[1:] else __doc__)
