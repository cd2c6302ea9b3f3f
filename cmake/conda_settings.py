"""The settings of conda and mamba that say how to reach a channel. py-rattler does not read them."""

from __future__ import annotations

import codecs
import os
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import yaml

LISTS = ("channels", "default_channels")
MAPS = {"custom_channels": str, "custom_multichannels": list, "mirrored_channels": list,
        "proxy_servers": str}  # the type of each entry
VALUES = ("channel_alias", "ssl_verify", "remote_read_timeout_secs")
NOUNS: dict[type, str] = {list: "list", dict: "table", str: "URL"}


def expanded(text: str) -> str:
    return os.path.expanduser(os.path.expandvars(text))


def settings_files() -> Iterator[Path]:
    """The files that exist, in conda's order: a later one overrides an earlier one."""
    conda = os.environ.get("CONDA_EXE")
    root = os.environ.get("CONDA_ROOT") or (Path(conda).parent.parent if conda else sys.base_prefix)
    folders = ["/etc/conda", "/var/lib/conda", root, "$MAMBA_ROOT_PREFIX", "$XDG_CONFIG_HOME/conda",
               "~/.config/conda", "~/.conda"]
    names = [".condarc", "condarc", "condarc.d", ".mambarc"]
    places = [f"{folder}/{name}" for folder in folders for name in names]
    places += ["~/.condarc", "~/.mambarc", *(f"$CONDA_PREFIX/{name}" for name in names)]
    for place in map(expanded, [*places, "$CONDARC", "$MAMBARC"]):
        if os.path.isdir(place):
            yield from sorted([*Path(place).glob("*.yml"), *Path(place).glob("*.yaml")])
        elif os.access(place, os.R_OK):
            yield Path(place)


def check_types(file: Path, settings: dict[str, Any]) -> None:
    def require(name: str, value: object, kind: type) -> None:
        if value is not None and not isinstance(value, kind):
            raise TypeError(f"{file}: {name} must be a {NOUNS[kind]}")

    for key in LISTS:
        require(key, settings.get(key), list)
    for key, kind in MAPS.items():
        require(key, settings.get(key) or None, dict)
        for name, value in (settings.get(key) or {}).items():
            require(f"{name} in {key}", value, kind)


def settings_in_file(file: Path) -> dict[str, Any]:
    """Like mamba, it accepts tabs, comments in any encoding, and further YAML documents."""
    contents = file.read_bytes()
    is_utf_16 = contents.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    text = contents.decode("utf-16" if is_utf_16 else "utf-8-sig", errors="replace").expandtabs()
    try:
        settings = next(yaml.safe_load_all(text), None) or {}
    except yaml.YAMLError as error:
        # The error's own text would quote the line, which may have a password.
        mark = getattr(error, "problem_mark", None)
        raise ValueError(f"{file} is not YAML" + (f" at line {mark.line + 1}" if mark else "")) from None
    if not isinstance(settings, dict):
        raise TypeError(f"{file} is not a YAML table of settings")
    check_types(file, settings)
    return {"ssl_verify": settings.get("verify_ssl"), **settings}


def settings_in_variables(prefix: str) -> dict[str, Any]:
    texts = {key: os.environ.get(prefix + key.upper()) for key in LISTS + VALUES}
    return {key: text.split(",") if key in LISTS else text for key, text in texts.items() if text}


class CondaSettings:
    """All files and variables, merged."""

    def __init__(self) -> None:
        self.lists: dict[str, list[str]] = {key: [] for key in LISTS}
        self.maps: dict[str, dict[str, Any]] = {key: {} for key in MAPS}
        self.values: dict[str, str] = {}
        for source in [*map(settings_in_file, settings_files()),
                       *map(settings_in_variables, ["MAMBA_", "CONDA_"])]:
            for key in LISTS:
                self.lists[key][:0] = [expanded(str(each).strip()) for each in source.get(key) or []]
            for key in MAPS:
                self.maps[key].update(source.get(key) or {})
            self.values.update({key: expanded(str(source[key]))
                                for key in VALUES if source.get(key) is not None})

    def locations(self, channel: str) -> list[str]:
        """The URLs, folders and names at which to look for the packages of `channel`.

        The bare name, which means the public server, is left out if the channel has a mirror,
        unless the user lists both. Other listed channels that have a URL are tried too, because a
        company's repository may have any name.
        """
        names = [each for key in LISTS for each in self.lists[key]]
        urls = [each for each in names if "://" in each or each.startswith("/")]
        alias = self.values.get("channel_alias", "").rstrip("/")
        others = urls + [f"{alias}/{each}" for each in names
                         if alias and each not in (*urls, "defaults", "nodefaults")]
        server = self.maps["custom_channels"].get(channel) or alias
        namesakes = [each for each in urls if channel in each.rstrip("/").rpartition("/")[2]]
        mirrors = [*(self.maps["custom_multichannels"].get(channel) or []),
                   *([f"{server.rstrip('/')}/{channel}"] if server else []),
                   *(self.maps["mirrored_channels"].get(channel) or [])]
        public = [] if mirrors or (namesakes and channel not in names) else [channel]
        return list(dict.fromkeys([*namesakes, *map(expanded, mirrors), *others, *public]))

    def verifies_certificates(self) -> bool:
        return self.values.get("ssl_verify", "").lower() not in ("false", "<false>", "no", "off", "0")

    def timeout_seconds(self) -> float:
        seconds = self.values.get("remote_read_timeout_secs", "60")
        try:
            return float(seconds)
        except ValueError:
            raise ValueError(f"conda's remote_read_timeout_secs must be a number, not {seconds}") from None

    def client_variables(self, url: str) -> dict[str, str]:
        """The proxies and certificates for `url`, as the variables that py-rattler's client reads."""
        variables = {}
        proxies = self.maps["proxy_servers"]
        for scheme in ("http", "https"):
            proxy = proxies.get(f"{scheme}://{urlsplit(url).hostname}", proxies.get(scheme))
            if proxy:
                variables[f"{scheme}_proxy"] = variables[f"{scheme.upper()}_PROXY"] = expanded(proxy)
        for path in (self.values.get("ssl_verify"), os.environ.get("REQUESTS_CA_BUNDLE"),
                     os.environ.get("CURL_CA_BUNDLE")):
            if path and os.path.exists(path):
                variables["SSL_CERT_DIR" if os.path.isdir(path) else "SSL_CERT_FILE"] = path
                break
        return variables
