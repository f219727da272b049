"""Says which Pythons PyMW has for a platform, so that no message advises a build that is refused."""

from collections.abc import Iterable

import pymw_platforms
from packaging.version import Version

from pymw_packager.debian import releases
from pymw_packager.interpreters.conda import channel, unpinned


def minors(platform: str) -> list[str]:
    """Return the minor versions that are built without any setting, the oldest first."""
    from_debian = [each.name for each in pymw_platforms.all_platforms() if each.interpreter == "debian"]
    return sorted(releases.BY_PYTHON if platform in from_debian else channel.pinned(platform), key=Version)


def lack(platform: str, minor: str) -> str:
    """Return that a platform has no such Python, and what to do, without a full stop."""
    offered = minors(platform)
    own = f"name a Python {minor} of your own with --interpreter PATH"
    if not offered:
        return f"PyMW has no Python for {platform}; {own}"
    problem = f"PyMW has Python {', '.join(offered)} for {platform}, not {minor}"
    if not unpinned.is_newer(minor, offered):
        return f"{problem}; choose one with --python-version, or {own}"
    remedy = f"use Python {offered[-1]} for your program and its app versions, or {own}"
    if not unpinned.may_exist(platform, minor):
        return f"{problem}; {remedy}"
    if unpinned.is_allowed():
        return f"{problem}, and {unpinned.VARIABLE} helps only if {channel.NAME} has a suitable one; {remedy}"
    return f"{problem}; set the variable {unpinned.VARIABLE}=1 to take it from {channel.NAME}, {remedy}"


def obstacle(platforms: Iterable[str], minor: str) -> str:
    """Return `lack` for one of the platforms that have no such Python; "" if all have it."""
    lacking = [name for name in platforms if minor not in minors(name)]
    if not lacking:
        return ""
    return lack(max(lacking, key=lambda name: unpinned.may_exist(name, minor)), minor)
