""".ci/install on made-up systems, whose apt and pip only note what they are asked, and .ci/progress."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
REQUIREMENTS = """# a comment
libjpeg-dev
cmake (>= 4.4) | PATH | pypi: cmake>=4.4
libtorch-dev (>= 1.13) | pypi: torch>=2.7
clang (>= 1:22) | clang-22 | none
"""
# The files `installed` and `offered` have a package and its version on each line.
PROGRAMS = {
    "id": 'echo "${USER_ID:-0}"',
    "dpkg-query": "sed 's/^/installed /' installed",
    "dpkg": '''printf '%s\\n' "$4" "$2" | sort --version-sort --check=quiet''',
    "apt-cache": r"sed 's/ /:\n  Installed: (none)\n  Candidate: /' offered",
    "apt-get": """[ "$3" != update ] || exit "${UPDATE_STATUS:-0}"
        for word in "${@:4}"; do
          [[ $word == -* ]] || { grep "^$word " offered >>installed && echo "$word" >>asked; } || exit 100
        done""",
    "python3": 'mkdir -p "$3/bin" && cp bin/pip "$3/bin"',
    "pip": 'echo "${@: -1}" >>asked; exit "${PIP_STATUS:-0}"',
}
TOOLS = "awk bash cp cut dirname env grep mkdir realpath sed sort tail tee uname xargs"
COMMON = "libjpeg-dev 8c\npython3-venv 3.10\n"
RECENT = COMMON + "cmake 4.4\nlibtorch-dev 2.6\nclang 1:23\nclang-22 1:22\n"
OUTDATED = COMMON + "cmake 3.22\nlibtorch-dev 1.8\nclang 1:14\nclang-22 (none)\n"


class Install(unittest.TestCase):
    def setUp(self):
        self.folder = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)
        shutil.copytree(ROOT / ".ci", self.folder / ".ci")
        (self.folder / ".ci/packages").write_text(REQUIREMENTS)
        (self.folder / "installed").write_text("bash 5\n")
        (self.folder / "bin").mkdir()
        for tool in TOOLS.split():
            (self.folder / "bin" / tool).symlink_to(shutil.which(tool))
        for name, text in PROGRAMS.items():
            self.add_program(f"bin/{name}", text)

    def add_program(self, path, text):
        (self.folder / path).write_text(f"#!/usr/bin/env bash\n{text}\n")
        (self.folder / path).chmod(0o755)

    def install(self, offered, status=0, **variables):
        """What apt and pip were asked to install."""
        (self.folder / "offered").write_text(offered)
        (self.folder / "asked").write_text("")
        done = subprocess.run([".ci/install"], cwd=self.folder, capture_output=True, text=True, check=False,
                              stdin=subprocess.DEVNULL, env={"PATH": self.folder / "bin", **variables})
        self.said = done.stdout + done.stderr
        self.assertEqual(done.returncode, status, self.said)
        return " ".join((self.folder / "asked").read_text().split())

    def test_apt_comes_first_even_with_conda_at_hand_and_a_broken_source(self):
        self.add_program("bin/conda", "exit 1")
        self.assertEqual(self.install(RECENT, UPDATE_STATUS="100"), "libjpeg-dev cmake libtorch-dev clang")
        self.assertIn("could not update", self.said)

    def test_what_is_too_old_comes_from_pypi_once(self):
        (self.folder / "installed").write_text("cmake 3.22\n")
        self.assertEqual(self.install(OUTDATED), "libjpeg-dev python3-venv cmake>=4.4 torch>=2.7")
        self.assertIn("no clang (>= 1:22); going on without it", self.said)
        self.assertEqual((self.install(OUTDATED), self.said), ("", ""))

    def test_a_failed_download_is_tried_again(self):
        self.install(OUTDATED, status=3, PIP_STATUS="1")
        self.assertEqual(self.install(OUTDATED), "cmake>=4.4 torch>=2.7")

    def test_own_pytorch_and_a_later_alternative(self):
        self.assertEqual(self.install(RECENT.replace("1:23", "1:14"), PARAJOULE_TORCH="/own"),
                         "libjpeg-dev cmake clang-22")

    def test_an_unavailable_package_is_named_before_anything_is_installed(self):
        self.assertEqual(self.install(RECENT.replace("libjpeg", "libpng"), status=3), "")
        self.assertIn("apt offers no libjpeg-dev", self.said)

    def test_without_root_the_administrator_gets_a_command_that_suffices(self):
        self.assertEqual(self.install(OUTDATED, status=3, USER_ID="1000"), "")
        self.assertIn("--no-install-recommends libjpeg-dev python3-venv\n", self.said)
        (self.folder / "installed").write_text(COMMON)
        self.assertEqual(self.install(OUTDATED, USER_ID="1000"), "cmake>=4.4 torch>=2.7")

    def test_a_program_on_path_serves_if_it_is_new_enough(self):
        (self.folder / ".ci/packages").write_text("g++ (>= 4:16) | PATH\n")
        self.add_program("bin/g++", "echo 'g++ (GCC) 16.1.1 20260501 (Red Hat 16.1.1-1)'")
        self.assertEqual((self.install("g++ 4:12.2\n"), self.said), ("", ""))
        self.add_program("bin/g++", "echo 'g++ (Debian 12.2.0-14) 12.2.0'")
        for user in ("0", "1000"):
            self.assertEqual(self.install("g++ 4:12.2\n", status=3, USER_ID=user), "")
            self.assertIn("put g++ 16 or later on PATH, or put micromamba", self.said)
        self.add_program("bin/micromamba", "")
        self.add_program(".ci/conda", 'echo "${1##*/}" >>asked')
        self.assertEqual(self.install("g++ 4:12.2\n"), "micromamba")
        self.assertEqual(self.install("g++ 4:16.1\n"), "g++")

    def test_without_root_conda_installs_everything(self):
        self.add_program("bin/micromamba", "")
        self.add_program(".ci/conda", 'echo "${1##*/}" >>asked')
        self.assertEqual(self.install(RECENT, USER_ID="1000"), "micromamba")


class Progress(unittest.TestCase):
    def test_a_pipe_gets_plain_lines_even_while_the_command_is_silent(self):
        with subprocess.Popen([ROOT / ".ci/progress", "stage"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              text=True, env={**os.environ, "PROGRESS_SECONDS": "0"}) as progress:
            self.assertRegex(progress.stdout.readline(), r"^  stage, \d+:\d\d: working\n$")
            shown, _ = progress.communicate("[3/40] Building\n  7/353 Test #9: a\nSetting up g++ (4:12) ...\n")
        self.assertRegex(shown, r"3 of 40 build steps\n.*7 of 353 test programs\n.*setting up g\+\+\n$")


unittest.main()
