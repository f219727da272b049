"""Names files in warnings: each once, and not without end if every call of a map has its own."""

from __future__ import annotations

import re
from collections.abc import Hashable, Iterable
from dataclasses import dataclass, field

from pymw import terminal
from pymw.files.file_names import as_typed
from pymw.system import doubts

_MAX_WARNINGS = 5  # of one topic
_MAX_SHOWN = 10  # names in a warning
_WORD = re.compile(r"[^\W_]+")
_VARIES = re.compile(r"\d|^[a-fA-F]{8,}$")  # a hash may happen to have no digit
_HASH = re.compile(r"[0-9a-fA-F]{4,}")
_NUMBERED = re.compile(r"(?P<stem>\D+)\d+")


@dataclass
class _Topic:
    """The warning that has shown each form of name, and all warnings."""

    forms: dict[str, str] = field(default_factory=dict)
    warnings: list[str] = field(default_factory=list)


class Naming:
    """Remembers the files that one master has warned of."""

    def __init__(self) -> None:
        self._topics: dict[Hashable, _Topic] = {}

    def new(self, topic: Hashable, names: Iterable[str]) -> list[str]:
        """Return the names that still need a warning. One for run_1.txt also covers run_2.txt.

        For the other names, the doubt that covers them is collected again.
        """
        known = self._topics.setdefault(topic, _Topic())
        for_the_rest = known.warnings[-1] if len(known.warnings) >= _MAX_WARNINGS else ""
        new = []
        for name in dict.fromkeys(names):
            if warning := known.forms.get(_form(name), for_the_rest):
                doubts.collect(warning)
            else:
                new.append(name)
        return new

    def warn(self, topic: Hashable, before: str, names: Iterable[str], after: str) -> None:
        """Show a sentence about those of the names that are `new`, if there are any."""
        new = self.new(topic, names)
        if not new:
            return
        known = self._topics[topic]
        if len(known.warnings) + 1 == _MAX_WARNINGS:
            after += ". Further files like these are not named"
        warning = sentence(before, new, after)
        known.forms.update(dict.fromkeys(map(_form, new), warning))
        known.warnings.append(warning)
        doubts.log(warning)


def sentence(before: str, names: list[str], after: str) -> str:
    """Return a line with the first few of some names."""
    shown = ", ".join(map(as_typed, names[:_MAX_SHOWN]))
    if len(names) > _MAX_SHOWN:
        shown += f" and {len(names) - _MAX_SHOWN:,} more"
    return terminal.in_a_line(before + shown + after)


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
