"""Lets uv read its own files: `uv.lock`, and a project or script with settings for uv.

    [[tool.uv.index]]
    url = "https://lab.example/simple"      # uv takes the lab's fitter 1.0; pip would take a stranger's 9.0

The result lists every package with its version and hashes, so pip has nothing left to choose.
"""

from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from pymw_packager import downloads, process_environment, subprocesses, tools
from pymw_packager.downloader import on_disk
from pymw_packager.errors import FormatError, NetworkError
from pymw_packager.interpreters import markers, pip
from pymw_packager.layers import workshop
from pymw_packager.names import PYMW

# A file with only these settings has the same packages for uv as for pip.
_HARMLESS = frozenset(
    ["build-backend", "default-groups", "dev-dependencies", "managed", "package", "required-version"]
)
# The settings of a user with which uv chooses other packages, in a uv.toml or as variables UV_NAME.
_CHOOSING = re.compile(r".*(index|find.links|constraint|override|exclude|resolution|prerelease).*|pip")
_PLAIN = ("--no-header", "--no-annotate", "--no-python-downloads", "--no-progress", "--color=never")
_INDEXES = ("--emit-index-url", "--emit-find-links")
_EXPORT = ("export", "--prune", PYMW)
# uv continues after these, but a newer uv of the user may know the setting.
_IGNORED = re.compile(r"^warning: (Ignoring unknown setting.*|Failed to parse(.|\n )*)", re.MULTILINE)
_ANNOTATION = re.compile(r"^\s+# from (\S+)", re.MULTILINE)
_RELATIVE = re.compile(r"\.\.?(/.*?)?(?= ;| +--hash|$)")
_PINNED = re.compile(r"(?P<name>[\w.-]+)==(?P<version>[^\s;]+)")
_HASH = re.compile(r"\s+--hash=\S+")
_LOGIN = re.compile(r"(?<=://)[^/]*@")


def has_settings(content: Mapping[str, Any]) -> bool:
    """Return whether a pyproject.toml or a script's block has settings that may change uv's choice."""
    return bool(content.get("tool", {}).get("uv", {}).keys() - _HARMLESS)


def user_has_settings(files: Sequence[Mapping[str, Any]]) -> bool:
    """Return whether the contents of `user_files`, or environment variables, may change uv's choice."""
    variables = [
        name for name, value in process_environment.copy().items() if value and name.startswith("UV_")
    ]
    keys = [key for content in files for key in _table(content)]
    return any(_CHOOSING.fullmatch(name.lower()) for name in (*variables, *keys))


def user_files() -> list[Path]:
    """Return the files with the user's and the system's settings, which apply to all projects."""
    if named := os.environ.get("UV_CONFIG_FILE"):
        files = [Path(named)]
    elif sys.platform == "win32":
        folders = filter(None, map(os.environ.get, ("APPDATA", "PROGRAMDATA")))
        files = [Path(folder, "uv", "uv.toml") for folder in folders]
    else:
        own = os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config"
        shared = (os.environ.get("XDG_CONFIG_DIRS") or "/etc/xdg").split(":")
        files = [Path(folder, "uv", "uv.toml") for folder in (own, *shared, "/etc")]
    return [file for file in files if file.is_file()]


def of_lock(text: str, lock: Mapping[str, Any], file: Path) -> list[str]:
    """Return pip's lines for what the projects of a lock file need, without their extras and groups."""
    with workshop.folder() as work:
        arguments = _stand_in(text, lock, work)
        output = _run([*_EXPORT, *arguments, "--frozen", "--no-config"], work, file, {})
    registries = [package["source"].get("registry") for package in lock["package"]]
    return _lines(output, [url for url in registries if url], file)


def _stand_in(text: str, lock: Mapping[str, Any], folder: Path) -> list[str]:
    """Copy a lock file beside an empty project or script, and return the arguments that name that.

    uv finds a lock file only by its owner, and the user may have named the lock file alone.
    """
    at_root = ({"editable": "."}, {"virtual": "."})
    roots = [package["name"] for package in lock["package"] if package["source"] in at_root]
    members = lock.get("manifest", {}).get("members") or roots
    if not members:
        (folder / "script.py").write_text("# /// script\n# dependencies = []\n# ///\n", "utf-8")
        (folder / "script.py.lock").write_text(text, "utf-8")
        return ["--script", "script.py"]
    project = f'[project]\nname = {json.dumps(members[0])}\nversion = "0"\n'
    (folder / "pyproject.toml").write_text(f"{project}[tool.uv.workspace]\n", "utf-8")
    (folder / "uv.lock").write_text(text, "utf-8")
    return ["--no-emit-workspace", "--no-default-groups", *(f"--package={name}" for name in members)]


def of_script(settings: Sequence[Mapping[str, Any]], file: Path) -> list[str]:
    """Return pip's lines for a script's block. `settings` are as for `of_project`."""
    path = file.absolute()
    # Without --frozen, uv would rewrite the user's lock file.
    frozen = ["--frozen"] if Path(f"{path}.lock").exists() else []
    arguments = [*_EXPORT, *_INDEXES, *frozen, "--script", str(path)]
    return _lines(_run(arguments, path.parent, file, _defaults(settings)), [], file)


def of_project(settings: Sequence[Mapping[str, Any]], file: Path, installed: Mapping[str, str]) -> list[str]:
    """Return pip's lines for a pyproject.toml. Nothing is written beside it.

    Args:
        settings: its content, and that of the other files whose table `tool.uv` applies to it.
        installed: the versions that uv should prefer, by name.
    """
    path = file.absolute()
    with workshop.folder() as work:
        # uv prefers the versions in its output file.
        preferred, excluded = work / "preferred.txt", work / "excluded.txt"
        preferred.write_text("".join(f"{name}=={number}\n" for name, number in installed.items()), "utf-8")
        excluded.write_text(PYMW, "utf-8")
        arguments = ["pip", "compile", path.name, "--universal", "--generate-hashes", *_INDEXES]
        arguments += ["--emit-index-annotation", "--output-file", str(preferred), "--excludes", str(excluded)]
        output = _run(arguments, path.parent, file, _defaults(settings))
    # uv lists an explicit index only in its annotations, which have no login.
    named = [index["url"] for content in settings for index in _table(content).get("index", ())]
    with_login = {_LOGIN.sub("", url).rstrip("/"): url for url in named}
    used = [with_login.get(url.rstrip("/"), url) for url in _ANNOTATION.findall(output)]
    return _lines(output, used, file)


def chosen_versions(lines: Sequence[str]) -> dict[str, list[str]]:
    """Return the versions of each package in these lines. It may have several, with different markers."""
    versions: dict[str, list[str]] = {}
    for match in filter(None, map(_PINNED.match, lines)):
        versions.setdefault(match["name"], []).append(match["version"])
    return versions


def without_hashes(lines: Sequence[str], installed: Mapping[str, str]) -> Iterator[str]:
    """Yield the lines, and let tasks get the installed copy of a package that has the chosen version."""
    for line in lines:
        match = _PINNED.match(line)
        is_installed = match is not None and installed.get(match["name"]) == match["version"]
        yield _HASH.sub("", line) if is_installed else line


def _table(content: Mapping[str, Any]) -> Mapping[str, Any]:
    table: Mapping[str, Any] = content.get("tool", {}).get("uv", {})
    return table


def _defaults(settings: Sequence[Mapping[str, Any]]) -> dict[str, str]:
    """Return the variables that give uv pip's main index, unless the user has told uv another one."""
    of_pip = pip.settings()
    variables = {"SSL_CERT_FILE": of_pip.get("PIP_CERT", "")}
    tables = [table for content in settings for table in (_table(content), _table(content).get("pip", {}))]
    has_default = "UV_INDEX_URL" in os.environ or any(
        "index-url" in table or any(index.get("default") for index in table.get("index", ()))
        for table in tables
    )
    if not has_default:
        variables["UV_DEFAULT_INDEX"] = of_pip.get("PIP_INDEX_URL", "")
    return {name: value for name, value in variables.items() if value}


def _run(arguments: Sequence[str], folder: Path, file: Path, defaults: Mapping[str, str]) -> str:
    """Return uv's output. Raises FormatError, or FetchError if an index does not answer."""
    command = [str(tools.program("uv")), *arguments, *_PLAIN, "--python", sys.executable]
    problem = f"uv cannot read {file}"
    environment = {**defaults, **process_environment.copy(), "UV_NO_WRAP": "1"}
    done = subprocesses.finished(command, FormatError, problem, environment=environment, folder=folder)
    fault = downloads.network_error(done.stderr, downloads.FOR_PIP) if done.returncode else None
    if isinstance(fault, NetworkError):  # uv may have the answers from the user's own `uv lock`
        command.append("--offline")
        done = subprocesses.finished(command, FormatError, problem, environment=environment, folder=folder)
    if ignored := _IGNORED.search(done.stderr):
        raise FormatError(f"{file} has a setting that PyMW's uv does not know: {_in_a_line(ignored[1])}.")
    if done.returncode:
        raise fault or FormatError(f"{problem}: {_in_a_line(done.stderr.rpartition('error: ')[2])}.")
    return done.stdout


def _in_a_line(text: str) -> str:
    return downloads.without_passwords(" ".join(text.split())).rstrip(".")


def _lines(output: str, indexes: Sequence[str], file: Path) -> list[str]:
    """Return uv's list for pip, with the indexes that have its packages."""
    folder = file.absolute().parent
    main = (pip.settings().get("PIP_INDEX_URL") or pip.default_index()).rstrip("/")
    # pip knows its main index, with any login. PyPI's packages come from there too: it may be a mirror.
    known = {_LOGIN.sub("", main), pip.default_index().rstrip("/")}
    lines = [markers.COMPLETE]
    for line in markers.logical_lines(output):
        option, _, value = line.partition(" ")
        if option == "-e":  # its modules are the user's own, and travel with the function
            continue
        if option.endswith("index-url") and _LOGIN.sub("", value).rstrip("/") in known:
            continue
        lines.append(_absolute(line, folder))
    for url in dict.fromkeys(indexes):
        if _LOGIN.sub("", url).rstrip("/") not in known:
            lines.append(_index_option(url, folder))
    return lines


def _absolute(line: str, folder: Path) -> str:
    match = _RELATIVE.match(line)
    return (folder / match[0]).resolve().as_uri() + line[match.end() :] if match else line


def _index_option(url: str, folder: Path) -> str:
    """Return pip's option for one of uv's indexes, which may be a plain directory of wheels."""
    place = on_disk(url) if "://" in url else folder / url
    if place is None:
        return f"--extra-index-url {url}"
    is_flat = False
    with suppress(OSError):
        is_flat = any(place.glob("*.whl")) or any(place.glob("*.tar.gz"))
    return f"{'--find-links' if is_flat else '--extra-index-url'} {place.resolve().as_uri()}"
