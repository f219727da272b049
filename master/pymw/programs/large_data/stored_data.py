"""Copies of large data in files that all processes of this computer can map.

A file has no name where the system allows that. It is gone when neither a task nor the program's own array
needs it, and when the program ends, however it does.
"""

from __future__ import annotations

import itertools
import mmap
import os
import sys
import tempfile
import threading
import weakref
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import IO, Any

from pymw.programs.large_data.written_pages import Watch

LEAST = 1 << 20  # bytes of data that get their own file
_MAX_OPEN_FILES = 100  # files at once: each needs two descriptors
_BLOCK = 1 << 18  # bytes that are compared at once, which a processor's cache holds
_MAX_WRITE = 1 << 30  # bytes at once, as systems take no more than 2 GB
_ALIGNMENT = 64

_Key = tuple[int, ...]  # address and size; for an array with gaps also its shape and strides
_numbers = itertools.count()


class File:
    """A file to which data are added, and in which they never change.

    Attributes:
        place: Its path, which a later file may reuse.
        number: Unique in this program.
    """

    def __init__(self, folder: Callable[[], str]) -> None:
        """Create it in memory, or where that is impossible in the folder. Raises OSError."""
        self.number = next(_numbers)
        self._size = 0
        self._mapped: list[mmap.mmap] = []
        if hasattr(os, "memfd_create"):
            number, path = os.memfd_create("pymw data"), None
        else:
            number, path = tempfile.mkstemp(dir=folder())
        self.place = path or f"/proc/{os.getpid()}/fd/{number}"
        self._file = os.fdopen(number, "w+b", buffering=0)
        weakref.finalize(self, _remove, self._mapped, self._file, path, os.getpid()).atexit = False

    def add(self, data: memoryview) -> int:
        """Write data at the end; return their position. Raises OSError."""
        start = self._file.seek(self._size + -self._size % _ALIGNMENT)
        written = 0
        while written < len(data):
            written += self._file.write(data[written : written + _MAX_WRITE])
        self._size = start + written
        return start

    def view(self, start: int, size: int) -> memoryview:
        """Return a part of it, which must be released before the file can be removed."""
        if not self._mapped or len(self._mapped[0]) < start + size:
            self._mapped[:] = [mmap.mmap(self._file.fileno(), self._size, access=mmap.ACCESS_READ)]
        return memoryview(self._mapped[0])[start : start + size]

    def holds(self, data: memoryview, start: int) -> bool:
        """Return whether it has these data at this position."""
        with self.view(start, len(data)) as mapped:
            if "numpy" in sys.modules:  # which knows addresses
                return _memcmp()(_address(mapped), _address(data), len(mapped)) == 0
            parts = range(0, len(data), _BLOCK)
            return all(bytearray(mapped[at : at + _BLOCK]) == data[at : at + _BLOCK] for at in parts)


def _remove(mapped: list[mmap.mmap], file: IO[bytes], path: str | None, process: int) -> None:
    for one in mapped:  # first: Windows keeps a file that is mapped
        one.close()
    file.close()
    if path is not None and os.getpid() == process:  # and not a fork of it
        with suppress(OSError):  # Windows keeps it while a task uses it; the folder is removed later
            Path(path).unlink()


@cache
def _memcmp() -> Callable[[int, int, int], int]:
    """Return C's function that compares two places in memory. Other threads run meanwhile."""
    import ctypes  # noqa: PLC0415  it takes a while, and only large data need it

    library = ctypes.cdll.msvcrt if sys.platform == "win32" else ctypes.CDLL(None)
    kind = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p, ctypes.c_size_t)
    return kind(("memcmp", library))


class Stored:
    """A copy of one array, at `start` in `file`.

    Attributes:
        number: Unique in this program.
        owner: Returns the program's array; None once that is gone.
    """

    def __init__(self, file: File, data: memoryview) -> None:
        """Copy the data. Raises OSError."""
        self.file, self.start, self.size = file, file.add(data), len(data)
        self.number = next(_numbers)
        self.owner: Callable[[], Any] = lambda: None
        self._watch: Watch | None = None  # of the array, since it was last compared

    def holds(self, data: memoryview) -> bool:
        """Return whether these are the data that were copied."""
        return self.file.holds(data, self.start)

    def holds_array(self, array: Any) -> bool:
        """Do the same for the elements of an array, which is always at the same address."""
        if self._watch is not None and self._watch.is_unchanged():
            return True
        # Not before the second use: watching slows down the program's next write to each page.
        watch, self._watch = Watch(*bounds_of(array)) if self.size >= LEAST else None, None
        row = array.nbytes // len(array)
        rows = max(1, LEAST // row)  # piece by piece: a copy of all would take several times as long
        for at in range(0, len(array), rows):
            if not self.file.holds(bytes_of(array[at : at + rows]), self.start + at * row):
                return False
        self._watch = watch
        return True


class Submission:
    """What a Store knows while one task is pickled.

    Attributes:
        seen: The data that were already compared.
        file: Collects the new data that don't get their own file.
    """

    def __init__(self) -> None:
        self.seen: set[Stored] = set()
        self.file: File | None = None


class Store:
    """The data that one interface has stored. Its methods return None if the data do not fit.

    Attributes:
        shares_files: Whether a numpy.memmap is sent as the name of its file.
    """

    def __init__(self, folder: Callable[[], str]) -> None:
        self._folder = folder
        self.shares_files = False
        self._lock = threading.Lock()
        # An entry is only a guess: what is there now is compared.
        self._known: weakref.WeakValueDictionary[_Key, Stored] = weakref.WeakValueDictionary()
        self._files: weakref.WeakSet[File] = weakref.WeakSet()
        self._kept: dict[int, list[Stored]] = {}  # by number of their file, while the program has all of them

    def stored(self, data: memoryview, task: Submission) -> Stored | None:
        """Return where data are stored, after copying them if they are new or have changed."""
        numpy = sys.modules.get("numpy")

        def is_in(known: Stored) -> bool:
            return known.holds(data) if numpy is None else known.holds_array(numpy.frombuffer(data, "u1"))

        return self._stored(owner_of(data.obj), (_address(data), len(data)), is_in, lambda: data, task)

    def stored_slice(self, array: Any, task: Submission) -> Stored | None:
        """Do the same with the elements of an array with gaps."""
        key = array.__array_interface__["data"][0], array.nbytes, *array.shape, *array.strides
        return self._stored(
            owner_of(array), key, lambda one: one.holds_array(array), lambda: bytes_of(array), task
        )

    def stored_bytes(self, data: bytes, task: Submission) -> Stored | None:
        """Do the same with bytes that an object makes anew for each pickle."""
        view = memoryview(data)
        return self._stored(data, (len(data),), lambda known: known.holds(view), lambda: view, task)

    def _stored(
        self,
        owner: Any,
        key: _Key,
        is_in: Callable[[Stored], bool],
        data: Callable[[], memoryview],
        task: Submission,
    ) -> Stored | None:
        with self._lock, suppress(OSError):
            known = self._known.get(key)
            # As long as their owner is the same object, no other data have come to this address.
            if known is not None and not ((known in task.seen and known.owner() is owner) or is_in(known)):
                self._kept.pop(known.file.number, None)
                known = None
            if known is None:
                content = data()
                known = self._known[key] = Stored(self._file_for(len(content), task), content)
                self._keep_for(owner, known)
            task.seen.add(known)
            return known
        return None

    def _file_for(self, size: int, task: Submission) -> File:
        """Return the file for new data: a table may have thousands of columns. Raises OSError."""
        if task.file is not None and (size < LEAST or len(self._files) >= _MAX_OPEN_FILES // 2):
            return task.file
        for number in list(self._kept):
            if len(self._files) >= _MAX_OPEN_FILES // 2 and task.seen.isdisjoint(self._kept.get(number, ())):
                self._kept.pop(number, None)
        if len(self._files) >= _MAX_OPEN_FILES:
            raise OSError("too many files")
        file = File(self._folder)
        self._files.add(file)
        if size < LEAST or len(self._files) >= _MAX_OPEN_FILES // 2:
            task.file = file
        return file

    def _keep_for(self, owner: Any, stored: Stored) -> None:
        """Keep the copy as long as the program has the array that the data are part of."""
        kept, number = self._kept, stored.file.number
        try:
            stored.owner = weakref.ref(owner, lambda _: kept.pop(number, None))
        except TypeError:  # it cannot say when it is gone
            return
        is_first = number not in kept
        kept.setdefault(number, []).append(stored)
        room = getattr(owner, "nbytes", 0) - stored.size
        for other, parts in reversed(list(kept.items())) if is_first else ():
            if other != number and (size := sum(one.size for one in parts if one.owner() is owner)):
                room -= size
                if room < 0:  # of parts that overlap, the latest stay
                    kept.pop(other, None)

    def clear(self) -> None:
        """Forget all data; tasks that have not ended keep theirs."""
        self._kept.clear()


def owner_of(data: Any) -> Any:
    """Return the array that the memory of an array belongs to."""
    while hasattr(base := getattr(data, "base", None), "__array_interface__"):
        data = base
    return data


def bytes_of(array: Any, order: str = "C") -> memoryview:
    """Return the elements of an array, without gaps."""
    return memoryview(array.ravel(order).view("u1"))


def bounds_of(array: Any) -> tuple[int, int]:
    """Return the addresses of an array's first byte, and of the one after its last."""
    steps = [(length - 1) * stride for length, stride in zip(array.shape, array.strides, strict=True)]
    first = array.__array_interface__["data"][0]
    start = first + sum(step for step in steps if step < 0)
    return start, start + sum(map(abs, steps)) + array.itemsize


def _address(data: memoryview) -> int:
    numpy = sys.modules.get("numpy")
    if numpy is None:
        return id(data.obj)
    address: int = numpy.frombuffer(data, "u1").__array_interface__["data"][0]
    return address
