"""The reader's shell, and stand-ins for what a page asks for: GPUs, a second host, Slurm, ImageNet."""

from __future__ import annotations

import os
import shlex
import shutil
import signal
import site
import socket
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

from gpus import on_gpus, write_gpus
from page_examples import ROOT

sys.path.append(str(ROOT / "test"))

STATUS = "the command's status is "
# In a guide, a finished build takes the place of these commands.
INSTALLING = ("sudo apt-get ", "python3 -m venv ", "pip install ", "./quickstart", "./check")
# A distribution's g++ brings binutils along; that of test/system has no archiver.
COMPLETING_COMPILER = "apt-get update -qq && apt-get install -qqy binutils && rm -r /var/lib/apt/lists/*"
# two_hosts.sh starts this on each host, through mpirun, of which the command must see nothing.
ON_A_HOST = """
export NODE=$OMPI_COMM_WORLD_RANK FIRST=10.99.0.1 OMP_NUM_THREADS=1
export GLOO_SOCKET_IFNAME=$(ls /sys/class/net | grep ^pj)
unset ${!OMPI_*} ${!PMIX_*}
echo 00000000-0000-0000-0000-00000000000$NODE >boot_id.$NODE
mount --bind boot_id.$NODE /proc/sys/kernel/random/boot_id
printf '%s\n' '127.0.0.1 localhost' {,::ffff:}10.99.0.{'1 first','2 second'} >hosts.$NODE
mount --bind hosts.$NODE /etc/hosts
mount -t tmpfs none /dev/shm
bash -c "$0" >output.$NODE 2>&1 || { cat output.$NODE; exit 1; }
[ $NODE = 1 ] || cat output.0
"""


class Scene:
    """One shell runs all commands of a page, so that what a command activates stays active."""

    def __init__(self, build: Path, folder: Path, suite: str | None, is_isolated: bool) -> None:
        """With a suite, the folder gets that minimal Debian. Otherwise it is the reader's home.

        An isolated shell has its own mounts, and a network with only loopback.
        """
        self.build, self.is_bare, self.printed = build, bool(suite), ""
        self.runs_installers = self.is_bare or is_isolated
        shell = ["unshare", "--mount", "--net", "bash"] if is_isolated else ["bash"]
        self.root = folder if suite else Path("/")
        if suite:
            subprocess.run([ROOT / "test/system", "--root", folder, suite, "sh", "-c", COMPLETING_COMPILER], check=True)
        self.shell = subprocess.Popen(
            [ROOT / "test/system", folder, suite, "bash"] if suite else shell,
            env=os.environ if suite else installed_environment(build, folder), cwd=folder, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)

    def enter(self) -> None:
        """Changes to the shell's folder. torchrun's usual port may be in use by another test."""
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        os.chdir(self.root / self.execute(f"export PET_MASTER_PORT={port}; pwd").strip("/\n"))

    def equip(self, has_gpus: bool) -> None:
        """Gives an isolated shell the functions of props.sh, and simulated GPUs for all commands."""
        self.execute(shlex.join([".", f"{ROOT}/test/manual/props/props.sh", str(ROOT), str(self.build)]))
        if has_gpus:
            folder = Path(".gpus").resolve()
            folder.mkdir()
            write_gpus(folder, self.build)
            self.execute("export " + on_gpus("", folder))

    def close(self) -> None:
        try:
            self.shell.communicate(timeout=5)
        except subprocess.TimeoutExpired:
            self.terminate()

    def terminate(self) -> None:
        os.killpg(self.shell.pid, signal.SIGTERM)

    def execute(self, command: str) -> str:
        """Prints the command's output as it comes, and returns it."""
        assert self.shell.stdin and self.shell.stdout
        print(f'eval {shlex.quote(command)} </dev/null 2>&1; echo "{STATUS}$?"',
              file=self.shell.stdin, flush=True)
        timeout = threading.Timer(4 * 3600 if command.startswith(INSTALLING) else 900, self.terminate)
        timeout.daemon = True
        timeout.start()
        printed, status = "", ""
        while not status and (line := self.shell.stdout.readline()):
            text, _, status = line.partition(STATUS)
            print(text, end="", flush=True)
            printed += text
        timeout.cancel()
        assert status, "the shell ended, or the command took too long"
        assert int(status) == 0, STATUS + status
        self.printed += printed
        return printed

    def run(self, command: str) -> str:
        if command.startswith(INSTALLING):
            return self.execute(command if self.runs_installers else "echo not run: the build takes its place")
        if command.startswith("parajoule sweep examples/scaling_resnet50.toml"):
            prepare_study(shrink="--dry-run" not in command)
            command = f'PATH="$PWD/slurm:$PATH" {command}'
        if "$NODE" in command:
            command = shlex.join([f"{ROOT}/bench/two_hosts.sh", "--rate", "100mbit",
                                  "unshare", "--mount", "bash", "-ec", ON_A_HOST, command])
        sets_limits = any(option in command for option in ("--save-energy", "--set-limit-with", "measure --power-cap"))
        printed = self.execute_on_gpus(command) if sets_limits else self.execute(command)
        assert "has stopped" not in printed
        return printed

    def execute_on_gpus(self, command: str) -> str:
        with tempfile.TemporaryDirectory(dir=self.root / "tmp") as folder:
            shutil.chown(folder, Path.cwd().stat().st_uid)
            write_gpus(Path(folder), self.build)
            return self.execute(on_gpus(command, "/" / Path(folder).relative_to(self.root)))

    def run_python(self, program: str) -> None:
        self.execute(shlex.join(["python3" if self.is_bare else sys.executable, "-c", program]))


def installed_environment(build: Path, home: Path) -> dict[str, str]:
    """The build and this Python stand for an installation. No cache or record of ours is in sight."""
    hidden = ("HF_", "HUGGINGFACE_", "TRANSFORMERS_", "XDG_", "PARAJOULE_RECORDS")
    return {name: value for name, value in os.environ.items() if not name.startswith(hidden)} | {
        "HOME": str(home), "PYTHONUSERBASE": site.getuserbase(), "PYTHONPATH": f"{ROOT}/python",
        "PATH": f"{build}/bin:{Path(sys.executable).parent}:{os.environ['PATH']}",
        "PARAJOULE_LIBRARY": f"{build}/lib/libparajoule_meter.so",
        "PARAJOULE_METHOD_LIBRARY": f"{build}/lib/libparajoule_method.so"}


def prepare_study(shrink: bool) -> None:
    """The dry run takes the real study. What trains is a tiny one, on CPUs and without Slurm."""
    import published_study as study

    shutil.rmtree("imagenet", ignore_errors=True)
    study.write_images(16 if shrink else 256)
    Path("slurm").mkdir(exist_ok=True)
    Path("slurm/srun").write_text("#!/bin/sh\necho pmix\n")
    Path("slurm/srun").chmod(0o755)
    if shrink:
        keys = study.shrunken(study.RESNET, study.SMALL | {"device": "cpu", "precision": "float32"})
        study.write_study(f"examples/{study.RESNET}",
                          {key: keys[key] for key in keys if not key.startswith("slurm.")})
