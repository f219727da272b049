"""Reads which modules and programs a task has looked for in vain. A volunteer can write any of it."""

from __future__ import annotations

import re
from typing import NamedTuple

from pymw_worker import lacks

from pymw.tasks import ending
from pymw.tasks.ending import Ending

_SEARCHED = 20_000  # characters at the end of each text
_IN_STDERR = re.compile(rf"^{re.escape(lacks.LINE)}(.*)", re.MULTILINE)
# The worker cannot watch other programs, such as a shell or a second Python, and older workers watch nothing.
_MESSAGES = (
    (lacks.MODULE, re.compile(r"No module named '?(\w+(?:\.\w+)*)")),
    (lacks.PROGRAM, re.compile(r": ([\w.+-]+): (?:command )?not found")),
    (lacks.PROGRAM, re.compile(r"env: \W?([\w.+-]+)\W?: No such file")),
)


class Lack(NamedTuple):
    """Something that a task has not found. `kind` is MODULE or PROGRAM of pymw_worker.lacks."""

    kind: str
    name: str


def of(end: Ending) -> list[Lack]:
    """Return what an attempt has lacked, the latest first: that is the likeliest cause of a failure."""
    if not (end.stderr or lacks.FACT in end.facts or has_failed(end)):  # the quick way for most tasks
        return []
    text = words_of(end)
    entries = [end.facts.get(lacks.FACT, ""), *_IN_STDERR.findall(text)]
    for kind, message in _MESSAGES:
        entries += [f"{kind}:{name}" for name in message.findall(text)]
    return [Lack(*entry) for entry in reversed(lacks.parse(" ".join(entries)))]


def words_of(end: Ending) -> str:
    """Return the end of all that an attempt has said about its failure."""
    return "\n".join(text[-_SEARCHED:] for text in (end.stderr, end.traceback, end.message))


def has_failed(end: Ending) -> bool:
    """Return whether an attempt has failed. A task with several calls returns their exceptions as a value."""
    return end.status != ending.VALUE or bool(end.traceback)
