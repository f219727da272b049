"""Large arrays and tables, once on this computer: written to memory that all processes map.

Pickle's protocol 5 hands over the memory of arrays by itself. Here it is kept in a file without a name, and
the pickle says where that is. Each task maps the file copy-on-write, so it may change what it was given. The
file is gone when neither a task nor the program's own array needs it, and when the program ends, however it
does.
"""

from __future__ import annotations

import itertools
import mmap
import os
import sys
import tempfile
import threading
import weakref
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from pickle import PickleBuffer
from typing import IO, Any, NamedTuple

from pymw.programs import mapped_files
from pymw.programs.written_pages import Watch

LEAST = 1 << 20  # bytes; smaller data are part of the pickle
_MOST = 100  # arrays that are stored at once: each needs two file descriptors
_BLOCK = 1 << 18  # bytes that are compared at once, which a processor's cache holds
_MOST_WRITTEN = 1 << 30  # bytes at once, as systems take no more than 2 GB
_PICKLING = ("__reduce__", "__reduce_ex__", "__setstate__")

_Key = tuple[int, ...]  # address and size; for an array with gaps also its shape and strides


class Stored:
    """The content of one array.

    place: the path of its file, which a later one may have as well. number: tells them apart.
    """

    def __init__(self, data: memoryview, folder: Callable[[], str]) -> None:
        """Copy the data. folder: where files are made that cannot be in memory. Raises OSError."""
        self.size = len(data)
        self.number = next(_numbers)
        self.watch: Watch | None = None  # of the array, since it was last compared
        if hasattr(os, "memfd_create"):
            number = os.memfd_create("pymw data")
            self.place = f"/proc/{os.getpid()}/fd/{number}"
            self._file = os.fdopen(number, "w+b", buffering=0)
            weakref.finalize(self, self._file.close).atexit = False
        else:
            number, self.place = tempfile.mkstemp(dir=folder())
            self._file = os.fdopen(number, "w+b", buffering=0)
            weakref.finalize(self, _remove, self._file, self.place, os.getpid()).atexit = False
        written = 0
        while written < self.size:
            written += self._file.write(data[written : written + _MOST_WRITTEN])
        self._mapped = mmap.mmap(self._file.fileno(), self.size, access=mmap.ACCESS_READ)
        weakref.finalize(self, self._mapped.close).atexit = False  # before the file, which Windows keeps else

    def holds(self, data: memoryview, start: int = 0) -> bool:
        """Return whether the data are still what was copied to this position."""
        with memoryview(self._mapped)[start : start + len(data)] as mapped:
            if "numpy" in sys.modules:  # which knows addresses
                return _memcmp()(_address(mapped), _address(data), len(mapped)) == 0
            parts = range(0, len(data), _BLOCK)
            return all(bytearray(mapped[at : at + _BLOCK]) == data[at : at + _BLOCK] for at in parts)


@cache
def _memcmp() -> Callable[[int, int, int], int]:
    """Return C's function that compares two places in memory. Other threads run meanwhile."""
    import ctypes  # noqa: PLC0415  it takes a while, and only large data need it

    library = ctypes.cdll.msvcrt if sys.platform == "win32" else ctypes.CDLL(None)
    kind = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p, ctypes.c_size_t)
    return kind(("memcmp", library))


_numbers = itertools.count()


def _remove(file: IO[bytes], path: str, process: int) -> None:
    file.close()
    if os.getpid() == process:  # and not a fork of it
        with suppress(OSError):  # Windows keeps it while a task uses it; the folder is removed later
            Path(path).unlink()


class Reference:
    """Pickled in the place of data that are stored. is_fixed: whether the program may not write to them."""

    def __init__(self, stored: Stored, is_fixed: bool) -> None:
        self._arguments = stored.place, stored.size, is_fixed, stored.number

    def __reduce__(self) -> tuple[Any, ...]:
        return opened, self._arguments


class Pickled(bytes):
    """A pickle that refers to stored data, which stay as long as it does."""

    stored: tuple[Stored, ...] = ()

    def __reduce__(self) -> tuple[Any, ...]:
        return bytes, (bytes(self),)


class Store:
    """The data that one interface has stored.

    folder: see Stored. shares_files: whether a numpy.memmap is sent as the name of its file.
    """

    def __init__(self, folder: Callable[[], str]) -> None:
        self._folder = folder
        self.shares_files = False
        self._lock = threading.Lock()
        # An entry is only a guess: what is there now is compared.
        self._known: weakref.WeakValueDictionary[_Key, Stored] = weakref.WeakValueDictionary()
        self._owned: dict[int, _Owned] = {}  # by id of the array

    @contextmanager
    def used(self) -> Iterator[None]:
        """Store the large data of what this thread pickles for one task; they are looked at once."""
        before = vars(_here).copy()
        _here.store, _here.seen, _here.met = self, set(), []
        try:
            yield
        finally:
            vars(_here).clear()
            vars(_here).update(before)

    def stored(self, data: memoryview) -> Stored | None:
        """Return where data are stored, after copying them if they are new or have changed.

        None if they do not fit.
        """
        key = _address(data), len(data)
        if "numpy" not in sys.modules:  # the address is not known
            return self._stored(_owner(data.obj), key, lambda known: known.holds(data), lambda: data)
        array = sys.modules["numpy"].frombuffer(data, "u1")
        return self._stored(_owner(data.obj), key, lambda known: _holds(known, array), lambda: data)

    def stored_slice(self, array: Any) -> Stored | None:
        """Do the same with the elements of an array with gaps."""
        key = array.__array_interface__["data"][0], array.nbytes, *array.shape, *array.strides
        return self._stored(_owner(array), key, lambda known: _holds(known, array), lambda: _bytes(array))

    def _stored(
        self, owner: Any, key: _Key, is_in: Callable[[Stored], bool], data: Callable[[], memoryview]
    ) -> Stored | None:
        with self._lock:
            known, owned = self._known.get(key), self._owned.get(id(owner))
            if known is not None:
                # As long as their owner is the same object, no other data have come to this address.
                is_seen = known in _here.seen and owned is not None and owned.stored.get(key) is known
                if is_seen or is_in(known):
                    _here.seen.add(known)
                    return known
            if len(self._known) >= _MOST:
                return None
            try:
                known = self._known[key] = Stored(data(), self._folder)
            except OSError:
                return None
            self._keep_for(owner, key, known)
            _here.seen.add(known)
        return known

    def _keep_for(self, owner: Any, key: _Key, stored: Stored) -> None:
        """Keep the copy as long as the program has the array that the data are part of."""
        number = id(owner)
        owned = self._owned.get(number)
        if owned is None:
            try:
                reference = weakref.ref(owner, lambda _: self._owned.pop(number, None))
            except TypeError:  # it cannot say when it is gone
                return
            owned = self._owned[number] = _Owned(reference, {})
        owned.stored.pop(key, None)
        owned.stored[key] = stored
        # Of parts that overlap, the latest.
        while sum(one.size for one in owned.stored.values()) > max(stored.size, getattr(owner, "nbytes", 0)):
            del owned.stored[next(iter(owned.stored))]

    def clear(self) -> None:
        """Forget all data; tasks that have not ended keep theirs."""
        self._owned.clear()


def _holds(stored: Stored, array: Any) -> bool:
    """Return whether an array still has the elements that were stored of it."""
    steps = [(length - 1) * stride for length, stride in zip(array.shape, array.strides, strict=True)]
    first = array.__array_interface__["data"][0]
    start = first + sum(step for step in steps if step < 0)
    end = first + sum(step for step in steps if step > 0) + array.itemsize
    if stored.watch is not None and stored.watch.is_unchanged():
        return True
    # Not before the second use: watching slows down the program's next write to each page.
    watch, stored.watch = Watch(start, end), None
    row = array.nbytes // len(array)
    rows = max(1, LEAST // row)  # piece by piece: a copy of all would take several times as long
    if all(stored.holds(_bytes(array[at : at + rows]), at * row) for at in range(0, len(array), rows)):
        stored.watch = watch
    return stored.watch is not None


class _Owned(NamedTuple):
    """The stored parts of an array that the program has."""

    owner: weakref.ref[Any]
    stored: dict[_Key, Stored]


def _owner(data: Any) -> Any:
    """Return the array that the memory of an array belongs to."""
    while hasattr(base := getattr(data, "base", None), "__array_interface__"):
        data = base
    return data


_here = threading.local()


def stored_here(data: memoryview) -> Stored | None:
    """Return where data are stored if they are large and this thread stores data; else None."""
    store: Store | None = getattr(_here, "store", None)
    return None if store is None or len(data) < LEAST else store.stored(data)


def is_storing() -> bool:
    """Return whether this thread pickles for processes of this computer."""
    return getattr(_here, "store", None) is not None


def met() -> list[Stored]:
    """Return what this thread's pickles refer to so far, and must keep alive."""
    return list(getattr(_here, "met", ()))


def of_array(array: Any) -> Any:
    """Return how to pickle a large array whose memory numpy does not hand over; None for other objects.

    These are arrays of dates, slices with gaps, and subclasses such as numpy.memmap. numpy would copy
    their bytes into the pickle. Both ways give a writable array without gaps.
    """
    numpy: Any = sys.modules.get("numpy")
    kind = type(array)
    if (
        not issubclass(kind, getattr(numpy, "ndarray", ()))
        or (store := getattr(_here, "store", None)) is None
    ):
        return None
    if any(getattr(kind, name) is not getattr(numpy.ndarray, name) for name in _PICKLING):
        return None
    if store.shares_files and (named := mapped_files.of_array(array)) is not None:
        return named
    plain = numpy.asarray(array)
    if plain.nbytes < LEAST or plain.dtype.hasobject or not plain.dtype.isnative:
        return None
    if kind is numpy.ndarray and _is_one_buffer(plain):
        return None
    order = "F" if plain.flags.fnc else "C"
    stored = store.stored(_bytes(plain, order)) if plain.flags.forc else store.stored_slice(plain)
    if stored is None:
        return None
    _here.met.append(stored)
    return _array, (kind, plain.shape, plain.dtype, Reference(stored, False), order)


def _is_one_buffer(array: Any) -> bool:
    axes = sorted(range(array.ndim), key=array.strides.__getitem__)
    try:
        return memoryview(array.transpose(axes)).f_contiguous
    except ValueError:  # buffers have no format for dates
        return False


def _bytes(array: Any, order: str = "C") -> memoryview:
    return memoryview(array.ravel(order).view("u1"))


def _array(kind: Any, shape: tuple[int, ...], dtype: Any, data: memoryview, order: str) -> Any:
    # Not by the constructor of a subclass, whose arguments are unknown.
    return sys.modules["numpy"].ndarray.__new__(kind, shape, dtype, data, order=order)


def reduced(obj: Any, reduction: Any) -> Any:
    """Return what an object's `__reduce_ex__` has returned, with references to its large data."""
    if not is_storing() or type(reduction) is not tuple:
        return reduction
    # A manager of multiprocessing deletes an object with its last proxy, and does not count pickled ones.
    if isinstance(obj, getattr(sys.modules.get("multiprocessing.managers"), "BaseProxy", ())):
        _here.met.append(obj)
    make, arguments, *rest = reduction
    if type(arguments) is not tuple or not any(type(one) is PickleBuffer for one in arguments):
        return reduction
    return make, tuple(map(_referred, arguments)), *rest


def _referred(argument: Any) -> Any:
    if type(argument) is not PickleBuffer:
        return argument
    with argument.raw() as data:
        stored = stored_here(data)
        if stored is None:
            return argument
        _here.met.append(stored)
        return Reference(stored, data.readonly)


def pickled(data: bytes, stored: Sequence[Stored]) -> bytes:
    """Return a pickle that keeps the stored data to which it refers."""
    if not stored:
        return data
    keeping = Pickled(data)
    keeping.stored = tuple(stored)
    return keeping


def _address(data: memoryview) -> int:
    numpy = sys.modules.get("numpy")
    if numpy is None:
        return id(data.obj)
    address: int = numpy.frombuffer(data, "u1").__array_interface__["data"][0]
    return address


def opened(place: str, size: int, is_fixed: bool, number: int) -> memoryview:
    """Return stored data, which only this process sees changed. Raises OSError."""
    file = os.open(place, os.O_RDONLY | getattr(os, "O_BINARY", 0))
    try:
        data = memoryview(mmap.mmap(file, size, access=mmap.ACCESS_COPY))
    finally:
        os.close(file)
    return data.toreadonly() if is_fixed else data
