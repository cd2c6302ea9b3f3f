#!/usr/bin/env python3
"""Open ports, outages and hanging ranks on the hosts a, b and c. The arguments are those of cluster.py.

    bench/three_hosts.sh --rate 1gbit HOMES network.py PROGRAM FOLDER CASE
"""

import os
import re
import signal
import subprocess
import sys
import time
import tomllib

from cluster import (
    DONE,
    ELASTIC,
    ENDLESS,
    ENVIRONMENT,
    RANK_DIED,
    STOPPED,
    USAGE,
    Cluster,
    Process,
    cases,
)

FIRST = "10.99.0.1"


def run(command):
    return subprocess.run(command.split(), check=True, stdout=subprocess.PIPE, text=True).stdout


def at_switch(command):
    run(f"nsenter --target 1 --net {command}")


def listening(host):
    """The addresses of all sockets but those of torchrun itself."""
    return sorted(line.split()[4] for line in run(f"on {host} ss -Hltunp").splitlines()
                  if "python" not in line)


class Network(Cluster):
    def on(self, host, words, **variables):
        return Process(self, ["on", host, "env", "-C", str(self.folder), *words], {
            "PARAJOULE_SECRET": "known to all of this test", "MASTER_ADDR": FIRST,
            "MASTER_PORT": "29500", **variables})

    def ranks_on(self, hosts, *settings, **variables):
        return [self.on(host, self.train(settings), RANK=str(rank), WORLD_SIZE=str(len(hosts)),
                        **variables) for rank, host in enumerate(hosts)]

    def trains(self, first):
        before = self.last_step()
        first.awaits("further steps", lambda: self.last_step() > before + 40)

    def end_all(self, processes):
        self.tidy()
        for each in processes:
            each.process.wait()
        self.forget()


def ports(bench):
    """The table of docs/without-mpi.md, with each way of starting."""
    def check(processes, on_a, on_b=""):
        bench.trains(processes[0])
        for host, expected in (("a", on_a), ("b", on_b)):
            assert re.fullmatch(expected, " ".join(listening(host))), (host, listening(host))
        text = processes[0].text()
        assert text.count("the secret does not guard its ports (TCP 29600-29855)") == bool(on_b), text
        bench.end_all(processes)

    def torchrun(host, *options):
        return bench.on(host, [
            os.environ["PARAJOULE_TORCH_PYTHON"], "-m", "torch.distributed.run", "--no_python",
            f"--master_addr={FIRST}", "--redirects=1", "--tee=1", *options, *train])

    def srun(hosts):
        return [bench.on(host, train, SLURM_JOB_ID="1", SLURM_STEP_ID="0", SLURM_PROCID=str(rank),
                         SLURM_STEP_NUM_TASKS="2", SLURM_STEP_NUM_NODES=str(len(set(hosts))))
                for rank, host in enumerate(hosts)]

    train = bench.train([ENDLESS])
    check([bench.on("a", train)], r"127.0.0.1:\d+")
    check([torchrun("a", "--nproc_per_node=2")], "127.0.0.1:22500")
    check(srun("aa"), "127.0.0.1:29500")
    check([torchrun(host, "--nnodes=2", f"--node_rank={node}") for node, host in enumerate("ab")],
          f"{FIRST}:22500")
    check(srun("ab"), f"{FIRST}:29500")
    check(bench.ranks_on("ab", ENDLESS), f"{FIRST}:29500")
    check(bench.ranks_on("ab", ENDLESS, UCX_TLS="tcp"), f"{FIRST}:29500")
    check(bench.ranks_on("ab", ENDLESS, "transport=ucx"),
          rf"{FIRST}:29500 {FIRST}:29[678]\d\d", r"10.99.0.2:29[678]\d\d")


def short_outage(bench):
    """At the switch, where packets vanish, and at a host, which has no route then."""
    first, second = bench.ranks_on("ab", ENDLESS)
    for do, down, up in ((at_switch, "ip link set to-b nomaster", "ip link set to-b master switch"),
                         (run, "ip -n b link set eth0 down", "ip -n b link set eth0 up")):
        bench.trains(first)
        do(down)
        time.sleep(10)
        do(up)
    bench.trains(first)
    first.process.terminate()
    text = first.ends(STOPPED)
    second.ends(STOPPED)
    assert "rank 0 on a cannot reach rank 1 on b; waiting for the network for up to 60 s" in text, text
    assert "rank 0 on a reaches all ranks again" in text, text


def long_outage(bench):
    first, second = bench.ranks_on("ab", ENDLESS, "outage_seconds=3")
    bench.trains(first)
    at_switch("ip link set to-b nomaster")
    for process, other in ((first, "rank 1 on b"), (second, "rank 0 on a")):
        text = process.ends(RANK_DIED)
        assert f"{other} cannot be reached: its machine or the network has been down" in text, text


def cut_between_two(bench):
    """Both still reach rank 0."""
    def cut(state):
        for host in "bc":
            at_switch(f"bridge link set dev to-{host} isolated {state}")

    for settings, words in (
            (["outage_seconds=3"], "rank 2 on c has no connection to rank 1 on b: the network"),
            (["transport=ucx", "timeout_seconds=8"], "or the network between it and")):
        cut("off")
        ranks = bench.ranks_on("abc", ENDLESS, *settings)
        bench.trains(ranks[0])
        cut("on")
        assert words in ranks[0].ends(RANK_DIED), ranks[0].text()
        bench.end_all(ranks)
    for rank in bench.ranks_on("abc", "outage_seconds=3"):
        assert re.search("rank 2 on c cannot connect to rank 1 on b at 10.99.0.2:29600: .*open the "
                         "TCP ports 29600-29855", rank.ends(RANK_DIED)), rank.text()


def hanging_neighbour(bench):
    """In a ring, ranks 0 and 4 wait only for healthy ranks. A stopped process is no outage."""
    ranks = bench.ranks_on("aabcc", *ELASTIC[1:], "method=dpsgd", ENDLESS, "timeout_seconds=8",
                           "stall_seconds=5", "outage_seconds=1")
    bench.trains(ranks[0])
    ranks[2].process.send_signal(signal.SIGSTOP)
    ranks[0].says("with 4 ranks")
    assert re.search("rank 2 on b (did not reach|has held up).*goes on", ranks[0].text()), ranks[0].text()
    for healthy in (0, 1, 3, 4):
        assert re.findall("has waited .* for (.*)", ranks[healthy].text())[-1] == "rank 2 on b"


def interfaces(bench):
    """A second subnet on a labelled address; a bridge; a device that UCX does not have."""
    def ends(status, *settings, **variables):
        texts = [rank.ends(status) for rank in bench.ranks_on(
            "ab", *settings, MASTER_ADDR="10.98.0.1", **variables)]
        return texts[0]

    for number, host in enumerate("ab", 1):
        run(f"ip -n {host} address add 10.98.0.{number}/24 dev eth0 label eth0:1")
        run(f"ip -n {host} route replace unreachable 10.99.0.0/24")
    ends(DONE)
    assert f"UCX would use {FIRST}, the first address of eth0" in ends(ENVIRONMENT, "transport=ucx")
    assert "UCX_NET_DEVICES=mlx5_9:1 and UCX_TLS=" in ends(
        ENVIRONMENT, "transport=ucx", UCX_NET_DEVICES="mlx5_9:1")
    for number, host in enumerate("ab", 1):
        for command in ("address flush eth0", "link add br0 up type bridge",
                        "link set eth0 master br0", f"address add 10.98.0.{number}/24 dev br0"):
            run(f"ip -n {host} {command}")
    ends(DONE, "transport=ucx")


def speeds(bench):
    """The rank on b computes about twenty times slower, but most of a step is communication."""
    run("tc -n b qdisc change dev eth0 root tbf rate 2mbit burst 4kb latency 500ms")
    first, second = bench.ranks_on(
        "ab", "method=adpsgd", "adpsgd.speeds=auto", "mlp.hidden=[512]", "steps=2",
        PARAJOULE_FAULT="rank=1 kind=lag_forward seconds=0.05")
    second.ends(DONE)
    assert re.search(r"speeds = \[100, [5-9]\d\]", first.ends(DONE)), first.text()


def calibration(bench):
    """The usual transfers are 220 MB."""
    for host in "ab":
        run(f"tc -n {host} qdisc change dev eth0 root tbf rate 20mbit burst 32kb latency 50ms")
    for rank in [bench.on(host, [bench.program, "calibrate", "--seconds=0.5"], RANK=str(rank),
                          WORLD_SIZE="2") for rank, host in enumerate("ab")]:
        print(rank.ends(DONE))
    assert int(run("on a cat /sys/class/net/eth0/statistics/tx_bytes")) < 40e6


def calibrated_links(bench: Network) -> None:
    """The ranks differ in --seconds. The token bucket bounds the bandwidth however busy the cores are."""
    for host in "ab":
        run(f"tc -n {host} qdisc change dev eth0 root tbf rate 100mbit burst 32kb latency 50ms")
    for hosts, transport, variables in (("abab", "tls", {"UCX_TLS": "tcp"}), ("ab", "ucx", {})):
        words = [bench.program, "calibrate", f"--transport={transport}", f"--write={transport}.toml"]
        for process in [bench.on(host, [*words, f"--seconds={0.5 + 60 * rank}"], RANK=str(rank),
                                 WORLD_SIZE=str(len(hosts)), **variables)
                        for rank, host in enumerate(hosts)]:
            print(process.ends(DONE))
        machine = tomllib.loads((bench.folder / f"{transport}.toml").read_text())
        network = machine["link"]["network"]
        assert f"link.network: measured over {transport};" in machine["source"], machine
        assert network["shared_by"] == machine["node"]["devices"] == hosts.count("a"), machine
        assert ("node" in machine["link"]) == (hosts.count("a") > 1), machine
        assert network["bytes_per_second"] < 4 * 12.5e6, machine
    for process in [bench.on(host, [bench.program, "calibrate"], RANK=str(rank), WORLD_SIZE="3")
                    for rank, host in enumerate("aab")]:
        assert "start equally many on each node" in process.ends(USAGE)


CASES = {case.__name__: case for case in (
    ports, short_outage, long_outage, cut_between_two, hanging_neighbour, interfaces, speeds,
    calibration, calibrated_links)}

if __name__ == "__main__":
    cases.run(CASES, Network, sys.argv[1:])
