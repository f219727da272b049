"""What apt and a mirror share: the packages of an index, and their dependencies."""

import re
import time
from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from pymw_packager.errors import PackagerError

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

    @classmethod
    def of(cls, fields: Mapping[str, str]) -> "Package":
        """Return the package that a paragraph of the index describes."""
        groups = f"{fields.get('Depends', '')}, {fields.get('Pre-Depends', '')}".split(",")
        depends = tuple(name[0] for group in groups if (name := re.search(r"[\w.+-]+", group)))
        return cls(fields["Package"], fields["Version"], fields.get("Section", ""), depends)

    @property
    def is_library(self) -> bool:
        """Whether it holds shared libraries that other packages are linked to."""
        return self.section.split("/")[-1] == "libs"

    @property
    def is_for_tasks(self) -> bool:
        """Whether a task can need it at run time."""
        return self.is_library or self.name.startswith("python3-")


class Source(ABC):
    """The packages for one architecture."""

    architecture: str

    @abstractmethod
    def available(self, names: Iterable[str]) -> list[Package]:
        """Return the newest version of each of these packages that exists; virtual packages do not count.

        Raises:
            InterpreterError: the indexes cannot be read.
        """

    @abstractmethod
    def fetch(self, names: Sequence[str]) -> list[Path]:
        """Return the verified files of these packages, in the cache.

        Raises:
            FetchError: one could not be fetched or verified.
        """

    @abstractmethod
    def _lack(self, names: str) -> PackagerError:
        """Return the error for packages that the indexes lack."""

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
            raise self._lack(", ".join(missing))

    def has(self, name: str) -> bool:
        """Whether there is a package of this name for this architecture."""
        return bool(self.available([name]))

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
        return list(chosen.values())


def fields_of(paragraph: str) -> dict[str, str]:
    """Return the fields of a paragraph of an index or of `InRelease`. Indented lines continue a value."""
    fields = re.findall(r"^([\w-]+):(.*(?:\n[ \t].*)*)", paragraph, re.MULTILINE)
    return {name: value.strip() for name, value in fields}


def is_fresh(file: Path) -> bool:
    """Return whether a file was written so recently that the indexes need no update."""
    return file.exists() and 0 <= time.time() - file.stat().st_mtime < FRESH
