"""Reads the current folder without letting other threads run.

Each `submit` reads it. os.getcwd releases the GIL, and the switches to the pool's thread and back would cost
a fifth of the rate of empty tasks.
"""

from __future__ import annotations

import ctypes
import os
from contextlib import suppress

_SIZE = ctypes.c_size_t(4096)
_Buffer = ctypes.c_char * _SIZE.value
_getcwd = None
if os.name == "posix":
    with suppress(OSError, AttributeError):  # a Python that is linked statically
        _getcwd = ctypes.PyDLL(None).getcwd
        _getcwd.restype = ctypes.c_char_p  # its arguments have C's types already, and `argtypes` is slow


def read() -> str | None:
    """Return the current folder; None if it was removed."""
    buffer = _Buffer()
    if _getcwd is not None and (path := _getcwd(buffer, _SIZE)):
        return os.fsdecode(path)
    return read_plainly()


def read_plainly() -> str | None:
    """Do the same, but let other threads run. That is quicker in a process whose other threads are idle."""
    try:
        return os.getcwd()  # noqa: PTH109  a Path takes ten times as long
    except OSError:
        return None
