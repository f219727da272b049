"""Compares what a file states with what the running Python has installed."""

from __future__ import annotations

import platform
import re
import shutil
import sys
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from packaging.requirements import Requirement
from packaging.specifiers import InvalidSpecifier, SpecifierSet
from packaging.utils import canonicalize_name
from packaging.version import InvalidVersion, Version

from pymw_packager.interpreters import markers
from pymw_packager.layers import needs
from pymw_packager.layers.conda import records
from pymw_packager.layers.conda.request import CondaRequest
from pymw_packager.layers.stated.statement import Asked
from pymw_packager.layers.wanted import Request, Wanted

_SPEC = re.compile(r"(?P<name>[\w.-]+)\s*(?P<version>.*)")
_BUILD = re.compile(r"(?<=[\w*])[= ][\w*].*|\[.*")  # what follows the version
_SYSTEMS = {"linux": "linux", "darwin": "osx", "win32": "win"}
_PROCESSORS = {"x86_64": "64", "amd64": "64"}


class Unmet(NamedTuple):
    """A stated requirement that is not installed as it is stated.

    Attributes:
        name: the normalized name of its package.
        stated: its text.
        version: the installed one; "" if the package is missing.
    """

    name: str
    stated: str
    version: str


def find(request: Request, is_command: bool) -> list[Unmet]:
    """Return the unmet requirements of a request's file that matter to its task. Raises PackagerError.

    For a function, these exclude the installed version of a package that it imports, also indirectly.
    Nothing is known about what a command uses, so all count for it.
    """
    wanted = needs.find(request)
    unmet = [*_of_pip(wanted), *_of_conda(wanted)]
    if is_command:
        return unmet
    imported = needs.providers(dict(wanted.installed), request.modules | request.optional_modules)
    used = needs.closure(wanted.installed, [Requirement(name) for name in imported])
    return [each for each in unmet if each.name in used]


def _of_pip(wanted: Wanted) -> Iterator[Unmet]:
    asked = Asked.of(wanted.statement, (), markers.here())
    for requirement in (*asked.requirements, *asked.limits):
        name = needs.name_of(requirement)
        if name in wanted.installed:
            version = wanted.installed[name].version
            if not _allows(str(requirement.specifier), version):
                yield Unmet(name, str(requirement), version)
        elif requirement in asked.requirements:
            yield Unmet(name, str(requirement), "")


def _of_conda(wanted: Wanted) -> Iterator[Unmet]:
    if wanted.conda is None:
        return
    versions = {name: distribution.version for name, distribution in wanted.installed.items()}
    versions |= {canonicalize_name(name): record.version for name, record in records.installed().items()}
    for spec in filter(None, map(_SPEC.match, _specs_here(wanted.conda))):
        name = str(canonicalize_name(spec["name"]))
        if name not in ("python", "pip") and not _is_met(name, _BUILD.sub("", spec["version"]), versions):
            yield Unmet(name, spec[0], versions.get(name, ""))


def _specs_here(conda: CondaRequest) -> Iterator[str]:
    """Yield the specs for this computer's platform."""
    processor = platform.machine().lower()
    subdir = f"{_SYSTEMS.get(sys.platform)}-{_PROCESSORS.get(processor, processor)}"
    yield from conda.specs
    yield from conda.specs_by_subdir.get(subdir, ())
    for path, _ in conda.archives.get(subdir, ()):
        name, version, _ = path.rpartition("/")[2].rsplit("-", 2)
        yield f"{name}=={version}"


def _is_met(name: str, constraint: str, versions: Mapping[str, str]) -> bool:
    """Return whether conda's constraint, such as ``=1.2`` or ``>=1,<2|3.*``, holds for a package."""
    if constraint in ("", "*"):  # the system's program will do
        return name in versions or shutil.which(name) is not None
    if name not in versions:
        return False
    alternatives = [",".join(map(_for_pip, each.split(","))) for each in constraint.split("|")]
    return any(_allows(specifier, versions[name]) for specifier in alternatives)


def _for_pip(clause: str) -> str:
    if prefix := re.fullmatch(r"=?([\d.]*\d)(\.?\*)?", clause.strip()):
        return f"=={prefix[1]}.*"
    return re.sub(r"^=?(?=\d)", "==", clause.strip())


def _allows(specifier: str, version: str) -> bool:
    """Return whether a specifier allows a version, or cannot be compared with it."""
    try:
        return SpecifierSet(specifier).contains(Version(version), prereleases=True)
    except (InvalidSpecifier, InvalidVersion):
        return True
