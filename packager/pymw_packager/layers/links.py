"""Finds the shared libraries that a platform's packages are linked to, but that its tasks would not have.

    pip install mpi4py      # its only compiled modules are linked to the computer's libmpi

No wheel says which of its files a task loads, and many have optional parts, as numba's for Intel's TBB. So a
platform is left out only if a package that the task needs has no compiled module that loads there. Otherwise
PyMW warns of such a package, and of a module that the program has loaded but its tasks cannot.
"""

from __future__ import annotations

import mmap
import re
import sys
import zipfile
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple, cast

from pymw_platforms import Platform

from pymw_packager import cache
from pymw_packager.errors import FormatError, NoWheelError
from pymw_packager.executables import missing_libraries, pe
from pymw_packager.executables.missing_libraries import NOT_IN_WINDOWS, library_key
from pymw_packager.interpreters import wheel_files
from pymw_packager.layers import store
from pymw_packager.layers.distributions import is_compiled
from pymw_packager.layers.package import Package
from pymw_packager.threads import in_parallel

_EXTENSION_MODULE = re.compile(r"\.(pyd|(abi3|cpython-[\w-]+)\.so)$")
# A graphics card's driver brings these, and only computers with such a card get tasks that need one.
_OF_DRIVERS = re.compile(r"lib(cuda|nvidia-[\w-]+|OpenCL|vulkan|amdhip64|hsa-runtime64|ze_loader)\.so.*")
# The manylinux policies let wheels expect these. A Linux with a desktop has them, and our loader finds them.
_OF_DESKTOPS = re.compile(r"lib(GL|X11|Xext|Xrender|ICE|SM|xcb|g(lib|object|thread)-2\.0)\.so.*")
_GLIBC_SYMBOL = re.compile(rb"\0GLIBC_2\.(\d+)")


class Gap(NamedTuple):
    """A file of a package that does not load, and the library that it lacks, directly or through others."""

    package: Package
    file: str
    library: str


class Links:
    """The links of one platform's packages. Raises OSError and StorageError."""

    def __init__(self, packages: Sequence[Package], platform: Platform) -> None:
        # A pure package may have libraries for many systems, and chooses one itself.
        self._packages = [package for package in packages if not package.is_pure]
        self._platform = platform
        self._own = {library_key(name, platform) for package in packages for name in package.sizes}
        self._needs = in_parallel(lambda package: _needs(package, platform), self._packages)

    def lacking(self, libraries: Collection[str]) -> set[str]:
        """Return the libraries that are needed, but neither among these nor in the packages."""
        needed = {name for needs in self._needs for names in needs.values() for name in names}
        return {name for name in needed if not self._is_present(name, libraries)}

    def check(self, libraries: Collection[str], required: Collection[str]) -> list[str]:
        """Return the warnings for a Python with these libraries.

        Raises:
            NoWheelError: one of the `required` packages cannot work.
        """
        lacking = self.lacking(libraries)
        of_desktops = set(filter(_OF_DESKTOPS.fullmatch, lacking))
        warnings = []
        for gaps, is_fatal in self._gaps(lacking - of_desktops):
            if is_fatal and gaps[0].package.name in required:
                raise NoWheelError(
                    f"{self._describe(gaps[0])}, which neither the packages nor the task's Python have: "
                    "install a build that includes it, or state conda-forge's in an environment.yml."
                )
            if noticed := next((gap for gap in gaps if is_fatal or _is_loaded_here(gap)), None):
                warnings.append(f"{self._describe(noticed)}, so tasks cannot load {noticed.file}")
        for gaps, is_fatal in self._gaps(of_desktops):
            if is_fatal:
                warnings.append(
                    f"{self._describe(gaps[0])}, so its tasks fail on computers without a desktop: "
                    "install a headless variant of the package, if it has one"
                )
        return warnings

    def _describe(self, gap: Gap) -> str:
        release = f"{gap.package.name} {gap.package.metadata.version}"
        return f"on {self._platform.name}, {release} is linked to {gap.library}"

    def _is_present(self, name: str, libraries: Collection[str]) -> bool:
        if name.startswith("/"):  # a path on the computer that has built it, as Homebrew's
            return False
        if self._platform.system == "windows" and not NOT_IN_WINDOWS.fullmatch(name):
            return True  # Windows' own libraries are too many to list
        key = library_key(name, self._platform)
        return key in self._own or key in libraries or _OF_DRIVERS.fullmatch(key) is not None

    def _gaps(self, lacking: Collection[str]) -> Iterator[tuple[list[Gap], bool]]:
        """Yield the gaps of each package that has some, and whether they leave it no module that loads."""
        causes = self._causes(lacking)
        for package, needs in zip(self._packages, self._needs, strict=True):
            # A package without extension modules loads its libraries by ctypes, as LightGBM does.
            modules = list(filter(_EXTENSION_MODULE.search, needs)) or list(needs)
            gaps = [Gap(package, file, causes[file]) for file in modules if file in causes]
            if gaps:
                yield gaps, len(gaps) == len(modules)

    def _causes(self, lacking: Collection[str]) -> dict[str, str]:
        """Return the missing library of each file that does not load, by the file's name."""
        causes: dict[str, str] = {}
        unusable = {library_key(name, self._platform): name for name in lacking}
        pending = {file: names for needs in self._needs for file, names in needs.items()}
        count = -1
        while count != len(causes):
            count = len(causes)
            for file, names in list(pending.items()):
                keys = [library_key(name, self._platform) for name in names]
                if cause := next(filter(None, map(unusable.get, keys)), None):
                    causes[file] = cause
                    unusable[library_key(file, self._platform)] = cause
                    del pending[file]
        return causes


def newest_glibc(package: Package) -> int:
    """Return the minor version of the oldest glibc 2 with all symbols of a package; 0 if it needs none."""
    newest = 0
    for _, content in _compiled_files(package):
        newest = max([newest, *map(int, _GLIBC_SYMBOL.findall(content))])
    return newest


def _is_loaded_here(gap: Gap) -> bool:
    folder, _, name = gap.file.rpartition("/")
    parts = [*filter(None, folder.split("/")), name.partition(".")[0]]
    return ".".join(parts) in sys.modules


def _needs(package: Package, platform: Platform) -> Mapping[str, Sequence[str]]:
    """Return the libraries that each compiled file needs. They are cached."""
    key = cache.digest(["links", package.digest, platform.name])
    needs: dict[str, Sequence[str]] | None = store.recall(key)
    if needs is None:
        needs = {}
        for name, content in _compiled_files(package):
            with suppress(FormatError):  # a library for another system, which is never loaded there
                if platform.system == "windows":  # with the package's own, which may lack one in turn
                    needs[name] = pe.needed(content, name)
                else:
                    needs[name] = missing_libraries.needed(content, name, platform)
        store.remember(key, needs)
    return needs


def _compiled_files(package: Package) -> Iterator[tuple[str, bytes]]:
    if isinstance(package.source, Path):
        with zipfile.ZipFile(package.source) as archive:
            for member in filter(is_compiled, archive.namelist()):
                yield wheel_files.installed_name(member), archive.read(member)
        return
    for name, file in package.source.files.items():
        if is_compiled(name) and file.size:
            with Path(file.path).open("rb") as stream:
                # Libraries for GPUs have a gigabyte.
                content = mmap.mmap(stream.fileno(), 0, access=mmap.ACCESS_READ)
            with content:
                yield name, cast(bytes, content)
