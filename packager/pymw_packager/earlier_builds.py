"""Compares a build with what its app version already has: other platforms, and an earlier build of this one.

All platforms need the same versions of packages. A volunteer's result may be read or checked on another
platform: if one has numpy 1 and the other numpy 2, tasks fail or their results differ.

The embedded Python changes with this machine's packages, and with PyMW's pins. An
existing app version then stays as it is, since the request is the same.
"""

import hashlib
import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from functools import cache
from pathlib import Path

from packaging.utils import canonicalize_name
from pymw_platforms import PlatformError

from pymw_packager import in_launcher, launcher_config, payload
from pymw_packager.errors import PackagerError, UsageError
from pymw_packager.files import sha256_of
from pymw_packager.names import VERSION_XML

# The folder or file with a package's metadata, and the files in it.
METADATA = re.compile(
    r"(?:.*/)?(?:site|dist)-packages/(?P<name>[^/]+?)-(?P<version>\d[^/-]*)(?:-py3[^/]*)?"
    r"\.(?:dist|egg)-info(?:/.*)?"
)

# What comes with Python itself, as `interpreters.runtime` lays it out; packages for the tasks are elsewhere.
_PYTHONS_OWN = re.compile(
    r"(bin/)?python(\.exe)?|[^/]+\.(dll|dylib)|(lib/)?python\d+\.zip|DLLs/.+|lib/(ld\.so|lib[^/]+\.(so[^/]*|dylib))"
    r"|lib/python[\d.]+/lib-dynload/.+|LICENSE\.txt|licenses/.+"
)


def versions_in_runtime(runtime: Path) -> dict[str, str]:
    """Return the version of each package in a runtime folder, by its normalized name."""
    return versions_in(path.relative_to(runtime).as_posix() for path in runtime.rglob("*-info"))


@cache
def versions_in_payload(path: Path) -> Mapping[str, str]:
    """Return the version of each package in a payload; cached, since a payload's name contains its hash.

    Raises:
        FormatError: it is damaged.
        StorageError: it cannot be read.
    """
    return versions_in(member.name for member, _ in payload.read(path))


def chosen_versions(version_folder: Path, platform_folder: Path, may_differ: bool) -> dict[str, str]:
    """Return the versions of the packages that an app version already has on any platform.

    Args:
        version_folder: `…/pymw/VERSION`, with a folder for each platform that was built.
        platform_folder: the folder of the platform that is being built, perhaps again.
        may_differ: whether other platforms may have different versions, so that theirs are ignored.
    """
    chosen: dict[str, str] = {}
    for folder in sorted(version_folder.glob("[!.]*/")):
        if folder == platform_folder or not may_differ:
            chosen |= _of_app_version(folder)
    return chosen


def require_same_versions(packages: Mapping[str, str], platform: str, version_folder: Path) -> None:
    """Compare a new platform's packages with those of the platforms that the app version already has.

    Args:
        packages: version of each package, by name.
        platform: name of the new platform.
        version_folder: `…/pymw/VERSION`, with a folder for each platform that was built.

    Raises:
        UsageError: another platform has a package in another version.
    """
    for folder in sorted(version_folder.glob("[!.]*/")):
        if folder.name == platform:
            continue
        others = _of_app_version(folder)
        for name in sorted(packages.keys() & others.keys()):
            if packages[name] != others[name]:
                raise UsageError(
                    f"{name} would be {packages[name]} for {platform}, but is {others[name]} for "
                    f"{folder.name}, so results may differ; name a version that both have, such as "
                    f"--package {name}==VERSION, or allow it with --allow-different-versions."
                )


def _of_app_version(folder: Path) -> Mapping[str, str]:
    """Return the version of each package in an app version; none if it is damaged, as --check says."""
    try:
        entry = launcher_config.of_app_version(folder).payload
        return versions_in_payload(folder / entry.name) if entry else {}
    except (PackagerError, PlatformError):
        return {}


def versions_in(paths: Iterable[str]) -> dict[str, str]:
    """Return the version of each package whose metadata is among these files, by its normalized name."""
    matches = filter(None, map(METADATA.fullmatch, paths))
    return dict(sorted((str(canonicalize_name(match["name"])), match["version"]) for match in matches))


def differ_only_in_python(old: Path, new: Path, launcher: str, differing: Collection[str]) -> bool:
    """Return whether two builds of an app version differ only in Python's own files.

    Args:
        old, new: their folders.
        launcher: its name in both.
        differing: names of the files that are not the same in both.
    """
    try:
        before, now = (_Build(folder, launcher) for folder in (old, new))
        return (
            before.payload is not None
            and now.payload is not None
            and set(differing) <= {launcher, VERSION_XML, before.payload.name, now.payload.name}
            and sha256_of(old / before.payload.name) == before.payload.sha256
            and before.facts == now.facts
            and _file_hashes(old / before.payload.name) == _file_hashes(new / now.payload.name)
        )
    except (PackagerError, OSError):
        return False  # a damaged one is another one


class _Build:
    """The request for an app version, as far as its launcher tells."""

    def __init__(self, folder: Path, launcher: str) -> None:
        config = launcher_config.of_launcher(folder / launcher)
        program = in_launcher.put((folder / launcher).read_bytes(), b"")
        self.payload = config.payload
        python = (config.payload.python, config.payload.version) if config.payload else None
        self.facts = program, python, replace(config, payload=None)


def _file_hashes(path: Path) -> dict[str, bytes]:
    """Return the hash of each file in a payload; of Python's own files, only the names count."""
    return {
        member.name: b""
        if content is None or _PYTHONS_OWN.fullmatch(member.name)
        else hashlib.sha256(content.read()).digest()
        for member, content in payload.read(path)
    }
