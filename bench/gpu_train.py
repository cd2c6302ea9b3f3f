"""`parajoule train` on GPUs: runs the cases of `bench/gpu.sh train`.

    gpu_train.py BUILD LIBTORCH_VERSION FOLDER [CASE...]

To add cases, give a file gpu_NAME.py its CASES, as gpu_machine.py describes, and list them below.
"""

from __future__ import annotations

import os
import platform
import sys
import traceback
from pathlib import Path

import gpu_train_energy
import gpu_train_speed
import gpu_train_weights
from gpu_machine import ON_GPU, Failure, Machine, NotTried, refuse
from gpu_train_nvml import driver

CASES = gpu_train_weights.CASES | gpu_train_energy.CASES | gpu_train_speed.CASES


def outcome(name: str, machine: Machine) -> str:
    print(name, flush=True)
    try:
        return "passed" if CASES[name](machine) else "FAILED"
    except NotTried as why:
        print(f"  not tried: {why}")
        return "not tried"
    except Failure as failure:
        print(*failure.args[1:], end="", file=sys.stderr, flush=True)
        print(f"  FAILED: {failure.args[0]}")
    except Exception as error:  # noqa: BLE001 - the other cases must still run
        traceback.print_exc()
        print(f"  FAILED: {error!r}")
    return "FAILED"


def main(build: str, version: str, folder: str, *cases: str) -> None:
    if unknown := set(cases) - set(CASES):
        refuse(f"{min(unknown)} is none of the cases: {', '.join(CASES)}", 2)
    machine = Machine(Path(build).resolve(), version, Path(folder))
    names = " and ".join(sorted(set(machine.gpus.values()))) if ON_GPU else "CPU"
    print(f"Measured on {machine.ranks} x {names}, with {len(os.sched_getaffinity(0))} logical "
          f"processors ({platform.machine()})\n")
    release = machine.run([machine.program, "--version"]).strip()
    outcomes = {name: outcome(name, machine) for name in cases or CASES}
    versions = {"PyTorch": machine.version, **machine.libraries, "driver": driver()}
    print("\n" + ", ".join([release, *map(" ".join, versions.items())]))
    for kind in ("passed", "not tried", "FAILED"):
        if found := [name for name in outcomes if outcomes[name] == kind]:
            print(f"gpu.sh: {kind}: {' '.join(found)}")
    sys.exit(int("FAILED" in outcomes.values()))


if __name__ == "__main__":
    main(*sys.argv[1:])
