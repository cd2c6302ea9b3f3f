#!/usr/bin/env python3
"""Follows README or a guide as a reader would, with the PyTorch of the Python that runs this file.

    guides.py BUILD PAGE [--write] [--folder DIR]

The commands of a `console` block run, a `python` block runs, and a `diff` changes train.py. Output
must equal what the page shows, except for numbers and their units; `...` stands for any lines.
--write puts the new numbers into the page. scenes.py provides what the reader is assumed to have.
"""

import argparse
import contextlib
import re
import tempfile
from pathlib import Path

from scenes import Scene

# These build Parajoule, so other stages run them.
ELSEWHERE = {"pip install .": "bare", "./quickstart": "rootless", "./check": "tests"}
BLOCK = re.compile(r"(?ms)^```(\w*)\n(.*?)^```$")
NUMBER = r"(?<![\w-])-?\d+(?:\.\d+)?"


def shape(line):
    line = re.sub(NUMBER, "#", " ".join(line.split()))
    line = re.sub(r"(# (min|h) )?# ([µm]?s|min|h)\b", "TIME", line)
    line = re.sub(r"# [µmkM]?(J|Wh)\b", "ENERGY", line)
    return re.sub("─+", "─", line.replace("# to #", "#"))


def matching(shown, printed):
    """Returns `shown` with the printed lines in place of its own, or None if they differ."""
    pattern = "".join("(?:.*\n)*?()" if line == "..." else f"({re.escape(shape(line))})\n"
                      for line in shown)
    shapes = "".join(shape(line) + "\n" for line in printed)
    found = re.fullmatch(pattern, shapes)
    return found and [line if line == "..." else printed[shapes.count("\n", 0, found.start(group))]
                      for group, line in enumerate(shown, 1)]


def run_commands(scene, block):
    before, *entries = re.split(r"(?m)^\$ ", block)
    assert not before, f"a block must begin with a command: {before}"
    for entry in entries:
        command, rest = re.split(r"(?<!\\)\n", entry, maxsplit=1)
        shown = rest.splitlines()
        print(f"$ {command}", flush=True)
        if stage := ELSEWHERE.get(command.split("#")[0].strip()):
            print(f"left to the stage {stage}")
        else:
            printed = scene.run(command)
            print(printed, flush=True)
            shown = shown and matching(shown, printed.splitlines())
            assert shown is not None, f"but the page shows\n{rest}"
        yield from (f"{line}\n" for line in [f"$ {command}", *shown])


def apply(diff, file):
    old, new = ("".join(line[1:] for line in diff.splitlines(keepends=True) if line[0] != other)
                for other in "+-")
    assert file.read_text().count(old) == 1, f"{file} lacks\n{old}"
    file.write_text(file.read_text().replace(old, new))


def follow(scene, kind, block):
    if kind == "console":
        block = "".join(run_commands(scene, block))
    elif kind == "diff":
        apply(block, Path("train.py"))
    else:
        assert kind == "python", f"a block of the kind '{kind}' would not be tested"
        scene.run_python(block)
    return f"```{kind}\n{block}```"


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("page", type=Path)
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--folder", help="an empty folder, which keeps the commands' files")
    given = parser.parse_args()
    assert matching(["...", "a  1.5 s"], ["b", "a 2 min 3 s"]) == ["...", "a 2 min 3 s"]
    assert not any(matching(["a 1 s"], other) for other in (["a 1 J"], ["b 1 s"], ["a 1 s", "b"], []))
    build, page = given.build.resolve(), given.page.resolve()
    text = page.read_text()
    assert "\n\n    " not in BLOCK.sub("", text), "an indented block would not be tested"
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(given.folder or folder):
        scene = Scene(build)
        text, blocks = BLOCK.subn(lambda block: follow(scene, *block.groups()), text)
    assert blocks
    if given.write:
        page.write_text(text)


if __name__ == "__main__":
    main()
