"""Pickles the functions and classes that are sent by value, without their variables.

All other pickles only refer to these by name. Their variables follow in groups (groups.py), so that a worker
can replace a variable's value without creating its class again.
"""

from __future__ import annotations

import sys
from types import CellType, FunctionType
from typing import Any

from pymw.programs.graph.pickler import GraphPickler
from pymw.programs.graph.snapshot import Definitions
from pymw.programs.own_modules.by_value import is_by_value
from pymw.programs.pickles import cloudpickle_layout
from pymw.programs.pickles.pickled_call import PickledCall

_IDENTIFYING_GLOBALS = ("__package__", "__name__", "__path__", "__file__")


class DefinitionPickler(GraphPickler):
    """Writes definitions themselves. A worker loads them before it has any of the program's state."""

    has_complete_classes = False

    def __init__(self, file: Any, definitions: Definitions, as_text: bool) -> None:
        super().__init__(file, as_text)
        self._definitions = definitions
        self._globals: dict[str, dict[str, Any]] = {}  # by module: all its functions share one dictionary

    def empty_function_of(self, module_name: str) -> PickledCall:
        """Return what is unpickled as a function with a module's globals. The worker takes them from it."""
        make_function, function_globals = self.function_maker(module_name)
        empty_code = PickledCall(compile, "", "", "exec")
        return PickledCall(make_function, empty_code, function_globals, None, None, None)

    def copies_definition(self, definition: Any) -> bool:
        return is_by_value(definition.__module__)

    def reduce_module_by_name(self, module_name: str) -> Any:
        return cloudpickle_layout.import_module, (module_name,)

    def function_maker(self, module_name: str) -> tuple[Any, Any]:
        if not is_by_value(module_name):
            return super().function_maker(module_name)
        if module_name not in self._globals:
            values = vars(sys.modules[module_name])
            self._globals[module_name] = {
                name: values[name] for name in _IDENTIFYING_GLOBALS if name in values
            }
        return cloudpickle_layout.make_function, self._globals[module_name]

    def contents_to_send(self, cell: CellType) -> list[Any]:
        if id(cell) in self._definitions.function_ids:
            return []
        return super().contents_to_send(cell)

    def attributes_to_send(self, function: FunctionType) -> dict[str, Any]:
        attributes = super().attributes_to_send(function)
        if id(function) in self._definitions.function_ids:
            attributes["__defaults__"] = None
            # The worker assigns each keyword default into this dictionary.
            attributes["__kwdefaults__"] = {} if function.__kwdefaults__ else function.__kwdefaults__
            attributes["__dict__"] = {}
        return attributes

    def complete_class(self, cls: type, reduction: Any) -> Any:
        self.remove_variables(cls, reduction)
        return super().complete_class(cls, reduction)

    def remove_variables(self, cls: type, reduction: Any) -> None:
        """Take the attributes that are sent as variables out of a class's reduction."""
        if cloudpickle_layout.has_attributes(reduction):
            for name in self._definitions.class_variables.get(id(cls), ()):
                cloudpickle_layout.class_attributes(reduction).pop(name, None)
