#!/usr/bin/env python3
"""Pictures a second of our loader: one core beside torchvision, and two threads beside two processes.

    $(.ci/python-torch newest) bench/jpeg.py [BUILD] [--pictures FOLDER] [--repeats N] [--json FILE]

Both read each file, decode it, crop, resize to 224x224 antialiased, mirror half, and normalise into a
batch. torchvision uses decode_jpeg and transforms bytes, without the costs of a DataLoader. First the
outputs are compared; then all are timed in turn. BUILD needs the target show_pictures. FOLDER holds
JPEGs at any depth; without it, the photographs of about 500x375 pixels in Debian's libdlib19.1 are used.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import numpy as np
import torch
import torchvision.transforms.v2.functional as transform
from PIL import Image
from torchvision import __version__ as torchvision_version
from torchvision.io import decode_jpeg, read_file

ROOT = Path(__file__).resolve().parent.parent
SIZE, SHORTER_SIDE = 224, 256
MEAN, DEVIATION = [0.485, 0.456, 0.406], [0.229, 0.224, 0.225]
BATCH = 32
SAMPLES = 384  # Few photographs are repeated, so that a run takes a while and sees many crops.
PACKAGE = "libdlib19.1"


def photographs(folder):
    """Debian's own photographs."""
    subprocess.run(["apt-get", "download", PACKAGE], cwd=folder, check=True,
                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    package = next(folder.glob(f"{PACKAGE}_*.deb"))
    subprocess.run(["dpkg-deb", "-x", package, folder / "unpacked"], check=True)
    found = sorted((folder / "unpacked").glob("usr/share/doc/*/examples/faces/20*.jpg"))
    if not found:
        sys.exit(f"jpeg.py: {PACKAGE} has no photographs any more; give --pictures FOLDER")
    return found


def as_class(files: list[Path], folder: Path) -> Path:
    """Links to SAMPLES evenly spaced files."""
    if not files:
        sys.exit("jpeg.py: the folder of --pictures has no JPEGs")
    (folder / "pictures/class").mkdir(parents=True)
    for i in range(SAMPLES):
        (folder / f"pictures/class/{i}.jpg").symlink_to(files[i * len(files) // SAMPLES].resolve())
    return folder / "pictures"


def describe(folder):
    files = sorted(folder.glob("*/*"))
    sizes = [Image.open(file).size for file in files]
    mean = [statistics.mean(side) for side in zip(*sizes)]
    kilobytes = statistics.mean(file.stat().st_size for file in files) / 1e3
    print(f"{len(files)} samples, {mean[0]:.0f} x {mean[1]:.0f} pixels and {kilobytes:.0f} kB "
          "on average")


class Ours:
    def __init__(self, program, pictures, scratch):
        self.scratch = scratch
        self.process = subprocess.Popen(
            [program, pictures, str(SIZE), str(SHORTER_SIDE)], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, text=True)

    def tell(self, command: str) -> None:
        print(command, file=self.process.stdin, flush=True)

    def ask(self, command):
        self.tell(command)
        return self.process.stdout.readline().strip()

    def samples(self):
        line = self.ask("samples 0")
        found = []
        while line:
            words = line.split("\t")
            found.append((words[0], *map(int, words[1:])))
            line = self.process.stdout.readline().strip()
        return found

    def pictures(self):
        assert self.ask(f"write 0 {self.scratch / 'out'}") == "written"
        return np.fromfile(self.scratch / "out", np.float32).reshape(-1, 3, SIZE, SIZE)

    def start(self, cores: list[int]) -> None:
        os.sched_setaffinity(self.process.pid, cores)
        self.tell(f"time 0 {len(cores)}")

    def rates(self) -> list[float]:
        """Pictures a second since `start`, by CPU time and by the clock."""
        return [SAMPLES / float(word) for word in self.process.stdout.readline().split()]


class Peer:
    """Its constants are whole pictures with the channels last, which is several times as fast as
    `to_dtype` and `normalize`."""

    def __init__(self, dtype: torch.dtype) -> None:
        self.batch = torch.zeros(BATCH, SIZE, SIZE, 3, dtype=dtype).permute(0, 3, 1, 2).unbind()
        mean, deviation = torch.tensor(MEAN), torch.tensor(DEVIATION)
        self.scale = (1 / (255 * deviation)).repeat(SIZE, SIZE, 1).permute(2, 0, 1)
        self.shift = (-mean / deviation).repeat(SIZE, SIZE, 1).permute(2, 0, 1)

    @torch.inference_mode()
    def read(self, sample: tuple, position: int = 0) -> torch.Tensor:
        path, left, top, width, height, mirrored, _ = sample
        picture = decode_jpeg(read_file(path), mode="RGB")
        picture = transform.resized_crop(picture, top, left, height, width, [SIZE, SIZE])
        out = self.batch[position].copy_(transform.horizontal_flip(picture) if mirrored else picture)
        return torch.addcmul(self.shift, out, self.scale, out=out) if out.is_floating_point() else out

    def rate(self, samples: list[tuple]) -> float:
        began = time.process_time()
        for i, sample in enumerate(samples):
            self.read(sample, i % BATCH)
        return len(samples) / (time.process_time() - began)


def one_round(pair: list[Ours], samples: list[tuple], cores: list[int]) -> dict[str, float]:
    rates = {"torchvision": Peer(torch.float32).rate(samples)}
    pair[0].start(cores[:1])
    rates["ours"] = pair[0].rates()[0]
    rates["torchvision, bytes only"] = Peer(torch.uint8).rate(samples)
    pair[0].start(cores)
    rates["two threads"] = pair[0].rates()[1]
    for ours, core in zip(pair, cores):
        ours.start([core])
    rates["two processes"] = sum(ours.rates()[1] for ours in pair)
    return rates


def compare(samples, ours):
    peer = Peer(torch.float32).read
    deviation = np.array(DEVIATION).reshape(3, 1, 1)
    means, most = [], 0
    for sample, got in zip(samples, ours.pictures(), strict=True):
        difference = np.abs((got - peer(sample).numpy()) * deviation) * 255
        means.append(difference.mean())
        most = max(most, difference.max())
    print(f"difference of the output: mean {np.mean(means):.3f}, of the worst sample "
          f"{max(means):.3f}, of the worst value {most:.2f} of 255")
    if max(means) > 1:
        sys.exit("jpeg.py: the outputs are not equal; nothing was timed")
    return float(np.mean(means))


def line(name, rates):
    print(f"{name:24} {statistics.median(rates):7.0f} pictures/s   "
          f"({min(rates):.0f} ... {max(rates):.0f})")


def ratio(ours, theirs):
    """Median of the ratios of neighbouring runs, and the interval that 95 % of bootstraps give."""
    ratios = np.array(ours) / np.array(theirs)
    draws = np.random.default_rng(0).choice(ratios, (10000, len(ratios)))
    low, high = np.percentile(np.median(draws, 1), [2.5, 97.5])
    return float(np.median(ratios)), float(low), float(high)


def main():
    words = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    words.add_argument("build", nargs="?", type=Path, default=ROOT / "build/bench")
    words.add_argument("--pictures", type=Path)
    words.add_argument("--repeats", type=int, default=9)
    words.add_argument("--json", type=Path)
    given = words.parse_args()
    torch.set_num_threads(1)
    cores = sorted(os.sched_getaffinity(0))[-2:]
    if len(cores) < 2:
        sys.exit("jpeg.py: needs two cores")
    os.sched_setaffinity(0, cores[:1])
    with tempfile.TemporaryDirectory() as name:
        scratch = Path(name)
        files = sorted(given.pictures.rglob("*")) if given.pictures else photographs(scratch)
        pictures = as_class([f for f in files if f.suffix.lower() in (".jpg", ".jpeg")], scratch)
        describe(pictures)
        pair = [Ours(given.build / "src/training/data/show_pictures", pictures, scratch) for _ in cores]
        samples = pair[0].samples()
        difference = compare(samples, pair[0])
        # The first round touches fresh memory.
        rounds = [one_round(pair, samples, cores) for _ in range(given.repeats + 1)][1:]
    rates = {name: [each[name] for each in rounds] for name in rounds[0]}
    print(f"torchvision {torchvision_version}; one core by CPU time, two by the clock:")
    for name, values in rates.items():
        line(name, values)
    ratios = {f"{a} / {b}": ratio(rates[a], rates[b]) for a, b in (
        ("ours", "torchvision"), ("ours", "torchvision, bytes only"), ("two threads", "two processes"))}
    for name, values in ratios.items():
        print("{:31} {:.2f} (95 % interval {:.2f} ... {:.2f})".format(name, *values))
    if given.json:
        given.json.write_text(json.dumps({
            "samples": len(samples), "mean_difference_of_255": difference,
            "pictures_per_second": rates, "ratios": ratios}))


if __name__ == "__main__":
    main()
