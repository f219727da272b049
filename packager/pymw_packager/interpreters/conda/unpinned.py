"""Chooses the files of a Python that is newer than all pinned ones, if the user allows that.

Their hashes come from conda-forge's list of packages, so that list must come over HTTPS, or from a disk.
"""

# Each program with packages asks what is allowed, and should not wait for the solver to be imported.
# ruff: noqa: PLC0415

import os
import re
from collections.abc import Iterable
from contextlib import suppress

from packaging.version import Version

from pymw_packager import cache
from pymw_packager.errors import NoWheelError
from pymw_packager.interpreters.conda import channel, targets
from pymw_packager.interpreters.conda.channel import Pin, Say

VARIABLE = "PYMW_UNPINNED_PYTHON"


def is_allowed() -> bool:
    """Return whether the user has set the variable."""
    return os.environ.get(VARIABLE, "").strip().lower() in ("1", "true", "yes", "on")


def may_exist(platform: str, minor: str) -> bool:
    """Return whether conda-forge may have added this Python since the pins were written."""
    return platform in targets.TARGETS and is_newer(minor, channel.pinned(platform))


def is_newer(minor: str, others: Iterable[str]) -> bool:
    """Return whether a user's text names a minor version that is newer than all others."""
    return bool(re.fullmatch(r"\d\.\d\d?", minor, re.ASCII)) and Version(minor) > max(map(Version, others))


def files(platform: str, minor: str, say: Say) -> list[Pin]:
    """Return the files of an unpinned Python; none if it is not allowed, or conda-forge lacks it.

    The choice is remembered, so that the next build gives the same bytes, and needs no network.

    Raises:
        FetchError: the list of packages cannot be fetched over HTTPS.
    """
    from pymw_packager.layers import store

    if not (is_allowed() and may_exist(platform, minor)):
        return []
    key = cache.digest(["unpinned python", platform, minor])
    if remembered := store.recall(key):
        return [Pin(*pin) for pin in remembered]
    say(f"looking up Python {minor} for {platform} at {channel.NAME}, as {VARIABLE} allows")
    pins = [pin for pin in _solution(platform, minor, say) if targets.is_used(platform, pin.package)]
    store.remember(key, pins)
    return pins


def _solution(platform: str, minor: str, say: Say) -> list[Pin]:
    from pymw_packager.layers.conda import solving

    subdir, system, _ = targets.TARGETS[platform]
    specs = targets.python_specs(platform, f"{minor}.*")
    with channel.Mirror(say, only_https=True) as mirror:
        for constraints in (targets.CONSTRAINTS, ()):  # they only keep the download small
            with suppress(NoWheelError):
                return solving.solution(mirror, subdir, system, specs, constraints, say)
    return []
