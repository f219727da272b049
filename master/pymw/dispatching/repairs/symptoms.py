"""Tells whether two attempts have failed in the same way, which shows that an addition has not helped."""

from __future__ import annotations

import ntpath
import re
from typing import NamedTuple

from pymw_packager import cache

from pymw.tasks.ending import Ending

_SEARCHED = 300_000  # characters at the end of each text
_FRAME = re.compile(r'  File "(?P<path>[^"]*)", line (?P<line>\d+)')
# Paths, addresses, times and random values differ from one attempt to the next. A name such as h5py does not.
_VARYING = re.compile(r"\b\d|[/\\]")


class Symptom(NamedTuple):
    """How an attempt has failed, as hashes.

    Attributes:
        error: Is equal for attempts of one task that fail in the same way, on any computer.
        kind: Is also equal for other tasks that fail so, although their messages may quote their arguments.
    """

    error: str
    kind: str


def of(end: Ending, names_package: bool = False) -> Symptom:
    """Return an attempt's symptom.

    Args:
        names_package: Whether its error names a package that it has lacked. One line may fail so for the
            lack of different packages, so then the message counts for the kind, too.
    """
    traceback = end.traceback[-_SEARCHED:]
    raised = _raised(traceback)
    origin = ascii([end.status, sorted(raised)])
    messages = [end.message[-_SEARCHED:], *re.findall(r"^\S.*", traceback, re.MULTILINE)]
    words = [word for word in " ".join(messages).split() if not _VARYING.search(word)]
    error = cache.digest([origin, ascii(words)])
    return Symptom(error, error if names_package or not raised else cache.digest([origin]))


def _raised(traceback: str) -> set[str]:
    """Return the type of each exception with the place where it arose. Each call of a job may have one."""
    raised = set()
    place = ""
    for line in traceback.splitlines():
        if frame := _FRAME.match(line):
            place = f"{ntpath.basename(frame['path'])}:{frame['line']}"  # ntpath knows both separators
        elif place and not line.startswith(" "):
            raised.add(f"{line.partition(':')[0]} at {place}")
            place = ""
    return raised
