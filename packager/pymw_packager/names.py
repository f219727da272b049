"""Makes the physical names of an app version's files.

BOINC identifies files by name, on servers and on volunteers' disks, and never replaces one.
So each name carries the app version and the platform, or the hash of the content.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import TYPE_CHECKING

from pymw_packager import releases
from pymw_packager.errors import UsageError

if TYPE_CHECKING:
    from pymw_platforms import Platform  # every program that imports pymw loads this file

APP = "pymw"
PYMW = "pymw-boinc"  # the distribution; it stays on the program's computer, whatever depends on it
VERSION_XML = "version.xml"
WASI = "wasi"  # the runtime, and the plan class of its app versions
FIRST_VERSION = "1.00"  # the default of pymw-package
HASH_DIGITS = 16
BROWSER_PAGE = "browser/"  # where browsers take part, below a project's URL
# How the worker archive's name begins in app versions that give tasks the network.
NETWORK_WORKER = "pymw_worker_network"
_CONTENT = re.compile(rf"_([0-9a-f]{{{HASH_DIGITS}}})\.(zip|tar\.zst|tar\.gz)")
_WORKER = re.compile(
    rf"pymw_worker(?:_network)?_(\d{{1,4}}\.\d{{1,4}})_[0-9a-f]{{{HASH_DIGITS}}}\.zip", re.ASCII
)


def normal_version(text: str) -> str:
    """Return the version as BOINC shows it: ``1.4`` and ``1.04`` are both its number 104, shown as ``1.04``.

    Raises:
        UsageError: it is not MAJOR.MINOR with a minor below 100, or it is 0.0.
    """
    match = re.fullmatch(r"(\d{1,4})\.(\d{1,2})", text, re.ASCII)
    if not match or not any(map(int, match.groups())):
        raise UsageError(
            f"{text!r} is not a version that BOINC takes; give MAJOR.MINOR, such as 1.04, with MINOR below "
            "100."
        )
    return f"{int(match[1])}.{int(match[2]):02d}"


def version_num(version: str) -> int:
    """Return BOINC's number of a normal version: 104 for ``1.04``."""
    major, minor = version.split(".")
    return 100 * int(major) + int(minor)


def version_text(number: int) -> str:
    """Return the normal version of BOINC's number: ``1.04`` for 104."""
    return f"{number // 100}.{number % 100:02d}"


def launcher_name(version: str, platform: Platform, runtime: str = "") -> str:
    """Return the name of an app version's main program."""
    kind = f"{runtime}_" if runtime else ""
    return f"{APP}_{version}_{kind}{platform.name}{platform.suffix}"


def content_name(stem: str, sha256: str, suffix: str) -> str:
    """Return the name of a file that is known by its content: `STEM_<hash16>SUFFIX`."""
    return f"{stem}_{sha256[:HASH_DIGITS]}{suffix}"


def worker_name(sha256: str, network: bool) -> str:
    """Return the name of a worker archive, which is how an app version names its release."""
    stem = NETWORK_WORKER if network else "pymw_worker"
    return content_name(f"{stem}_{releases.CURRENT}", sha256, ".zip")


def release_of(file_names: Iterable[str]) -> releases.Release:
    """Return the release of the app version that has these files."""
    for name in file_names:
        if match := _WORKER.fullmatch(name):
            return releases.parse(match[1])
    return releases.UNNAMED


def hash_in(name: str) -> str | None:
    """Return the first digits of the SHA-256 that a name carries, or None."""
    match = _CONTENT.search(name)
    return match and match[1]


def folder_name(platform: str, plan_class: str) -> str:
    """Return the name of an app version's folder, as BOINC's update_versions reads it."""
    return f"{platform}__{plan_class}" if plan_class else platform


def platform_of(folder: str) -> str:
    """Return the platform of an app version's folder."""
    return folder.partition("__")[0]


def plan_class_of(folder: str) -> str:
    """Return the plan class of an app version's folder; "" if it has none."""
    return folder.partition("__")[2]


def runtime_of(folder: str) -> str:
    """Return what tasks of the app version in a folder run in; "" for a Python."""
    return WASI if plan_class_of(folder) == WASI else ""
