"""The records of `measure --torch` that a release stores, and questions about them.

Each job gets the folder jobs/NAME, with its record and the JSON of `measure`. A job that was restarted
has a folder of records instead. GPUs are simulated.
"""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from trainings import HERE, Word, run

LLAMA = {"model_type": "llama", "hidden_size": 2048, "intermediate_size": 8192,
         "num_hidden_layers": 8, "num_attention_heads": 32, "num_key_value_heads": 8,
         "vocab_size": 32000, "max_position_embeddings": 8192}
# The machine's file is stored too, because the installed one may be corrected.
MODEL = ("simulate --model=llama --context=2048 --machine=a100-hdr.toml --ranks=16 --json "
         "--set=global_batch_size=32")
QUESTIONS = {"model_best": f"{MODEL} --best --tokens=1B",
             "model_lora": f"{MODEL} --lora=8 --set=tensor_parallel=2",
             "model_measured": f"{MODEL} --measured=jobs/plain/record.db",
             "plan_of_job": "plan --pilots=jobs/plain --samples=100000 --nodes=1 --json"}


@contextlib.contextmanager
def simulated_gpus(program: pathlib.Path) -> Iterator[dict[str, str]]:
    """Yields the variables that give a command two GPUs, which draw their limit of 400 W."""
    stub = program.resolve().parents[1] / "src/metering/meter/libnvml_stub.so"
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(stub, f"{folder}/libnvidia-ml.so.1")
        for gpu in "01":
            pathlib.Path(folder, gpu).write_text("400000 0 0")
        yield {"LD_LIBRARY_PATH": folder, "NVML_STUB_GPUS": folder, "CUDA_VISIBLE_DEVICES": "0,1",
               "PARAJOULE_RUNTIME_DIR": f"{folder}/limits"}


def newest_python() -> pathlib.Path:
    words = [HERE.parents[1] / ".ci/python-torch", "newest"]
    return pathlib.Path(subprocess.check_output(words, text=True).strip())


def free_port() -> str:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return str(server.getsockname()[1])


def measure(start: list[Word], folder: pathlib.Path, words: str, status: int = 0,
            **variables: str) -> None:
    """Runs `measure --torch`. The record keeps the command line, so PATH has to find Python."""
    run([*start, "measure", "--torch", f"--name={folder.name}", "--json=measure.json",
         *words.split()], folder, status, PATH=f"{newest_python().parent}:{os.environ['PATH']}",
        OMP_NUM_THREADS="1", PET_MASTER_PORT=free_port(), PYTHONDONTWRITEBYTECODE="1", **variables)


def plain(program: pathlib.Path, folder: pathlib.Path) -> None:
    measure([program], folder, "--idle=1s --pue=1.2 --carbon=380 --price=0.3 "
            "-- torchrun --nproc-per-node=2 job.py plain 40")


def sharded(program: pathlib.Path, folder: pathlib.Path) -> None:
    measure([program], folder, "--peak-flops=1e6 -- torchrun --nproc-per-node=4 job.py sharded 20")


def on_two_nodes(program: pathlib.Path, folder: pathlib.Path, words: str, status: int = 0,
                 **variables: str) -> None:
    """Two tasks run as under srun, each with its own boot id, shared memory and GPU."""
    port = free_port()

    def task(node: str) -> None:
        (folder / f"boot{node}").write_text(f"00000000-0000-0000-0000-00000000000{node}\n")
        kill = "KILLED_METER=$$" if status == -signal.SIGKILL else ""
        script = (f"mount --bind boot{node} /proc/sys/kernel/random/boot_id && "
                  f'mount -t tmpfs none /dev/shm && {kill} exec "$@"')
        with simulated_gpus(program) as gpus:
            measure(["unshare", "--map-root-user", "--mount", "sh", "-c", script, "sh", program],
                    folder, words, status, **gpus | variables | {"CUDA_VISIBLE_DEVICES": node},
                    RANK=node, WORLD_SIZE="2", MASTER_ADDR="127.0.0.1", MASTER_PORT=port,
                    SLURM_JOB_ID="4711", SLURM_STEP_ID="0", SLURM_PROCID=node, SLURM_NODEID=node,
                    SLURM_STEP_NUM_TASKS="2", SLURM_STEP_NUM_NODES="2",
                    SLURM_STEP_TASKS_PER_NODE="1(x2)")
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(task, "01"))


def nodes(program: pathlib.Path, folder: pathlib.Path) -> None:
    on_two_nodes(program, folder, "-- python job.py nodes 30")


def restarted(program: pathlib.Path, folder: pathlib.Path) -> None:
    """Slurm requeues the job twice. Nobody merges the nodes' files of an attempt that was killed."""
    for attempt, status in enumerate((-signal.SIGKILL, 0, 0)):
        on_two_nodes(program, folder, "--price=0.3 -- python job.py nodes 40", status,
                     SLURM_RESTART_COUNT=str(attempt))


def stacks(program: pathlib.Path, folder: pathlib.Path) -> None:
    measure([program], folder, "-- torchrun --nproc-per-node=1 job.py stacks 60")


def thinned(program: pathlib.Path, folder: pathlib.Path) -> None:
    """Rows are thinned once they are two minutes old, so this job takes over four."""
    with simulated_gpus(program) as gpus:
        measure([program], folder, "--detail-hours=0.005 --rate=2hz "
                "-- torchrun --nproc-per-node=2 job.py plain 1500", **gpus)


def saving(program: pathlib.Path, folder: pathlib.Path) -> None:
    with simulated_gpus(program) as gpus:
        measure([program], folder,
                "--save-energy=10% --rate=5hz -- torchrun --nproc-per-node=2 job.py saving 300",
                PARAJOULE_SAVING_WINDOW="1", **gpus)


def own_gpus(program: pathlib.Path, folder: pathlib.Path) -> None:
    """PyTorch on CPUs names no GPU, so this job reports its ranks' GPUs and steps itself."""
    shutil.copy(HERE.parent / "measure/saving_job.py", folder / "job.py")
    threading.Timer(15, (folder / "end").touch).start()
    with simulated_gpus(program) as gpus:
        measure([program], folder, "--save-energy=5% -- python job.py lines 2 1.6",
                PARAJOULE_SAVING_WINDOW="0.2", **gpus)


def keep(job: Callable[[pathlib.Path, pathlib.Path], None], program: pathlib.Path,
         folder: pathlib.Path) -> None:
    kept = folder / "jobs" / job.__name__
    kept.mkdir(parents=True)
    with tempfile.TemporaryDirectory() as scratch:
        place = pathlib.Path(scratch, job.__name__)
        place.mkdir()
        shutil.copy(HERE / "job.py", place)
        job(program, place)
        if job is restarted:
            shutil.copytree(place / "records", kept / "records")
        else:
            record, = place.glob("records/*.db*")
            shutil.copy(record, kept / "record.db")
        shutil.copy(place / "measure.json", kept)


def write_all(program: pathlib.Path, folder: pathlib.Path) -> None:
    with ThreadPoolExecutor(2) as pool:  # The long job mostly sleeps.
        list(pool.map(lambda job: keep(job, program, folder),
                      (thinned, plain, sharded, nodes, restarted, stacks, saving, own_gpus)))
    (folder / "llama").mkdir()
    (folder / "llama/config.json").write_text(json.dumps(LLAMA))
