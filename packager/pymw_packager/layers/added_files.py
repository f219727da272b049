"""Finds the files that were put into a package after its installation, such as a downloaded model.

No index proves anything about them, so they travel only with a package that the user has named.
"""

from __future__ import annotations

import json
import os
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from pathlib import Path

from pymw_packager import hashing, private_files
from pymw_packager.layers.distributions import STRAY_FOLDERS, Distribution, File

_SHOWN = 3


def paths(distribution: Distribution, installed: Iterable[Distribution]) -> dict[str, Path]:
    """Return the files in a distribution's packages that no installer has put there, by name."""
    if not distribution.lists_all_files:
        return {}
    unlisted: dict[str, Path] = {}
    for package in _outermost_packages(distribution):
        if package.partition("/")[0] not in STRAY_FOLDERS:
            unlisted.update(_unlisted_files(distribution, package))
    owners = list(installed)
    return {
        name: path
        for name, path in sorted(unlisted.items())
        if path.is_file() and not any(owner.lists(name) for owner in owners)
    }


def _outermost_packages(distribution: Distribution) -> list[str]:
    """Return the folders of a distribution's packages, without subpackages. Each ends with a slash."""
    packages = {
        name.removesuffix("__init__.py") for name in distribution.files if name.endswith("/__init__.py")
    }
    return sorted(name for name in packages if name.rstrip("/").rpartition("/")[0] + "/" not in packages)


def _unlisted_files(distribution: Distribution, package: str) -> Iterator[tuple[str, Path]]:
    """Yield the name and path of each file in a package's folder that its distribution does not list."""
    site = distribution.folder.parent
    for folder, folders, names in os.walk(site / package):
        folders[:] = [name for name in folders if name != "__pycache__"]
        prefix = Path(folder).relative_to(site).as_posix()
        for name in names:
            if f"{prefix}/{name}" not in distribution.files and not name.endswith((".pyc", ".DS_Store")):
                yield f"{prefix}/{name}", Path(folder, name)


def sendable(added: Mapping[str, Path], listed: Collection[str]) -> tuple[dict[str, File], dict[str, str]]:
    """Return the files that pass the gate, and its reasons to keep the others. Raises OSError.

    Args:
        listed: the real paths that the user has named in `files=`.
    """
    files, kept_back = {}, {}
    for name, path in added.items():
        if reason := private_files.reason_to_keep(name, path, os.path.realpath(path) in listed):
            kept_back[name] = reason
        else:
            files[name] = File(str(path), path.stat().st_size, hashing.sha256(path))
    return files, kept_back


def notice_of_sent(package: str, names: Collection[str]) -> str:
    """Return the message that volunteers can read these files."""
    return f"tasks also get what was put into {package} after its installation: {_some(names)}"


def warning_of_missing(package: str, names: Collection[str], named: Sequence[str]) -> str:
    """Return the warning that tasks lack these files, with the option that sends them."""
    option = json.dumps([*named, package], ensure_ascii=False)
    return (
        f"tasks lack what was put into {package} after its installation: {_some(names)}. If they need it "
        f"and volunteers may read it, set packages={option}"
    )


def _some(names: Collection[str]) -> str:
    shown = ", ".join(sorted(names)[:_SHOWN])
    return shown if len(names) <= _SHOWN else f"{shown} and {len(names) - _SHOWN} more"
