"""Derives the tags of the wheels that run in a payload, for app versions and for layers."""

import re

from packaging import tags
from pymw_platforms import Platform

# Before PEP 600 the tags of the oldest C libraries had their own names.
_OLDEST_GLIBC = 5
_NAMED_GLIBC = {17: "manylinux2014", 12: "manylinux2010", 5: "manylinux1"}
_NEWEST_MACOS = 26
_VERSIONED = re.compile(r"(?P<system>manylinux|macosx)_(?P<major>\d+)_(?P<minor>\d+)_(?P<machine>\w+)")


def accepted(platform: Platform, glibc: str | None = None, newer_macos: bool = False) -> list[str]:
    """Return the platform tags of the wheels that run on a platform, best first.

    Args:
        platform: its `wheel_tags` name the oldest system that must be able to run them.
        glibc: the version of the C library in the payload, such as ``2.34``; None if it has none.
        newer_macos: whether to add, last, the tags that exclude older Macs.
    """
    first = _VERSIONED.fullmatch(platform.wheel_tags[0]) if platform.wheel_tags else None
    if first is None:
        return list(platform.wheel_tags)
    if first["system"] == "manylinux":
        newest = glibc.split(".")[1] if glibc else first["minor"]
        return _manylinux(first["machine"], int(newest))
    systems = [macos_of(tag) for tag in platform.wheel_tags]
    if newer_macos:
        systems.append((_NEWEST_MACOS, 0))
    ordered: list[str] = []
    for system in systems:
        added = [tag for tag in tags.mac_platforms(system, first["machine"]) if tag not in ordered]
        # Beyond the platform's own tag, the oldest system is the best: more volunteers have it.
        ordered += sorted(added, key=macos_of) if ordered else added
    return ordered


def _manylinux(machine: str, newest: int) -> list[str]:
    """Return the tags of wheels for glibc 2.``newest`` and older, best first (PEP 600)."""
    names = []
    for minor in range(newest, _OLDEST_GLIBC - 1, -1):
        names.append(f"manylinux_2_{minor}_{machine}")
        if minor in _NAMED_GLIBC:
            names.append(f"{_NAMED_GLIBC[minor]}_{machine}")
    return names


def macos_of(tag: str) -> tuple[int, int]:
    """Return the oldest macOS of a platform tag, such as (14, 0); (0, 0) for other systems."""
    match = _VERSIONED.fullmatch(tag)
    if match is None or match["system"] != "macosx":
        return 0, 0
    return int(match["major"]), int(match["minor"])


def abi(minor: str, free_threaded: bool = False) -> str:
    """Return the tag of a CPython's ABI. Without it pip takes that of the running Python's kind of build."""
    name = f"cp{minor.replace('.', '')}"
    if free_threaded:
        return f"{name}t"
    return f"{name}m" if int(minor.split(".")[1]) < 8 else name


def ranks(minor: str, platform_tags: list[str]) -> dict[tags.Tag, int]:
    """Return all tags that a CPython accepts on these platforms, each with its rank; 0 is the best."""
    version = tuple(map(int, minor.split(".")))
    compiled = tags.cpython_tags(version, [abi(minor)], platform_tags)
    plain = tags.compatible_tags(version, f"cp{minor.replace('.', '')}", platform_tags)
    return {tag: rank for rank, tag in enumerate(dict.fromkeys([*compiled, *plain]))}
