"""Recognizes the objects that a program shares with other processes, such as a RawArray or a memmap."""

from __future__ import annotations

import mmap
import sys
from typing import Any

_SHARED = {f"multiprocessing.{name}" for name in ("connection", "queues", "sharedctypes", "synchronize")}


def is_shared(value: Any) -> bool:
    """Return whether multiprocessing passes an object only to processes that it starts."""
    modules = {str(cls.__module__) for cls in type(value).__mro__}
    is_raw_array = "_ctypes" in modules and "_wrapper" in getattr(value, "__dict__", ())
    return is_raw_array or not _SHARED.isdisjoint(modules)


def is_array_type(cls: type) -> bool:
    """Return whether it is numpy.ndarray, or a subclass."""
    return issubclass(cls, getattr(sys.modules.get("numpy"), "ndarray", ()))


def is_shared_array(value: Any) -> bool:
    """Return whether it is a writable array in memory that other processes may have as well."""
    if not is_array_type(type(value)) or not value.flags.writeable:
        return False
    memory = value
    while is_array_type(type(memory)) or isinstance(memory, memoryview):
        memory = memory.obj if isinstance(memory, memoryview) else memory.base
    return type(memory) is mmap.mmap or is_shared(memory)
