"""Asks Linux how often this process has written, whichever code has done it."""

import os

# Taken now, because a task may replace it, and files/ watches its calls.
from os import open as open_descriptor

_FIELD = "syscw:".encode("ascii")

_counter = {}  # the descriptor of /proc/self/io, by the id of the process


def read():
    """Return the number, with the writes of children that have ended; None if it is unknown."""
    process = os.getpid()
    try:
        if process not in _counter:
            _counter[process] = open_descriptor("/proc/self/io", os.O_RDONLY)
        words = os.pread(_counter[process], 200, 0).split()  # novm
        return int(words[words.index(_FIELD) + 1])
    except Exception:  # a call may have closed the descriptor, and opened another file with its number
        _counter.clear()
        return None
