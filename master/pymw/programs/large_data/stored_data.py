"""Keeps copies of the program's large arrays, and makes a new copy when an array has changed.

    grid = numpy.zeros((5000, 5000))
    first = master.submit(solve, grid)
    grid[0, 0] = 1                 # `first` must not see this, even if it has not started yet
    second = master.submit(solve, grid)
    third = master.submit(solve, grid)             # shares the copy of `second`

Each `submit` compares the array with its last copy, unless Linux says that nothing has written to it
(written_pages.py). A copy is gone when neither a task nor the program's own array needs it.
"""

from __future__ import annotations

import itertools
import threading
import weakref
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

from pymw.programs.large_data.array_memory import address_of, address_of_buffer, bounds_of, bytes_of, owner_of
from pymw.programs.large_data.data_file import DataFile
from pymw.programs.large_data.written_pages import PageWatch
from pymw.system import shared_tables

LEAST = 1 << 20  # bytes from which data count as large: they are kept once, in a separate file
_MAX_OPEN_FILES = 100  # each needs two descriptors
_SCARCE_FILES = _MAX_OPEN_FILES // 2  # from this many on, a task's arrays share one file

_numbers = itertools.count()


class Stored:
    """A copy of one array.

    Attributes:
        file, start, size: Where its bytes are.
        number: Unique in this program.
        owner: Returns the program's array; None once that is gone.
    """

    def __init__(self, file: DataFile, data: memoryview) -> None:
        """Copy the data. Raises OSError."""
        self.file = file
        self.start = file.add(data)
        self.size = len(data)
        self.number = next(_numbers)
        self.owner: Callable[[], Any] = lambda: None
        self._watch: PageWatch | None = None  # of the array, since it was last compared

    def holds(self, data: memoryview) -> bool:
        """Return whether these are the data that were copied."""
        return self.file.holds(data, self.start)

    def holds_array(self, array: Any) -> bool:
        """Return whether an array, which is always at the same address, still has the copied elements."""
        if self._watch is not None and self._watch.is_unchanged():
            return True
        self._watch = None
        # Only now, at the second use, because watching slows down the program's next write to each page.
        # But before comparing, so that no write in between is missed.
        watch = PageWatch(*bounds_of(array)) if self.size >= LEAST else None
        if not self._holds_rows(array):
            return False
        self._watch = watch
        return True

    def _holds_rows(self, array: Any) -> bool:
        """Compare piece by piece: for an array with gaps, a copy of all would take several times as long."""
        row_size = array.nbytes // len(array)
        rows_per_piece = max(1, LEAST // row_size)
        for row in range(0, len(array), rows_per_piece):
            piece = bytes_of(array[row : row + rows_per_piece])
            if not self.file.holds(piece, self.start + row * row_size):
                return False
        return True


class Submission:
    """What a Store knows while one task is pickled.

    Attributes:
        compared: The copies that were already found to be current.
        shared_file: Collects the new data that don't get their own file.
    """

    def __init__(self) -> None:
        self.compared: set[Stored] = set()
        self.shared_file: DataFile | None = None


class _Original(NamedTuple):
    """Data of the program that need a copy.

    Attributes:
        owner: The object that their memory belongs to.
        key: Finds an earlier copy: the address and size, and for an array with gaps its shape and strides.
        equals: Compares them with such a copy.
        read: Returns their bytes, without gaps.
    """

    owner: Any
    key: tuple[int, ...]
    equals: Callable[[Stored], bool]
    read: Callable[[], memoryview]


class Store:
    """The copies of one interface. Its methods return None if there is no room for another."""

    def __init__(self, folder: Callable[[], str]) -> None:
        self._folder = folder
        self._lock = threading.Lock()
        # An entry is only a guess: what is at that address now is compared with it.
        self._by_key: weakref.WeakValueDictionary[tuple[int, ...], Stored] = weakref.WeakValueDictionary()
        self._files: weakref.WeakSet[DataFile] = weakref.WeakSet()
        # Keeps copies for later tasks, by the number of their file, while the program has all their arrays.
        self._kept: dict[int, list[Stored]] = {}

    def stored(self, data: memoryview, task: Submission) -> Stored | None:
        """Return the copy of a buffer, which is made now if the data are new or have changed."""
        numpy = shared_tables.imported_module("numpy")

        def equals(copy: Stored) -> bool:
            if numpy is None:
                return copy.holds(data)
            return copy.holds_array(numpy.frombuffer(data, "u1"))

        key = address_of_buffer(data), len(data)
        return self._copy_of(_Original(owner_of(data.obj), key, equals, read=lambda: data), task)

    def stored_slice(self, array: Any, task: Submission) -> Stored | None:
        """Return the copy of an array with gaps."""
        original = _Original(
            owner=owner_of(array),
            key=(address_of(array), array.nbytes, *array.shape, *array.strides),
            equals=lambda copy: copy.holds_array(array),
            read=lambda: bytes_of(array),
        )
        return self._copy_of(original, task)

    def stored_bytes(self, data: bytes, task: Submission) -> Stored | None:
        """Return the copy of bytes that an object makes anew for each pickle, and so at any address."""
        view = memoryview(data)
        original = _Original(data, key=(len(data),), equals=lambda copy: copy.holds(view), read=lambda: view)
        return self._copy_of(original, task)

    def clear(self) -> None:
        """Forget all data; tasks that have not ended keep theirs."""
        self._kept.clear()

    def _copy_of(self, original: _Original, task: Submission) -> Stored | None:
        with self._lock, suppress(OSError):
            copy = self._current_copy(original, task) or self._new_copy(original, task)
            task.compared.add(copy)
            return copy
        return None

    def _current_copy(self, original: _Original, task: Submission) -> Stored | None:
        copy = self._by_key.get(original.key)
        if copy is None:
            return None
        # As long as their owner is the same object, no other data have come to this address.
        if copy in task.compared and copy.owner() is original.owner:
            return copy
        if original.equals(copy):
            return copy
        self._kept.pop(copy.file.number, None)
        return None

    def _new_copy(self, original: _Original, task: Submission) -> Stored:
        data = original.read()
        copy = Stored(self._file_for(len(data), task), data)
        self._by_key[original.key] = copy
        self._keep_while_alive(original.owner, copy)
        return copy

    def _file_for(self, size: int, task: Submission) -> DataFile:
        """Return the file for new data. Small ones share a file: a table may have thousands of columns."""
        if task.shared_file is not None and (size < LEAST or self._are_files_scarce()):
            return task.shared_file
        for number in list(self._kept):  # the oldest first
            if self._are_files_scarce() and task.compared.isdisjoint(self._kept.get(number, ())):
                self._kept.pop(number, None)
        if len(self._files) >= _MAX_OPEN_FILES:
            raise OSError("too many files")
        file = DataFile(self._folder)
        self._files.add(file)
        if size < LEAST or self._are_files_scarce():
            task.shared_file = file
        return file

    def _are_files_scarce(self) -> bool:
        return len(self._files) >= _SCARCE_FILES

    def _keep_while_alive(self, owner: Any, copy: Stored) -> None:
        """Keep a copy as long as the program has the array that the data are part of."""
        kept = self._kept  # the callback must not keep the Store alive
        number = copy.file.number
        try:
            copy.owner = weakref.ref(owner, lambda _: kept.pop(number, None))
        except TypeError:  # it cannot say when it is gone
            return
        is_new_file = number not in kept
        kept.setdefault(number, []).append(copy)
        if is_new_file:
            self._drop_older_parts(owner, copy)

    def _drop_older_parts(self, owner: Any, newest: Stored) -> None:
        """Keep no more bytes of an array than it has: a sliding window would otherwise fill the memory."""
        room = getattr(owner, "nbytes", 0) - newest.size
        for number, copies in reversed(list(self._kept.items())):
            if number == newest.file.number:
                continue
            size = sum(copy.size for copy in copies if copy.owner() is owner)
            room -= size
            if size and room < 0:
                self._kept.pop(number, None)
