"""Fetches packages for any architecture with a private configuration of apt.

The sources and keyrings are the machine's, so that signatures are checked as for its own packages; lists,
state and downloads are in our own folder. This needs no root, and does not touch the machine's packages.
"""

import os
import re
import shutil
import tempfile
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path

from pymw_packager import cache, downloads, process_environment, subprocesses
from pymw_packager.debian import named_mirror
from pymw_packager.debian.source import Package, Source, fields_of, is_fresh
from pymw_packager.errors import FetchError, InterpreterError, NetworkError, NotOfferedError, PackagerError
from pymw_packager.files import sha256_of, write_bytes
from pymw_packager.locks import locked

_HELPER = "/usr/lib/apt/apt-helper"
MAIN, SECURITY = "Debian", "Debian-Security"  # the labels of Debian's archives
# apt's words for a source that answers, but lacks a file.
_ABSENT = re.compile(r"\b(404 +Not Found|410 +Gone)|(not have|no longer has) a Release file|File not found")
_IF_ABSENT = f"; {downloads.OLD_RELEASES}. Correct apt's sources, or {named_mirror.ADVICE}"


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
    _run_online(["apt-get", *arguments], problem, folder, remedy)


def download_file(url: str, file: Path, largest: int) -> None:
    """Download a file from one of apt's sources, with apt's proxy, login and list of mirrors.

    apt has no option for `largest`, so only the time limit ends an endless file. Raises FetchError, OSError.
    """
    options = ["-oAPT::Sandbox::User=", "-oAcquire::Retries=1"]
    with tempfile.TemporaryDirectory(prefix="pymw-debs-") as folder:
        fetched = Path(folder, file.name)
        _run_online([_HELPER, *options, "download-file", url, str(fetched)], "apt could not fetch a file")
        shutil.copyfile(fetched, file)  # apt's file has the server's time, or is a link into a local mirror


def _run_online(command: Sequence[str], problem: str, folder: str | None = None, remedy: str = "") -> None:
    english = {**process_environment.copy(), "LC_ALL": "C"}
    try:
        subprocesses.run(command, FetchError, problem, remedy=remedy, environment=english, folder=folder)
    except FetchError as error:
        message = downloads.without_passwords(str(error))
        if _ABSENT.search(message):
            advice = "" if remedy else _IF_ABSENT
            raise NotOfferedError(f"{message.rstrip('.')}{advice}.") from None
        raise downloads.network_error(message, downloads.FOR_APT + remedy) or FetchError(message) from None


class Apt(Source):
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
            if is_fresh(stamp) or is_fresh(self._gap):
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
            # After a NetworkError, tasks wait for this platform.
            kind = NotOfferedError if _ABSENT.search(problem) else NetworkError
            raise kind(f"apt finds no {lack} for {self.architecture}, perhaps because {problem}")

    def _lack(self, names: str) -> PackagerError:
        self._blame_gap(names)
        return InterpreterError(
            f"this machine's package sources lack {names} for {self.architecture}; add a source that has "
            f"them (Ubuntu has a separate one for some processors), or {named_mirror.ADVICE}."
        )

    def archives(self) -> dict[str, str]:
        """Return the URLs from which these indexes have come, by the archives' labels."""
        return _archives(self._options)

    def available(self, names: Iterable[str]) -> list[Package]:
        try:
            text = subprocesses.run(
                ["apt-cache", *self._options, "show", "--no-all-versions", *names],
                InterpreterError,
                f"apt cannot read its indexes in {self._state}",
                remedy="; remove that directory",
                environment={**process_environment.copy(), "LC_ALL": "C"},  # for the words below
            )
        except InterpreterError as error:
            if "No packages found" in str(error):
                return []
            raise
        return [Package.of(fields_of(stanza)) for stanza in text.split("\n\n") if stanza.strip()]

    def closure(self, names: Sequence[str]) -> list[Package]:
        packages = super().closure(names)
        if names and self._gap.exists():
            self._check_dependencies(names)
        return packages

    def _check_dependencies(self, names: Sequence[str]) -> None:
        """Raise FetchError unless the indexes have all that these need. Only apt knows virtual packages."""
        command = ["apt-get", *self._options, "--simulate", "--no-install-recommends", "install", *names]
        try:
            subprocesses.run(command, InterpreterError, "apt cannot install them")
        except InterpreterError:
            self._blame_gap(f"way to install {', '.join(names)}")

    def fetch(self, names: Sequence[str]) -> list[Path]:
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
        FetchError: no index can be fetched, and none are kept from before.
    """
    apt = Apt(architecture, cache.folder("apt") / architecture)
    apt.refresh()
    return apt


def is_installed() -> bool:
    """Return whether this computer has Debian's apt."""
    return all(map(shutil.which, ("apt-get", "apt-cache", "dpkg")))


def archives(architecture: str) -> dict[str, str]:
    """Return the URLs of apt's sources, by labels such as MAIN and SECURITY. Raises FetchError."""
    # Only a source's index says whose it is, and containers come without the system's indexes.
    of_system = _archives([])
    return of_system if MAIN in of_system else for_architecture(architecture).archives()


def _archives(options: Sequence[str]) -> dict[str, str]:
    command = ["apt-get", *options, "indextargets", "--format", "$(LABEL)\t$(REPO_URI)"]
    listed = subprocesses.finished(command, FetchError, "apt cannot list its sources").stdout
    urls: dict[str, str] = {}
    for line in listed.splitlines():
        label, _, url = line.partition("\t")
        if not url.startswith("cdrom:"):
            urls.setdefault(label, url.rstrip("/"))
    return urls
