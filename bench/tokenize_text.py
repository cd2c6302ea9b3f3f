#!/usr/bin/env python3
"""`data prepare text` against the library's own encode_batch, with GPT-2's tokenizer.

    $(.ci/python-torch newest) bench/tokenize_text.py build/release [--megabytes N] [--rounds N]

The text is the source of Python's standard library: as JSON Lines with documents of 2,000
characters, and as one long file. The peer is a program that reads those documents, encodes them in
one call and saves the tokens. Both times include the start of the program and of the tokenizer;
the peer's call is also timed alone. Target: 0.8 of the peer's speed.
"""

import argparse
import json
import os
import resource
import shutil
import statistics
import subprocess
import sys
import sysconfig
import tempfile
import time
from pathlib import Path
from typing import Any, NamedTuple

import numpy

DOCUMENT = 2000  # characters
END_OF_TEXT = 50256


class Cost(NamedTuple):
    wall: float
    processor: float


def load(file: str) -> Any:
    from tokenizers import Tokenizer
    tokenizer: Any = Tokenizer.from_file(file)
    return tokenizer.compile() if hasattr(tokenizer, "compile") else tokenizer


def peer(file: str) -> None:
    tokenizer = load(file)
    with open("text.jsonl", encoding="utf-8") as lines:
        texts = [json.loads(line)["text"] for line in lines]
    wall, processor = time.perf_counter(), time.process_time()
    encodings = tokenizer.encode_batch(texts, add_special_tokens=False)
    print(time.perf_counter() - wall, time.process_time() - processor)
    parts = [numpy.array([END_OF_TEXT, *each.ids], numpy.uint16) for each in encodings]
    numpy.save("peer.npy", numpy.concatenate(parts)[1:])


def write_texts(size: int) -> str:
    """The library's files are repeated if they are too short."""
    files = sorted(Path(sysconfig.get_path("stdlib")).glob("*.py"))
    once = "".join(file.read_text("utf-8") for file in files)
    text = (once * (size // len(once) + 1))[:size]
    Path("text.txt").write_text(text, "utf-8")
    with open("text.jsonl", "w", encoding="utf-8") as lines:
        lines.writelines(json.dumps({"text": text[at:at + DOCUMENT]}) + "\n"
                         for at in range(0, size, DOCUMENT))
    return text


def timed(*command: object) -> tuple[Cost, str]:
    def used() -> float:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime

    wall, processor = time.perf_counter(), used()
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True,
                          check=False)
    if done.returncode:
        sys.exit(done.stderr)
    return Cost(time.perf_counter() - wall, used() - processor), done.stdout


def one_round(program: Path, file: str, beginning: list[int]) -> dict[str, Cost]:
    """`beginning` has the first tokens of the long file."""
    whole, said = timed(sys.executable, Path(__file__), "peer", file)
    costs = {"peer": whole, "its call alone": Cost(*map(float, said.split()))}
    for name, path in (("JSON Lines", "text.jsonl"), ("one file", "text.txt")):
        costs[name], _ = timed(program, "data", "prepare", "text", "out", "--set", f"path={path}",
                               "--tokenizer", file)
        tokens = numpy.load("out/train.npy")
        if name == "one file":
            numpy.testing.assert_array_equal(tokens[:len(beginning)], beginning)
        else:
            numpy.testing.assert_array_equal(tokens, numpy.load("peer.npy"))
        shutil.rmtree("out")
    return costs


def report(rounds: list[dict[str, Cost]], megabytes: float) -> None:
    def ratios(name: str, other: str) -> str:
        return ", ".join(
            f"{statistics.median(each):.2f} by {kind} time ({min(each):.2f} to {max(each):.2f})"
            for i, kind in enumerate(Cost._fields)
            for each in [[costs[other][i] / costs[name][i] for costs in rounds]])

    for name in ("JSON Lines", "one file"):
        print(f"{name}: of the peer's speed {ratios(name, 'peer')}; target 0.8\n"
              f"  of its call alone {ratios(name, 'its call alone')}")
    for name in rounds[0]:
        wall, processor = map(statistics.median, zip(*(costs[name] for costs in rounds)))
        print(f"{name}: {megabytes / wall:.1f} MB/s on {processor / wall:.1f} cores")


def main() -> None:
    import tokenizers
    from huggingface_hub import hf_hub_download
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("build", type=Path)
    parser.add_argument("--megabytes", type=float, default=12)
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    program = arguments.build.resolve() / "bin/parajoule"
    file = hf_hub_download("openai-community/gpt2", "tokenizer.json")
    os.environ["PATH"] = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    os.environ["TOKENIZERS_PARALLELISM"] = "true"
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        text = write_texts(int(arguments.megabytes * 1e6))
        beginning = load(file).encode(text[:1_000_000], add_special_tokens=False).ids[:-100]
        report([one_round(program, file, beginning) for _ in range(arguments.rounds)],
               arguments.megabytes)
    print(f"tokenizers {tokenizers.__version__}, {len(os.sched_getaffinity(0))} cores")


if __name__ == "__main__":
    if sys.argv[1:2] == ["peer"]:
        peer(sys.argv[2])
    else:
        main()
