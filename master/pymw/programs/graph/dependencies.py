"""The parts of the program that a pickle needs, besides its own bytes."""

from __future__ import annotations

from collections.abc import Iterable
from types import CodeType
from typing import Any, NamedTuple


class FunctionCode(NamedTuple):
    """The code of a function, and the module whose globals it uses."""

    module: str
    code: CodeType


class Dependencies(NamedTuple):
    """The parts of the program that pickled values refer to. The traversal continues with them.

    Attributes:
        definitions: The functions and classes that they refer to by name.
        codes: The code of their other functions, such as lambdas.
        modules: The modules from which they take something.
        module_objects: The modules that are themselves among the values.
    """

    definitions: tuple[Any, ...] = ()
    codes: tuple[FunctionCode, ...] = ()
    modules: frozenset[str] = frozenset()
    module_objects: frozenset[str] = frozenset()


NO_DEPENDENCIES = Dependencies()


def union(several: Iterable[Dependencies]) -> Dependencies:
    """Return the dependencies of several pickles together, each one once."""
    definitions: dict[int, Any] = {}
    codes: dict[FunctionCode, None] = {}
    modules: set[str] = set()
    module_objects: set[str] = set()
    for dependencies in dict.fromkeys(several):
        definitions.update((id(definition), definition) for definition in dependencies.definitions)
        codes.update(dict.fromkeys(dependencies.codes))
        modules |= dependencies.modules
        module_objects |= dependencies.module_objects
    return Dependencies(
        tuple(definitions.values()), tuple(codes), frozenset(modules), frozenset(module_objects)
    )
