"""Finds libraries that files of a payload are linked to, but that the payload lacks.

A payload for Windows or macOS, and one for Linux with its own C library, must bring all libraries except
those of the operating system. Other Pythons for Linux also use the system's libraries.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import PurePosixPath

from pymw_platforms import Platform

from pymw_packager.errors import FormatError
from pymw_packager.executables import elf, macho, pe

# Libraries that a fresh Windows lacks: Python, and the Visual C++ runtime.
NOT_IN_WINDOWS = re.compile(r"(python3\d*|(msvcp|vcruntime|concrt|vcomp|mfc)\d+\w*)\.dll", re.IGNORECASE)
IN_MACOS = ("/usr/lib/", "/System/Library/")
# The loader is already running when it loads a library; a runtime has it under another name.
LINUX_LOADER = re.compile(r"ld[-\d].*\.so\.\d+|ld-musl-.*")
GLIBC = "libc.so.6"
_LIBRARY = re.compile(r"[\w.+-]{1,80}\.(dll|dylib)|lib[\w.+-]{1,80}\.so(\.\d{1,5}){0,3}", re.ASCII)
# The folders of packages for the tasks. Some of these have optional parts that need uncommon libraries.
PACKAGES = frozenset(["site-packages", "dist-packages"])


@dataclass(frozen=True)
class MissingLibrary:
    """A library that a payload lacks.

    Attributes:
        name: the file name that the loader searches for, or the absolute path that a package names.
        user: the first file of the payload that is linked to it.
        optional: whether Python and its standard library work without it.
    """

    name: str
    user: str
    optional: bool


class LibrarySearch:
    """Collects the files of a payload one by one, and finds the missing libraries at the end."""

    def __init__(self, platform: Platform) -> None:
        self._platform = platform
        self._present: set[str] = set()
        self._users: dict[str, str] = {}
        self.damaged: list[str] = []  # a sentence for each file that cannot be read

    def add(self, path: str, content: bytes) -> None:
        """Record a program or library, and the libraries that it needs."""
        self._present.add(library_key(path, self._platform))
        try:
            names = needed(content, path, self._platform)
        except FormatError as error:
            self.damaged.append(str(error))
            return
        for name in names:
            user = self._users.setdefault(name, path)
            if _is_in_package(user) and not _is_in_package(path):
                self._users[name] = path

    def missing(self) -> Iterator[MissingLibrary]:
        """Yield each library that is missing from the payload, sorted by name."""
        system = self._platform.system
        uses_system = system == "linux" and GLIBC not in self._present
        for name, user in sorted(self._users.items()):
            optional = system != "windows" and _is_in_package(user)
            if optional and name.startswith("/"):
                # A path on the computer that has built the package, as Homebrew's. The loader looks only
                # there, even if the payload has a library of that name.
                yield MissingLibrary(name, user, optional)
            elif library_key(name, self._platform) not in self._present and not uses_system:
                yield MissingLibrary(PurePosixPath(name).name, user, optional)


def library_key(path: str, platform: Platform) -> str:
    """Return a file's name, normalized the way the platform compares it."""
    name = path.rpartition("/")[2]
    return name if platform.system == "linux" else name.lower()


def libraries_among(paths: Iterable[str], platform: Platform) -> tuple[str, ...]:
    """Return the `library_key` of each shared library among the files of a Python, sorted."""
    keys = {library_key(path, platform) for path in paths}
    return tuple(sorted(filter(_LIBRARY.fullmatch, keys)))


def _is_in_package(path: str) -> bool:
    return not PACKAGES.isdisjoint(PurePosixPath(path).parts)


def needed(content: bytes, path: str, platform: Platform) -> list[str]:
    """Return the names of the required libraries, without those of the operating system."""
    if platform.system == "windows":
        return [name.lower() for name in pe.needed(content, path) if NOT_IN_WINDOWS.fullmatch(name)]
    if platform.system == "macos":
        own = macho.thin(content, platform.executable_machine, path)
        return [name for name in macho.needed(own, path) if not name.startswith(IN_MACOS)]
    return [name for name in elf.links(content, path).needed if not LINUX_LOADER.fullmatch(name)]
