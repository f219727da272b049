"""Pickles return values of tasks, in a worker process with the same Python and modules as its master.

cloudpickle sends the program's classes by value. The program needs its own class back, even when another
process of it reads the value later (a run): so a class is looked up by its name, and the sent copy is only
for programs that do not have it.
"""

from __future__ import annotations

import builtins
import io
import pickle
import sys
import weakref
from abc import ABCMeta
from collections.abc import Callable
from enum import EnumMeta
from typing import Any

import cloudpickle
from pymw_worker.pickling import raised, reducers, values
from pymw_worker.task_process import program_state

# By class: how to pickle it, or NotImplemented for a class that any program can import.
_reduced: weakref.WeakKeyDictionary[type, Any] = weakref.WeakKeyDictionary()
_SENTINEL = vars(builtins).get("sentinel")  # None before Python 3.15
_NAMED = (type, ABCMeta, EnumMeta)  # other metaclasses may define any __hash__, or none


class _Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    """Leaves out the parts of exceptions that `can_pickle` refuses; without it, they raise."""

    def __init__(self, stream: io.BytesIO, can_pickle: Callable[[Any], bool] | None) -> None:
        super().__init__(stream)
        self._can_pickle = can_pickle
        self.has_errors = False

    def reducer_override(self, obj: Any) -> Any:
        """Return how to pickle an object, as in pickle.Pickler."""
        if raised.has_form(type(obj)):
            self.has_errors = True
            return raised.by_class(obj, self._can_pickle)
        slot = vars(obj).get("__slots__") if isinstance(obj, type) else None
        if not isinstance(slot, str) or slot in vars(obj):
            return self._reduce(obj)
        # cloudpickle has rebuilt this class without its slot, but raises KeyError if a single one is missing.
        setattr(obj, slot, None)
        try:
            return self._reduce(obj)
        finally:
            delattr(obj, slot)

    def _reduce(self, obj: Any) -> Any:
        if type(obj) is _SENTINEL:
            return reducers.reduce_sentinel(obj)
        if type(obj) in _NAMED and "<locals>" not in obj.__qualname__:
            if obj not in _reduced:
                _reduced[obj] = _reduce_class(obj, super().reducer_override(obj))
            return _reduced[obj]
        return super().reducer_override(obj)


def _reduce_class(cls: type, reduced: Any) -> Any:
    if reduced is NotImplemented or not _is_the_program_s(cls):
        return reduced
    try:
        data = cloudpickle.dumps(cls)
    except Exception:  # for example, it contains a lock: the name must suffice
        data = None
    return find_class, (cls.__module__, cls.__qualname__, data)


def _is_the_program_s(cls: type) -> bool:
    """Return False for a class that the task has made: the program may have another of that name."""
    state = program_state.entered()
    if state is not None and (named := state.named.get((cls.__module__, cls.__qualname__))) is not None:
        return named is cls
    return _named(cls.__module__, cls.__qualname__) is cls


def _named(module: str, name: str) -> Any:
    target: Any = sys.modules.get(module)
    for part in name.split("."):
        target = getattr(target, part, None)
    return target


def find_class(module: str, name: str, data: bytes | None) -> Any:
    """Return the program's class of this name, otherwise the sent copy. Raises AttributeError."""
    if isinstance(target := _named(module, name), type):
        return target
    if data is None:
        raise AttributeError(f"the class {module}.{name} does not exist")
    return pickle.loads(data)


def dumps(value: Any, portable: bool = False) -> bytes:
    """Pickle a value or an exception. Raises any exception of the value's own code.

    Args:
        value: What to pickle.
        portable: Write it as volunteers' workers do, with only the names of the program's classes.
    """
    if portable:
        return bytes(values.dumps(value))
    stream = io.BytesIO()
    pickler = _Pickler(stream, None)
    try:
        pickler.dump(value)
    except BaseException:  # including SystemExit, which the value's own code may raise
        if not pickler.has_errors:
            raise
        stream = io.BytesIO()
        _Pickler(stream, _can_pickle).dump(value)
    return stream.getvalue()


class Pickled:
    """A value that was pickled already. A pickle that contains it gives the master the value itself."""

    __slots__ = ("_data",)

    def __init__(self, data: bytes) -> None:
        self._data = data

    def __reduce__(self) -> tuple[Any, ...]:
        return read, (self._data,)


def read(data: bytes) -> Any:
    """Return the value of a Pickled, in the master."""
    from pymw import results  # noqa: PLC0415  workers only write the name

    return results.read_trusted(data)


def _can_pickle(value: Any) -> bool:
    try:
        _Pickler(io.BytesIO(), None).dump(value)
    except BaseException:
        return False
    return True
