"""Sphinx's settings. The site's first page is README, and its sidebar is README's table of pages."""

import re
from pathlib import Path
from typing import Any

project = html_title = "Parajoule"
root_doc = "README"
include_patterns = ["*.md", "docs", "docs/**", "bench", "published", "*/README.md",
                    "src", "src/*", "src/*/README.md"]
exclude_patterns = ["build*", ".*", "test", "python"]
extensions = ["myst_parser"]
myst_heading_anchors = 4
smartquotes = False  # They would turn the two hyphens of an option into a dash.
highlight_language = "text"
html_theme = "furo"
html_copy_source = html_show_copyright = html_use_index = False
html_theme_options: dict[str, Any] = {"top_of_page_buttons": []}
html_static_path = ["site.css"]
html_css_files = ["site.css"]


def add_sidebar(_: Any, name: str, source: list[str]) -> None:
    if name.startswith("src/"):
        source[0] = "---\norphan: true\n---\n" + source[0]
    if name == root_doc:
        for caption, links in re.findall(r"^\| ([\w ]+) \| (\[.*)", source[0], re.MULTILINE):
            pages = "\n".join(re.findall(r"\]\((.*?)\.md\)", links))
            source[0] += f"\n```{{toctree}}\n:hidden:\n:caption: {caption}\n{pages}\n```\n"


def add_index(app: Any, error: Exception | None) -> None:
    if error is None:
        Path(app.outdir, "index.html").write_bytes(Path(app.outdir, "README.html").read_bytes())


def setup(app: Any) -> None:
    app.connect("source-read", add_sidebar)
    app.connect("build-finished", add_index)
