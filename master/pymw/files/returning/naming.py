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
    return re.sub(r"\d+", "0", name)
