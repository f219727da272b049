"""The objects that a pickle refers to by name, and therefore needs where it is loaded."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from types import FunctionType

from pymw.programs.large_data.stored_data import Stored
from pymw.programs.own_modules import source_imports
from pymw.programs.own_modules.module_origin import is_of_pymw, top_of
from pymw.programs.own_modules.shipped_modules import can_travel, needed
from pymw.programs.own_modules.source_imports import Import
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.pickles.qualified_names import module_name_of


@dataclass
class References:
    """The references of a pickle, which its pickler collects.

    Attributes:
        modules: The modules that it names.
        functions: The functions that it has by value.
        types: The types of its objects, other than the built-in containers; a set that keeps its order.
        lost_classes: Those of these types whose objects arrive with another class.
        stored: The large data beside it.
    """

    modules: set[str] = field(default_factory=set)
    functions: list[FunctionType] = field(default_factory=list)
    types: dict[type, None] = field(default_factory=dict)
    lost_classes: set[type] = field(default_factory=set)
    stored: list[Stored] = field(default_factory=list)

    def refusal(self) -> str | None:
        """Return a message if it includes one of PyMW's own objects: few of these can be pickled."""
        for kind in self.types:
            module_name = module_name_of(kind)
            if is_of_pymw(module_name) and kind is not PickledCall:
                return (
                    f"it refers to an object of {module_name}.{kind.__qualname__}, "
                    "which stays on this computer: use plain values instead"
                )
        return None

    def imports(self) -> Iterator[Import]:
        """Yield the imports that its functions make when they are called."""
        for function in self.functions:
            package = function.__globals__.get("__package__") or ""
            yield from source_imports.of_code(function.__code__, package)

    def packages(self) -> frozenset[str]:
        """Return the top-level names of the modules that it refers to, or that its functions import."""
        imported = (statement.module for statement in self.imports())
        return frozenset(map(top_of, self.modules.union(imported)))

    def needed_modules(self) -> set[str]:
        """Return the user's and installed modules that it refers to, or that its functions import."""
        names = {name for name in map(needed, self.modules) if name}
        for statement in self.imports():
            names.update(filter(can_travel, (statement.module, *statement.taken())))
        return names
