"""A file with copies of large data, which all processes of this computer can map.

It has no name where the system allows that, so that it is gone when the program ends, however it does.
"""

from __future__ import annotations

import itertools
import mmap
import os
import sys
import tempfile
import weakref
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import IO

from pymw.programs.large_data.array_memory import address_of_buffer
from pymw.system import shared_tables

COMPARED_BLOCK = 1 << 18  # bytes that are compared at once, which a processor's cache holds
_MAX_WRITE = 1 << 30  # bytes at once, as systems take no more than 2 GB
_ALIGNMENT = 64
_CLOSE_ON_EXEC = 1  # MFD_CLOEXEC

_numbers = itertools.count()


class DataFile:
    """A file to which data are added, and in which they never change. It is removed with this object.

    Attributes:
        path: Where other processes open it. A later file may have the same path.
        number: Unique in this program.
    """

    def __init__(self, folder: Callable[[], str]) -> None:
        """Create it in memory, or where that is impossible in the folder. Raises OSError."""
        self.number = next(_numbers)
        self._size = 0
        descriptor = create_in_memory("pymw data")
        if descriptor is not None:
            self.path = f"/proc/{os.getpid()}/fd/{descriptor}"
            self._open = _OpenFile(descriptor, path_to_remove=None)
        else:
            descriptor, self.path = tempfile.mkstemp(dir=folder())
            self._open = _OpenFile(descriptor, path_to_remove=self.path)
        finalizer = weakref.finalize(self, self._open.close)
        finalizer.atexit = False

    def add(self, data: memoryview) -> int:
        """Write data at the end; return their position. Raises OSError."""
        padding = -self._size % _ALIGNMENT
        start = self._open.stream.seek(self._size + padding)
        written = 0
        while written < len(data):
            written += self._open.stream.write(data[written : written + _MAX_WRITE])
        self._size = start + written
        return start

    def view(self, start: int, size: int) -> memoryview:
        """Return a part of it, which must be released before the file can be removed."""
        end = start + size
        mapping = self._open.mapping
        if mapping is None or len(mapping) < end:
            mapping = mmap.mmap(self._open.stream.fileno(), self._size, access=mmap.ACCESS_READ)
            self._open.mapping = mapping
        return memoryview(mapping)[start:end]

    def holds(self, data: memoryview, start: int) -> bool:
        """Return whether it has these data at this position."""
        with self.view(start, len(data)) as stored:
            return _are_equal(stored, data)


class _OpenFile:
    """What must be closed when a DataFile is gone. Its finalizer must not refer to the DataFile itself."""

    def __init__(self, descriptor: int, path_to_remove: str | None) -> None:
        self.stream: IO[bytes] = os.fdopen(descriptor, "w+b", buffering=0)
        self.mapping: mmap.mmap | None = None
        self._path_to_remove = path_to_remove
        self._process = os.getpid()

    def close(self) -> None:
        if self.mapping is not None:  # first: Windows keeps a file that is mapped
            self.mapping.close()
        self.stream.close()
        is_fork = os.getpid() != self._process
        if self._path_to_remove is not None and not is_fork:
            with suppress(OSError):  # Windows keeps it while a task uses it; the folder is removed later
                Path(self._path_to_remove).unlink()


def create_in_memory(label: str) -> int | None:
    """Return the descriptor of a new file without a name; None if the system has none. Raises OSError."""
    if hasattr(os, "memfd_create"):
        return os.memfd_create(label)
    if sys.platform != "linux":
        return None
    # A Python that was built for old systems, such as conda's, lacks the function even where Linux has it.
    import ctypes  # noqa: PLC0415  it takes a while, and only large data need it

    create = getattr(ctypes.CDLL(None), "memfd_create", None)
    if create is None:
        return None
    descriptor: int = create(label.encode(), _CLOSE_ON_EXEC)
    return descriptor if descriptor >= 0 else None


def _are_equal(first: memoryview, second: memoryview) -> bool:
    """Compare two buffers of the same size. `first == second` would do it byte by byte."""
    if shared_tables.imported_module("numpy"):  # which knows their addresses
        return _memcmp()(address_of_buffer(first), address_of_buffer(second), len(first)) == 0
    for start in range(0, len(first), COMPARED_BLOCK):
        block = slice(start, start + COMPARED_BLOCK)
        if bytearray(first[block]) != second[block]:
            return False
    return True


@cache
def _memcmp() -> Callable[[int, int, int], int]:
    """Return C's function that compares two places in memory. Other threads run meanwhile."""
    import ctypes  # noqa: PLC0415  it takes a while, and only large data need it

    library = ctypes.cdll.msvcrt if sys.platform == "win32" else ctypes.CDLL(None)
    prototype = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p, ctypes.c_size_t)
    return prototype(("memcmp", library))
