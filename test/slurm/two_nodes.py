"""A real Slurm of two nodes with four GPUs each, on this machine. It needs root."""

import uuid

from one_node import OneNode, free_ports

NODES = ("node1", "node2")
GPUS = 4
# Each node has its own name, boot ID and shared memory.
NODE = """hostname "$0"
mount --bind "$1" /proc/sys/kernel/random/boot_id
mount -t tmpfs none /dev/shm
exec slurmd -D -c -N "$0"
"""


class TwoNodes(OneNode):
    def describe_nodes(self, host):
        """The nodes' names do not resolve, so a job must ask Slurm for their addresses."""
        for gpu in range(GPUS):
            (self.folder / f"gpu{gpu}").symlink_to("/dev/null")
        (self.folder / "gres.conf").write_text(f"Name=gpu File={self.folder}/gpu[0-{GPUS - 1}]\n")
        return "GresTypes=gpu\nSlurmdParameters=config_overrides\n" + "\n".join(
            f"NodeName={node} NodeAddr=127.0.0.1 Port={port} CPUs={GPUS} Gres=gpu:{GPUS}"
            for node, port in zip(NODES, free_ports(len(NODES))))

    def start_nodes(self):
        for node in NODES:
            boot_id = self.folder / f"boot_id.{node}"
            boot_id.write_text(f"{uuid.uuid4()}\n")
            self.start("unshare", "--mount", "--uts", "sh", "-ec", NODE, node, boot_id)
