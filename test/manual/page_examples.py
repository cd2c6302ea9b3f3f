"""Finds the examples on the pages for users, and what scenes.toml says about each.

    page_examples.py                    lists the pages that have examples to run
    page_examples.py PAGE BEGINNING     prints the one example of that page that begins so, for another test to run
"""

from __future__ import annotations

import functools
import re
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

ROOT = Path(__file__).resolve().parents[2]
SCENES = tomllib.loads(Path(__file__).with_name("scenes.toml").read_text())
ELSEWHERE = tomllib.loads(Path(__file__).with_name("elsewhere.toml").read_text())["examples"]
BLOCK = re.compile(r"(?ms)^```(\w*)\n(.*?)^```$|(?<=\n\n)((?:    [^\n]*\n)+)")
COMMAND = re.compile(r"(?:#.*\n)*(?:\w+=|[$(]|[\w.~/]*/[\w./]+\s|(?:parajoule|torchrun|python3?|PYTHON|pip|hf|srun|sbatch|"
                     r"sudo|for|exec|export|cp|sed|printf|cmake|ctest|micromamba|nvidia-smi|sqlite3) )")


class Example(NamedTuple):
    # "command", "diff", "python", "toml", "text", or "indented" for an indented block without commands
    kind: str
    text: str
    begin: int  # of its block in the page
    shown: str = ""  # the output that a `console` block shows below the command


def pages_for_users() -> list[Path]:
    """Returns README and all pages but those that the reference lists for contributors."""
    _, for_contributors = (ROOT / "docs/reference.md").read_text().split("\n## For contributors\n")
    return [page for page in [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md")), ROOT / "published/README.md"]
            if page not in {(ROOT / "docs" / link).resolve() for link in re.findall(r"\]\((.*?)\)", for_contributors)}]


def is_guide(page: Path) -> bool:
    """A guide tells its reader all that it needs, so it has no entry in scenes.toml."""
    return page == ROOT / "README.md" or page.parent.name == "guides"


def commands_of(block: str) -> Iterator[str]:
    command = ""
    for line in block.splitlines():
        command += re.sub(r"(^|\s+)#.*", "", line) + "\n"
        is_complete = not line.endswith("\\") and not subprocess.run(
            ["bash", "-nc", command], capture_output=True, check=False).returncode
        if is_complete:
            yield from filter(None, [command.strip()])
            command = ""
    assert not command, f"the shell cannot read\n{command}"


def is_signature(page: Path, text_before: str, kind: str | None) -> bool:
    """The generated pages show the form of each call, which is no example."""
    if page.name == "commands.md":
        paragraphs = [each for each in text_before.split("\n\n") if each and not each.startswith("    ")]
        return not paragraphs[-1].startswith("Example")
    return page.name == "python.md" and kind == "python" and bool(re.search(r"(?m)^#+ .*\n\n\Z", text_before))


@functools.cache
def examples_of(page: Path) -> list[Example]:
    text, found = page.read_text(), []
    for block in BLOCK.finditer(text):
        kind, fenced, indented = block.groups()
        if is_signature(page, text[:block.start()], kind):
            continue
        if indented:
            lines = re.sub(r"(?m)^    ", "", indented)
            found += ([Example("command", command, block.start()) for command in commands_of(lines)]
                      if COMMAND.match(lines) else [Example("indented", lines, block.start())])
        elif kind == "console":
            before, *entries = re.split(r"(?m)^\$ ", fenced)
            assert not before, f"a block must begin with a command: {before}"
            for entry in entries:
                command, shown = re.split(r"(?<!\\)\n", entry, maxsplit=1)
                found.append(Example("command", command, block.start(), shown))
        else:
            found.append(Example(kind, fenced, block.start()))
    return found


def scene_of(page: Path) -> dict[str, Any]:
    return {} if is_guide(page) else SCENES.get(page.stem, {})


def beginning_of(example: Example, page: Path) -> str | None:
    """Returns the longest key of the scene's table `examples` with which the example begins."""
    return max(filter(example.text.startswith, scene_of(page).get("examples", {})), key=len, default=None)


def is_elsewhere(example: Example, page: Path) -> bool:
    return any(ROOT / entry["page"] == page and example.text.startswith(tuple(entry["begin"])) for entry in ELSEWHERE)


if __name__ == "__main__" and len(sys.argv) > 1:
    [wanted] = (each.text for each in examples_of(ROOT / sys.argv[1]) if each.text.startswith(sys.argv[2]))
    print(wanted)
elif __name__ == "__main__":
    print(*(page.relative_to(ROOT) for page in pages_for_users()
            if any(each.kind != "text" and not is_elsewhere(each, page) for each in examples_of(page))), sep="\n")
