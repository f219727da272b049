"""Reads the current folder without letting other threads run.

Each `submit` reads it. os.getcwd releases the GIL, and the switches to the pool's thread and back would cost
a fifth of the rate of empty tasks.
"""

from __future__ import annotations

import ctypes
import os
from contextlib import suppress

_Buffer = ctypes.c_char * 4096
_getcwd = None
if os.name == "posix":
    with suppress(OSError, AttributeError):  # a Python that is linked statically
        _getcwd = ctypes.PyDLL(None).getcwd
        _getcwd.argtypes, _getcwd.restype = (ctypes.c_char_p, ctypes.c_size_t), ctypes.c_char_p


def read() -> str | None:
    """Return the current folder; None if it was removed."""
    buffer = _Buffer()
    if _getcwd is not None and (path := _getcwd(buffer, len(buffer))):
        return os.fsdecode(path)
    try:
        return os.getcwd()  # noqa: PTH109  a Path takes ten times as long
    except OSError:
        return None
