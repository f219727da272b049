"""Locks and ctypes that the program's functions and classes refer to: each process has its own.

In a process pool of the standard library they are part of the program's module, so each process creates new
ones. The same happens here with those in global variables, in variables around a function and in attributes
of a class. A lock as an argument is still rejected: the caller wants to share it, which is impossible.
"""

from __future__ import annotations

import contextvars
import functools
import operator
import random
import struct
import sys
import threading
import weakref
from collections.abc import Callable, Iterator
from types import CellType
from typing import Any

from pymw_worker.task_process import absent, program_state

from pymw.programs.changes.digests import Hash
from pymw.programs.graph.names import names_of

_USE_ERRNO, _PYTHON_API = 8, 4  # flags of functions

_MADE_BY = {type(one()): one for one in (threading.Lock, threading.RLock, threading.local)}
KINDS = frozenset([*_MADE_BY, contextvars.ContextVar])
# What pickle refuses, although a few arguments make the same object.
REDUCERS: dict[type, Callable[[Any], Any]] = {
    random.SystemRandom: lambda obj: (type(obj), ()),
    struct.Struct: lambda obj: (type(obj), (obj.format,)),
    weakref.WeakKeyDictionary: lambda obj: (type(obj), (dict(obj),)),
    weakref.WeakValueDictionary: lambda obj: (type(obj), (dict(obj),)),
}
# By id: objects of which an Executor's initializer gives the worker processes theirs: they inherit it as an
# argument, or it makes a new one. It may assign them to global variables.
inherited: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()


def of_object(obj: Any) -> Any:
    """Return how to pickle a library, or one of its functions, and its attributes; None for other objects."""
    ctypes: Any = sys.modules.get("ctypes")
    if ctypes is None:
        return None
    if isinstance(obj, ctypes.CDLL):
        use_errno = bool(obj._FuncPtr._flags_ & _USE_ERRNO)
        functions = {name: one for name, one in vars(obj).items() if isinstance(one, ctypes._CFuncPtr)}
        kind: Any = type(obj)
        return functools.partial(kind, use_errno=use_errno), (obj._name,), functions
    if not isinstance(obj, ctypes._CFuncPtr) or not (made_of := obj._objects):
        return None
    settings = {name: getattr(obj, name) for name in ("argtypes", "restype", "errcheck")}
    settings = {name: value for name, value in settings.items() if value is not None or name == "restype"}
    if isinstance(made_of["0"], ctypes.CDLL):
        return getattr, (made_of["0"], obj.__name__), settings
    return type(obj), (made_of["0"],), settings  # it calls a function of the program


def of_class(cls: Any) -> Any:
    """Return how to pickle a type that ctypes derived from others; None for other types."""
    kind = type(cls).__name__
    if kind == "PyCPointerType" and hasattr(cls, "_type_"):
        return sys.modules["ctypes"].POINTER, (cls._type_,)
    if kind == "PyCArrayType" and hasattr(cls, "_length_"):
        return operator.mul, (cls._type_, cls._length_)
    if kind == "PyCFuncPtrType" and hasattr(cls, "_argtypes_"):
        make = "PYFUNCTYPE" if cls._flags_ & _PYTHON_API else "CFUNCTYPE"
        return getattr(sys.modules["ctypes"], make), (cls._restype_, *cls._argtypes_)
    return None


def is_record(cls: Any) -> bool:
    """Return whether it is a Structure or Union."""
    return type(cls).__module__ == "_ctypes" and type(cls).__name__ in ("PyCStructType", "UnionType")


def attributes_of(record: Any) -> dict[str, Any]:
    """Return the attributes that create a Structure or Union; its fields are set afterwards."""
    fields = {field[0] for field in vars(record).get("_fields_", ())}
    left_out = {"_fields_", "__dict__", "__weakref__", *fields}
    return {name: value for name, value in vars(record).items() if name not in left_out}


def of_definition(obj: Any) -> Iterator[Any]:
    """Yield the synchronizers in a class's attributes, or in the variables that a function refers to."""
    if isinstance(obj, type):
        values = list(vars(obj).values())
    else:
        values = [obj.__globals__.get(name) for name in names_of(obj.__code__).globals]
        values += (value for cell in obj.__closure__ or () for value in contents(cell))
    for value in values:  # the list grows meanwhile, by the parts of events, semaphores and queues
        if is_of_process(value):
            yield value
        elif type(value).__module__ in ("threading", "queue") and not isinstance(value, threading.Thread):
            values += getattr(value, "__dict__", {}).values()


def contents(cell: CellType) -> list[Any]:
    """Return the value of a variable around a function; [] if it has none yet."""
    try:
        return [cell.cell_contents]
    except ValueError:
        return []


def remade(obj: Any) -> Any:
    """Return how to pickle a synchronizer, as in pickle's `__reduce__`: as a new, unlocked one."""
    if id(obj) in inherited:
        reason = RuntimeError("only the initializer of an Executor can pass it to the tasks")
        return absent.stand_in, (type(obj).__name__, reason)
    if type(obj) is not contextvars.ContextVar:
        return _MADE_BY[type(obj)], ()
    make: Any
    try:  # outside of any context, it has its default
        make = functools.partial(contextvars.ContextVar, obj.name, default=contextvars.Context().run(obj.get))
    except LookupError:
        return contextvars.ContextVar, (obj.name,)
    return make, ()


def with_state(obj: Any, reduced: Any) -> Any:
    """Return how to pickle a context variable or threading.local with what this thread has set in it."""
    if type(obj) is threading.local:  # without a thread's connection, which is why programs use it
        return *reduced, {name: one for name, one in vars(obj).items() if Hash().of(one)}
    if type(obj) is contextvars.ContextVar and obj in contextvars.copy_context():
        return *reduced, [obj.get()], None, None, program_state.set_context
    return reduced


def is_of_process(obj: Any) -> bool:
    """Return whether each process has its own such object, or inherits it."""
    return type(obj) in KINDS or id(obj) in inherited
