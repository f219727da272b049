"""Asks Linux how often this process has written, and how much it has read, whichever code has done it."""

import os

# Taken now, because a task may replace it, and files/ watches its calls.
from os import open as open_descriptor

_WRITES, _READ = "syscw:".encode("ascii"), "rchar:".encode("ascii")

_counter = {}  # the descriptor of /proc/self/io, by the id of the process
_own = [0]  # the bytes that this module has read


def read():
    """Return the number, with the writes of children that have ended; None if it is unknown."""
    return _count(_WRITES)


def bytes_read():
    """Return the same for the bytes that others than this module have read."""
    own = _own[0]
    count = _count(_READ)
    return None if count is None else count - own


def _count(field):
    process = os.getpid()
    try:
        if process not in _counter:
            _counter[process] = open_descriptor("/proc/self/io", os.O_RDONLY)
        data = os.pread(_counter[process], 200, 0)  # novm
        _own[0] += len(data)
        words = data.split()
        return int(words[words.index(field) + 1])
    except Exception:  # a call may have closed the descriptor, and opened another file with its number
        _counter.clear()
        return None
