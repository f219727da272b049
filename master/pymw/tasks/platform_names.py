"""The option `platforms`, and which of BOINC's platforms a word such as "64-bit" stands for."""

from __future__ import annotations

import difflib
from collections.abc import Iterable
from functools import cache

import pymw_platforms
from pymw_platforms import BROWSER, Platform

WIDE, NARROW = "64-bit", "32-bit"
_EXAMPLES = '"64-bit", "linux", "windows", "macos", "64-bit linux", or one of BOINC\'s names'


@cache
def known() -> dict[str, Platform]:
    """Return all platforms by their names, including that of browsers."""
    platforms = [*pymw_platforms.all_platforms(), pymw_platforms.load(BROWSER)]
    return {platform.name: platform for platform in platforms}


@cache
def _by_word() -> dict[str, frozenset[str]]:
    names: dict[str, set[str]] = {}
    for name, platform in known().items():
        for word in (name, platform.system, f"{platform.bits}-bit"):
            names.setdefault(word, set()).add(name)
    return {word: frozenset(its_names) for word, its_names in names.items()}


def named(word: str) -> frozenset[str]:
    """Return the platforms that a system, a width or a platform's own name stands for."""
    return _by_word()[word]


def checked(option: str, entries: Iterable[str]) -> tuple[str, ...]:
    """Return the names of the platforms that fit all words of any entry. Raises ValueError."""
    names: set[str] = set()
    for entry in entries:
        words = entry.lower().split() or [entry]
        if unknown := [word for word in words if word not in _by_word()]:
            similar = difflib.get_close_matches(unknown[0], _by_word(), 1)
            meant = f'; did you mean "{similar[0]}"?' if similar else ""
            raise ValueError(f"{option} holds {entry!r}: it takes {_EXAMPLES}{meant}")
        fitting = frozenset.intersection(*map(named, words))
        if not fitting:
            raise ValueError(
                f"{option} holds {entry!r}, but no platform is all of that: use a list for several"
            )
        names |= fitting
    return tuple(sorted(names))


def in_words(names: Iterable[str]) -> str:
    """Describe some platforms for a message, such as "64-bit" or "windows_arm64 or windows_x86_64"."""
    wanted = set(names)
    for word, its_names in _by_word().items():
        if its_names == wanted - {BROWSER}:
            return word
    return " or ".join(sorted(wanted))
