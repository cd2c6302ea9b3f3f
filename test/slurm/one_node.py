"""A real Slurm of one node, in a folder of its own: nothing of the machine's settings is touched."""

import getpass
import os
import pathlib
import shutil
import socket
import subprocess
import time

PATIENCE_SECONDS = 120

CONF = """
ClusterName=one
SlurmctldHost={host}(127.0.0.1)
SlurmUser={user}
SlurmdUser={user}
AuthType=auth/munge
AuthInfo=socket={folder}/munge.socket
SlurmctldPort={port}
SlurmdPort={node_port}
StateSaveLocation={folder}/state
SlurmdSpoolDir={folder}/spool/%n
TmpFS={folder}/tmp
SlurmctldPidFile={folder}/slurmctld.pid
SlurmdPidFile={folder}/slurmd.%n.pid
SlurmctldLogFile={folder}/slurmctld.log
SlurmdLogFile={folder}/slurmd.log
ProctrackType=proctrack/pgid
TaskPlugin=task/none
SelectType=select/cons_tres
SelectTypeParameters=CR_Core
AccountingStorageType=accounting_storage/none
JobAcctGatherType=jobacct_gather/none
MpiDefault=none
ReturnToService=2
MinJobAge=600
{nodes}
PartitionName=all Nodes=ALL Default=YES MaxTime=INFINITE State=UP OverSubscribe=NO
"""


def free_ports(number):
    """They may be taken before Slurm takes them, by somebody very quick."""
    sockets = [socket.socket() for _ in range(number)]
    for one in sockets:
        one.bind(("127.0.0.1", 0))
    ports = [one.getsockname()[1] for one in sockets]
    for one in sockets:
        one.close()
    return ports


class OneNode:
    """`with OneNode(folder) as slurm:` its commands find it through `slurm.environment`."""

    def __init__(self, folder):
        self.folder = pathlib.Path(folder)
        self.daemons = []

    def __enter__(self):
        for name in ("munge", "state", "spool", "tmp"):
            (self.folder / name).mkdir(parents=True, mode=0o700)
        port, node_port = free_ports(2)
        host = socket.gethostname().split(".")[0]
        (self.folder / "slurm.conf").write_text(CONF.format(
            host=host, user=getpass.getuser(), folder=self.folder, port=port, node_port=node_port,
            nodes=self.describe_nodes(host)))
        key = self.folder / "munge" / "key"
        key.write_bytes(os.urandom(128))
        key.chmod(0o600)
        self.environment = dict(os.environ, SLURM_CONF=str(self.folder / "slurm.conf"))
        self.environment["PATH"] += ":/usr/sbin:/sbin"  # where Debian has the daemons
        try:
            self.start("munged", "--foreground", "--force", f"--socket={self.folder}/munge.socket",
                       f"--key-file={key}", f"--pid-file={self.folder}/munge/pid",
                       f"--log-file={self.folder}/munge/log", f"--seed-file={self.folder}/munge/seed")
            self.wait_for("munged", (self.folder / "munge.socket").exists)
            self.start("slurmctld", "-D", "-c")
            self.start_nodes()
            self.wait_for("idle nodes", lambda: self.run("sinfo", "-h", "-o", "%T") == "idle\n")
        except BaseException:
            self.__exit__()
            raise
        return self

    def describe_nodes(self, host):
        return f"NodeName={host} NodeAddr=127.0.0.1 CPUs={len(os.sched_getaffinity(0))} State=UNKNOWN"

    def start_nodes(self):
        self.start("slurmd", "-D", "-c")

    def __exit__(self, *_):
        self.end_jobs()
        for daemon in reversed(self.daemons):
            daemon.terminate()
        for daemon in self.daemons:
            try:
                daemon.wait(timeout=10)
            except subprocess.TimeoutExpired:
                daemon.kill()

    def end_jobs(self, seconds=20):
        """Those of a case that failed would outlive their Slurm."""
        if len(self.daemons) < 3:
            return
        self.run("scancel", f"--user={getpass.getuser()}")
        end = time.monotonic() + seconds
        while self.run("squeue", "-h") and time.monotonic() < end:
            time.sleep(0.2)

    def start(self, *words):
        if not shutil.which(words[0], path=self.environment["PATH"]):
            raise SystemExit(f"{words[0]} is missing: apt-get install slurm-wlm munge")
        with open(self.folder / f"{words[0]}.said", "wb") as said:
            self.daemons.append(subprocess.Popen(words, env=self.environment, stdout=said,
                                                 stderr=said, stdin=subprocess.DEVNULL))

    def run(self, *words, **more):
        """Standard output of a command, whatever its status."""
        return subprocess.run(words, env=self.environment, capture_output=True, text=True,
                              timeout=PATIENCE_SECONDS, **more).stdout

    def wait_for(self, what, condition, seconds=PATIENCE_SECONDS):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            for daemon in self.daemons:
                if daemon.poll() is not None:
                    raise AssertionError(f"{daemon.args[0]} ended: {self.said(daemon.args[0])}")
            if found := condition():
                return found
            time.sleep(0.1)
        raise AssertionError(f"waited in vain for {what}")

    def said(self, daemon):
        texts = [self.folder / f"{daemon}.{kind}" for kind in ("said", "log")]
        return "".join(text.read_text(errors="replace")[-2000:] for text in texts if text.exists())
