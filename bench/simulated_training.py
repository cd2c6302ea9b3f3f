#!/usr/bin/env python3
"""What `parajoule train --machine` costs, and how well it predicts the time to a target.

    bench/simulated_training.py BUILD cost
    bench/two_hosts.sh --rate 50mbit --itself bench/simulated_training.py BUILD accuracy

Both train an MLP 784-128-10 on Fashion-MNIST, and take turns with real ranks. `accuracy` calibrates
the two hosts and profiles the model first. Its times count from the first batch, and the real ones
include the evaluations.
"""

import argparse
import contextlib
import os
import pathlib
import secrets
import sqlite3
import statistics
import subprocess
import sys
import tempfile

from without_mpi import without_mpi

EXPERIMENT = """
model = "mlp"
mlp.hidden = [128]
learning_rate = 0.02
schedule = "constant"
device = "cpu"
threads = 1
load_balancing = "fixed"
records = "records"
"""
METHODS = ["method=synchronous", "compression=half", "method=pipe_sgd",
           "method=local_sgd period=4", "method=adpsgd"]


def training(program: str, settings: str) -> list[str]:
    return [program, "train", "experiment.toml", *(f"--set={word}" for word in settings.split())]


def seconds_and_bytes(command: list[str]) -> tuple[float, float]:
    """The processor time of all its processes, and the peak memory of the largest."""
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        _, status, used = os.wait4(process.pid, 0)
    if status != 0:
        sys.exit(f"failed: {' '.join(command)}")
    return used.ru_utime + used.ru_stime, used.ru_maxrss * 1024


def print_cost(program: str, rounds: int) -> None:
    common = "epochs=3 local_batch_size=32"
    cases = {f"{method}, {ranks} ranks": f"simulation.machine=a100-hdr {common} method={method} "
             f"ranks={ranks}" for ranks in (64, 256) for method in ("synchronous", "adpsgd")}
    results: dict[str, list[tuple[float, float]]] = {name: [] for name in cases}
    for _ in range(rounds):
        one_rank, _ = seconds_and_bytes(training(program, common))
        for name, settings in cases.items():
            seconds, memory = seconds_and_bytes(training(program, settings))
            results[name].append((seconds / one_rank, memory))
    for name, runs in results.items():
        ratios, peaks = zip(*runs)
        print(f"{name}: {statistics.median(ratios):.2f} times the processor time of one real rank "
              f"({min(ratios):.2f} to {max(ratios):.2f}), {max(peaks) / 1e9:.2f} GB")


def seconds_to_target() -> float:
    """It reads the only record, and removes it."""
    path, = pathlib.Path("records").glob("*.db")
    with contextlib.closing(sqlite3.connect(path)) as record:
        if not record.execute("SELECT 1 FROM note WHERE text LIKE 'reached the target%'").fetchall():
            sys.exit("a run has missed the target")
        seconds, = record.execute(
            "SELECT max(seconds) - (SELECT min(begin_seconds) FROM phase) FROM epoch").fetchone()
    path.unlink()
    return float(seconds)


def print_accuracy(program: str, rounds: int) -> None:
    if "OMPI_MCA_plm_rsh_agent" not in os.environ:
        sys.exit("start it with bench/two_hosts.sh --itself")
    secret = pathlib.Path("secret").resolve()
    secret.touch(0o600)
    secret.write_text(secrets.token_hex())
    cores = sorted(os.sched_getaffinity(0))

    def on_both_hosts(command: list[str]) -> None:
        without_mpi(lambda rank: ["taskset", "-c", str(cores[-rank]), *command], secret)

    on_both_hosts([program, "calibrate", "--write", "machine.toml"])
    pathlib.Path("profile.toml").write_bytes(subprocess.check_output(
        [program, "models", "mlp", "--measure", "--set=hidden=[128]", "--batch-size=256",
         "--threads=1"]))
    print("method                      real s  simulated s  error (each seed)")
    for method in METHODS:
        real, simulated = [], []
        for seed in range(rounds):
            command = training(program, f"{method} seed={seed} ranks=2 local_batch_size=256 "
                               "epochs=20 target_error=16 evaluate_every_steps=40")
            on_both_hosts(command)
            real.append(seconds_to_target())
            seconds_and_bytes([*command, "--machine=machine.toml", "--profile=profile.toml"])
            simulated.append(seconds_to_target())
        each = ", ".join(f"{ours / truth - 1:+.0%}" for ours, truth in zip(simulated, real))
        print(f"{method:26} {statistics.mean(real):7.1f} {statistics.mean(simulated):12.1f}  "
              f"{sum(simulated) / sum(real) - 1:+.0%} ({each})", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("build", type=pathlib.Path)
    parser.add_argument("what", choices=["cost", "accuracy"])
    parser.add_argument("--rounds", type=int, default=3)
    wanted = parser.parse_args()
    program = str(wanted.build.resolve() / "bin/parajoule")
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        pathlib.Path("experiment.toml").write_text(EXPERIMENT)
        (print_cost if wanted.what == "cost" else print_accuracy)(program, wanted.rounds)


if __name__ == "__main__":
    main()
