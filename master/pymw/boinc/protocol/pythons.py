"""Checks whether the app versions of a project have a Python that can run a function."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from pymw_worker import bundle

if TYPE_CHECKING:  # slow to import
    from pymw_packager.launcher_config import LauncherConfig


@dataclass(frozen=True, order=True)
class Pythons:
    """The Pythons that an app version runs tasks with.

    Attributes:
        embedded: minor version of the one that it contains; "" if it contains none.
        found: versions that it uses if volunteers have installed them, such as "2.5-".
    """

    embedded: str
    found: str

    @classmethod
    def of(cls, config: LauncherConfig) -> Pythons:
        """Return the Pythons that a launcher's configuration names."""
        embedded = (config.payload and config.payload.version) or ""
        return cls(embedded, f"{config.python_min}-{config.python_max or ''}")


@dataclass(frozen=True)
class Shortage:
    """No app version has a Python for a function.

    Attributes:
        certain: whether volunteers' own Pythons cannot run it either.
        text: the problem and its remedy, for the program's user.
    """

    certain: bool
    text: str


def shortage(function: str, needed: str, is_source: bool, pythons: Sequence[Pythons]) -> Shortage | None:
    """Return what prevents a function from running; None if nothing does, or without any app version.

    Args:
        function: its name.
        needed: the versions under which it runs, such as "3.12".
        is_source: whether it is sent as source.
        pythons: of the app versions that volunteers get.
    """
    brought = sorted({each.embedded for each in pythons if each.embedded}, key=_number)
    if not pythons or any(bundle.accepts(needed, _number(version)) for version in brought):
        return None
    certain = not any(_overlap(needed, each.found) for each in pythons)
    if not brought and not certain:  # these app versions were built to use the volunteers' own Pythons
        return None
    oldest = "{}.{}".format(*bundle.check_python(needed)[0])
    cure = f"build app versions with `pymw-package --python-version {oldest}`"
    if not is_source:
        cure += ", or send the function's source with portable=True"
    has = f"bring Python {' and '.join(brought)}" if brought else "bring no Python"
    who = "no volunteer can run it" if certain else "only volunteers who have installed one can run it"
    what = f"{function} needs Python {needed}, and the project's app versions {has}"
    return Shortage(certain, f"{what}: {who}. To change that, {cure}")


def _number(version: str) -> tuple[int, ...]:
    return tuple(int(part) for part in version.split("."))


def _overlap(one: str, other: str) -> bool:
    (oldest, newest), (other_oldest, other_newest) = bundle.check_python(one), bundle.check_python(other)
    return (newest is None or other_oldest <= newest) and (other_newest is None or oldest <= other_newest)
