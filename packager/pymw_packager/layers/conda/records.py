"""Reads what conda, mamba or pixi has installed in the running Python's environment."""

import json
import re
import sys
from collections.abc import Collection, Iterable, Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from packaging.utils import canonicalize_name

from pymw_packager.layers.conda.request import CondaRequest
from pymw_packager.layers.distributions import Distribution

# Anaconda's own packages mostly exist in conda-forge, too. In other channels a name may mean anything.
_PUBLIC_CHANNEL = re.compile(r"(^|/)(conda-forge|defaults|pkgs/main)(/|$)")
_CONDA_FORGE = re.compile(r"(^|/)conda-forge(/|$)")
_NAME = re.compile(r"[\w.-]+")
_PROGRAM = re.compile(r"(?:bin|Scripts|Library.bin)[/\\]([^/\\]+?)(?:\.exe|\.bat)?")
# A build with such a dependency runs here, but not on every volunteer's computer.
_DEMANDING = re.compile(
    r"__(cuda|archspec)|__glibc >=2\.(29|[3-9]\d)|__osx >=(1[2-9]|[2-9]\d)|_x86_64-microarch"
)


@dataclass(frozen=True, eq=False)
class Record:
    """A package that conda has installed.

    Attributes:
        depends: its specs, such as ``libblas >=3.9``.
        tops: the folders and modules that it has in site-packages.
        modules: the SHA-256 of its Python files, by path below site-packages.
        archive: its path in conda-forge and its SHA-256; None if it is from elsewhere.
        programs: the names of its programs.
        size: the bytes of its files.
    """

    name: str
    version: str
    depends: tuple[str, ...]
    tops: frozenset[str]
    modules: Mapping[str, str]
    archive: tuple[str, str] | None
    programs: frozenset[str]
    size: int

    @property
    def pin(self) -> str:
        """The request for this version, without the build, which differs between platforms."""
        return f"{self.name}=={self.version}"

    def has(self, distribution: Distribution) -> bool:
        """Return whether it has installed a distribution, and nobody has changed that since."""
        if distribution.folder.exists():
            # This name has the version, so a package that pip has replaced is no longer conda's.
            is_listed = distribution.folder.name in self.tops
        else:
            is_listed = any(top.partition(".")[0] in distribution.tops for top in self.tops)
        if not is_listed or distribution.origin:
            return False
        return all(
            self.modules.get(name, file.sha256) == file.sha256 for name, file in distribution.files.items()
        )


def installed() -> dict[str, Record]:
    """Return the packages that conda-forge should have, by name; none outside a conda environment."""
    records = {}
    for file in sorted(Path(sys.prefix, "conda-meta").glob("*.json")):
        with suppress(OSError, ValueError, KeyError, TypeError, AttributeError):  # then it counts as pip's
            about = json.loads(file.read_bytes())
            if _PUBLIC_CHANNEL.search(about["channel"]):
                records[about["name"]] = _record(about)
    return records


def _record(about: Mapping[str, Any]) -> Record:
    paths = filter(None, map(_below_site_packages, about["files"]))
    modules = {}
    size = 0
    for entry in about.get("paths_data", {}).get("paths", ()):
        size += entry.get("size_in_bytes") or 0
        path = _below_site_packages(entry["_path"])
        sha256 = entry.get("sha256_in_prefix") or entry.get("sha256")
        if path.endswith(".py") and sha256 and "prefix_placeholder" not in entry:
            modules[path] = sha256
    archive = None
    if _CONDA_FORGE.search(about["channel"]) and all(map(about.get, ("subdir", "fn", "sha256"))):
        archive = f"{about['subdir']}/{about['fn']}", about["sha256"]
    tops = frozenset(path.partition("/")[0] for path in paths)
    programs = frozenset(match[1] for match in map(_PROGRAM.fullmatch, about["files"]) if match)
    depends = tuple(about["depends"])
    return Record(about["name"], about["version"], depends, tops, modules, archive, programs, size)


def _below_site_packages(path: str) -> str:
    return path.replace("\\", "/").partition("site-packages/")[2]


def with_program(records: Mapping[str, Record], program: str) -> str:
    """Return the normalized name of the package that has a program; "" for none, or for Python itself."""
    owners = [record for record in records.values() if program in record.programs and record.name != "python"]
    return _pip_name(owners[0]) if owners else ""


def sizes_with_dependencies(records: Mapping[str, Record], package: str) -> dict[str, int]:
    """Return the bytes of a package, given its normalized name, and of all that it depends on."""
    roots = [record for record in records.values() if _pip_name(record) == package]
    return {record.name: record.size for record in _closure(records, roots)}


def request_for(
    distributions: Sequence[Distribution], roots: Set[str], programs: Collection[str]
) -> tuple[CondaRequest, set[str]] | None:
    """Return the request for those of a task's packages that conda has installed, and their names.

    Args:
        distributions: all that the task needs.
        roots: the names of those that it uses itself.
        programs: named packages that pip does not know, such as ``vina``.

    Returns:
        None if conda has installed none of them.
    """
    records = installed()
    python = records.pop("python", None)
    owners = {}
    for distribution in distributions:
        for record in records.values():
            if record.has(distribution):
                owners[distribution.name] = record
    owners |= {name: record for record in records.values() if (name := _pip_name(record)) in programs}
    if not owners:
        return None
    requested = {record for name, record in owners.items() if name in roots or name in programs}
    requested |= set(owners.values()) - _closure(records, requested)  # what pip's packages need
    needed = _closure(records, requested)
    # Compiled libraries have other names and versions on other systems: the solver chooses them.
    pins = sorted(record.pin for record in needed - requested if record.tops)
    request = CondaRequest(tuple(sorted(record.pin for record in requested)), pins=tuple(pins))
    if python is not None:
        request = replace(request, archives=_own_archives(_closure(records, [python, *needed])))
    return request, set(owners)


def _own_archives(records: Collection[Record]) -> dict[str, tuple[tuple[str, str], ...]]:
    """Return the very archives that are installed here, by subdir; none if they are not portable."""
    archives = []
    for record in records:
        if record.archive is None or any(map(_DEMANDING.match, record.depends)):
            return {}
        archives.append(record.archive)
    subdirs = {path.partition("/")[0] for path, _ in archives} - {"noarch"}
    return dict.fromkeys(subdirs, tuple(sorted(archives)))


def with_installed_versions(request: CondaRequest, distributions: Mapping[str, Distribution]) -> CondaRequest:
    """Let a stated environment prefer the program's versions, whether conda or pip has installed them."""
    names = {_spec_name(spec) for spec in request.specs}
    records = installed()
    stated = [records[name] for name in names if name in records]
    versions = {name: distributions[name].version for name in names if name in distributions}
    versions |= {
        record.name: record.version for record in _closure(records, stated) if record.tops or record in stated
    }
    versions.pop("python", None)
    fixed = {_spec_name(spec) for spec in request.specs if "==" in spec}
    preferred = sorted(f"{name}=={version}" for name, version in versions.items() if name not in fixed)
    return replace(request, preferred=tuple(preferred))


def _pip_name(record: Record) -> str:
    return str(canonicalize_name(record.name))


def _spec_name(spec: str) -> str:
    match = _NAME.match(spec)
    return match[0].lower() if match else ""


def _closure(records: Mapping[str, Record], roots: Iterable[Record]) -> set[Record]:
    """Return packages with all that they depend on."""
    needed = set[Record]()
    pending = list(roots)
    while pending:
        record = pending.pop()
        if record not in needed:
            needed.add(record)
            pending += [records[name] for name in map(_spec_name, record.depends) if name in records]
    return needed
