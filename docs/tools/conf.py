"""Sphinx's settings. The site's first page is README, and its sidebar has the guides and the reference."""

import posixpath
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


def toctree(caption: str, pages: list[str]) -> str:
    return "\n".join(["", "```{toctree}", ":hidden:", f":caption: {caption}", *pages, "```", ""])


def add_sidebar(_: Any, name: str, source: list[str]) -> None:
    if name.startswith("src/") or name == "docs/reference":
        source[0] = "---\norphan: true\n---\n" + source[0]
    if name == root_doc:
        source[0] += toctree("Guides", re.findall(r"(?m)^\| \[.*?\]\((.*?)\.md\)", source[0]))
        for part in Path(__file__).parents[1].joinpath("reference.md").read_text().split("\n## ")[1:]:
            pages = re.findall(r"\]\((.*?)\.md\)", part)
            source[0] += toctree(part.split("\n")[0], [posixpath.normpath("docs/" + page) for page in pages])


def add_index(app: Any, error: Exception | None) -> None:
    if error is None:
        Path(app.outdir, "index.html").write_bytes(Path(app.outdir, "README.html").read_bytes())


def setup(app: Any) -> None:
    app.connect("source-read", add_sidebar)
    app.connect("build-finished", add_index)
