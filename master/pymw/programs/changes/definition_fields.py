"""The parts of a function or class that are not in its `__dict__`, but that a program can change, too.

    import model
    model.Cell.__bases__ = (FastMixin,)    # vars(model.Cell) is the same as before
    model.Limits.SIZES.value.append(8)     # and so is vars() of this enumeration
    master.submit(model.run)

A worker's import gives these *fields* their first values, so the changed ones are sent as variables. A class
that is sent by value is created again instead (pickles/class_numbers.py).
"""

from __future__ import annotations

from enum import EnumMeta
from operator import is_
from typing import Any

from pymw.programs.changes import immutable
from pymw.programs.pickles import own_annotations

# A class has its docstring in its `__dict__`.
OF_CLASSES = ("__name__", "__bases__")
_OF_FUNCTIONS = ("__name__", "__doc__", "__defaults__", "__kwdefaults__")
# Only code that names one of these fields can notice a change of it. The others affect every call.
DESCRIPTIVE = ("__name__", "__doc__", "__annotations__")


def of(definition: Any) -> dict[str, Any]:
    """Return the present fields of a function or class, by name. Dictionaries are copied."""
    names = OF_CLASSES if isinstance(definition, type) else _OF_FUNCTIONS
    fields = {name: getattr(definition, name) for name in names}
    if fields.get("__kwdefaults__"):
        fields["__kwdefaults__"] = fields["__kwdefaults__"].copy()
    kept = own_annotations.kept_by(definition)  # evaluating them would run the program's code
    fields["__annotations__"] = own_annotations.Unevaluated(definition) if kept is None else kept.copy()
    return fields


def changed_since(earlier: dict[str, Any], definition: Any) -> dict[str, Any]:
    """Return the fields that differ from an earlier result of `of`, with their present values."""
    fields = of(definition)
    return {name: value for name, value in fields.items() if not _is_same(name, value, earlier[name])}


def _is_same(name: str, now: Any, earlier: Any) -> bool:
    if type(now) is own_annotations.Unevaluated:
        return True
    if type(earlier) is own_annotations.Unevaluated:
        return earlier.result_in(now)
    if type(now) is not dict or type(earlier) is not dict:
        return now is earlier
    if list(now) != list(earlier):
        return False
    # The value of each keyword default is a separate variable.
    return name == "__kwdefaults__" or all(map(is_, now.values(), earlier.values()))


def mutable_member_values(cls: type) -> dict[str, Any]:
    """Return the values of an enumeration that can change in place, by member; {} for other classes."""
    if not isinstance(cls, EnumMeta):
        return {}
    members: Any = cls.__members__
    values = {}
    for name, member in members.items():
        if not all(is_immutable for _, is_immutable in immutable.walk(member._value_)):
            values[name] = member._value_
    return values


def digest_of_members(cls: type) -> bytes | None:
    """Return what changes with the contents of an enumeration's values; None if it has no mutable ones."""
    values = mutable_member_values(cls)
    if not values:
        return None
    # Each import of the program's modules comes here, and few need cloudpickle for it.
    from pymw.programs.changes.digests import Hash  # noqa: PLC0415

    return Hash().of(values)
