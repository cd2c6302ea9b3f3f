"""A meter, the records' disk, standard error or our memory breaks down, and the job notices nothing."""

import concurrent.futures
import contextlib
import fcntl
import json
import os
import pathlib
import random
import re
import resource
import select
import shutil
import signal
import socket
import sqlite3
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable
from typing import Any

from long_jobs import STEPPER
from together import ended, started, tables

from bench import Bench, descendants, metering_process, own_group, wait_for

WAITS = ["/bin/sh", "-c", "touch began; until [ -e end ]; do sleep 0.05; done; exit 3"]

# It prints when it was started, and then each signal. After a line of input it waits for signals that
# would come twice, and exits with its argument.
COUNTS = """
import os, signal, sys, time
for number in signal.SIGUSR1, signal.SIGUSR2, signal.SIGHUP:
    signal.signal(number, lambda number, _: os.write(1, b"%d\\n" % number))
os.write(1, open("/proc/self/stat", "rb").read().rpartition(b") ")[2].split()[19] + b"\\n")
os.read(0, 1)
time.sleep(0.3)
os.write(1, b"ends %d\\n" % os.getpid())
os._exit(int(sys.argv[1]))
"""
FAULTS = [(part, how) for part in ("meter", "disk", "stderr") for how in ("hangs", "fails", "fills")]
LONGEST_SWEEP = 0.1  # seconds in which docs/measuring.md lets a tool signal all processes
ATTEMPTS = 5  # of a trial, if this test takes longer


class Node:
    """It has two simulated GPUs of 250 and 300 W, and the folder `server` for the records."""

    def __init__(self, bench: Bench) -> None:
        self.folder = bench.folder
        (self.folder / "libnvidia-ml.so.1").symlink_to(os.environ["NVML_STUB"])
        (self.folder / "hangs").mkdir()
        self.environment = {
            "LD_LIBRARY_PATH": str(self.folder), "NVML_STUB_WATTS": "250 300",
            "NVML_STUB_HANGS": str(self.folder / "hangs"), "NVML_STUB_LOST": str(self.folder / "lost"),
            "CUDA_VISIBLE_DEVICES": "0,1", "CUDA_DEVICE_ORDER": "PCI_BUS_ID",
            "PARAJOULE_RECORDS": str(self.folder / "server"), "TMPDIR": str(self.folder),
            "PARAJOULE_RUNTIME_DIR": str(self.folder / "caps")}

    def with_bad_disk(self, how: str, match: str = "server") -> "Node":
        self.environment.update(LD_PRELOAD=os.environ["BAD_DISK_LIBRARY"], BAD_DISK=how,
                                BAD_DISK_MATCH=str(self.folder / match),
                                BAD_DISK_SWITCH=str(self.folder / "broken"))
        return self

    def touch(self, name: str) -> None:
        (self.folder / name).touch()

    def mend(self) -> None:
        for file in (*self.folder.glob("hangs/*"), self.folder / "broken"):
            file.unlink(missing_ok=True)


def said(process: subprocess.Popen[bytes], status: int) -> str:
    statuses, errors = ended([process])
    assert statuses == [status], (statuses, errors)
    return " ".join(errors.decode().split())


def began(bench: Bench, node: Node, *options: str, **more: Any) -> subprocess.Popen[bytes]:
    process = bench.start(WAITS, options, environment=node.environment, **more)
    wait_for("the command", (bench.folder / "began").exists)
    return process


def fill(pipe: int) -> None:
    """The pipe is opened anew, because the job's own descriptor must stay a blocking one."""
    with open(os.open(f"/proc/self/fd/{pipe}", os.O_WRONLY | os.O_NONBLOCK), "wb", 0) as file:
        while file.write(b"." * 4096):
            pass


def start_ticks(process: int) -> int:
    return int(pathlib.Path(f"/proc/{process}/stat").read_bytes().rpartition(b") ")[2].split()[19])


class SignalledTooSlowly(AssertionError):
    """The machine has held up this test, so that its trial shows nothing and must be repeated."""


def signal_in_turn(targets: list[int], number: int) -> None:
    begin = time.monotonic()
    for target in targets:
        with contextlib.suppress(ProcessLookupError):
            os.kill(target, number)
    if len(targets) > 1 and time.monotonic() - begin >= LONGEST_SWEEP:
        raise SignalledTooSlowly


def with_timely_signals(trial: Callable[[int], Any]) -> Any:
    """`trial` gets the number of its attempt."""
    for attempt in range(ATTEMPTS - 1):
        with contextlib.suppress(SignalledTooSlowly):
            return trial(attempt)
    return trial(ATTEMPTS - 1)


class Trial:
    """One seeded job, alone or of two tasks, in which one thing breaks down."""

    def __init__(self, bench: Bench, seed: int) -> None:
        self.bench, self.seed, self.random = bench, seed, random.Random(seed)
        self.node = Node(bench)
        self.part, self.how = FAULTS[seed % len(FAULTS)]
        self.moment = self.random.choice(["before", "starting", "running", "ending"])
        self.status = self.random.choice([0, 0, 1, 3, 42])
        reader, self.errors = os.pipe()
        self.reader = os.fdopen(reader, "rb", 0)
        fcntl.fcntl(self.errors, fcntl.F_SETPIPE_SZ, 4096)
        if self.part == "disk":
            self.node.with_bad_disk(self.how)
        elif self.part == "stderr" and (self.how == "fills" or self.random.random() < 0.5):
            self.node.with_bad_disk(self.how, "log")
        self.processes: list[int] = []  # their pidfds
        self.folders: set[pathlib.Path] = set()
        self.has_pipe = self.part == "stderr" and "BAD_DISK" not in self.node.environment

    def break_down(self, moment: str) -> None:
        if moment != self.moment:
            return
        time.sleep(self.random.uniform(0, 0.02 if moment == "starting" else 0.4))
        if self.part == "meter":  # A meter cannot fill, so its whole driver hangs instead.
            names = {"hangs": [self.random.choice(["hangs/0", "hangs/1"])], "fails": ["lost"],
                     "fills": ["hangs/driver", "hangs/0", "hangs/1"]}[self.how]
            for name in names:
                self.node.touch(name)
        elif not self.has_pipe:
            self.node.touch("broken")
        elif self.how == "hangs":
            fill(self.errors)
        else:
            self.reader.close()

    def start(self) -> list[subprocess.Popen[bytes]]:
        command = [sys.executable, "-S", "-E", "-c", COUNTS, str(self.status)]
        options = [word for words in (["--torch"], ["--continues", "job"], ["--json", "server/out"])
                   if self.random.random() < 0.5 for word in words]
        with open(self.bench.folder / "log", "wb") as log:
            more = {"stdin": subprocess.PIPE, "stderr": self.errors if self.has_pipe else log,
                    "bufsize": 0, "start_new_session": True}
            if self.random.random() < 0.6:
                return [self.bench.start(command, options, environment=self.node.environment, **more)]
            environment = {**self.node.environment, "SLURM_JOB_ID": str(self.seed)}
            return [started(self.bench, rank, 2, command, options, environment=environment, **more)
                    for rank in range(2)]

    def remember(self, processes: list[int]) -> None:
        """A keeper that hangs may outlive tasks that were told to end, and so may its folder."""
        for process in processes:
            with contextlib.suppress(OSError):
                self.processes.append(os.pidfd_open(process))
                files = [file.readlink() for file in pathlib.Path(f"/proc/{process}/fd").iterdir()]
                self.folders |= {file.parent for file in files if file.match("/dev/shm/*/task.*")}

    def signal(self, task: subprocess.Popen[bytes]) -> None:
        """One signal goes to `measure` alone, one to its group, and one to each process."""
        assert task.stdout
        everyone = [task.pid, *sorted(descendants(task.pid))]
        self.remember(everyone)
        for number, targets in ((signal.SIGUSR1, [task.pid]), (signal.SIGUSR2, [-task.pid]),
                                (signal.SIGHUP, everyone)):
            signal_in_turn(targets, number)
            assert task.stdout.readline() == b"%d\n" % number

    def run(self) -> tuple[float, float]:
        """Returns the seconds until the command's start, and from its end until ours."""
        self.break_down("before")
        tasks = self.start()
        self.break_down("starting")
        ticks = max(int(task.stdout.readline()) - start_ticks(task.pid) for task in tasks)
        start_seconds = ticks / os.sysconf("SC_CLK_TCK")
        assert start_seconds < 5, f"the command started after {start_seconds} s"
        self.break_down("running")
        for task in tasks:
            self.signal(task)
            task.stdin.write(b"\n")
        self.break_down("ending")
        last_lines = [task.stdout.readline().split() for task in tasks]
        assert all(words[0] == b"ends" for words in last_lines), "a signal came twice"
        end, allowed = time.monotonic(), 10.0
        if self.random.random() < 0.3:
            wait_for("the commands' end", lambda: not any(
                os.path.exists(b"/proc/" + process) for _, process in last_lines))
            for task in tasks:
                task.terminate()
            allowed = time.monotonic() - end + 5.5
        for task in tasks:
            assert task.communicate(timeout=max(0, end + allowed - time.monotonic()))[0] == b""
            assert task.returncode == self.status, f"status {task.returncode}, not {self.status}"
        return start_seconds, time.monotonic() - end

    def tidy(self) -> None:
        self.bench.tidy()
        for process in self.processes:
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(process, signal.SIGKILL)
            ends = select.poll()
            ends.register(process)
            ends.poll()
            os.close(process)
        for folder in self.folders:
            shutil.rmtree(folder, ignore_errors=True)
        self.reader.close()
        os.close(self.errors)


def seeded(bench: Bench, seeds: range) -> None:
    at_once = 12

    def attempt(seed: int, number: int) -> tuple[float, float] | str:
        trial = Trial(Bench(bench.program, bench.folder / f"{seed}.{number}"), seed)
        try:
            return trial.run()
        except SignalledTooSlowly:
            raise
        except (AssertionError, OSError, ValueError, subprocess.TimeoutExpired) as error:
            return f"seed {seed}: {trial.part} {trial.how}, {trial.moment}: {error!r}"
        finally:
            trial.tidy()

    def run(seed: int) -> tuple[float, float] | str:
        # Trials that start together would use up each other's time for starting.
        time.sleep(0.4 * seeds.index(seed) if seeds.index(seed) < at_once else 0)
        return with_timely_signals(lambda number: attempt(seed, number))

    with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
        results = list(pool.map(run, seeds))
    failures = [result for result in results if isinstance(result, str)]
    assert not failures, "\n".join(failures)
    starts, ends = zip(*results)
    print(f"{len(results)} runs; the latest start came after {max(starts):.1f} s, "
          f"and the latest end {max(ends):.1f} s after the command's")


def seeded_breakdowns(bench: Bench) -> None:
    """Each kind of breakdown once: the command starts, gets each signal once and keeps its status."""
    seeded(bench, range(len(FAULTS)))


def full_log(bench: Bench) -> None:
    """The note of a first launch cannot be written, and the job is metered all the same."""
    reader, closed = os.pipe()
    os.close(reader)
    with open("/dev/full", "wb") as full:
        for name, log in (("first", full), ("second", closed)):
            options = ["--name", name, "--continues", name]
            assert bench.run(["/bin/sh", "-c", "exit 7"], options, stderr=log)[0] == 7
    assert len(bench.records()) == 2


def signal_to_each(bench: Bench) -> None:
    """A signal to each process comes once, and so does one to all that are called parajoule."""
    def attempt(number: int) -> None:
        own = Bench(bench.program, bench.folder / str(number))
        try:
            count_signals_to_each(own)
        finally:
            own.tidy()

    with_timely_signals(attempt)


def count_signals_to_each(bench: Bench) -> None:
    process, told = bench.listener("SIGUSR1", "SIGHUP", "SIGUSR2")
    everyone = [process.pid, *sorted(descendants(process.pid))]
    named = []
    for each in everyone:
        with contextlib.suppress(OSError):  # Git may have ended meanwhile.
            if any(re.search(b"parajoule(\n|\0measure)", pathlib.Path(f"/proc/{each}/{name}").read_bytes())
                   for name in ("comm", "cmdline")):
                named.append(each)
    signal_in_turn(everyone, signal.SIGUSR1)
    wait_for("SIGUSR1", lambda: told()["counts"].get("SIGUSR1"))
    signal_in_turn(named, signal.SIGHUP)
    wait_for("SIGHUP", lambda: told()["counts"].get("SIGHUP"))
    process.send_signal(signal.SIGUSR2)
    assert process.wait(60) == 0
    assert told()["counts"] == {"SIGUSR1": 1, "SIGHUP": 1, "SIGUSR2": 1}, told()


def killed_metering(bench: Bench) -> None:
    """The metering process holds none of the job's pipes or sockets, and its death is one line."""
    ours, theirs = socket.socketpair()
    with theirs:
        process = began(bench, Node(bench), "--json", "-", stderr=theirs)
    metering = metering_process(process.pid)
    held = {os.readlink(f"/proc/{metering}/fd/{file}") for file in (1, 2)}
    assert not held & {os.readlink(f"/proc/{process.pid}/fd/2"),
                       os.readlink(f"/proc/self/fd/{process.stdout.fileno()}")}, held
    os.kill(metering, signal.SIGKILL)
    (bench.folder / "end").touch()
    assert process.wait(60) == 3 and b"was killed" in ours.recv(4096)
    ours, theirs = socket.socketpair()
    with theirs:
        assert bench.run(["true"], stderr=theirs)[0] == 0
    assert tables(ours.makefile("rb").read()) == 1


# The rest is for the stage stress.

def many_seeded_breakdowns(bench: Bench) -> None:
    seeded(bench, range(300))


def summary_without_memory(bench: Bench) -> None:
    """The summary of many regions finds no memory, and the status is the command's."""
    script = ("seq 300000 | sed 's/.*/B 1 1 a\\nE 1 2/' >$PARAJOULE_REGIONS/many; "
              "touch began; until [ -e end ]; do sleep 0.05; done")
    process = bench.start(["/bin/sh", "-c", script], environment={"MALLOC_ARENA_MAX": "1"})
    wait_for("the command", (bench.folder / "began").exists)
    with contextlib.closing(sqlite3.connect(bench.records()[0])) as record:
        wait_for("the regions", lambda: time.sleep(0.2) or record.execute(
            "SELECT count(*) FROM phase").fetchone() == (300_000,))
    resource.prlimit(metering_process(process.pid), resource.RLIMIT_AS, (1, 1))
    (bench.folder / "end").touch()
    text = said(process, 0)
    assert "out of memory" in text and "batch size" not in text, text


def gpu_joules(bench: Bench, gpu: str) -> tuple[float, float]:
    """Returns the counted energy of a GPU, and the command's seconds."""
    numbers = json.loads((bench.folder / "out.json").read_text())
    return sum(each["energy_joules"] for each in numbers["devices"]
               if each["device"] == gpu and each["counted"]), numbers["wall_seconds"]


def hung_gpu_at_start(bench: Bench) -> None:
    """The command starts, the GPU is named, and the other one is metered."""
    node = Node(bench)
    node.touch("hangs/0")
    text = said(bench.start(["sleep", "3"], ["--json", "out.json"], environment=node.environment), 0)
    assert re.search("not metered .*GPU 0", text), text
    assert gpu_joules(bench, "GPU 1")[0] > 300


def hung_gpu_later(bench: Bench) -> None:
    """The other GPU has its whole energy, and the total says that it lacks something."""
    node = Node(bench)
    process = began(bench, node, "--json", "out.json")
    node.touch("hangs/0")
    time.sleep(7)
    node.touch("end")
    text = said(process, 3)
    joules, seconds = gpu_joules(bench, "GPU 1")
    assert abs(joules / seconds - 300) < 3 and "GPU 0 has stopped answering" in text, (joules, text)


def late_driver(bench: Bench) -> None:
    """A driver that is slow to load is metered from then on, and the missing time is said."""
    node = Node(bench)
    node.touch("hangs/driver")
    process = began(bench, node, "--json", "out.json")
    node.mend()
    time.sleep(3)
    node.touch("end")
    assert "of the command were not metered by NVIDIA NVML" in said(process, 3)
    assert gpu_joules(bench, "GPU 1")[0] > 0
    assert not json.loads((bench.folder / "out.json").read_text())["totals"]["modelled"]["partial"]


def hung_driver(bench: Bench) -> None:
    """A command ends while the driver still hangs. The other sources have all its time."""
    node = Node(bench)
    node.touch("hangs/driver")
    text = said(bench.start(["sleep", "2"], ["--json", "out.json"], environment=node.environment), 0)
    assert re.search("not metered .*NVIDIA", text) and "were not metered" not in text, text
    assert not json.loads((bench.folder / "out.json").read_text())["totals"]["modelled"]["partial"]


def late_options(bench: Bench) -> None:
    """The search for an earlier run outlasts the command's start, and its steps are still recorded."""
    node = Node(bench).with_bad_disk("hangs")
    options = ["--torch", "--name", "job", "--continues", "job", "--json", "out.json"]
    bench.run(["true"], options, environment=node.environment)
    for count in (1, 2):
        node.touch("broken")
        more = {"environment": node.environment, "stdin": subprocess.PIPE}
        tasks = ([bench.start(STEPPER, options, **more)] if count == 1 else
                 [started(bench, rank, count, STEPPER, options, **more) for rank in range(count)])
        assert all(task.stdout.readline() for task in tasks)
        node.mend()
        wait_for("the record", lambda count=count: len(bench.records("server")) > count)
        texts = [task.communicate(b"\n" * 3, timeout=60)[1] for task in tasks]
        ranks = json.loads((bench.folder / "out.json").read_text())["training"]["ranks"]
        assert [rank["steps"] for rank in ranks] == [3] * count, texts


def hung_disk(bench: Bench) -> None:
    """A record that hangs, later or from the start, is abandoned after the power cap is lifted."""
    node = Node(bench).with_bad_disk("hangs")
    limit = bench.folder / "limit"
    limit.write_text("400000")
    node.environment.update(NVML_STUB_LIMIT=str(limit), CUDA_VISIBLE_DEVICES="0")
    for doing in ("writing the record", "opening the meters or the record in"):
        process = began(bench, node, "--power-cap", "250")
        assert limit.read_text() == "250000"
        node.touch("broken")
        node.touch("end")
        wait_for("the earlier limit", lambda: limit.read_text() == "400000")
        assert process.poll() is None
        assert re.search(doing + r" '\S+/server\S*' hangs", said(process, 3))
        for name in ("began", "end"):
            (bench.folder / name).unlink()


def long_summary(bench: Bench) -> None:
    """Metering that computes is not taken for metering that hangs."""
    node = Node(bench).with_bad_disk("computes")
    process = began(bench, node)
    node.touch("broken")
    node.touch("end")
    text = said(process, 3)
    assert tables(text.encode()) == 1 and "abandoned" not in text, text


def hung_guard(bench: Bench) -> None:
    """A GPU hangs under a cap, and the limit of the other one is restored."""
    node = Node(bench)
    del node.environment["NVML_STUB_WATTS"]
    node.environment["NVML_STUB_GPUS"] = str(bench.folder)
    for gpu in "01":
        (bench.folder / gpu).write_text("400000 0 0")
    process = began(bench, node, "--power-cap", "250")
    node.touch("hangs/0")
    node.touch("end")
    assert "no answer" in said(process, 3)
    assert (bench.folder / "1").read_text().startswith("400000 ")


def serves_hung_gpu(bench: Bench) -> None:
    """`serve` shows a GPU as failed, whenever it began to hang, and ends on SIGTERM."""
    node = Node(bench)
    node.environment.update(NVML_STUB_WATTS="250 300 200", CUDA_VISIBLE_DEVICES="0,1,2")
    node.touch("hangs/2")
    process = bench.start([], words=[bench.program, "serve", "--listen", "127.0.0.1:0"],
                          environment=node.environment, preexec_fn=own_group)
    address = process.stderr.readline().decode().split()[-1]
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def values(metric: str, gpu: int) -> set[float]:
        with opener.open(address, timeout=60) as answer:
            lines = re.findall(rf'^parajoule_{metric}\S+device="GPU {gpu}".* (\S+)$',
                               answer.read().decode(), re.MULTILINE)
        return set(map(float, lines))

    wait_for("the power", lambda: values("power_watts", 0))
    node.touch("hangs/0")
    wait_for("the failure", lambda: values("reading_failed", 0) == {1} and not values("power_watts", 0))
    before = max(values("energy_joules_total", 1))
    wait_for("the other GPU", lambda: max(values("energy_joules_total", 1)) > before + 300)
    assert values("reading_failed", 2) == {1}
    process.terminate()
    assert process.wait(60) == 0


CASES = {case.__name__: case for case in (
    seeded_breakdowns, full_log, signal_to_each, killed_metering, summary_without_memory,
    many_seeded_breakdowns, hung_gpu_at_start, hung_gpu_later, late_driver, hung_driver, late_options,
    hung_disk, long_summary, hung_guard, serves_hung_gpu)}
