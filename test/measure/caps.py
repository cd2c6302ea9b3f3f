"""`measure --power-cap` on a simulated GPU, whose limit is kept in a file."""

import os
import signal
import sys
import time

from together import ended, started

from bench import Record, children, is_dead, metering_process, own_group, wait_for

CAP = ["--power-cap", "250"]
FULL, CAPPED = b"400000", b"250000"
WAITS = ["/bin/sh", "-c", "touch began.$0; until [ -e end.$0 ]; do sleep 0.01; done; cat limit"]


class Gpu:
    def __init__(self, bench):
        (bench.folder / "libnvidia-ml.so.1").symlink_to(os.environ["NVML_STUB"])
        self.bench = bench
        self.file = bench.folder / "limit"
        self.file.write_bytes(FULL)
        self.caps = bench.folder / "caps"
        self.environment = {"LD_LIBRARY_PATH": str(bench.folder), "NVML_STUB_LIMIT": str(self.file),
                            "PARAJOULE_RUNTIME_DIR": str(self.caps), "CUDA_VISIBLE_DEVICES": "0"}

    def limit(self):
        return self.file.read_bytes()

    def capped_run(self):
        """A run whose command has begun, and its guard."""
        process = self.bench.start([*WAITS, "0"], CAP, environment=self.environment,
                                   preexec_fn=own_group)
        wait_for("the command", (self.bench.folder / "began.0").exists)
        assert self.limit() == CAPPED
        metering = metering_process(process.pid)
        guard, = wait_for("the end of git", lambda: len(found := children(metering)) == 1 and found)
        return process, guard


def power_cap(bench):
    """The command runs under the cap, the record has it, and it is gone when we return."""
    gpu = Gpu(bench)
    status, output, errors = bench.run(["/bin/sh", "-c", "cat limit; exit 7"], [*CAP, "--quiet"],
                                       environment=gpu.environment)
    assert (status, output, errors) == (7, CAPPED, b""), (status, output, errors)
    assert gpu.limit() == FULL and not list(gpu.caps.iterdir())
    record = Record(bench.records()[-1])
    limits = {float(value) for key, value in record.settings.items() if key.startswith("limit_watts.")}
    assert 250 in limits and 400 not in limits, record.settings
    assert record.number("power_cap_watts") == 250
    assert not any("parajoule" in note for note in record.notes), record.notes
    assert b"power cap    250 W" in bench.run(["true"], CAP, environment=gpu.environment)[2]
    assert bench.run(["no-such-command"], CAP, environment=gpu.environment)[0] == 127
    assert gpu.limit() == FULL


def lost_cap(bench):
    """A training whose cap somebody lifted is no pilot run with this cap."""
    gpu = Gpu(bench)
    trains = ("import os, time; open('limit', 'w').write('300000'); now = time.monotonic\n"
              "with open(os.environ['PARAJOULE_REGIONS'] + '/0', 'w') as f:\n"
              "    f.write('R 0 - 1\\n')\n"
              "    for _ in range(30): time.sleep(0.01); f.write(f'S {now():.6f} 8 0\\n')")
    errors = bench.run([sys.executable, "-c", trains], CAP, environment=gpu.environment)[2]
    errors = b" ".join(errors.split())
    assert b"GPU 0 has a limit of 300 W now" in errors and gpu.limit() == b"300000", errors
    status, _, errors = bench.run([], words=[bench.program, "plan", "--samples", "1000"])
    assert status == 7 and b"the power cap may not have held" in b" ".join(errors.split()), errors


def refused_cap(bench):
    """A command never runs without the cap that was asked for."""
    gpu = Gpu(bench)
    for watts, more, wanted, words in [
            ("50", {}, 2, b"from 100 W"), ("450 W", {}, 2, b"limit of 400 W"),
            ("", {}, 2, b"watts of one GPU"),
            ("1kW", {}, 2, b"watts of one GPU"), ("nan", {}, 2, b"watts of one GPU"),
            ("250", {"CUDA_VISIBLE_DEVICES": ""}, 3, b"no NVIDIA GPU"),
            ("250", {"PARAJOULE_RUNTIME_DIR": "/proc/none/caps"}, 3, b"PARAJOULE_RUNTIME_DIR")]:
        status, output, errors = bench.run(["echo", "ran"], ["--power-cap", watts],
                                           environment={**gpu.environment, **more})
        assert (status, output) == (wanted, b""), (watts, status, errors)
        assert words in errors and errors.count(b"\n") == 1, errors
    assert gpu.limit() == FULL and not bench.records()


def killed_with_cap(bench):
    """kill -9 of the whole group leaves the guard, which other signals do not end."""
    gpu = Gpu(bench)
    process, guard = gpu.capped_run()
    for number in (signal.SIGTERM, signal.SIGUSR1, signal.SIGHUP):
        os.kill(guard, number)
    os.killpg(process.pid, signal.SIGKILL)
    wait_for("the earlier limit", lambda: gpu.limit() == FULL and not list(gpu.caps.iterdir()))


def cap_told_to_end(bench):
    """SIGTERM lifts the cap while the command goes on, because a kill of the guard may follow."""
    gpu = Gpu(bench)
    process = bench.start([*WAITS[:2], "trap '' TERM; " + WAITS[2], "0"], CAP, environment=gpu.environment)
    wait_for("the command", (bench.folder / "began.0").exists)
    assert gpu.limit() == CAPPED
    process.terminate()
    wait_for("the earlier limit", lambda: gpu.limit() == FULL and not list(gpu.caps.iterdir()))
    time.sleep(2.1)
    (bench.folder / "end.0").touch()
    statuses, errors = ended([process])
    assert statuses == [0] and b"lifted when the job was told to end" in b" ".join(errors.split()), errors


def killed_guard(bench):
    """As when Slurm kills all processes of a job: the next measurement lifts the cap first."""
    gpu = Gpu(bench)
    process, guard = gpu.capped_run()
    os.kill(guard, signal.SIGKILL)
    os.killpg(process.pid, signal.SIGKILL)
    process.wait()
    wait_for("the end of the guard", lambda: is_dead(guard))
    assert gpu.limit() == CAPPED
    status, output, errors = bench.run(["cat", "limit"], environment=gpu.environment)
    assert (status, output) == (0, FULL) and b"its limit is 400 W again" in errors, errors


def tasks_with_cap(bench):
    """Tasks that share a GPU: the cap holds until the last one ends."""
    gpu = Gpu(bench)
    tasks = [started(bench, rank, 2, [*WAITS, str(rank)], CAP, environment=gpu.environment)
             for rank in range(2)]
    for rank in range(2):
        wait_for("the command", (bench.folder / f"began.{rank}").exists)
    (bench.folder / "end.0").touch()
    assert ended(tasks[:1])[0] == [0] and gpu.limit() == CAPPED
    (bench.folder / "end.1").touch()
    assert ended(tasks[1:])[0] == [0] and gpu.limit() == FULL


CASES = {case.__name__: case
         for case in (power_cap, lost_cap, refused_cap, killed_with_cap, killed_guard,
                      tasks_with_cap, cap_told_to_end)}
