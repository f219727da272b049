"""Pickles one variable, or the arguments of one call, and notes which parts of the program they depend on.

    total = 0
    def add(x):
        global total; total += x
    steps = [lambda: add(1), lambda: total]
    master.submit(run_all, steps)  # both lambdas must see the same `total`

cloudpickle puts a copy of its globals into each pickle of a function. Here a function only refers to the
globals of its module, which the worker has once, and which are sent as variables.
"""

from __future__ import annotations

import io
import os
import pickle
from collections.abc import Callable, Mapping
from datetime import date, datetime, timedelta
from decimal import Decimal
from pathlib import PosixPath, WindowsPath
from types import CellType, FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary, WeakSet, WeakValueDictionary

from pymw_worker.task_process import program_state

from pymw.programs.graph.definitions import (
    is_class_method,
    is_definition,
    is_pickled_by_name,
    module_of_globals,
)
from pymw.programs.graph.dependencies import NO_DEPENDENCIES, Dependencies, FunctionCode
from pymw.programs.own_modules.by_value import is_by_value, is_handmade
from pymw.programs.own_modules.module_origin import is_of_pymw, is_own
from pymw.programs.pickles import cloudpickle_layout, own_annotations, pickling, plain_classes, rebuilding
from pymw.programs.pickles.cells import cell_contents
from pymw.programs.pickles.library_objects import is_random_generator
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.pickles.rebuilding import CACHED_FUNCTION
from pymw.programs.pickles.reductions import with_state_setter
from pymw.programs.settings import handles

_STRONG_TYPES: dict[type, type] = {WeakKeyDictionary: dict, WeakValueDictionary: dict, WeakSet: list}
_SMALL_VALUES = (date, datetime, timedelta, Decimal, PosixPath, WindowsPath)  # tables have many


class Replacement(NamedTuple):
    """An object of the program, and what a pickle has in its place."""

    original: Any
    substitute: Any


class GraphPickler(pickling.WorkerPickler):
    """Pickles for a worker that has the program's definitions, and the globals of its modules.

    Attributes:
        definitions: The definitions that it has referred to, by id.
        refuses_pymw: Whether it stops at an object of PyMW, instead of pickling all that a master has.
        has_complete_classes: Whether the worker's classes have their methods when it loads the pickle.
        trim: Returns what to write for an object, if slices must go without their rest (slices.py).
    """

    memo: Any
    refuses_pymw = False
    has_complete_classes = True
    trim: Callable[[Any], Any] | None = None

    def __init__(self, file: Any = None, as_text: bool = False, for_arguments: bool = False) -> None:
        """Prepare to write a variable, or the arguments of a call. `dumps` needs no file."""
        self._file = io.BytesIO() if file is None else file
        super().__init__(self._file, as_text, remakes_locks=not for_arguments)
        self.definitions: dict[int, Any] = {}
        self._codes: dict[FunctionCode, None] = {}
        self._module_objects: set[str] = set()
        self._for_arguments = for_arguments
        self._usual_types: dict[type, bool] = {}

    def dumps(self, *values: Any, replacements: Mapping[int, Replacement] | None = None) -> bytes:
        """Return one pickle that loads all values and returns the last. Raises what their own code raises.

        `replacements` are by the id of their original.
        """
        self._tensors.values.extend(values)  # a later one may have another view of a tensor's storage
        if replacements:
            self._replace_in_memo(replacements)
        for value in values[:-1]:
            self._dump_and_discard(value)
        self.dump(values[-1])
        return self._file.getvalue()

    def skip(self, replacements: Mapping[int, Replacement]) -> None:
        """Write only a number for each of these originals. Such a pickle can be hashed, but not loaded."""
        originals = [replacement.original for replacement in replacements.values()]
        self.memo = {id(obj): (position, obj) for position, obj in enumerate(originals)}

    def dependencies(self) -> Dependencies:
        """Return the parts of the program that the values so far refer to."""
        if not (self.definitions or self._codes or self.references.modules or self._module_objects):
            return NO_DEPENDENCIES
        return Dependencies(
            definitions=tuple(self.definitions.values()),
            codes=tuple(self._codes),
            modules=frozenset(self.references.modules),
            module_objects=frozenset(self._module_objects),
        )

    def written_objects(self) -> dict[int, Any]:
        """Return all objects that it has written, by id. A storage counts even if only a part is sent."""
        memo = self.memo.copy()
        objects = {object_id: obj for object_id, (_, obj) in memo.items()}
        # The memo's order is by chance, but a run remembers a variable's generators by their positions.
        if not self._for_arguments and (kinds := set(filter(is_random_generator, self.references.types))):
            for _, generator in sorted(entry for entry in memo.values() if type(entry[1]) in kinds):
                objects[id(generator)] = objects.pop(id(generator))
        objects.update(self._tensors.storages)
        return objects

    def _replace_in_memo(self, replacements: Mapping[int, Replacement]) -> None:
        """Write the substitutes, and let the memo take the originals for them. Strings have no reducer."""
        self._dump_and_discard([replacement.substitute for replacement in replacements.values()])
        memo = self.memo.copy()
        for original, substitute in replacements.values():
            position, _ = memo.pop(id(substitute))
            memo[id(original)] = position, original
        self.memo = memo

    def _dump_and_discard(self, value: Any) -> None:
        """Write a value so that loading continues after it, with its objects in the memo."""
        self.dump(value)
        self._file.seek(-len(pickle.STOP), os.SEEK_END)
        self._file.write(pickle.POP)

    def reducer_override(self, obj: Any) -> Any:
        kind = type(obj)
        if kind in self.references.types and self._is_usual(kind) and not handles.reduced(obj):
            return obj.__reduce_ex__(self._protocol)
        if self.refuses_pymw and kind is not PickledCall and is_of_pymw(str(kind.__module__)):
            raise TypeError(f"a {kind.__name__} stays on this computer")
        if kind is CellType:
            return self._reduce_cell(obj)
        if kind in _STRONG_TYPES:
            return _reduce_weak_container(obj)
        if issubclass(kind, ModuleType) and is_pickled_by_name(obj):
            self._module_objects.add(obj.__name__)
            self._note_import(obj.__name__)
            return self.reduce_module_by_name(obj.__name__)
        if is_definition(obj) and not self.copies_definition(obj):
            return self._reduce_definition_by_name(obj)
        if kind is MethodType and self.has_complete_classes and is_class_method(obj):
            return getattr, (obj.__self__, obj.__name__)
        if kind is CACHED_FUNCTION and is_own(getattr(obj, "__module__", None)):
            return rebuilding.reduce_cached_function(obj)
        if kind is FunctionType and (module_name := module_of_globals(obj)) is not None:
            return self._reduce_function(obj, module_name)
        return super().reducer_override(obj if self.trim is None else self.trim(obj))

    def _is_usual(self, kind: type) -> bool:
        """Return whether only the first instance of a class needs our reducers, which note its type."""
        if kind not in self._usual_types:
            is_plain = kind in _SMALL_VALUES or plain_classes.is_plain(kind)
            self._usual_types[kind] = is_plain and self.has_usual_reduction(kind)
        return self._usual_types[kind]

    def _reduce_cell(self, cell: CellType) -> Any:
        """Pickle a cell as an object, unlike cloudpickle, so that closures which share it still do."""
        contents = self.contents_to_send(cell)
        if not contents:
            return program_state.make_cell, ()
        state = {"cell_contents": contents[0]}
        return with_state_setter(program_state.make_cell, (), state, program_state.set_attributes)

    def _reduce_definition_by_name(self, definition: Any) -> Any:
        self.definitions[id(definition)] = definition
        module_name = definition.__module__
        self._note_import(module_name)
        # Arguments use pickle's own form where they can, because `pymw export` shows such names.
        has_plain_name = self._for_arguments and _is_found_by_import(definition)
        if is_by_value(module_name) and not has_plain_name:
            return program_state.find_named, (module_name, definition.__qualname__)
        if type(definition) is CACHED_FUNCTION:
            return definition.__qualname__
        return NotImplemented  # pickle writes the qualified name

    def _reduce_function(self, function: FunctionType, module_name: str) -> Any:
        """Pickle a function of the program by value, but without its globals."""
        self._codes[FunctionCode(module_name, function.__code__)] = None
        self.references.functions.append(function)
        self.allow_locks_of(function)
        make_function, function_globals = self.function_maker(module_name)
        arguments = function.__code__, function_globals, function.__name__, None, function.__closure__
        attributes = self.attributes_to_send(function)
        return with_state_setter(make_function, arguments, attributes, program_state.set_attributes)

    def _note_import(self, module_name: str) -> None:
        if not is_by_value(module_name):
            self.references.modules.add(module_name)

    # DefinitionPickler overrides the following methods.

    def copies_definition(self, definition: Any) -> bool:
        """Return whether this pickle creates a definition, instead of referring to it."""
        return False

    def reduce_module_by_name(self, module_name: str) -> Any:
        """Return how to pickle a module that the worker has."""
        if self._for_arguments and not is_by_value(module_name):
            return cloudpickle_layout.import_module, (module_name,)
        return program_state.module_of, (module_name,)

    def function_maker(self, module_name: str) -> tuple[Any, Any]:
        """Return the callable that creates a function of a module, and the globals to give it."""
        self._note_import(module_name)
        return program_state.make_function, PickledCall(program_state.namespace, module_name)

    def contents_to_send(self, cell: CellType) -> list[Any]:
        """Return the value that a cell gets, in a list; [] for none."""
        return cell_contents(cell)

    def attributes_to_send(self, function: FunctionType) -> dict[str, Any]:
        """Return the attributes that a function gets."""
        attributes = {
            "__qualname__": function.__qualname__,
            "__module__": function.__module__,
            "__doc__": function.__doc__,
            "__annotations__": own_annotations.of(function),
        }
        for name in ("__defaults__", "__kwdefaults__", "__dict__", "__type_params__"):
            if value := getattr(function, name, None):
                attributes[name] = value
        return attributes


def _reduce_weak_container(container: Any) -> Any:
    """Let the copy keep its contents alive: in the program, variables that are not sent may do that."""
    kind = type(container)
    contents = _STRONG_TYPES[kind](container)
    return kind, (contents,), {"_pymw_held": contents}


def _is_found_by_import(definition: Any) -> bool:
    """Return whether workers let `import` find a definition that was sent by value."""
    if "." in definition.__qualname__:
        return False
    if definition.__module__ == "__main__":
        return True
    return isinstance(definition, type) and not is_handmade(definition.__module__)
