"""Finds the objects that the program itself has put into a value."""

from __future__ import annotations

import gc
from collections import deque
from functools import partial
from types import CellType, FunctionType, MethodType, SimpleNamespace
from typing import Any

from pymw_worker.dictionaries import DICTS

from pymw.programs.changes.immutable import ATOMS
from pymw.programs.own_modules.module_origin import is_own

_CONTAINERS = (list, tuple, *DICTS, set, frozenset, deque, SimpleNamespace, partial, MethodType, CellType)


def of(value: Any, with_closures: bool = False) -> list[Any]:
    """Return a value and all objects in its containers and in instances of the program's classes.

    Numbers and strings are left out, and so is the inside of libraries' objects: two tables of pandas share
    arrays and locks in ways that the program never sees. With `with_closures`, the closures and defaults of
    the program's functions count as containers.
    """
    parts: dict[int, Any] = {}
    level = [value]
    while level:
        new = {id(obj): obj for obj in level if type(obj) not in ATOMS and id(obj) not in parts}
        parts |= new
        level = _contents(list(new.values()), with_closures)
    return list(parts.values())


def _contents(objects: list[Any], with_closures: bool) -> list[Any]:
    """Return the objects that are directly inside the containers among some objects."""
    kinds = {id(kind): kind for kind in map(type, objects)}  # by id, because a metaclass may forbid hashing
    container_kinds = {kind_id for kind_id, kind in kinds.items() if _is_container(kind)}
    containers = [obj for obj in objects if id(type(obj)) in container_kinds]
    # The garbage collector lists the contents without running any of an object's own code.
    contents = gc.get_referents(*containers)
    if with_closures and id(FunctionType) in kinds:
        for obj in objects:
            if type(obj) is FunctionType and is_own(obj.__module__):
                contents += obj.__closure__, obj.__defaults__
    return contents


def _is_container(kind: type) -> bool:
    if issubclass(kind, _CONTAINERS):
        return True
    return is_own(str(kind.__module__)) and not issubclass(kind, type)
