#!/usr/bin/env python3
"""Training steps of FourCastNet: ours beside one that is written in PyTorch from the paper's
formulas, on the same libtorch, BLAS kernel, states and batch, one thread each, taking turns.

    bench/fourcastnet.py build/release [--case storm] [--rounds 7] [--json FILE]

First both train from the same weights on the same batch, and must have the same losses. Then each
round runs ours and the peer; rates are those of the steps after the settling ones. CPU time is that
of whole processes over the same steps; ours comes from a long and a short run, whose difference is
the steps. Ratios are medians over the rounds with a 95 % interval from a bootstrap over the rounds.
"""

import argparse
import json
import os
import pathlib
import sqlite3
import statistics
import subprocess
import sys
import tempfile

import ddp

PYTHON = "/usr/bin/python3"  # Debian's, which has Debian's torch
TARGET = 1.1  # ours / the peer, samples a second
PROOF_STEPS = 10
CASES = {  # quarter: of the published model, each size; storm: of examples/storm.toml
    "quarter": dict(sizes=dict(channels=20, height=180, width=360, patch=4, embedding=192, depth=3),
                    batch=2, steps=12, settling=2),
    "storm": dict(sizes=dict(channels=6, height=32, width=36, patch=4, embedding=96, depth=4),
                  batch=2, steps=300, settling=50),
}


def write_states(folder, sizes, count):
    """Waves that travel east, as prepared weather: `count` states to train on and two to judge."""
    import numpy
    folder.mkdir()
    channels, height, width = (sizes[name] for name in ("channels", "height", "width"))
    draw = numpy.random.default_rng(0)
    latitude = numpy.linspace(90, -90, height)
    longitude = numpy.arange(width) * 360 / width
    waves = [(draw.normal(size=(channels, 1, 1)), draw.uniform(0, 6.3, (channels, 1, 1)), zonal)
             for zonal in range(1, 7)]
    with open(folder / "states", "wb") as file:
        for time in range(count + 2):
            state = sum(size * numpy.cos(numpy.radians(zonal * longitude) + phase - 0.1 * zonal * time)
                        * numpy.cos(numpy.radians(latitude))[:, None] ** zonal
                        for size, phase, zonal in waves)
            (state + 0.1 * draw.normal(size=state.shape)).astype(numpy.float32).tofile(file)
    for name, value in (("mask", 1), ("climatology", 0)):
        numpy.save(folder / f"{name}.npy",
                   numpy.full((channels, height, width), value, numpy.float32))
    cells = 4 * height * width
    state = channels * cells
    runs = [dict(period="training", file=0, offset=0, step=0, states=count),
            dict(period="validation", file=0, offset=count * state, step=count, states=2)]
    (folder / "series.json").write_text(json.dumps(dict(
        version=1, begin="2000-01-01T00:00:00Z", interval_months=0, interval_seconds=21600,
        latitudes=list(latitude), longitudes=list(longitude), state_bytes=state,
        planes=[cells * channel for channel in range(channels)],
        variables=[dict(name=f"v{c}", unit="", mean=0, deviation=1) for c in range(channels)],
        files=[dict(path="states", bytes=(count + 2) * state)], runs=runs)))


class Ours:
    """A run of the product, by its record."""

    def __init__(self, place, case, states, name, settings):
        sizes, folder = case["sizes"], place.folder / name
        settings = [
            "model=fourcastnet", "data=weather", f"weather.folder={states}", "optimizer=adam",
            f"fourcastnet.patch={sizes['patch']}", f"fourcastnet.width={sizes['embedding']}",
            f"fourcastnet.depth={sizes['depth']}", "schedule=constant", "ranks=1", "threads=1", "learning_rate=5e-4",
            f"local_batch_size={case['batch']}", f"name={name}", f"records={folder}/records",
            f"checkpoints={folder}/checkpoints", *settings]
        experiment = place.folder / "experiment.toml"
        experiment.write_text('version = 1\ndevice = "cpu"\n')
        words = [str(place.program), "train", str(experiment), "--fresh",
                 *(f"--set={setting}" for setting in settings)]
        process = subprocess.Popen(words, env=place.environment, cwd=place.folder,
                                   stdout=subprocess.DEVNULL)
        _, status, usage = os.wait4(process.pid, 0)
        assert status == 0, f"ours failed: {' '.join(words)}"
        self.cpu_seconds = usage.ru_utime + usage.ru_stime
        newest = lambda files: max(files, key=lambda file: file.stat().st_mtime)
        database = sqlite3.connect(newest((folder / "records").glob("*.db")))
        rows = database.execute("SELECT seconds, loss FROM step ORDER BY step").fetchall()
        self.seconds, self.losses = [row[0] for row in rows], [row[1] for row in rows]
        self.settings = dict(database.execute("SELECT key, value FROM setting"))
        database.close()
        self.checkpoint = newest((folder / "checkpoints").rglob("*.ckpt"))


def run_peer(place, case, steps, settling, states, *checkpoint):
    words = [PYTHON, str(pathlib.Path(__file__).with_name("fourcastnet_peer.py")),
             json.dumps(case["sizes"]), *map(str, (case["batch"], steps, settling, states)),
             *map(str, checkpoint)]
    output = subprocess.run(words, env=place.environment, check=True, stdout=subprocess.PIPE,
                            text=True).stdout
    return json.loads(output.splitlines()[-1])


def prove_equal(place, case):
    """Losses of both from equal weights on the one batch there is; a step at rate 0 has changed
    nothing and leaves the weights of the seed."""
    states = place.folder / "proof"
    write_states(states, case["sizes"], case["batch"] + 1)
    drawn = Ours(place, case, states, "drawn", ["learning_rate=0"])
    ours = Ours(place, case, states, "equal", [f"epochs={PROOF_STEPS}"])
    peer = run_peer(place, case, PROOF_STEPS, 0, states, drawn.checkpoint)
    apart = [abs(a - b) / b for a, b in zip(ours.losses, peer["losses"])]
    assert len(apart) == PROOF_STEPS and max(apart) < 1e-5, f"{ours.losses} {peer['losses']}"
    assert ours.losses[-1] < 0.9 * ours.losses[0], f"nothing is learnt: {ours.losses}"
    return dict(parameters=peer["parameters"], first_loss=ours.losses[0], last_loss=ours.losses[-1],
                first_apart=apart[0], most_apart=max(apart))


def measure(place, case, states):
    """Samples a second and CPU seconds a sample, of either."""
    steps, settling = case["steps"], case["settling"]
    samples = (steps - settling) * case["batch"]
    short = Ours(place, case, states, "short", [f"steps={settling}"])
    ours = Ours(place, case, states, "long", [f"steps={steps}"])
    peer = run_peer(place, case, steps, settling, states)
    assert ours.settings["libtorch"].startswith(peer["torch"][:4]), "not the same libtorch"
    assert ours.settings["blas_kernel"] == place.kernel, "not the same BLAS kernel"
    return (dict(samples_per_second=samples / (ours.seconds[-1] - ours.seconds[settling - 1]),
                 cpu_seconds_per_sample=(ours.cpu_seconds - short.cpu_seconds) / samples),
            dict(samples_per_second=samples / peer["seconds"],
                 cpu_seconds_per_sample=peer["cpu_seconds"] / samples))


def compare(name, rounds, place):
    case = CASES[name]
    outcome = dict(case=name, equal=prove_equal(place, case), ours=[], peer=[])
    states = place.folder / "states"
    write_states(states, case["sizes"], case["steps"] * case["batch"] + 1)
    for turn in range(rounds):
        for who, result in zip(("ours", "peer"), measure(place, case, states)):
            outcome[who].append(result)
            print(f"  round {turn + 1}: {who} {result['samples_per_second']:8.2f} samples/s "
                  f"{1e3 * result['cpu_seconds_per_sample']:8.1f} CPU ms/sample", file=sys.stderr,
                  flush=True)
    for key, less in (("samples_per_second", False), ("cpu_seconds_per_sample", True)):
        outcome[f"ratio_{key}"] = ddp.ratio(*([r[key] for r in outcome[who]] for who in
                                              ("ours", "peer")), less_is_better=less)
    return outcome


def table(outcome):
    equal, case = outcome["equal"], CASES[outcome["case"]]
    lines = [f"{outcome['case']}: {case['sizes']}, {equal['parameters']} parameters, batch "
             f"{case['batch']}, {len(outcome['ours'])} rounds",
             f"  equal: loss {equal['first_loss']:.6f} -> {equal['last_loss']:.6f} in {PROOF_STEPS} "
             f"steps, apart by {equal['first_apart']:.0e} in the first and {equal['most_apart']:.0e}"
             " at most"]
    for who in ("ours", "peer"):
        median = lambda key: statistics.median(result[key] for result in outcome[who])
        lines.append(f"  {who} {median('samples_per_second'):9.2f} samples/s "
                     f"{1e3 * median('cpu_seconds_per_sample'):9.1f} CPU ms/sample")
    for key, what in (("samples_per_second", "faster"), ("cpu_seconds_per_sample", "less CPU time")):
        r = outcome[f"ratio_{key}"]
        lines.append(f"  {what} by {r['median']:.3f} ({r['low']:.3f} .. {r['high']:.3f})")
    return "\n".join(lines) + f"; target {TARGET}"


def surroundings():
    """One thread, and one BLAS kernel for both."""
    flags = pathlib.Path("/proc/cpuinfo").read_text()
    environment = dict(os.environ, OPENBLAS_NUM_THREADS="1", OMP_NUM_THREADS="1",
                       MKL_NUM_THREADS="1")
    if " avx2 " in flags:
        environment["OPENBLAS_CORETYPE"] = "Haswell"
    return environment


def blas_kernel(environment):
    words = "import ctypes;b=ctypes.CDLL('libopenblas.so.0');" \
            "b.openblas_get_corename.restype=ctypes.c_char_p;" \
            "print(b.openblas_get_corename().decode())"
    return subprocess.run([PYTHON, "-c", words], env=environment, check=True, capture_output=True,
                          text=True).stdout.strip()


class Place:
    """Where the runs happen: program, environment, folder of the data."""

    def __init__(self, build, folder):
        self.program = pathlib.Path(build).resolve() / "bin" / "parajoule"
        self.environment = surroundings()
        self.kernel = blas_kernel(self.environment)
        self.folder = pathlib.Path(folder)


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("build", help="folder of the build, which holds bin/parajoule")
    parser.add_argument("--case", choices=CASES, action="append")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--json", type=pathlib.Path)
    arguments = parser.parse_args()
    outcomes = []
    for name in arguments.case or CASES:
        with tempfile.TemporaryDirectory() as folder:
            place = Place(arguments.build, folder)
            print(f"OpenBLAS kernel {place.kernel}, OPENBLAS_NUM_THREADS="
                  f"{place.environment['OPENBLAS_NUM_THREADS']}, load "
                  f"{os.getloadavg()[0]:.2f}", flush=True)
            outcomes.append(compare(name, arguments.rounds, place))
            print(table(outcomes[-1]), flush=True)
    if arguments.json:
        arguments.json.write_text(json.dumps(outcomes, indent=1))


if __name__ == "__main__":
    main()
