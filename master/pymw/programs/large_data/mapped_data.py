"""Pickles large arrays and tables as references to memory that all processes of this computer map.

    table = numpy.load("genotypes.npy")            # 2 GB
    with pymw.Master(max_workers=16) as master:    # 32 GB with a copy for each process
        futures = [master.submit(associate, table, marker) for marker in markers]

Pickle's protocol 5 hands over the memory of arrays by itself. Here it is stored, and the pickle says where.
Each task maps the file copy-on-write, so it may change what it was given. Bytes, arrays of Python objects,
polars DataFrames and astropy quantities are not mapped: each task gets its own copy.

This happens only within `storing`, which the multicore interface enters for each `submit`. It then applies to
all of PyMW's picklers in that thread, also to the one that looks for changes (changes/watch.py): a changed
array gets a new copy, so its pickle has another reference, and so another hash.
"""

from __future__ import annotations

import mmap
import operator
import sys
import threading
from collections.abc import Callable, Sequence
from pathlib import Path
from pickle import PickleBuffer
from typing import Any
from weakref import WeakSet

from pymw.programs.large_data.array_memory import address_of, bytes_of, owner_of
from pymw.programs.large_data.data_file import DataFile
from pymw.programs.large_data.mapped_files import is_mapped_from
from pymw.programs.large_data.stored_data import LEAST, Store, Stored, Submission
from pymw.programs.pickles.pickled_call import PickledCall

_LEAST_PART = 1 << 14  # bytes of an array among many that are large together, such as a table's columns
_PICKLING_METHODS = ("__reduce__", "__reduce_ex__", "__setstate__")
# Libraries put their buffers into short tuples near the top of a reduction; longer ones are the user's data.
_MAX_SEARCHED_DEPTH = 2
_MAX_SEARCHED_LENGTH = 9
_MAY_HOLD_DATA = frozenset([PickleBuffer, bytes, tuple])
_MAX_MAPPINGS = 128  # in a process: each needs a descriptor, and tasks may keep their arrays


class _ThreadState(threading.local):
    context: storing | None = None


_thread = _ThreadState()


class storing:
    """A context in which this thread pickles one task, and stores its large data, comparing each only once.

    It is a class because contextlib.contextmanager is slow for each `submit`.
    """

    def __init__(self, store: Store) -> None:
        self.store = store
        self.task = Submission()

    def __enter__(self) -> None:
        self._outer = _thread.context
        _thread.context = self

    def __exit__(self, *error: object) -> None:
        _thread.context = self._outer


def current() -> storing | None:
    """Return the context in which this thread is storing; None for none."""
    return _thread.context


class Pickled(bytes):
    """A pickle that refers to stored data, which stay as long as it does."""

    stored: tuple[Stored, ...] = ()

    def __reduce__(self) -> tuple[Any, ...]:
        return bytes, (bytes(self),)


def pickled(data: bytes, stored: Sequence[Stored]) -> bytes:
    """Return a pickle that keeps the stored data to which it refers."""
    if not stored:
        return data
    result = Pickled(data)
    result.stored = tuple(stored)
    return result


class Reducer:
    """Replaces the large data in one pickle by references.

    Attributes:
        kept_alive: Collects what must live as long as the pickle.
    """

    def __init__(self, context: storing, kept_alive: list[Any]) -> None:
        self.kept_alive = kept_alive
        self._store = context.store
        self._task = context.task
        self._total_size = 0  # bytes of the arrays so far
        self._mappings: dict[DataFile, PickledCall] = {}
        self._referenced: set[Stored] = set()

    def reduced(self, obj: Any, protocol: int, reducer: Callable[[Any], Any] | None) -> Any:
        """Return how to pickle an object, starting from a given reducer, or else from `__reduce_ex__`."""
        if reducer is None:
            reduction = self._reduce_array(obj) or obj.__reduce_ex__(protocol)
        else:
            reduction = reducer(obj)
        # A manager of multiprocessing deletes an object with its last proxy, and does not count pickled ones.
        if isinstance(obj, _loaded_class("multiprocessing.managers", "BaseProxy")):
            self.kept_alive.append(obj)
        if type(reduction) is not tuple:  # the name of a global
            return reduction
        function, arguments_and_state, rest = reduction[0], reduction[1:3], reduction[3:]
        return function, *map(self._with_references, arguments_and_state), *rest

    def reference(self, stored: Stored, is_read_only: bool) -> PickledCall:
        """Return what loads stored data in a task."""
        self.kept_alive.append(stored)
        mapping = PickledCall(opened, stored.file.path, stored.file.number)
        # Pickle makes two independent copies of two arrays with the same data, so the second maps them again.
        if stored not in self._referenced:
            self._referenced.add(stored)
            mapping = self._mappings.setdefault(stored.file, mapping)
        return PickledCall(_part, mapping, stored.start, stored.size, is_read_only)

    def _with_references(self, value: Any, depth: int = 0) -> Any:
        """Return the arguments or the state of a reduction, with references in place of large data."""
        if type(value) is PickleBuffer:
            return self.buffer_or_reference(value)
        if type(value) is bytes and len(value) >= LEAST:  # such as a table of polars: the task copies them
            stored = self._store.stored_bytes(value, self._task)
            if stored is not None:
                return PickledCall(bytes, self.reference(stored, is_read_only=True))
        elif type(value) is tuple and depth < _MAX_SEARCHED_DEPTH and len(value) <= _MAX_SEARCHED_LENGTH:
            if _MAY_HOLD_DATA.isdisjoint(map(type, value)):  # the usual case, such as a shape
                return value
            replaced = tuple(self._with_references(element, depth + 1) for element in value)
            if any(map(operator.is_not, value, replaced)):  # otherwise the tuple keeps its identity
                return replaced
        return value

    def buffer_or_reference(self, buffer: PickleBuffer) -> Any:
        """Return what loads the stored copy of a large buffer; else the buffer itself."""
        with buffer.raw() as data:
            if not self._count_as_large(len(data)):
                return buffer
            stored = self._store.stored(data, self._task)
            return buffer if stored is None else self.reference(stored, data.readonly)

    def _count_as_large(self, size: int) -> bool:
        """Add an array to the total; return whether it is worth storing, alone or with those before it."""
        if size < _LEAST_PART:
            return False
        self._total_size += size
        return self._total_size >= LEAST

    def _reduce_array(self, array: Any) -> Any:
        """Return how to pickle a large array whose memory numpy does not hand over; None for other objects.

        These are arrays of dates, slices with gaps, and subclasses such as numpy.memmap. numpy would copy
        their bytes into the pickle.
        """
        cls = type(array)
        if not issubclass(cls, _loaded_class("numpy", "ndarray")) or array.dtype.hasobject:
            return None
        numpy = sys.modules["numpy"]
        if cls is _loaded_class("numpy.ma", "MaskedArray") and array.nbytes >= LEAST:
            # Reading fill_value stores its default, so a view is asked, and not the program's array.
            return _masked_array, (array.data, numpy.ma.getmask(array), array.view().fill_value)
        methods = () if cls is numpy.ndarray else _PICKLING_METHODS
        if any(getattr(cls, name) is not getattr(numpy.ndarray, name) for name in methods):
            return None
        if _is_in_shared_file(array):
            return _reduce_memmap(array)
        return self._reduce_elements(cls, numpy.asarray(array))

    def _reduce_elements(self, cls: type, array: Any) -> Any:
        """Store a plain array; return how to load it as a writable `cls` without gaps, as numpy would."""
        if array.nbytes < _LEAST_PART or (cls is type(array) and _is_one_buffer(array)):
            return None
        if not array.dtype.isnative or not self._count_as_large(array.nbytes):
            return None
        order = "F" if array.flags.f_contiguous and not array.flags.c_contiguous else "C"
        if array.flags.f_contiguous or array.flags.c_contiguous:
            stored = self._store.stored(bytes_of(array, order), self._task)
        else:
            stored = self._store.stored_slice(array, self._task)
        if stored is None:
            return None
        return _array, (cls, array.shape, array.dtype, self.reference(stored, is_read_only=False), order)


def _loaded_class(module: str, name: str) -> Any:
    """Return a library's class for isinstance; (), of which nothing is an instance, if it is not loaded."""
    return getattr(sys.modules.get(module), name, ())


def _is_one_buffer(array: Any) -> bool:
    """Return whether numpy hands over the memory of an array by itself."""
    axes = sorted(range(array.ndim), key=array.strides.__getitem__)
    try:
        return memoryview(array.transpose(axes)).f_contiguous
    except ValueError:  # buffers have no format for dates
        return False


def _is_in_shared_file(array: Any) -> bool:
    """Return whether an array is part of a numpy.memmap whose file has what the program sees."""
    memmap = owner_of(array)
    if not isinstance(memmap, sys.modules["numpy"].memmap) or type(memmap.base) is not mmap.mmap:
        return False
    if memmap.mode == "c" or memmap.filename is None:  # copy-on-write, or a file without a name
        return False
    return array.size > 0 and is_mapped_from(Path(memmap.filename), memmap.base, address_of(memmap))


def _reduce_memmap(array: Any) -> Any:
    """Return how to pickle an array by the name of its file: programs collect results in these."""
    memmap = owner_of(array)
    mode = "r+" if array.flags.writeable else "r"
    file = PickledCall(_memmap, str(memmap.filename), mode, memmap.offset, memmap.nbytes)
    position = address_of(array) - address_of(memmap)
    return _array_in_memmap, (file, type(array), array.shape, array.dtype, position, array.strides)


# Tasks call the rest. Arrays are not made by the constructor of a subclass, whose arguments are unknown.

_mappings: WeakSet[mmap.mmap] = WeakSet()


def opened(path: str, number: int) -> memoryview:
    """Map a file so that only this process sees its changes. Raises OSError.

    The file's number is unused here: it makes the pickles of different data at one path differ.
    """
    with Path(path).open("rb", buffering=0) as file:
        if len(_mappings) >= _MAX_MAPPINGS:
            return memoryview(bytearray(file.read()))
        mapping = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_COPY)
    _mappings.add(mapping)
    return memoryview(mapping)


def _part(data: memoryview, start: int, size: int, is_read_only: bool) -> memoryview:
    part = data[start : start + size]
    return part.toreadonly() if is_read_only else part


def _array(cls: Any, shape: tuple[int, ...], dtype: Any, data: memoryview, order: str) -> Any:
    return sys.modules["numpy"].ndarray.__new__(cls, shape, dtype, data, order=order)


def _masked_array(data: Any, mask: Any, fill_value: Any) -> Any:
    from numpy import ma  # noqa: PLC0415

    if mask.ndim == 0:  # pickle also gives a whole mask for `nomask`
        mask = ma.make_mask_none(data.shape, data.dtype)
    return ma.MaskedArray(data, mask, fill_value=fill_value, shrink=False)


def _memmap(path: str, mode: str, offset: int, size: int) -> Any:
    import numpy  # noqa: PLC0415

    return numpy.memmap(path, "u1", mode, offset, size)  # type: ignore[call-overload]


def _array_in_memmap(
    memmap: Any, cls: Any, shape: tuple[int, ...], dtype: Any, position: int, strides: tuple[int, ...]
) -> Any:
    numpy = sys.modules["numpy"]
    array = numpy.ndarray.__new__(cls, shape, dtype, memmap, position, strides)
    if isinstance(array, numpy.memmap):
        array.filename = memmap.filename
        array.mode = memmap.mode
        array.offset = memmap.offset
    return array
