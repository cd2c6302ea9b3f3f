"""Two simulated GPUs, with the published power and step time of ResNet-50 on a V100 at each limit."""

import csv
import shutil
from pathlib import Path

TABLE = Path(__file__).resolve().parents[2] / "published/zeus_batch_cap.csv"
BATCH_SIZE, IMAGES = 64, 1_281_167
# Each update waits until the GPU would have finished the step, however busy the processors are.
SITECUSTOMIZE = """
import os, pathlib, time
if "LOCAL_RANK" in os.environ:
    import numpy
    from torch.optim.optimizer import register_optimizer_step_pre_hook
    gpu, end = pathlib.Path(__file__).with_name(os.environ["LOCAL_RANK"]), 0

    @register_optimizer_step_pre_hook
    def wait(*_):
        global end
        limit = int(gpu.read_text().split()[0]) / 1000
        end = (end or time.monotonic()) + numpy.interp(limit, {limits}, {seconds})
        time.sleep(max(0, end - time.monotonic()))
"""
# This program stands for sudo with the administrator's script. A UUID's digits are the GPU's handle.
SUDO = """#!/usr/bin/env -S -u NVML_STUB_NO_ROOT python3 -S
import ctypes, sys
assert sys.argv[1:3] == ["-n", "/usr/local/sbin/parajoule-set-limit"], sys.argv
sys.exit(ctypes.CDLL("libnvidia-ml.so.1").nvmlDeviceSetPowerManagementLimit(
    ctypes.c_void_p(int(sys.argv[3][-1])), round(1000 * float(sys.argv[4]))))
"""


def curve() -> tuple[tuple[float, ...], ...]:
    """Returns the ascending limits, and the watts and the seconds of a step under each."""
    with TABLE.open() as file:
        return tuple(zip(*sorted(
            (int(row["power_cap_watts"]), float(row["device_watts"]),
             float(row["epoch_seconds"]) * BATCH_SIZE / IMAGES) for row in csv.DictReader(file)
            if (row["device"], row["network"], int(row["local_batch_size"]))
            == ("V100", "resnet50", BATCH_SIZE))))


def write_gpus(folder: Path, build: Path) -> None:
    limits, watts, seconds = curve()
    shutil.copy(build / "src/metering/meter/libnvml_stub.so", folder / "libnvidia-ml.so.1")
    for gpu in "01":
        (folder / gpu).write_text(f"{1000 * limits[-1]} 0 0")
    (folder / "curve").write_text("".join(f"{limit} {power}\n" for limit, power in zip(limits, watts)))
    (folder / "sitecustomize.py").write_text(SITECUSTOMIZE.format(limits=limits, seconds=seconds))
    (folder / "sudo").write_text(SUDO)
    (folder / "sudo").chmod(0o755)


def on_gpus(command: str, folder: Path) -> str:
    """Returns the command with the variables that show it the GPUs of that folder."""
    without_root = f'NVML_STUB_NO_ROOT=1 PATH="{folder}:$PATH" ' if "--set-limit-with" in command else ""
    return (f'LD_LIBRARY_PATH="{folder}" NVML_STUB_GPUS="{folder}" CUDA_VISIBLE_DEVICES=0,1 '
            f'PARAJOULE_RUNTIME_DIR="{folder}/caps" PYTHONPATH="{folder}${{PYTHONPATH:+:$PYTHONPATH}}" '
            f"{without_root}{command}")
