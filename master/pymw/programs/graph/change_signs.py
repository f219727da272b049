"""The names and instructions by which a task's code shows that it may change an object.

A library's code is not read, so these are the only hints of what a call of it does. The program's own
code is expected to change the program's objects, so any of it that was not read counts as a sign.
"""

from __future__ import annotations

from collections import OrderedDict, defaultdict, deque
from types import MappingProxyType

from pymw.programs.graph.groups import Group
from pymw.programs.graph.instructions import Lookup
from pymw.programs.graph.names import Names, names_of
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.own_modules import module_origin

DEFINING_NAMES = frozenset(("__dict__", "exec", "globals", "setattr", "vars"))
# Calls whose values code uses, as in `return next(numbers)`. Others are statements, which count as writes.
_CHANGING_CALLS = (
    "add",
    "append",
    "fit",
    "heap",
    "insort",
    "next",
    "partial_fit",
    "pop",
    "read",
    "setdefault",
    "update",
)
# The methods that change a built-in container, which a lambda or a comprehension calls for their effect.
CONTAINER_METHODS = frozenset(
    name
    for kind in (OrderedDict, list, set, deque)
    for name in set(dir(kind)) - {*dir(MappingProxyType), *dir(tuple), *dir(frozenset)}
)
# The same for the functions and methods of `operator`, `random` and numpy.
_CHANGING_METHODS = CONTAINER_METHODS | {"delitem", "iadd", "imul", "ior", "isub", "setitem", "shuffle"}
_CHANGING_METHODS |= {"copyto", "fill", "fill_diagonal", "place", "put", "put_along_axis", "putmask"}
# With keywords that begin like this, numpy, scipy, pandas and scikit-learn work in an argument's memory.
_CHANGING_KEYWORDS = ("copy", "in_place", "inplace", "output", "overwrite")


def may_change_objects(snapshot: Snapshot) -> bool:
    """Return whether the task's code has any such sign."""
    code = snapshot.code
    if code.may_write or code.assigned or not code.names.isdisjoint(DEFINING_NAMES):
        return True
    for function in snapshot.reached.codes:
        names = names_of(function.code)
        if names.deletes or names.assigned_nonlocals or has_changing_keyword(names):
            return True
    return any(map(is_changing_name, code.names)) or has_unread_code(snapshot)


def has_unread_code(snapshot: Snapshot) -> bool:
    """Return whether the task may run code of the program whose instructions no analysis has followed.

    That is a module which only the task imports, a compiled module, or what `is_opaque` finds.
    """
    if any(snapshot.modules.late.values()) or Lookup.MODULE in snapshot.code.lookups:
        return True
    specs = map(module_origin.spec_of, snapshot.reached.modules - snapshot.modules.by_value.keys())
    return is_opaque(snapshot) or any(spec and module_origin.is_extension(spec) for spec in specs)


def is_opaque(snapshot: Snapshot) -> bool:
    """Return whether the task's functions may use their globals in ways that the analyses cannot see."""
    if not snapshot.code.read.isdisjoint(("eval", "exec")):
        return True
    return any(names_of(function.code).is_in_doubt for function in snapshot.reached.codes)


def is_changing_name(name: str) -> bool:
    """Return whether functions or methods with this name usually change an object."""
    return name.startswith(_CHANGING_CALLS) or name in _CHANGING_METHODS


def has_changing_keyword(names: Names) -> bool:
    """Return whether code may tell a library to work in an argument's memory."""
    return any(keyword == "out" or keyword.startswith(_CHANGING_KEYWORDS) for keyword in names.keywords)


def changes_when_read(group: Group) -> bool:
    """Return whether a group has an object that changes without any sign in the code."""
    kinds = set(map(type, group.objects.values()))
    return any(issubclass(kind, defaultdict) or hasattr(kind, "__next__") for kind in kinds)
