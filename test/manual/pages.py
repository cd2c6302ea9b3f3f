#!/usr/bin/env python3
"""Checks the manual's links, examples, generated pages and the length of its guides: pages.py PARAJOULE"""

import functools
import re
import subprocess
import sys
import unittest

from page_examples import (
    BLOCK,
    COMMAND,
    ELSEWHERE,
    ROOT,
    SCENES,
    Example,
    beginning_of,
    examples_of,
    is_elsewhere,
    is_guide,
    pages_for_users,
    scene_of,
)
from scenes import INSTALLING

README = ROOT / "README.md"
PAGES = [page for pattern in ("*.md", "docs/**/*.md", "bench/*.md", "published/*.md", "src/*/*.md", "python/*.md")
         for page in ROOT.glob(pattern)]


def prose(page):
    return re.sub(r"(?ms)^```.*?^```", "", page.read_text())


def links(page):
    return re.findall(r"\]\((?!https?:)([^)\s]+)\)", re.sub(r"`[^`]*`", "", prose(page)))


@functools.cache
def anchors(page):
    """Returns those that GitHub makes of the headings."""
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
            for heading in re.findall(r"(?m)^#+ (.*)", prose(page))}


def is_broken(page, link):
    path, _, anchor = link.partition("#")
    target = page.parent / path if path else page
    return not target.exists() or (anchor and anchor not in anchors(target))


def would_run(example, page):
    """Says whether guides.py runs the example or, if it is output, compares it."""
    lines = scene_of(page).get("examples", {}).get(beginning_of(example, page))
    if example.kind == "text":
        return not any(map(COMMAND.match, example.text.splitlines()))
    if example.kind == "command" and example.text.startswith(INSTALLING) and lines is None:
        return is_guide(page)
    if lines is None:
        return example.kind in ("command", "python", "indented") or example.text.startswith("--- ")
    return "EXAMPLE" in lines or example.kind == "indented"


class Examples(unittest.TestCase):
    maxDiff = None

    def test_every_example_runs_or_is_listed(self):
        page = ROOT / "docs/trace.md"
        for kind, text in (("toml", "a = 1"), ("sh", "ls"), ("text", "parajoule runs"), ("command", "pip install x")):
            self.assertFalse(would_run(Example(kind, text, 0), page), kind)
        self.assertEqual([(page.name, example.text) for page in pages_for_users() for example in examples_of(page)
                          if not would_run(example, page) and not is_elsewhere(example, page)], [],
                         "give it lines in test/manual/scenes.toml")

    def test_no_block_is_hidden_in_a_list_or_quotation(self):
        for page in pages_for_users():
            self.assertNotRegex(BLOCK.sub("", page.read_text()), r"```|~~~|<pre|(?m:^>? {4,}\S)", page.name)

    def test_the_scenes_and_the_list_have_nothing_unused(self):
        for name, scene in SCENES.items():
            page = ROOT / f"docs/{name}.md"
            self.assertEqual(set(scene.get("examples", {})) - {beginning_of(each, page) for each in examples_of(page)},
                             set(), name)
        stages = " ".join(re.findall(r"(?m)^(?:long_)?stages=\((.*)\)", (ROOT / "check").read_text())).split()
        for entry in ELSEWHERE:
            self.assertTrue(entry.get("reason") or entry["stage"] in stages, entry)
            for begin in entry["begin"]:
                self.assertTrue(any(each.text.startswith(begin) for each in examples_of(ROOT / entry["page"])), begin)


class Pages(unittest.TestCase):
    maxDiff = None

    def test_no_link_is_broken(self):
        self.assertTrue(is_broken(README, "docs/none.md") and is_broken(README, "#none"))
        self.assertEqual([(page.name, link) for page in PAGES for link in links(page)
                          if is_broken(page, link)], [])

    def test_messages_and_comments_name_pages_that_exist(self):
        named = subprocess.check_output(
            ["grep", "-rhoIE", r"docs/(guides/)?[a-z-]+\.md(#[a-z0-9-]+)?",
             "src", "python", "include", "examples", "machines", "bench"], cwd=ROOT, text=True)
        self.assertEqual({link for link in named.split() if is_broken(README, link)}, set())

    def test_readme_or_the_reference_lists_every_page(self):
        listed = {page.parent / link.partition("#")[0]
                  for page in (README, ROOT / "docs/reference.md") for link in links(page)}
        self.assertEqual(set(ROOT.glob("docs/**/*.md")) - listed, set())

    def test_generated_pages_are_current(self):
        for page, tool in (("commands", "command"), ("python", "python")):
            made = subprocess.check_output(
                [sys.executable, ROOT / f"docs/tools/{tool}_reference.py", sys.argv[1]], text=True)
            self.assertEqual((ROOT / f"docs/{page}.md").read_text(), made, "run test/regenerate")

    def test_the_signatures_of_the_python_reference_compile(self):
        signatures = re.findall(r"(?ms)^#+ [^\n]*\n\n```python\n(.*?)\n```", (ROOT / "docs/python.md").read_text())
        self.assertIn("begin()", signatures)
        for signature in signatures:
            compile(f"def {signature}: ...", "python.md", "exec")

    def test_readme_and_the_guides_stay_short(self):
        pages = [README, *ROOT.glob("docs/guides/*.md")]
        self.assertLessEqual(sum(len(page.read_text().split()) for page in pages), 5000)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
