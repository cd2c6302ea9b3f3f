"""Records of runs that never were, written from docs/record.md with SQLite alone.

A made-up run trains on GPUs, four a node, at known powers, so that what a report must find in it can
be worked out by hand.
"""

import bisect
import math
import pathlib
import random
import sqlite3

ROOT = pathlib.Path(__file__).resolve().parents[2]
SCHEMA = (ROOT / "src/metering/store/schema.cpp").read_text().split('R"(')[1].split(')"')[0]

# Watts of a GPU in each phase, and of a node's processors whatever they do.
WATTS = {"data_wait": 90, "forward": 300, "backward": 330, "exposed_communication": 110,
         "update": 250, "evaluation": 210, "idle": 70}
HOST = 240

SHAPE = {
    "name": "made_up", "ranks": 4, "local_batch": 256, "epochs": 5, "steps": 20, "seed": 0,
    "begin": 1.0,         # seconds before the first step
    # seconds of a step, and of the evaluation after each epoch
    "data_wait": 0.01, "forward": 0.3, "backward": 0.6, "exposed_communication": 0.02,
    "update": 0.05, "evaluation": 0.3,
    "slow_rank": None,    # takes twice as long for both passes; the others wait
    "training_set": 0,    # samples of it that are evaluated, beside 1000 others
    "error": 28.0,        # in the end
    "hardware": "NVIDIA A100-SXM4-40GB", "window": None,  # seconds that a power is a mean over
    "ripple": 0.3, "ripple_hertz": 7.3, "rate": 10, "scatter": 0.003,
    "node_meter": None,   # (watts, watts a watt of the parts) that the whole node takes beside them
    "settings": {}, "number": 0,
}


def work_of(shape):
    """Phases (rank, name, begin, end) and steps of all ranks."""
    phases, steps = [], []
    late = shape["forward"] + shape["backward"]
    for rank in range(shape["ranks"]):
        now = shape["begin"]
        for step in range(shape["epochs"] * shape["steps"]):
            spent = {name: shape[name] for name in
                     ("data_wait", "forward", "backward", "exposed_communication", "update")}
            if rank == shape["slow_rank"]:
                spent["forward"] *= 2
                spent["backward"] *= 2
            elif shape["slow_rank"] is not None:
                spent["exposed_communication"] += late
            for name, seconds in spent.items():
                phases.append((rank, name, now, now + seconds))
                now += seconds
            steps.append((rank, step, now, shape["local_batch"], 1.0, 0,
                          spent["exposed_communication"]))
            if (step + 1) % shape["steps"] == 0:
                phases.append((rank, "evaluation", now, now + shape["evaluation"]))
                now += shape["evaluation"]
    return phases, steps


class Energy:
    """Joules of a GPU since the start, by its phases."""

    def __init__(self, phases, factor):
        self.factor = factor
        self.at, self.joules, self.watts = [0.0], [0.0], [WATTS["idle"]]
        for _, name, begin, end in phases:
            for moment, watts in ((begin, WATTS[name]), (end, WATTS["idle"])):
                self.joules.append(self.joules[-1] + self.watts[-1] * (moment - self.at[-1]))
                self.at.append(moment)
                self.watts.append(watts)

    def power(self, moment):
        return self.factor * self.watts[bisect.bisect_right(self.at, moment) - 1]

    def __call__(self, moment):
        last = bisect.bisect_right(self.at, moment) - 1
        return self.factor * (self.joules[last] + self.watts[last] * (moment - self.at[last]))


def readings_of(shape, energies, end, factor):
    """Sources and readings: a power for each GPU, a counter for each node's processors."""
    sources, readings = [], []
    times = [i / shape["rate"] for i in range(int(end * shape["rate"]) + 1)]
    window = shape["window"]

    def add(node, device, kind, quantity, covers, values, averaged=None):
        number = len(sources)
        unit = "watts" if quantity == "power" else "joules"
        sources.append((number, node, device, kind, quantity, unit, "measured", covers, None, None,
                        1 / shape["rate"], averaged, 0.05, None))
        readings.extend((number, at, value, None) for at, value in zip(times, values))

    nodes = (shape["ranks"] + 3) // 4
    for rank, energy in enumerate(energies):
        covers = f"GPU {rank % 4} {shape['hardware']} (GPU-{rank}), whole board"
        if window:
            values = [(energy(at) - energy(max(0, at - window))) / min(window, max(at, 1e-9))
                      if at > 0 else WATTS["idle"] for at in times]
        else:
            turn = 2 * math.pi * shape["ripple_hertz"]
            values = [energy.power(at) * (1 + shape["ripple"] * math.sin(turn * at))
                      for at in times]
        add(rank // 4, f"GPU {rank % 4}", "gpu", "power", covers, values, window)
    for node in range(nodes):
        add(node, "package-0", "cpu", "energy", "cpu package 0, RAPL powercap",
            [1000 + factor * HOST * at for at in times])
        if shape["node_meter"]:
            constant, slope = shape["node_meter"]
            own = energies[4 * node:4 * node + 4]
            add(node, "node", "node", "power", "the whole node, by its BMC",
                [constant + (1 + slope) * (factor * HOST + sum(each.power(at) for each in own))
                 for at in times])
    return sources, readings


def write(folder, **given):
    """Writes a record; gives its path and the energy of the run's GPUs and processors in joules."""
    unknown = set(given) - set(SHAPE)
    assert not unknown, unknown
    shape = {**SHAPE, **given}
    chance = random.Random(repr(sorted(shape.items(), key=str)))
    factor = 1 + shape["scatter"] * chance.gauss(0, 1)
    phases, steps = work_of(shape)
    end = max(phase[3] for phase in phases) + 0.2
    energies = [Energy([phase for phase in phases if phase[0] == rank], factor)
                for rank in range(shape["ranks"])]
    sources, readings = readings_of(shape, energies, end, factor)
    nodes = (shape["ranks"] + 3) // 4

    identity = "".join(chance.choice("abcdefghijklmnopqrstuvwxyz") for _ in range(8))
    minute, second = divmod(shape["number"], 60)
    started = f"2025-11-{1 + minute // 1440:02}T{minute // 60 % 24:02}:{minute % 60:02}:{second:02}"
    folder = pathlib.Path(folder)
    folder.mkdir(parents=True, exist_ok=True)
    file = folder / f"{started.replace('-', '').replace(':', '')}Z-{shape['name']}-{identity}.db"
    record = sqlite3.connect(file)
    record.executescript(SCHEMA)

    def insert(table, rows):
        rows = list(rows)
        if rows:
            record.executemany(f"INSERT INTO {table} VALUES({','.join('?' * len(rows[0]))})", rows)

    insert("run", [(identity, shape["name"], "run", "done", started + ".000Z", "1", "made up")])
    settings = {"local_batch_size": shape["local_batch"], "epochs": shape["epochs"],
                "global_batch_size": shape["local_batch"] * shape["ranks"], "seed": shape["seed"],
                "ranks": shape["ranks"], **shape["settings"]}
    insert("setting", [(key, str(value), "file") for key, value in settings.items()])
    insert("setting", [(f"gpu.{rank}.{fact}", value, "found") for rank in range(shape["ranks"])
                       for fact, value in (("model", shape["hardware"]), ("uuid", f"GPU-{rank}"))])
    insert("node", [(node, f"boot-{node}", f"n{node}", 76, 2**39) for node in range(nodes)])
    insert("source", sources)
    insert("reading", readings)
    insert("phase", phases)
    insert("step", steps)
    evaluated = [phase[3] for phase in phases if phase[0] == 0 and phase[1] == "evaluation"]
    for epoch, at in enumerate(evaluated):
        error = (shape["error"] + (90 - shape["error"]) * math.exp(-1.5 * (epoch + 1)) +
                 chance.gauss(0, 0.1))
        insert("epoch", [(epoch, at, "validation", "loss", error * 20, 1000),
                         (epoch, at, "validation", "top1_error", error * 10, 1000)])
        if shape["training_set"]:
            insert("epoch", [(epoch, at, "training", "loss", 900, shape["training_set"])])
    record.commit()
    record.close()
    return file, sum(energy(end) for energy in energies) + nodes * factor * HOST * end
