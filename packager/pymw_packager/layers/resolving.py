"""Lets pip choose the packages that a task needs, but that are not installed here.

These are what only another platform needs, as colorama on Windows, and what the user has asked for in
another version. pip sees each installed distribution as an empty wheel without dependencies, so it neither
fetches nor replaces it.
"""

import zipfile
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from packaging.specifiers import SpecifierSet
from packaging.utils import canonicalize_name
from packaging.version import InvalidVersion, Version

from pymw_packager import cache
from pymw_packager.errors import FetchError
from pymw_packager.layers import store, workshop
from pymw_packager.layers.releases import Releases, pip_variables
from pymw_packager.layers.task_python import TaskPython
from pymw_packager.names import PYMW
from pymw_packager.progress import Progress
from pymw_packager.version import __version__


@dataclass(frozen=True)
class Order:
    """The requirements that pip must resolve.

    Attributes:
        arguments: pip's.
        meaning: what they say, including the files that they name; None if it may change unnoticed.
        named: the allowed versions of the packages that the user has named. Only their sources may be built.
    """

    arguments: Sequence[str]
    meaning: Sequence[str] | None
    named: Mapping[str, SpecifierSet]


class Resolution(NamedTuple):
    """The wheels that pip has chosen, by name; and the names of the present packages that they need."""

    wheels: dict[str, Path]
    present: list[str]


@dataclass(frozen=True)
class _WorthBuilding:
    """The packages whose sources may give a wheel for a platform. It is asked only if pip has found none.

    Compiling numpy takes minutes, and its result would not run on another platform.
    """

    order: Order
    python: TaskPython
    releases: Releases

    def __contains__(self, name: object) -> bool:
        if not isinstance(name, str) or name not in self.order.named:
            return False
        if self.python.platform.is_this_host():
            return True
        try:
            compiled = self.releases.index.compiled_versions(name)
        except FetchError:  # the sources may be in a folder
            return True
        return not any(version in self.order.named[name] for version in compiled)


def resolve(
    order: Order, present: Mapping[str, str], python: TaskPython, releases: Releases, progress: Progress
) -> Resolution:
    """Return pip's choice. It is remembered if all wheels are public: those never change.

    Args:
        order: what is asked for.
        present: the versions of the packages that pip must take as given, by name.
        python: that the wheels must fit.
        releases: knows which wheels are public.
        progress: shows the steps.

    Raises:
        NoWheelError: a package does not exist for the platform, or contradicts a present one.
        FetchError: pip has failed for another reason.
    """
    causes = [order.meaning, sorted(present.items()), python.version, python.all_tags, pip_variables()]
    key = cache.digest(["resolution", ascii(causes)])
    if order.meaning is not None and (remembered := _recalled(key)):
        return remembered
    resolution = _fetch(order, present, python, releases, progress)
    with suppress(FetchError):  # the wheels are from a folder, and the index is out of reach
        if order.meaning is not None and all(map(releases.is_public_wheel, resolution.wheels.values())):
            notes = {name: workshop.note_of(wheel) for name, wheel in resolution.wheels.items()}
            store.remember(key, {"wheels": notes, "present": resolution.present})
    return resolution


def _recalled(key: str) -> Resolution | None:
    remembered = store.recall(key)
    if remembered is None:
        return None
    wheels = {}
    for name, note in remembered["wheels"].items():
        wheel = workshop.kept_wheel(note)
        if wheel is None:
            return None
        wheels[name] = wheel
    return Resolution(wheels, remembered["present"])


def _fetch(
    order: Order, present: Mapping[str, str], python: TaskPython, releases: Releases, progress: Progress
) -> Resolution:
    from pymw_packager.interpreters import requirements  # noqa: PLC0415  slow to import

    with workshop.folder() as work:
        given = {**_readable(present), PYMW: __version__}
        constraints = _constraints(given, python, work / "given")
        wheels = requirements.fetch(
            python.platform,
            python.version,
            [*order.arguments, "-c", str(constraints)],
            work,
            progress.say,
            glibc=python.glibc,
            may_build=_WorthBuilding(order, python, releases),
        )
        by_name = {str(canonicalize_name(wheel.name.partition("-")[0])): wheel for wheel in wheels}
        kept = {name: workshop.keep_wheel(wheel) for name, wheel in by_name.items() if name not in given}
    return Resolution(kept, sorted(by_name.keys() & given.keys() - {PYMW}))


def _readable(versions: Mapping[str, str]) -> dict[str, str]:
    """Return the versions that pip can read, normalized: conda also has versions such as ``9e``."""
    readable = {}
    for name, version in versions.items():
        with suppress(InvalidVersion):
            readable[name] = str(Version(version))
    return readable


def _constraints(versions: Mapping[str, str], python: TaskPython, folder: Path) -> Path:
    """Write an empty wheel for each package, and a file of constraints that makes pip take it."""
    folder.mkdir()
    # An address in a constraint fails if the package is requested with extras. Instead, pip prefers these
    # wheels to an index's because they have the best tag and the highest build number.
    best_tag = min(python.ranks, key=python.ranks.__getitem__)
    lines = [f"--find-links {folder.as_uri()}"]
    for name, version in versions.items():
        stem = f"{name.replace('-', '_')}-{version}"
        wheel = folder / f"{stem}-999999-{best_tag}.whl"
        with zipfile.ZipFile(wheel, "w") as archive:
            archive.writestr(
                f"{stem}.dist-info/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n"
            )
            archive.writestr(f"{stem}.dist-info/WHEEL", "Wheel-Version: 1.0\n")
        lines.append(f"{name}==={version}")
    file = folder / "versions.txt"
    file.write_text("\n".join(lines), "utf-8")
    return file
