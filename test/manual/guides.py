#!/usr/bin/env python3
"""Follows a page of the manual as a reader would, in an empty home folder.

    guides.py BUILD PAGE [--system SUITE] [--write] [--folder DIR]

Commands run, whether they are indented or in a `console` block. A `python` block runs, and a `diff`
changes the file that it names. Output must equal what the page shows, except for numbers and their
units; `...` stands for any lines. An indented block without commands must be a part of what has been
printed so far. --write puts the new numbers into the `console` blocks. A `text` block is no example.

The reader of README or a guide has a file only after the page has said "save [`FILE`](...)" or "in a
clone". Other pages get what scenes.toml gives them, on a network of their own, which needs root.
elsewhere.toml lists the examples that are left out.

With --system, every command runs in a clone on a minimal Debian, such as trixie; BUILD gives only the
simulated GPUs. That needs root. Otherwise BUILD and the Python that runs this file take the place of
a guide's commands that install and build.
"""

import argparse
import contextlib
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from page_examples import ROOT, beginning_of, examples_of, is_elsewhere, is_guide, scene_of
from scenes import Scene

NUMBER = r"(?<![\w-])-?\d+(?:\.\d+)?"


def shape(line):
    line = re.sub(r"(?<=\d)-(?=[\d.]+ GiB)", " to ", line)
    line = re.sub(NUMBER, "#", " ".join(line.split()))
    line = re.sub(r"(# (min|h) )?# ([µm]?s|min|h)\b", "TIME", line)
    line = re.sub(r"# [µmkM]?(J|Wh)\b", "ENERGY", line)
    line = re.sub(r"# k?g\b", "MASS", line)
    line = re.sub(r"(?<=runs show )[a-z]{8}$", "ID", line)
    return re.sub("─+", "─", line.replace("# to #", "#"))


def matching(shown, printed):
    """Returns `shown` with the printed lines in place of its own, or None if they differ."""
    pattern = "".join("(?:.*\n)*?()" if line.strip() == "..." else f"({re.escape(shape(line))})\n"
                      for line in shown)
    shapes = "".join(shape(line) + "\n" for line in printed)
    found = re.fullmatch(pattern, shapes)
    return found and [line if line.strip() == "..." else printed[shapes.count("\n", 0, found.start(group))]
                      for group, line in enumerate(shown, 1)]


def provide_files(scene, prose, page):
    for link in re.findall(r"(?i)\bsave\s+\[`[\w.]+`\]\((.*?)\)", prose):
        shutil.copy(page.parent / link, ".")
    if re.search(r"(?i)\bin\s+a\s+clone", prose) and not scene.is_bare:
        for folder in ("examples", "published"):
            shutil.copytree(ROOT / folder, folder)


def apply(block):
    header, diff = block.split("\n", 1)
    file = Path(header.removeprefix("--- "))
    old, new = ("".join(line[1:] for line in diff.splitlines(keepends=True) if line[0] != other)
                for other in "+-")
    assert file.read_text().count(old) == 1, f"{file} lacks\n{old}"
    file.write_text(file.read_text().replace(old, new))


def play(scene, lines, example):
    """Runs the scene's lines, and returns what the one with the example has printed."""
    printed = ""
    for line in lines.splitlines():
        command = line.replace("EXAMPLE", example)
        print(f"$ {command}", flush=True)
        output = scene.run(command)
        printed = output if "EXAMPLE" in line else printed
    return printed


def follow(scene, page, example):
    """Returns the output that the page should show below a command."""
    kind, text, settings = example.kind, example.text, scene_of(page)
    lines = settings.get("examples", {}).get(beginning_of(example, page), "")
    for placeholder, value in settings.get("placeholders", {}).items():
        text = text.replace(placeholder, value)
    if kind == "command":
        printed = play(scene, lines or "EXAMPLE", text)
        shown = example.shown and matching(example.shown.splitlines(), printed.splitlines())
        assert shown is not None, f"but the page shows\n{example.shown}"
        return "".join(f"{line}\n" for line in shown)
    if "EXAMPLE" in lines:
        Path("example.txt").write_text(text)
        play(scene, lines, "example.txt")
    elif kind == "indented":
        play(scene, lines, "")
        assert matching(["...", *text.splitlines(), "..."], scene.printed.splitlines()), f"nothing printed\n{text}"
    elif kind == "diff":
        apply(text)
    elif kind == "python":
        scene.run_python(text)
    else:
        assert kind == "text", f"a block of the kind '{kind}' would not be tested"
    return ""


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("page", type=Path)
    parser.add_argument("--system", metavar="SUITE")
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--folder", help="an empty folder, which keeps the commands' files")
    given = parser.parse_args()
    assert matching(["...", "a  1.5 s"], ["b", "a 2 min 3 s"]) == ["...", "a 2 min 3 s"]
    assert not any(matching(["a 1 s"], other) for other in (["a 1 J"], ["b 1 s"], ["a 1 s", "b"], []))
    build, page = given.build.resolve(), given.page.resolve()
    text = renewed = page.read_text()
    end = 0
    assert examples_of(page)
    with (tempfile.TemporaryDirectory() as folder,
          contextlib.closing(Scene(build, Path(given.folder or folder).resolve(), given.system,
                                   is_isolated=not is_guide(page))) as scene):
        scene.enter()
        if not is_guide(page):
            subprocess.run(["bash", "-ec", scene_of(page).get("downloads", "")], check=True)
            scene.equip(has_gpus=scene_of(page).get("gpus", False))
            play(scene, scene_of(page).get("setup", ""), "")
        for example in examples_of(page):
            if is_guide(page):
                provide_files(scene, text[end:example.begin], page)
            end = example.begin
            if not is_elsewhere(example, page):
                command = f"$ {example.text}\n"
                renewed = renewed.replace(command + example.shown, command + follow(scene, page, example), 1)
    if given.write:
        page.write_text(renewed)


if __name__ == "__main__":
    main()
