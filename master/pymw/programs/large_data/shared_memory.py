"""Recognizes the objects that a program shares with other processes, such as a RawArray or a memmap."""

from __future__ import annotations

import mmap
import sys
from typing import Any

from pymw_worker.task_process import absent

from pymw.system import shared_tables

_SHARED = {f"multiprocessing.{name}" for name in ("connection", "queues", "sharedctypes", "synchronize")}

# In a fork of the program: the objects that it shares with the program, by their ids there.
inherited: dict[int, Any] = {}


def inherited_object(object_id: int) -> Any:
    """Return an object that this process shares with the program. Pickles of variables call this."""
    if object_id not in inherited:  # `pymw retry` has a bundle of another program
        return absent.stand_in("a shared object", RuntimeError("only the program's own processes have it"))
    return inherited[object_id]


def is_shared(value: Any) -> bool:
    """Return whether multiprocessing passes an object only to processes that it starts."""
    modules = {str(cls.__module__) for cls in type(value).__mro__}
    is_raw_array = "_ctypes" in modules and "_wrapper" in getattr(value, "__dict__", ())
    return is_raw_array or not _SHARED.isdisjoint(modules)


def is_array_type(cls: type) -> bool:
    """Return whether it is numpy.ndarray or a subclass, or a type of ctypes, such as that of a RawValue."""
    return issubclass(cls, getattr(sys.modules.get("numpy"), "ndarray", ())) or _is_of_ctypes(cls)


def _is_of_ctypes(cls: type) -> bool:
    ctypes = shared_tables.imported_module("ctypes")
    return ctypes is not None and issubclass(cls, ctypes.Array.__base__)  # the base of all has no public name


def is_shared_array(value: Any) -> bool:
    """Return whether it is a writable array in memory that other processes may have as well."""
    if not is_array_type(type(value)):
        return False
    if not _is_of_ctypes(type(value)) and not value.flags.writeable:
        return False
    memory = value
    while memory is not None and type(memory) is not mmap.mmap:  # a RawArray and a SharedMemory have one, too
        memory = _viewed_by(memory)
    return memory is not None


def _viewed_by(view: Any) -> Any:
    """Return the object whose memory a view uses; None if it has its own memory, or is not a view."""
    if isinstance(view, memoryview):
        return view.obj
    if not is_array_type(type(view)):
        return None
    if not _is_of_ctypes(type(view)):
        return view.base
    if view._b_base_ is not None:  # it is an element or a field
        return view._b_base_
    # `from_buffer` keeps a memoryview there: directly for a number, otherwise in a dictionary.
    kept = view._objects.values() if type(view._objects) is dict else [view._objects]
    return next((obj for obj in kept if type(obj) is memoryview), None)
