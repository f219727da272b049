"""Fetches packages for any architecture with a private configuration of apt.

The sources and keyrings are the machine's, so that signatures are checked as for its own packages; lists,
state and downloads are in our own folder. This needs no root, and does not touch the machine's packages.
"""

import os
import re
import shutil
import tempfile
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from pymw_packager import cache, downloads, subprocesses
from pymw_packager.errors import FetchError, InterpreterError, MissingToolError, NetworkError
from pymw_packager.files import sha256_of, write_bytes
from pymw_packager.locks import locked

FRESH = 3600  # seconds for which indexes are considered up to date


PYTHON_ITSELF = re.compile(r"(lib)?python3(\.\d+)?(-minimal|-stdlib|-distutils|-lib2to3)?$")


@dataclass(frozen=True)
class Package:
    """A binary package as the index describes it.

    Attributes:
        name: such as ``libssl3``.
        version: with Debian's revision, such as ``3.0.17-1~deb12u2``.
        section: such as ``libs``.
        depends: names that it depends on, the first of each set of alternatives.
    """

    name: str
    version: str
    section: str
    depends: tuple[str, ...]

    @property
    def is_library(self) -> bool:
        """Whether it holds shared libraries that other packages are linked to."""
        return self.section.split("/")[-1] == "libs"

    @property
    def is_for_tasks(self) -> bool:
        """Whether a task can need it at run time."""
        return self.is_library or self.name.startswith("python3-")


def private_options(state: Path, architecture: str) -> list[str]:
    """Prepare a folder for apt's lists, state and downloads, and return the options that make apt use it."""
    for folder in ("lists/partial", "cache/archives/partial"):
        (state / folder).mkdir(parents=True, exist_ok=True)
    # Not touched: after a change of its time, apt parses all indexes again.
    (state / "status").open("ab").close()
    settings = {
        "APT::Architecture": architecture,
        "APT::Architectures": architecture,
        "APT::Sandbox::User": "",
        "Dir::State": state,
        "Dir::State::lists": state / "lists",
        "Dir::State::status": state / "status",
        "Dir::Cache": state / "cache",
        "Dir::Cache::pkgcache": "pkgcache.bin",  # containers do without, and read the lists with each command
        "Acquire::Languages": "none",
        "Acquire::Retries": "1",
        "APT::Update::Error-Mode": "any",
    }
    return [f"-o{name}={value}" for name, value in settings.items()]


def download(arguments: Sequence[str], problem: str, folder: str | None = None, remedy: str = "") -> None:
    """Run a command of apt-get that needs the network; see `subprocesses.run`. Raises FetchError."""
    command, english = ["apt-get", *arguments], {**os.environ, "LC_ALL": "C"}
    try:
        subprocesses.run(command, FetchError, problem, remedy=remedy, environment=english, folder=folder)
    except FetchError as error:
        raise downloads.network_error(str(error), downloads.FOR_APT + remedy) or error from None


class Apt:
    """apt for one architecture, with its state in the folder ``state``."""

    def __init__(self, architecture: str, state: Path) -> None:
        self.architecture = architecture
        self._state = state
        self._options = private_options(state, architecture)
        self._gap = state / "gap"  # says why some indexes are missing, until all have been fetched once

    def refresh(self) -> None:
        """Update the indexes, unless that was done within the last hour.

        A dead source, such as an old PPA, is an error only when a package is missing.

        Raises:
            FetchError: no index can be fetched, and none ever was.
        """
        stamp = self._state / "stamp"
        with locked(self._state):  # apt refuses to run beside another update
            if _is_fresh(stamp) or _is_fresh(self._gap):
                return
            try:
                download([*self._options, "update"], "apt could not fetch its indexes")
                stamp.touch()
                self._gap.unlink(missing_ok=True)
            except FetchError as error:
                if stamp.exists():
                    return
                if not any((self._state / "lists").glob("*Packages*")):
                    raise
                write_bytes(self._gap, str(error).encode())

    def _blame_gap(self, lack: str) -> None:
        """Raise FetchError if something may be lacking only because a source has not answered."""
        with suppress(FileNotFoundError):
            problem = self._gap.read_text(encoding="utf-8", errors="replace")
            os.utime(self._gap, (0, 0))  # the next attempt asks that source again
            raise NetworkError(f"apt finds no {lack} for {self.architecture}, perhaps because {problem}")

    def show(self, names: Sequence[str]) -> list[Package]:
        """Return the newest version of each package.

        Raises:
            InterpreterError: a package is not available for this architecture.
        """
        packages = self.available(names)
        self.check(names, packages)
        return packages

    def check(self, names: Iterable[str], packages: Sequence[Package]) -> None:
        """Check that all of these packages were found.

        Raises:
            InterpreterError: one was not.
            FetchError: the same while an index is missing.
        """
        missing = sorted(set(names) - {package.name for package in packages})
        if missing:
            self._blame_gap(", ".join(missing))
            raise InterpreterError(
                f"this machine's package sources lack {', '.join(missing)} for {self.architecture}; add a "
                "source that has them (Ubuntu has a separate one for some processors), or name a Python with "
                "--interpreter PATH."
            )

    def has(self, name: str) -> bool:
        """Whether there is a package of this name for this architecture."""
        return bool(self.available([name]))

    def available(self, names: Iterable[str]) -> list[Package]:
        """Return the newest version of each of these packages that exists; virtual packages do not count.

        Raises:
            InterpreterError: apt cannot read its indexes.
        """
        try:
            text = subprocesses.run(
                ["apt-cache", *self._options, "show", "--no-all-versions", *names],
                InterpreterError,
                f"apt cannot read its indexes in {self._state}",
                remedy="; remove that directory",
                environment={**os.environ, "LC_ALL": "C"},  # for the words below
            )
        except InterpreterError as error:
            if "No packages found" in str(error):
                return []
            raise
        return [_package(stanza) for stanza in text.split("\n\n") if stanza.strip()]

    def closure(self, names: Sequence[str]) -> list[Package]:
        """Return these packages and the libraries and packages of Python modules that they need in turn.

        Python itself is left out, since the runtime has it already.

        Raises:
            InterpreterError: a package is not available for this architecture.
        """
        chosen: dict[str, Package] = {}
        to_look_up, candidates = set(names), self.show(sorted(names)) if names else []
        while to_look_up:
            chosen |= {
                package.name: package
                for package in candidates
                if package.name in names or package.is_for_tasks
            }
            looked_up = to_look_up | chosen.keys()
            to_look_up = {
                name for package in candidates if package.name in chosen for name in package.depends
            } - looked_up
            to_look_up = {name for name in to_look_up if not PYTHON_ITSELF.match(name)}
            candidates = self.available(sorted(to_look_up)) if to_look_up else []
        if names and self._gap.exists():
            self._check_dependencies(names)
        return list(chosen.values())

    def _check_dependencies(self, names: Sequence[str]) -> None:
        """Raise FetchError unless the indexes have all that these need. Only apt knows virtual packages."""
        command = ["apt-get", *self._options, "--simulate", "--no-install-recommends", "install", *names]
        try:
            subprocesses.run(command, InterpreterError, "apt cannot install them")
        except InterpreterError:
            self._blame_gap(f"way to install {', '.join(names)}")

    def fetch(self, names: Sequence[str]) -> list[Path]:
        """Return the files of these packages, from the cache or verified by apt.

        Raises:
            FetchError: one could not be fetched or verified.
        """
        with tempfile.TemporaryDirectory(prefix="pymw-debs-") as folder:
            # apt skips packages whose files are already in its current folder, so this is an empty one.
            uris = subprocesses.run(
                ["apt-get", *self._options, "--print-uris", "download", *names],
                FetchError,
                f"apt does not say where {', '.join(names)} are",
                folder=folder,
            )
            cached: list[Path] = []
            missing: list[tuple[str, str]] = []
            for line in uris.splitlines():
                _, name, _, digest = line.split()  # the index's strongest hash: SHA512:01ab…
                kind = f"debs/{digest.replace(':', '-')}"
                if file := cache.find(kind, name):
                    cached.append(file)
                else:
                    missing.append((name, kind))
            if missing:
                packages = [name.split("_")[0] for name, _ in missing]
                problem = f"apt could not fetch {', '.join(packages)} for {self.architecture}"
                download([*self._options, "--quiet", "download", *packages], problem, folder)
            files = [(Path(folder, name), kind) for name, kind in missing]
            return cached + [cache.keep(file, kind, sha256_of(file)) for file, kind in files]


def for_architecture(architecture: str) -> Apt:
    """Return apt for an architecture, with indexes as fresh as the network allows.

    All builds share the indexes in the user's cache: apt replaces each file at once, and in a copy it would
    have to parse them again.

    Raises:
        MissingToolError: this machine has neither Debian nor Ubuntu.
        FetchError: no index can be fetched, and none are kept from before.
    """
    if not shutil.which("apt-get") or not shutil.which("dpkg-deb"):
        raise MissingToolError(
            "this Python is built from Debian's packages, but this machine lacks apt-get or dpkg-deb; build "
            "for 64-bit Linux (--platform x86_64-pc-linux-gnu, --platform aarch64-unknown-linux-gnu), for "
            "volunteers who have a Python (--interpreter none), or name one with --interpreter PATH."
        )
    apt = Apt(architecture, cache.folder("apt") / architecture)
    apt.refresh()
    return apt


def _is_fresh(file: Path) -> bool:
    return file.exists() and 0 <= time.time() - file.stat().st_mtime < FRESH


def _package(stanza: str) -> Package:
    """Read one paragraph of the index."""
    facts = dict(
        line.split(": ", 1) for line in stanza.splitlines() if ": " in line and not line.startswith(" ")
    )
    groups = f"{facts.get('Depends', '')}, {facts.get('Pre-Depends', '')}".split(",")
    depends = tuple(group.split("|")[0].split()[0].split(":")[0] for group in groups if group.strip())
    return Package(facts["Package"], facts["Version"], facts.get("Section", ""), depends)
