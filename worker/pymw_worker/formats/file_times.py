"""Writes a file's time of last change as text, and gives it to another file: "1767225600.250000000".

Stored bundles and parcels have whole seconds without a point.
"""

import os
import re
import sys

from pymw_worker.errors import FormatError

_SECOND = 1000 * 1000 * 1000  # nanoseconds
# The time between two that a file system can tell apart. One that has only whole seconds may be FAT.
_FINE_RESOLUTION = _SECOND // 20
_COARSE_RESOLUTION = 2 * _SECOND
_TIME = re.compile("(-?[0-9]{1,12})(?:\\.([0-9]{9}))?\\Z")


def of(status):
    """Return the text for a result of os.stat."""
    nanoseconds = getattr(status, "st_mtime_ns", None) or int(status.st_mtime * _SECOND)
    return "%d.%09d" % divmod(nanoseconds, _SECOND)


def may_change_unnoticed(status, now):
    """Return whether a file was written so recently that another write would get the same time."""
    age = abs(now - max(status.st_mtime_ns, status.st_ctime_ns))
    if age >= _COARSE_RESOLUTION:
        return False
    has_whole_seconds = status.st_ctime_ns % _SECOND == 0
    return has_whole_seconds or age < _FINE_RESOLUTION


def seconds(time):
    """Return such a text as a float. Raises FormatError."""
    return _nanoseconds(time) / float(_SECOND)


def give(path, time):
    """Set a file's time. Raises FormatError, OSError."""
    if sys.version_info >= (3, 3):
        os.utime(path, ns=(_nanoseconds(time),) * 2)  # novm
    else:
        os.utime(path, (seconds(time),) * 2)


def _nanoseconds(time):
    match = _TIME.match(time)
    if not match:
        raise FormatError("%r is not the time of a file" % (time[:40],))
    return int(match.group(1)) * _SECOND + int(match.group(2) or 0)
