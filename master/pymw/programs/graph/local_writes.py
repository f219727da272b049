"""Recognizes a task that changes only what its own call has created, so that no variable needs comparing.

    GRAPH = {0: [1, 2], ...}
    def walk(node):
        path = []
        path.append(GRAPH[node][0])    # changes a list of this call
        row = GRAPH[node]
        row.append(1)                  # changes GRAPH

The verdict is for all of the task's code: one write in doubt, in any helper, and the variables are compared
after each call. So an object cannot be changed behind a function's back, and write_targets.py can judge each
function by itself. This module checks what that one has to assume about the program's globals and classes.
"""

from __future__ import annotations

import builtins
import re
import sys
from collections import ChainMap
from types import CodeType, FunctionType

from pymw.programs.graph import change_signs, write_targets
from pymw.programs.graph.dependencies import FunctionCode
from pymw.programs.graph.groups import Group
from pymw.programs.graph.names import names_of
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.own_modules.module_origin import is_own

_OPERATIONS = "add|sub|mul|matmul|truediv|floordiv|mod|pow|lshift|rshift|and|or|xor"
_OPERATOR = re.compile(rf"__[ri]?({_OPERATIONS})__")
_WRITER = re.compile(rf"__(i({_OPERATIONS})|setitem)__")
# The operators and copies of these modules' classes are new objects. Those of masked arrays share a mask.
_COMPUTING_ANEW = re.compile(r"builtins|collections|numpy|pandas(\..*)?")
# With the first one, `print` writes to an object. The others let `__init__` run on an existing instance.
_REDIRECTING = "redirect_stdout"
_OF_CONSTRUCTION = frozenset(("__init__", "__new__"))


def has_only_local_writes(snapshot: Snapshot, groups: list[Group]) -> bool:
    """Return whether each sign of change in the task's code concerns an object that the call has created."""
    functions = snapshot.reached.codes
    all_names = [names_of(function.code) for function in functions]
    if any(names.assigned_globals or names.assigned_nonlocals for names in all_names):
        return False
    if any(map(change_signs.has_changing_keyword, all_names)) or change_signs.has_unread_code(snapshot):
        return False
    used_names = set[str]().union(*(names.all for names in all_names))
    if _REDIRECTING in used_names or not used_names.isdisjoint(change_signs.DEFINING_NAMES):
        return False
    classes = _classes_of(snapshot, groups)
    assumptions = write_targets.Assumptions(
        operators_create=not any(map(_OPERATOR.fullmatch, used_names)) and all(map(_computes_anew, classes)),
        copies_are_new=all(_is_known(cls) or not hasattr(cls, "copy") for cls in classes)
        and not any(_defines_copy(each.code) for each in functions),
        self_is_new=used_names.isdisjoint(_OF_CONSTRUCTION) and all(map(_initializes_only_new, classes)),
    )
    return all(write_targets.are_new(each.code, _known_globals(each), assumptions) for each in functions)


def _classes_of(snapshot: Snapshot, groups: list[Group]) -> set[type]:
    """Return the program's classes that the task reaches, and those of the objects in its variables."""
    classes = {obj for obj in snapshot.reached.definitions.values() if isinstance(obj, type)}
    for group in groups:
        classes.update(map(type, group.objects.values()))
    return classes


def _is_known(cls: type) -> bool:
    return bool(_COMPUTING_ANEW.fullmatch(str(cls.__module__)))


def _computes_anew(cls: type) -> bool:
    """Return whether the operators of a class cannot return an existing object that can be changed.

    For the sake of `sum`, many a class returns the operand itself for `0 + obj`.
    """
    names = [name for base in cls.__mro__ for name in vars(base).copy()]
    if _is_known(cls) or not any(map(_OPERATOR.fullmatch, names)):
        return True
    return not is_own(str(cls.__module__)) and not any(map(_WRITER.fullmatch, names))


def _defines_copy(code: CodeType) -> bool:
    """Return whether code, such as the body of a class inside a function, may define a method `copy`."""
    if "copy" in code.co_names and "__qualname__" in code.co_names:
        return True
    return any(_defines_copy(inner) for inner in code.co_consts if isinstance(inner, CodeType))


def _initializes_only_new(cls: type) -> bool:
    """Return whether a class's `__init__` runs only on an instance that has just been created."""
    methods = [
        pair for base in cls.__mro__ for pair in vars(base).copy().items() if type(pair[1]) is FunctionType
    ]
    names = {name for name, method in methods if method.__code__.co_name == "__init__"}
    if not names or not is_own(str(cls.__module__)):
        return True
    constructor: object = cls.__new__
    return names == {"__init__"} and constructor is object.__new__


def _known_globals(function: FunctionCode) -> frozenset[tuple[str, str]]:
    """Return the globals and built-in names that a function reads, with what `identify` calls them."""
    values = ChainMap(vars(sys.modules[function.module]), vars(builtins))
    names = [name for name in names_of(function.code).read if name in values]
    return frozenset((name, write_targets.identify(values[name])) for name in names)
