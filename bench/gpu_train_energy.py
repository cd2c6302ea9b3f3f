"""The cases of `bench/gpu.sh train` for the meter and for power caps."""

from __future__ import annotations

import math
import sys
from pathlib import Path

from gpu_machine import Cases, Failure, Machine, NotTried, query, settings_of, verdict
from gpu_train_nvml import Gpu, Reading
from gpu_train_speed import first_run, origin_of

RECORD_TOLERANCE = 0.05
POWER_TOLERANCE = 0.15  # The power is sampled, and on most GPUs the mean of the last second.


def compare(name: str, recorded: float, nvml: Reading, device_kind: str) -> bool:
    """On a Grace Hopper, the counter covers the whole module, so it may exceed the GPU's power."""
    most = 1 + POWER_TOLERANCE if device_kind == "gpu" else math.inf
    plausible = (1 - POWER_TOLERANCE) * nvml.integral < nvml.counter < most * nvml.integral
    near = abs(recorded - nvml.counter) < RECORD_TOLERANCE * nvml.counter
    return all([
        verdict(f"{name}: joules by its counter, by its power", f"{nvml.counter:.1f}",
                f"{nvml.integral:.1f}", "" if plausible else "WRONG" if nvml.counter else "STUCK"),
        verdict(f"{name}: joules in the record, by its counter", f"{recorded:.1f}",
                f"{nvml.counter:.1f}", "" if near else "WRONG")])


def meter(machine: Machine) -> bool:
    folder, _, counters = first_run(machine)
    if counters.problem:
        raise counters.problem
    origin, settings, right = origin_of(folder), settings_of(folder), True
    for number, uuid in enumerate(machine.gpus):
        found = query(folder, "SELECT source, device_kind, min(seconds), max(seconds) FROM source "
                              "JOIN reading USING (source) WHERE quantity = 'energy' "
                              "AND instr(covers, ?) GROUP BY source", uuid)
        if not found:
            raise Failure(f"the record has no counter of GPU {number}")
        source, kind, first, last = found[0]
        right &= compare(f"GPU {number}", float(settings.get(f"told.{source}.joules", "nan")),
                         counters.between(uuid, origin + first, origin + last), kind)
    return right


def power_cap(machine: Machine) -> bool:
    """Lowers the limit of the first GPU by a fifth, for as long as it takes to read it."""
    uuid = next(iter(machine.gpus), "")
    gpu = Gpu(uuid)
    before = gpu.limit()
    present = min(before, gpu.number("EnforcedPowerLimit"))
    cap = math.ceil(max(gpu.lowest_limit(), 0.8 * present) / 1000)
    if 1000 * cap >= present:
        raise NotTried("the GPU has its lowest limit already")
    gpu.set_limit(before)  # This changes nothing, but needs the same permission.
    try:
        during = int(machine.run(
            [machine.program, "measure", f"--power-cap={cap}", f"--records={machine.folder}", "--",
             sys.executable, str(Path(__file__).with_name("gpu_train_nvml.py")), uuid],
            CUDA_VISIBLE_DEVICES=uuid))
        capped = verdict("limit in watts during the run, and the cap", f"{during / 1000:g}",
                         str(cap), "" if during == 1000 * cap else "NOT SET")
    finally:
        after = gpu.limit()
        restored = verdict("limit after the run, and before it", f"{after / 1000:g}",
                           f"{before / 1000:g}", "" if after == before else
                           f"NOT RESTORED: run nvidia-smi -i {uuid} -pl {before / 1000:g}")
        if after == 1000 * cap:
            gpu.set_limit(before)
    return capped and restored


CASES: Cases = {"meter": meter, "power_cap": power_cap}
