"""Knows without reading it that the memory of an array has not changed, where Linux says so.

Since 6.7 the kernel notes the first write to each page of a range, by the program or by a system call
(Documentation/admin-guide/mm/pagemap.rst, PAGEMAP_SCAN). Every doubt counts as a change, after which the data
are compared: other systems, containers that forbid userfaultfd, memory that other processes may map, and
programs that use a device, whose writes the kernel misses.
"""

from __future__ import annotations

import mmap
import os
import platform
import re
import struct
import sys
import threading
from array import array
from contextlib import suppress
from functools import cache
from pathlib import Path
from weakref import WeakSet

# From linux/userfaultfd.h and linux/fs.h.
_USERFAULTFD = {"x86_64": 323, "aarch64": 282}
_USER_MODE_ONLY = 1  # needs no privilege
_API, _REGISTER, _WRITEPROTECT, _SCAN = 0xC018AA3F, 0xC020AA00, 0xC018AA06, 0xC0606610
_VERSION, _WP_ASYNC, _REGISTER_WP, _PROTECT = 0xAA, 1 << 15, 2, 1
_IS_WATCHED, _IS_WRITTEN, _IS_FILE, _IS_PRESENT = 1, 2, 4, 8

# Graphics and network cards write to memory that a program has lent them, and so does io_uring.
_DEVICE = re.compile(r"/dev/(?!null|zero|u?random|tty|ptmx|pts/|shm/)|anon_inode:\[io_uring")

_lock = threading.Lock()
_watches: WeakSet[Watch] = WeakSet()


class Watch:
    """Watches the memory between two addresses from now on; it must exist whenever this is used."""

    def __init__(self, start: int, end: int) -> None:
        self._start, self._end = start + -start % mmap.PAGESIZE, end - end % mmap.PAGESIZE
        # The first and the last page hold other objects as well, so their part is compared.
        self._edges = (start, self._start - start), (self._end, end - self._end)
        with _lock, suppress(OSError):
            if self._start < self._end and _files() and not _uses_device():
                if _has_changed(self._start, self._end):
                    # Protecting pages again forgets the writes that others have not asked about yet.
                    _watches.difference_update([*filter(self._overlaps, _watches)])
                    _protect(self._start, self._end)
                self._at_edges = self._read_edges()
                _watches.add(self)

    def is_unchanged(self) -> bool:
        """Return whether it is certain that the memory has not changed."""
        with _lock, suppress(OSError):
            is_same = self in _watches and not _has_changed(self._start, self._end)
            return is_same and self._read_edges() == self._at_edges
        return False

    def _overlaps(self, other: Watch) -> bool:
        return other._start < self._end and self._start < other._end

    def _read_edges(self) -> list[bytes]:
        return [sys.modules["ctypes"].string_at(*edge) for edge in self._edges]


def _uses_device() -> bool:
    for link in Path("/proc/self/fd").iterdir():
        with suppress(FileNotFoundError):  # it was closed meanwhile
            if _DEVICE.match(str(link.readlink())):
                return True
    return False


@cache
def _files() -> tuple[int, int]:
    """Return the descriptors of this process's userfaultfd and page map. Raises OSError."""
    number = _USERFAULTFD.get(platform.machine())
    if sys.platform != "linux" or number is None or struct.calcsize("P") != 8:
        raise OSError("this system does not note writes")
    import ctypes  # noqa: PLC0415  it takes a while, and only large data need it

    faults = ctypes.CDLL(None).syscall(ctypes.c_long(number), ctypes.c_long(os.O_CLOEXEC | _USER_MODE_ONLY))
    if faults < 0:
        raise OSError("userfaultfd is not allowed")
    try:
        _control(faults, _API, _VERSION, _WP_ASYNC, 0)
        return faults, os.open("/proc/self/pagemap", os.O_RDONLY)
    except OSError:
        os.close(faults)
        raise


def _control(file: int, request: int, *fields: int) -> int:
    import fcntl  # noqa: PLC0415  Windows has none

    return int(fcntl.ioctl(file, request, array("Q", fields)))


def _protect(start: int, end: int) -> None:
    _control(_files()[0], _REGISTER, start, end - start, _REGISTER_WP, 0)
    _control(_files()[0], _WRITEPROTECT, start, end - start, _PROTECT)


def _has_changed(start: int, end: int) -> bool:
    """Return whether a page is written, not watched, not private, or gone."""
    found = array("Q", [0] * 3)
    where = 12 * found.itemsize, 0, start, end, 0, found.buffer_info()[0], 1, 1  # the first page suffices
    inverted = _IS_WATCHED | _IS_PRESENT
    return _control(_files()[1], _SCAN, *where, inverted, 0, inverted | _IS_WRITTEN | _IS_FILE, 0) > 0


def _forget() -> None:
    """Begin anew in a fork: the descriptors are about its parent's memory."""
    global _lock  # noqa: PLW0603
    _lock = threading.Lock()
    _watches.clear()
    if _files.cache_info().currsize:
        for file in _files():
            os.close(file)
    _files.cache_clear()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forget)
