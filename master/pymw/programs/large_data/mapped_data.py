"""Pickles large arrays and tables as references to memory that all processes of this computer map.

Pickle's protocol 5 hands over the memory of arrays by itself. Here it is stored, and the pickle says where.
Each task maps the file copy-on-write, so it may change what it was given.
"""

from __future__ import annotations

import mmap
import sys
import threading
from collections.abc import Callable, Sequence
from pathlib import Path
from pickle import PickleBuffer
from typing import Any
from weakref import WeakSet

from pymw.programs.large_data.stored_data import LEAST, File, Store, Stored, Submission, bytes_of, owner_of
from pymw.programs.pickles.pickled_call import PickledCall

_LEAST_PART = 1 << 14  # bytes of an array among many that are large together, such as a table's columns
_PICKLING = ("__reduce__", "__reduce_ex__", "__setstate__")
_MAX_MAPPINGS = 128  # in a process: each needs a descriptor, and tasks may keep their arrays

_here = threading.local()
_mappings: WeakSet[mmap.mmap] = WeakSet()


class storing:
    """Stores the large data of what this thread pickles for one task; they are compared only once.

    A class, because a generator's context is slow for each `submit`.
    """

    def __init__(self, store: Store) -> None:
        self.store, self.task = store, Submission()

    def __enter__(self) -> None:
        self._outer, _here.storing = getattr(_here, "storing", None), self

    def __exit__(self, *error: object) -> None:
        _here.storing = self._outer


def current() -> storing | None:
    """Return the context in which this thread is storing; None for none."""
    return getattr(_here, "storing", None)


class Pickled(bytes):
    """A pickle that refers to stored data, which stay as long as it does."""

    stored: tuple[Stored, ...] = ()

    def __reduce__(self) -> tuple[Any, ...]:
        return bytes, (bytes(self),)


def pickled(data: bytes, stored: Sequence[Stored]) -> bytes:
    """Return a pickle that keeps the stored data to which it refers."""
    if not stored:
        return data
    keeping = Pickled(data)
    keeping.stored = tuple(stored)
    return keeping


class Reducer:
    """Puts references into one pickle, and adds what must live as long as the pickle to `met`."""

    def __init__(self, context: storing, met: list[Any]) -> None:
        self._store, self._task, self._met = context.store, context.task, met
        self._size = 0  # bytes of the arrays so far
        self._mappings: dict[File, PickledCall] = {}
        self._used: set[Stored] = set()

    def reduced(self, obj: Any, protocol: int, own: Callable[[Any], Any] | None) -> Any:
        """Return how to pickle an object, starting from its own reducer, or else from `__reduce_ex__`."""
        reduction = own(obj) if own else self._of_array(obj) or obj.__reduce_ex__(protocol)
        # A manager of multiprocessing deletes an object with its last proxy, and does not count pickled ones.
        if isinstance(obj, getattr(sys.modules.get("multiprocessing.managers"), "BaseProxy", ())):
            self._met.append(obj)
        if type(reduction) is not tuple:
            return reduction
        return reduction[0], *map(self._referring, reduction[1:3]), *reduction[3:]

    def _referring(self, part: Any, depth: int = 0) -> Any:
        """Return the arguments or the state of a reduction, with references to its large data."""
        kind = type(part)
        if kind is PickleBuffer:
            with part.raw() as data:
                stored = self._store.stored(data, self._task) if self._is_large(len(data)) else None
                return part if stored is None else self._reference(stored, data.readonly)
        if kind is bytes and len(part) >= LEAST:  # only the task copies them, such as a table of polars
            stored = self._store.stored_bytes(part, self._task)
            return part if stored is None else PickledCall(bytes, self._reference(stored, True))
        if kind is tuple and depth < 2 and len(part) < 10:
            parts = tuple(self._referring(one, depth + 1) for one in part)
            return part if all(one is other for one, other in zip(part, parts, strict=True)) else parts
        return part

    def _is_large(self, size: int) -> bool:
        self._size += size if size >= _LEAST_PART else 0
        return size >= _LEAST_PART and self._size >= LEAST

    def _reference(self, stored: Stored, is_fixed: bool) -> PickledCall:
        """Return what loads stored data in a task; read-only if they are fixed in the program."""
        self._met.append(stored)
        file = stored.file
        mapping = PickledCall(opened, file.place, file.number)
        if stored not in self._used:  # else it is another array of the same data, and pickle makes two copies
            self._used.add(stored)
            mapping = self._mappings.setdefault(file, mapping)
        return PickledCall(_part, mapping, stored.start, stored.size, is_fixed)

    def _of_array(self, array: Any) -> Any:
        """Return how to pickle a large array whose memory numpy does not hand over; None for other objects.

        These are arrays of dates, slices with gaps, and subclasses such as numpy.memmap. numpy would copy
        their bytes into the pickle. Both ways give a writable array without gaps.
        """
        numpy: Any = sys.modules.get("numpy")
        kind = type(array)
        if not issubclass(kind, getattr(numpy, "ndarray", ())) or array.dtype.hasobject:
            return None
        if kind is getattr(sys.modules.get("numpy.ma"), "MaskedArray", None) and array.nbytes >= LEAST:
            # Reading fill_value stores its default, so a view is asked, and not the program's array.
            return _masked, (array.data, numpy.ma.getmask(array), array.view().fill_value)
        if any(getattr(kind, name) is not getattr(numpy.ndarray, name) for name in _PICKLING):
            return None
        if self._store.shares_files and (named := _of_memmap(array)) is not None:
            return named
        plain = numpy.asarray(array)
        if plain.nbytes < _LEAST_PART or (kind is numpy.ndarray and _is_one_buffer(plain)):
            return None
        if not plain.dtype.isnative or not self._is_large(plain.nbytes):
            return None
        order = "F" if plain.flags.fnc else "C"
        if plain.flags.forc:
            stored = self._store.stored(bytes_of(plain, order), self._task)
        else:
            stored = self._store.stored_slice(plain, self._task)
        return stored and (_array, (kind, plain.shape, plain.dtype, self._reference(stored, False), order))


def _is_one_buffer(array: Any) -> bool:
    axes = sorted(range(array.ndim), key=array.strides.__getitem__)
    try:
        return memoryview(array.transpose(axes)).f_contiguous
    except ValueError:  # buffers have no format for dates
        return False


def _of_memmap(array: Any) -> Any:
    """Return how to pickle a part of a numpy.memmap by the name of its file; None for other arrays.

    Programs for joblib collect their results in such files.
    """
    whole = owner_of(array)
    if not isinstance(whole, sys.modules["numpy"].memmap) or type(whole.base) is not mmap.mmap:
        return None
    if whole.mode == "c" or whole.filename is None or not Path(whole.filename).is_file() or not array.size:
        return None  # the file does not have what the program sees
    position = array.__array_interface__["data"][0] - whole.__array_interface__["data"][0]
    file = str(whole.filename), "r+" if array.flags.writeable else "r", whole.offset, whole.nbytes
    return _in_memmap, (*file, type(array), array.shape, array.dtype, position, array.strides)


# Called by tasks. Arrays are not made by the constructor of a subclass, whose arguments are unknown.


def opened(place: str, number: int) -> memoryview:
    """Map a file so that only this process sees its changes. Raises OSError.

    The file's number is unused here: it makes the pickles of different data at one path differ.
    """
    with Path(place).open("rb", buffering=0) as file:
        if len(_mappings) >= _MAX_MAPPINGS:
            return memoryview(bytearray(file.read()))
        mapping = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_COPY)
    _mappings.add(mapping)
    return memoryview(mapping)


def _part(data: memoryview, start: int, size: int, is_fixed: bool) -> memoryview:
    part = data[start : start + size]
    return part.toreadonly() if is_fixed else part


def _array(kind: Any, shape: tuple[int, ...], dtype: Any, data: memoryview, order: str) -> Any:
    return sys.modules["numpy"].ndarray.__new__(kind, shape, dtype, data, order=order)


def _masked(data: Any, mask: Any, fill_value: Any) -> Any:
    from numpy import ma  # noqa: PLC0415

    whole_mask = ma.make_mask_none(data.shape, data.dtype) if mask.ndim == 0 else mask  # as pickle gives
    return ma.MaskedArray(data, whole_mask, fill_value=fill_value, shrink=False)


def _in_memmap(path: str, mode: str, offset: int, size: int, kind: Any, *layout: Any) -> Any:
    numpy = sys.modules["numpy"]
    shape, dtype, position, strides = layout
    whole = numpy.memmap(path, "u1", mode, offset, size)
    array = numpy.ndarray.__new__(kind, shape, dtype, whole, position, strides)
    if isinstance(array, numpy.memmap):
        array.filename, array.mode, array.offset = whole.filename, mode, offset
    return array
