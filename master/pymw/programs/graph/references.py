"""Pickles a value of the graph: with references to named functions and classes, and without their globals."""

from __future__ import annotations

import io
import logging
import os
import pickle
import sys
from collections.abc import Iterable, Mapping
from enum import Enum
from pathlib import PurePath
from types import CellType, FunctionType, ModuleType
from typing import Any
from weakref import WeakKeyDictionary, WeakSet, WeakValueDictionary

from pymw_worker.task_process import program_state

from pymw.programs.changes import immutable
from pymw.programs.own_modules import imported
from pymw.programs.own_modules.by_value import is_by_value, is_handmade
from pymw.programs.own_modules.module_origin import is_of_pymw, is_own
from pymw.programs.pickles import cloudpickle_layout, own_annotations, pickling, rebuilding
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.pickles.synchronizers import contents
from pymw.programs.settings import handles

Variable = tuple[str, tuple[str | int, ...], str]  # as in pymw_worker.task_process.program_state
_ATTRIBUTES = ("__qualname__", "__module__", "__doc__")
_CONTAINERS = (list, dict, set, tuple)
_WEAK: dict[type, type] = {WeakKeyDictionary: dict, WeakValueDictionary: dict, WeakSet: list}


def home_of(function: FunctionType) -> str | None:
    """Return the program's module whose globals a function has; None for a library's, or those of `exec`."""
    name = function.__globals__.get("__name__")
    if type(name) is not str or getattr(sys.modules.get(name), "__dict__", None) is not function.__globals__:
        return None
    return name if is_own(name) and (is_by_value(name) or imported.of(name)) else None


def is_named(obj: Any) -> bool:
    """Return whether it is a function or class of the program that pickles refer to by its name.

    A worker makes each once. Others, such as lambdas and closures, are sent like data.
    """
    kind = type(obj)
    if not (kind is FunctionType or kind is rebuilding.CACHED or issubclass(kind, type)):
        return False
    home, name = getattr(obj, "__module__", None), getattr(obj, "__qualname__", "")
    if type(home) is not str or not is_own(home) or not pickling.has(home, name, obj) or handles.reduced(obj):
        return False
    inner = obj.__wrapped__ if kind is rebuilding.CACHED else obj
    written_in = home_of(inner) if type(inner) is FunctionType else None
    if is_by_value(home):
        return issubclass(kind, type) or written_in is not None
    if issubclass(kind, type):
        return True
    record = imported.of(home)
    # The program may have wrapped it before `import pymw`.
    return record is not None and record.makes(obj) and not (written_in and is_by_value(written_in))


def is_reference(obj: Any) -> bool:
    """Return whether pickles have only the name of an object."""
    kind = type(obj)
    if kind in _CONTAINERS:
        return False
    if issubclass(kind, ModuleType):
        return sys.modules.get(obj.__name__) is obj
    if is_named(obj) or kind is logging.Logger or pickling.held_by_library(obj):
        return True
    if kind is FunctionType or kind is rebuilding.CACHED or issubclass(kind, type):
        home = getattr(obj, "__module__", None)
        is_built_in = home == "builtins" and issubclass(kind, type)  # such as that of None, which has no name
        return is_built_in or (not is_own(home) and pickling.has(str(home), obj.__qualname__, obj))
    return False


def has_identity(obj: Any, is_variable: bool) -> bool:
    """Return whether code could tell an object from its copy.

    That is so for the value of a variable even if it is immutable: code may compare it by `is`.
    """
    kind = type(obj)
    if kind in (pickle.PickleBuffer, PickledCall) or is_reference(obj):
        return False
    if is_variable and not issubclass(kind, Enum):
        return kind is not tuple or bool(obj)
    return kind is object or immutable.parts(obj) is None


class Pickler(pickling.Complete):
    """Pickles for a worker that has the program's named functions and classes, and its modules' globals.

    Attributes:
        named: The named functions and classes that it has met, by id.
        codes: The other functions that need globals, as (module, code).
        refuses_pymw: Whether it stops at an object of PyMW, instead of pickling all that a master has.
    """

    memo: Any
    refuses_pymw = False

    def __init__(self, file: Any = None, as_text: bool = False, is_of_call: bool = False) -> None:
        """Write a variable, or with `is_of_call` the arguments of a call. `dumps` needs no file."""
        self._file = io.BytesIO() if file is None else file
        super().__init__(self._file, as_text, remakes_locks=not is_of_call)
        self.named: dict[int, Any] = {}
        self.codes: dict[tuple[str, Any], None] = {}
        self.module_objects: set[str] = set()
        self._is_of_call = is_of_call

    def reducer_override(self, obj: Any) -> Any:
        kind = type(obj)
        if self.refuses_pymw and kind is not PickledCall and is_of_pymw(str(kind.__module__)):
            raise TypeError(f"a {kind.__name__} stays on this computer")
        if kind is CellType:  # unlike cloudpickle, keep variables shared that several functions use
            return _cell(self.cell_contents(obj))
        if kind in _WEAK:  # in the program, variables that are not sent may keep its contents alive
            held = _WEAK[kind](obj)
            return kind, (held,), {"_pymw_held": held}
        if issubclass(kind, ModuleType) and is_reference(obj):
            self.module_objects.add(obj.__name__)
            if not is_by_value(obj.__name__):
                self.met.modules.add(obj.__name__)
            return self.module(obj.__name__)
        if is_named(obj) and (reduced := self.reference(obj)) is not None:
            return reduced
        if kind is rebuilding.CACHED and is_own(getattr(obj, "__module__", None)):
            return rebuilding.of_cached(obj)
        if kind is FunctionType and (home := home_of(obj)) is not None:
            self.codes[home, obj.__code__] = None
            self.met.functions.append(obj)
            self.note_locks(obj)
            make, names = self.namespace(home)
            arguments = obj.__code__, names, obj.__name__, None, obj.__closure__
            return make, arguments, self.attributes(obj), None, None, program_state.set_attributes
        return super().reducer_override(obj)

    def dumps(self, *values: Any, replaced: Mapping[int, tuple[Any, Any]] | None = None) -> bytes:
        """Return one pickle that loads all values and returns the last. Raises what their own code raises.

        `replaced` has, by id of an object, itself and what is pickled in its place.
        """
        if replaced:
            # Pickle calls no reducer for strings, but looks in its memo.
            self._dump_before([other for _, other in replaced.values()])
            memo = self.memo.copy()
            memo.update({key: (memo.pop(id(other))[0], obj) for key, (obj, other) in replaced.items()})
            self.memo = memo
        for value in values[:-1]:
            self._dump_before(value)
        self.dump(values[-1])
        return self._file.getvalue()

    def _dump_before(self, value: Any) -> None:
        self.dump(value)
        self._file.seek(-len(pickle.STOP), os.SEEK_END)
        self._file.write(pickle.POP)

    def finish(self) -> dict[int, Any]:
        """Return all objects that it has written, by id, and forget them."""
        found = {key: obj for key, (_, obj) in self.memo.copy().items()}
        self.clear_memo()
        return found

    def reference(self, obj: Any) -> Any:
        """Return how to pickle a named function or class; None to send it by value."""
        self.named[id(obj)] = obj
        home = obj.__module__
        if not is_by_value(home):
            self.met.modules.add(home)
        elif not (self._is_of_call and _is_found_by_import(obj)):  # `pymw export` shows such names
            return program_state.find_named, (home, obj.__qualname__)
        return obj.__qualname__ if type(obj) is rebuilding.CACHED else NotImplemented

    def module(self, name: str) -> Any:
        """Return how to pickle a module."""
        if self._is_of_call and not is_by_value(name):
            return cloudpickle_layout.import_module, (name,)
        return program_state.module_of, (name,)

    def namespace(self, home: str) -> tuple[Any, Any]:
        """Return what makes a function of a module, and its globals."""
        if not is_by_value(home):
            self.met.modules.add(home)
        return program_state.make_function, PickledCall(program_state.namespace, home)

    def cell_contents(self, cell: CellType) -> list[Any]:
        """Return the value of a variable around a function; [] for none."""
        return contents(cell)

    def attributes(self, function: FunctionType) -> dict[str, Any]:
        """Return the attributes that a function gets."""
        found = {name: getattr(function, name) for name in _ATTRIBUTES}
        found["__annotations__"] = own_annotations.of(function)
        for name in ("__defaults__", "__kwdefaults__", "__dict__", "__type_params__"):
            if value := getattr(function, name, None):
                found[name] = value
        return found


def _is_found_by_import(obj: Any) -> bool:
    """Return whether workers let `import` find a function or class that was sent by value."""
    is_plain = obj.__module__ == "__main__" or (isinstance(obj, type) and not is_handmade(obj.__module__))
    return is_plain and "." not in obj.__qualname__


def _cell(value: list[Any]) -> Any:
    if not value:
        return program_state.make_cell, ()
    return program_state.make_cell, (), {"cell_contents": value[0]}, None, None, program_state.set_attributes


def moving_paths(objects: Iterable[Any], home: str, may_stay: bool) -> dict[int, tuple[Any, Any]]:
    """Return the paths into the folder of a module, as Pickler.dumps replaces them. Not those in its text."""
    record = imported.of(home)
    found = {}
    for obj in objects if record and record.root else ():
        if record and (type(obj) is str or issubclass(type(obj), PurePath)):
            path, root = str(obj), record.root
            if (path + os.sep).startswith(root + os.sep) and os.fsencode(path) not in record.source:
                moved = PickledCall(
                    program_state.moved, path[:1] + path[1:], root, home, path is not obj, may_stay
                )
                found[id(obj)] = obj, moved
    return found
