"""Knows without reading it that the memory of an array has not changed, where Linux says so.

    table = numpy.load("genotypes.npy")            # 2 GB
    for marker in range(10_000):
        master.submit(associate, table, marker)    # comparing 2 GB each time would take an hour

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
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple
from weakref import WeakSet

# From linux/userfaultfd.h.
_NR_USERFAULTFD = {"x86_64": 323, "aarch64": 282}
_UFFD_USER_MODE_ONLY = 1  # needs no privilege
_UFFD_API = 0xAA
_UFFD_FEATURE_WP_ASYNC = 1 << 15
_UFFDIO_API = 0xC018AA3F
_UFFDIO_REGISTER = 0xC020AA00
_UFFDIO_REGISTER_MODE_WP = 2
_UFFDIO_WRITEPROTECT = 0xC018AA06
_UFFDIO_WRITEPROTECT_MODE_WP = 1
# From linux/fs.h.
_PAGEMAP_SCAN = 0xC0606610
_PAGE_IS_WPALLOWED = 1
_PAGE_IS_WRITTEN = 2
_PAGE_IS_FILE = 4
_PAGE_IS_PRESENT = 8

# Graphics and network cards write to memory that a program has lent them, and so does io_uring.
_DEVICE = re.compile(r"/dev/(?!null|zero|u?random|tty|ptmx|pts/|shm/)|anon_inode:\[io_uring")


class _ScanArguments(NamedTuple):
    """struct pm_scan_arg of linux/fs.h."""

    size: int
    flags: int
    start: int
    end: int
    walk_end: int
    vec: int
    vec_len: int
    max_pages: int
    category_inverted: int
    category_mask: int
    category_anyof_mask: int
    return_mask: int


class WriteTracking:
    """The kernel's record of the pages that this process writes to. Its methods raise OSError."""

    def __init__(self) -> None:
        number = _NR_USERFAULTFD.get(platform.machine())
        if sys.platform != "linux" or number is None or struct.calcsize("P") != 8:
            raise OSError("this system does not note writes")
        import ctypes  # noqa: PLC0415  it takes a while, and only large data need it

        flags = os.O_CLOEXEC | _UFFD_USER_MODE_ONLY
        self._userfaultfd = ctypes.CDLL(None).syscall(ctypes.c_long(number), ctypes.c_long(flags))
        if self._userfaultfd < 0:
            raise OSError("userfaultfd is not allowed")
        try:
            _ioctl(self._userfaultfd, _UFFDIO_API, [_UFFD_API, _UFFD_FEATURE_WP_ASYNC, 0])
            self._pagemap = os.open("/proc/self/pagemap", os.O_RDONLY)
        except OSError:
            os.close(self._userfaultfd)
            raise

    def reset(self, start: int, end: int) -> None:
        """Forget the earlier writes to these pages, and note the next ones."""
        length = end - start
        _ioctl(self._userfaultfd, _UFFDIO_REGISTER, [start, length, _UFFDIO_REGISTER_MODE_WP, 0])
        _ioctl(self._userfaultfd, _UFFDIO_WRITEPROTECT, [start, length, _UFFDIO_WRITEPROTECT_MODE_WP])

    def may_have_changed(self, start: int, end: int) -> bool:
        """Return whether one of these pages is written, not tracked, not private, or gone."""
        region = array("Q", [0, 0, 0])  # struct page_region, for the answer
        region_address, _ = region.buffer_info()
        must_be_set = _PAGE_IS_WPALLOWED | _PAGE_IS_PRESENT
        arguments = _ScanArguments(
            size=len(_ScanArguments._fields) * region.itemsize,
            flags=0,
            start=start,
            end=end,
            walk_end=0,
            vec=region_address,
            vec_len=1,
            max_pages=1,  # the first such page suffices
            category_inverted=must_be_set,
            category_mask=0,
            category_anyof_mask=must_be_set | _PAGE_IS_WRITTEN | _PAGE_IS_FILE,
            return_mask=0,
        )
        return _ioctl(self._pagemap, _PAGEMAP_SCAN, arguments) > 0

    def close(self) -> None:
        """Close its descriptors."""
        os.close(self._userfaultfd)
        os.close(self._pagemap)


def _ioctl(descriptor: int, request: int, fields: Iterable[int]) -> int:
    import fcntl  # noqa: PLC0415  Windows has none

    return int(fcntl.ioctl(descriptor, request, array("Q", fields)))


class _Process:
    """The watches of this process, which share the kernel's one record.

    Attributes:
        valid_watches: Those for which the record has all writes since they began.
    """

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.valid_watches: WeakSet[PageWatch] = WeakSet()
        self._tracking: WriteTracking | None = None
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(after_in_child=self._begin_anew)

    def tracking(self) -> WriteTracking:
        if self._tracking is None:
            self._tracking = WriteTracking()
        return self._tracking

    def _begin_anew(self) -> None:
        """Forget everything in a fork: the descriptors are about its parent's memory."""
        self.lock = threading.Lock()
        self.valid_watches.clear()
        if self._tracking is not None:
            self._tracking.close()
            self._tracking = None


_process = _Process()


class PageWatch:
    """Watches the memory between two addresses from now on; it must exist whenever this is used."""

    def __init__(self, start: int, end: int) -> None:
        self._start = start
        self._end = end
        # The first and the last page hold other objects as well, so only the pages between are tracked.
        self._pages_start = start + -start % mmap.PAGESIZE
        self._pages_end = end - end % mmap.PAGESIZE
        self._edges = b""
        if self._pages_start < self._pages_end:
            with _process.lock, suppress(OSError):
                self._begin(_process.tracking())

    def _begin(self, tracking: WriteTracking) -> None:
        if _uses_device():
            return
        if tracking.may_have_changed(self._pages_start, self._pages_end):
            # This forgets writes that other watches of these pages have not asked about yet.
            overlapping = list(filter(self._overlaps, _process.valid_watches))
            _process.valid_watches.difference_update(overlapping)
            tracking.reset(self._pages_start, self._pages_end)
        self._edges = self._read_edges()
        _process.valid_watches.add(self)

    def is_unchanged(self) -> bool:
        """Return whether it is certain that the memory has not changed."""
        with _process.lock, suppress(OSError):
            if self not in _process.valid_watches:
                return False
            if _process.tracking().may_have_changed(self._pages_start, self._pages_end):
                return False
            return self._read_edges() == self._edges
        return False

    def _overlaps(self, other: PageWatch) -> bool:
        return other._pages_start < self._pages_end and self._pages_start < other._pages_end

    def _read_edges(self) -> bytes:
        """Return the bytes before the first whole page and after the last."""
        string_at = sys.modules["ctypes"].string_at
        before: bytes = string_at(self._start, self._pages_start - self._start)
        after: bytes = string_at(self._pages_end, self._end - self._pages_end)
        return before + after


def _uses_device() -> bool:
    for link in Path("/proc/self/fd").iterdir():
        with suppress(FileNotFoundError):  # it was closed meanwhile
            if _DEVICE.match(str(link.readlink())):
                return True
    return False
