"""Names files in warnings: each once, and not without end if every call of a map has its own."""

from __future__ import annotations

import logging
import re
from collections.abc import Hashable, Iterable
from dataclasses import dataclass, field

from pymw import terminal
from pymw.files.file_names import as_typed

log = logging.getLogger("pymw")

_MAX_WARNINGS = 5  # of one topic
_MAX_SHOWN = 10  # names in a warning
_WORD = re.compile(r"[^\W_]+")
_VARIES = re.compile(r"\d|^[a-fA-F]{8,}$")  # a hash may happen to have no digit
_HASH = re.compile(r"[0-9a-fA-F]{4,}")
_NUMBERED = re.compile(r"(?P<stem>\D+)\d+")


@dataclass
class _Topic:
    """The forms of the names that were shown, and in how many warnings."""

    forms: set[str] = field(default_factory=set)
    warnings: int = 0


class Naming:
    """Remembers the files that one master has warned of."""

    def __init__(self) -> None:
        self._topics: dict[Hashable, _Topic] = {}

    def new(self, topic: Hashable, names: Iterable[str]) -> list[str]:
        """Return the names that still need a warning. One for run_1.txt also covers run_2.txt."""
        known = self._topics.setdefault(topic, _Topic())
        if known.warnings >= _MAX_WARNINGS:
            return []
        return [name for name in dict.fromkeys(names) if _form(name) not in known.forms]

    def warn(self, topic: Hashable, before: str, names: Iterable[str], after: str) -> None:
        """Show a sentence about those of the names that are `new`, if there are any."""
        new = self.new(topic, names)
        if not new:
            return
        known = self._topics[topic]
        known.forms.update(map(_form, new))
        known.warnings += 1
        shown = ", ".join(map(as_typed, new[:_MAX_SHOWN]))
        if len(new) > _MAX_SHOWN:
            shown += f" and {len(new) - _MAX_SHOWN:,} more"
        if known.warnings == _MAX_WARNINGS:
            after += ". Further files like these are not named"
        log.warning("%s", terminal.in_a_line(before + shown + after))


def _form(name: str) -> str:
    return "/".join(map(wildcarded, name.split("/")))


def wildcarded(name: str) -> str:
    """Return a file's name with * for what varies from call to call: numbers, dates, hashes and UUIDs.

    >>> [wildcarded(name) for name in ("trace-0-f689eec4", "run12_done", "notes")]
    ['trace-*', 'run*_done', 'notes']
    """
    varying = [word for word in _WORD.finditer(name) if _VARIES.search(word[0])]
    if not varying:
        return name
    first, last = varying[0], varying[-1]
    numbered = None if _HASH.fullmatch(first[0]) else _NUMBERED.fullmatch(first[0])
    return f"{name[: first.start()]}{numbered['stem'] if numbered else ''}*{name[last.end() :]}"
