"""The downloads and refusals of the build, with mirrors and proxies on this machine.

Run it with a Python that has the build requirements of pyproject.toml, as test/wheel does.
"""

from __future__ import annotations

import base64
import hashlib
import http.server
import os
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
PACKAGE = "linux-64/some-1.0-0.conda"
CONTENTS = b"the package"
REQUEST = f"/good/conda-forge/{PACKAGE}"


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.home = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.home)
        self.requests: list[str] = []
        self.logins: list[str] = []
        self.url = self.serve()

    def serve(self, tls: ssl.SSLContext | None = None) -> str:
        """A mirror, or a proxy, that has the package below /good, and other bytes below /wrong."""
        case = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                case.requests.append(self.path)
                case.logins.append(self.headers.get("Authorization", ""))
                body = CONTENTS if "/good/" in self.path else b"other bytes"
                self.send_response(404 if "/empty/" in self.path else 200)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_: object) -> None:
                pass

        server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}"

    def write(self, name: str, text: str) -> Path:
        file = self.home / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def output(self, words: list[object], status: int = 0, /, **variables: str) -> str:
        # If a setting were ignored, the request for a public server would end at our own proxy.
        usual = {"HOME": str(self.home), "PATH": os.environ["PATH"], "PYTHONDONTWRITEBYTECODE": "1",
                 "https_proxy": self.url}
        done = subprocess.run(list(map(str, words)), cwd=self.home, env={**usual, **variables},
                              capture_output=True, text=True, timeout=300, check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr


class CondaMirrors(Case):
    def download(self, condarc: str, status: int = 0, /, **variables: str) -> str:
        self.write(".condarc", condarc)
        self.requests.clear()
        shutil.rmtree(self.home / "got", ignore_errors=True)
        said = self.output([sys.executable, ROOT / "cmake/conda_download.py", "got",
                            f"{PACKAGE}={hashlib.sha256(CONTENTS).hexdigest()}"], status, **variables)
        self.assertEqual([file.read_bytes() for file in self.home.glob("got/*")],
                         [] if status else [CONTENTS])
        return said

    def test_each_setting_names_a_mirror_and_no_index_is_read(self) -> None:
        for condarc in ["channel_alias: $GOOD/", "custom_channels: {conda-forge: $GOOD}",
                        "channels: [defaults, $GOOD/pytorch, $GOOD/conda-forge/]",
                        "default_channels: [$GOOD/conda-forge]",
                        "custom_multichannels: {conda-forge: [$GOOD/conda-forge]}",
                        "mirrored_channels: {conda-forge: [$GOOD/conda-forge]}"]:
            self.download(condarc, GOOD=f"{self.url}/good")
            self.assertEqual(self.requests, [REQUEST], condarc)

    def test_a_listed_repository_may_have_any_name(self) -> None:
        self.download(f"channels: [{self.url}/good/company]")
        self.download(f"channel_alias: {self.url}\nchannels: [good]")

    def test_a_local_channel_does_not_hide_the_listed_public_one(self) -> None:
        self.write(".condarc", "channels: [/conda-forge-local, conda-forge]")
        program = "from conda_settings import *; print(*CondaSettings().locations('conda-forge'))"
        self.assertEqual(self.output([sys.executable, "-c", program], PYTHONPATH=str(ROOT / "cmake")),
                         "/conda-forge-local conda-forge\n")

    def test_settings_are_read_as_people_save_them(self) -> None:
        text = f"channel_alias: {self.url}/good\t# Müller\r\nmirrored_channels:\n conda-forge:\n---\n"
        for encoding in ("latin-1", "utf-8-sig", "utf-16"):
            (self.home / "saved").write_text(text, encoding)
            self.download("", CONDARC="saved")

    def test_later_sources_override_earlier_ones(self) -> None:
        good = f"{self.url}/good"
        file = self.write("env/condarc.d/mirror.yml", f"channel_alias: {good}")
        for name, value in {"CONDA_PREFIX": self.home / "env", "CONDARC": file,
                            "CONDA_CHANNEL_ALIAS": good, "MAMBA_CHANNEL_ALIAS": good,
                            "CONDA_CHANNELS": f"defaults,{good}/conda-forge"}.items():
            self.download(f"channel_alias: {self.url}/empty", **{name: str(value)})
            self.assertEqual(self.requests, [REQUEST], name)

    def test_a_folder_is_a_mirror(self) -> None:
        self.write(f"a b/conda-forge/{PACKAGE}", CONTENTS.decode())
        self.download(f"channel_alias: {(self.home / 'a b').as_uri()}")
        self.download(f"channels: [{self.home}/a b/conda-forge]")

    def test_all_mirrors_and_nothing_else_are_tried(self) -> None:
        mirrors = f"mirrored_channels:\n conda-forge:\n - {self.url}/empty\n - {self.url}/wrong\n"
        self.assertRegex(self.download(mirrors, 1), r"^\S+/empty/.*404.*\n\S+ wrong checksum\n$")
        self.download(f"{mirrors} - {self.url}/good")

    def test_a_password_is_sent_but_not_shown(self) -> None:
        url = self.url.replace("://", "://me:secret@")
        self.assertNotIn("secret", self.download(f"channel_alias: {url}/t/secret/empty", 1))
        self.write(".netrc", "machine 127.0.0.1 login me password secret\n")
        self.download(f"channel_alias: {self.url}/good")
        self.assertEqual(self.logins, ["Basic " + base64.b64encode(b"me:secret").decode()] * 2)

    def test_a_proxy_gets_the_request(self) -> None:
        alias, proxy = f"channel_alias: {self.url}/good\n", self.serve()
        self.download(alias, http_proxy=proxy)
        self.assertEqual(self.requests, [self.url + REQUEST])
        for key in ["http", "http://127.0.0.1"]:
            self.download(f"{alias}proxy_servers:\n '{key}': {proxy}")
            self.assertEqual(self.requests, [self.url + REQUEST])
        self.download(alias, http_proxy=proxy, no_proxy="127.0.0.1")
        self.assertEqual(self.requests, [REQUEST])

    def test_a_certificate_is_trusted_only_if_it_is_named(self) -> None:
        new = ["openssl", "req", "-x509", "-nodes", "-newkey", "rsa:2048"]
        self.output([*new, "-subj", "/CN=company", "-keyout", "ca.key", "-out", "ca.pem"])
        self.output([*new, "-subj", "/CN=mirror", "-keyout", "key", "-out", "mirror.pem",
                     "-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "subjectAltName=IP:127.0.0.1",
                     "-addext", "basicConstraints=CA:FALSE"])
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.home / "mirror.pem", self.home / "key")
        alias = f"channel_alias: {self.serve(tls)}/good\n"
        self.assertIn("certificate", self.download(alias, 1, no_proxy="127.0.0.1"))
        self.download(alias + "ssl_verify: ~/ca.pem", no_proxy="127.0.0.1")
        for name in ["SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CONDA_SSL_VERIFY"]:
            self.download(alias, no_proxy="127.0.0.1", **{name: "ca.pem"})
        self.download(alias + "ssl_verify: false", int(sys.version_info < (3, 10)),
                      no_proxy="127.0.0.1")

    def test_a_silent_mirror_is_given_up(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as silent:
            said = self.download(f"channel_alias: http://127.0.0.1:{silent.getsockname()[1]}\n"
                                 "remote_read_timeout_secs: 0.2", 1)
        self.assertRegex(said, r"^\S+ no data for 0.2 s\n$")

    def test_a_damaged_file_of_settings_is_named(self) -> None:
        for condarc in ["channels: [", "words", "custom_channels: [a]", "mirrored_channels: {a: b}"]:
            self.assertRegex(self.download(condarc, 1), r"^\S+/\.condarc.*\n$")


class Refusals(Case):
    def test_the_build_fails_without_the_libraries_of_the_commands(self) -> None:
        said = self.output(["cmake", "-GNinja", ROOT, "-DSKBUILD=2",
                            f"-DPython_EXECUTABLE={sys.executable}",
                            f"-DCMAKE_FIND_ROOT_PATH={self.home}",
                            "-DCMAKE_FIND_ROOT_PATH_MODE_INCLUDE=ONLY"],
                           1, CONDA_CHANNEL_ALIAS=f"{self.url}/wrong")
        self.assertRegex(said, "(?s)Error.*cli11.*wrong checksum.*sqlite3.h.*PARAJOULE_PYTHON_ONLY=1")

    def test_cmake_refuses_a_mac(self) -> None:
        said = self.output(["cmake", "-GNinja", ROOT, "-DCMAKE_SYSTEM_NAME=Darwin"], 1)
        self.assertIn("Linux only, not on Darwin", said)

    def test_pip_refuses_a_mac_and_an_old_python(self) -> None:
        for change, message in [("platform.system = lambda: 'Darwin'", "Linux only"),
                                ("sys.version_info = (3, 7)", "needs Python 3.8")]:
            program = f"import platform, sys; {change}; import pip_backend"
            self.assertIn(message, self.output([sys.executable, "-c", program], 1,
                                               PYTHONPATH=str(ROOT / "cmake")))


class DebianData(Case):
    def publish(self, text: str, compression: str) -> str:
        """Makes an apt repository with one package, and returns the package's checksum."""
        control = "Package: words\nVersion: 1\nArchitecture: all\n"
        self.write("tree/DEBIAN/control", control)
        self.write("tree/usr/share/words/text", text)
        package = self.write("debian/pool/main/w/words_1_all.deb", "")
        self.output(["dpkg-deb", f"-Z{compression}", "--build", "tree", package])
        sha256 = hashlib.sha256(package.read_bytes()).hexdigest()
        self.write("debian/Packages", f"{control}Filename: pool/main/w/{package.name}\n"
                   f"Size: {package.stat().st_size}\nSHA256: {sha256}\n")
        self.write("system/etc/apt/sources.list", f"deb [trusted=yes] copy:{self.home}/debian ./\n")
        self.write("apt.conf", f'Dir "{self.home}/system";\n'
                   f'APT::Update::Post-Invoke {{ "touch {self.home}/hook"; }};\n')
        return sha256

    def install(self, pins: dict[str, str], status: int = 0, /, **variables: str) -> str:
        listing = f"{hashlib.sha256(b'usual').hexdigest()}  text\n".encode()
        calls = "".join(f"debian_data({name} w/{name}_1_all.deb {sha256} text "
                        f"{hashlib.sha256(listing).hexdigest()})\n" for name, sha256 in pins.items())
        self.write("data.cmake", "cmake_minimum_required(VERSION 4.4)\n"
                   f"include({ROOT}/cmake/debian_data.cmake)\n{calls}finish_debian_data()\n")
        return self.output([shutil.which("cmake"), "-DSHARE=share", "-P", "data.cmake"], status,
                           APT_CONFIG=str(self.home / "apt.conf"), **variables)

    def test_apt_without_lists_gives_another_build_of_the_same_data(self) -> None:
        self.publish("usual", "zstd")
        self.assertEqual(self.install({"words": "abc"}), "install: the data of words\n")
        self.assertEqual((self.home / "share/words/text").read_text(), "usual")
        self.assertFalse((self.home / "hook").exists())
        self.assertEqual(self.install({"words": "abc"}), "")

    def test_other_data_and_missing_packages_are_named(self) -> None:
        self.publish("newer", "xz")
        self.assertRegex(self.install({"gone": "abc", "words": "def"}, 1),
                         "(?s)words has other data.*download gone failed.*PARAJOULE_DEBIAN_MIRROR")
        self.assertEqual((self.home / "share/words/text").read_text(), "newer")

    def test_without_apt_a_mirror_must_have_the_pinned_package(self) -> None:
        pins = {"words": self.publish("usual", "xz")}
        self.assertRegex(self.install(pins, 1, PATH="/none"), "no apt.\n *Set PARAJOULE_DEBIAN_MIRROR")
        self.assertIn("wrong checksum",
                      self.install(pins, 1, PARAJOULE_DEBIAN_MIRROR=f"{self.url}/wrong"))
        self.install(pins, PATH="/none", PARAJOULE_DEBIAN_MIRROR=f"file://{self.home}/debian")
        self.assertEqual((self.home / "share/words/text").read_text(), "usual")


if __name__ == "__main__":
    unittest.main()
