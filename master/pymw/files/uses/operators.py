"""Computes arithmetic, comparisons and formatted strings, as far as their operands are known."""

from __future__ import annotations

import ast
import fnmatch
import operator
import re
from collections.abc import Callable
from enum import Enum
from functools import partial
from pathlib import Path, PurePath

from pymw.files.uses import values
from pymw.files.uses.values import (
    ANY,
    DIGITS,
    NUMBER,
    UNKNOWN,
    Call,
    OneOf,
    Several,
    Text,
    Unknown,
    computed,
    has_wildcard,
    is_number,
    is_scalar,
    options,
)

_MAX_NUMBER = 2**128  # a larger one is in no name, and may take long to compute
_MAX_EXPONENT = 128
_MAX_RESULTS = 100  # of one operation on numbers that are in doubt
_FIELD = re.compile(r"%%|%(?:\(\w+\))?[-+0#]*\d*(?:\.\d+)?[dsfgir]")
_OF_NUMBERS = tuple("defgi")  # the last letter of a format that takes only numbers


def _power(base: float, exponent: float) -> object:
    return base**exponent if abs(exponent) <= _MAX_EXPONENT else NUMBER


_ARITHMETIC: dict[type[ast.AST], Callable[..., object]] = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.Div: operator.truediv,
    ast.FloorDiv: operator.floordiv,
    ast.Mod: operator.mod,
    ast.Pow: _power,
    ast.BitOr: operator.or_,
    ast.BitAnd: operator.and_,
}
_MAKE_NUMBERS: dict[str, Callable[..., object]] = {"int": int, "float": float, "round": round, "abs": abs}
_AMONG_NUMBERS: dict[str, Callable[..., object]] = {"min": min, "max": max, "divmod": divmod}
_MATCHING: dict[tuple[str, str], Callable[..., object]] = {
    ("fnmatch", "fnmatch"): fnmatch.fnmatch,
    ("re", re.match.__name__): re.match,  # "prefixmatch" since Python 3.15
    ("re", "search"): re.search,
}
_COMPARISONS: dict[type[ast.AST], Callable[..., object]] = {
    ast.Eq: operator.eq,
    ast.NotEq: operator.ne,
    ast.Lt: operator.lt,
    ast.LtE: operator.le,
    ast.Gt: operator.gt,
    ast.GtE: operator.ge,
}


def binary(operation: ast.operator, left: object, right: object) -> object:
    """Return the value of `left + right`, or of another operation with two operands."""
    left, right = values.native(left), values.native(right)
    operands = [*options(left), *options(right)]
    if any(isinstance(operand, Text) for operand in operands):
        return _of_texts(operation, left, right)
    are_known = all(isinstance(operand, (int, float)) for operand in operands)
    is_few = len(options(left)) * len(options(right)) <= _MAX_RESULTS
    if are_known and is_few and type(operation) in _ARITHMETIC:
        return values.for_each(computed(_ARITHMETIC[type(operation)], left, right), _limited)
    others = [operand for operand in operands if not is_number(operand)]
    parts = [other for other in others if other is not UNKNOWN]
    if len(others) < len(operands) and (not parts or _is_shift(operation, parts)):
        return NUMBER
    return Unknown(parts) if parts else UNKNOWN


def _limited(number: object) -> object:
    return number if isinstance(number, (int, float)) and abs(number) < _MAX_NUMBER else NUMBER


def _is_shift(operation: ast.operator, parts: list[object]) -> bool:
    """Return whether a number is added to these values or subtracted, which no text or list allows."""
    inner = [each for part in parts if isinstance(part, Unknown) for each in part.parts]
    return isinstance(operation, (ast.Add, ast.Sub)) and not any(map(values.is_table, [*parts, *inner]))


def _of_texts(operation: ast.operator, left: object, right: object) -> object:
    if isinstance(operation, ast.Add):
        return computed(operator.add, left, right)
    if isinstance(operation, ast.Div):
        return computed(Path, left, right)
    if isinstance(operation, ast.Mod):
        fields = right if isinstance(right, tuple) else (right,)
        return computed(_with_percent, left, *fields)
    return UNKNOWN


def of_numbers(call: Call) -> object:
    """Return the value of one of Python's built-in functions for numbers; None for any other call."""
    args = list(map(values.native, call.args))
    are_known = all(map(is_scalar, args)) and not call.keywords
    if call.name in _MAKE_NUMBERS:
        number = computed(_MAKE_NUMBERS[call.name], *args) if are_known else NUMBER
        return number if is_number(number) else NUMBER
    if call.name in _AMONG_NUMBERS and all(map(is_number, args)):
        return computed(_AMONG_NUMBERS[call.name], *args) if are_known else NUMBER
    if call.name == "range":
        return computed(range, *args) if are_known else Several(NUMBER)
    return None


def is_match(call: Call) -> bool:
    """Return whether a call compares a known text with a known pattern, as `fnmatch` and `re.match` do."""
    are_known = len(call.args) == 2 and all(isinstance(argument, str) for argument in call.args)
    return (call.module, call.name) in _MATCHING and are_known and not call.keywords


def of_match(call: Call) -> object:
    """Return the value of such a call."""
    try:
        return _MATCHING[call.module, call.name](*call.args)
    except re.error:  # the task fails here
        return UNKNOWN


def compare(operation: ast.cmpop, left: object, right: object) -> bool | None:
    """Return the result of `left < right` or the like, except `in`; None if it is not known."""
    left, right = values.native(left), values.native(right)
    if isinstance(left, (Unknown, OneOf)) or isinstance(right, (Unknown, OneOf)):
        return None
    if isinstance(operation, (ast.Is, ast.IsNot)):
        if _is_unique(left) or _is_unique(right):
            return (left is right) == isinstance(operation, ast.Is)
        return None
    if is_scalar(left) and is_scalar(right):
        result = computed(partial(_COMPARISONS[type(operation)], left, right))
        return None if result is UNKNOWN else bool(result)
    return None


def _is_unique(value: object) -> bool:
    """Return whether a value is the same object wherever it occurs, also in a task."""
    return value is None or isinstance(value, (bool, Enum))


def formatted(value: object, specification: str) -> str:
    """Return a field of an f-string."""
    if value == DIGITS or (value == ANY and specification.endswith(_OF_NUMBERS)):
        return DIGITS
    if has_wildcard(specification):
        return DIGITS if is_number(value) else ANY
    if isinstance(value, PurePath) or has_wildcard(value):
        return str(value)
    return format(value, specification)


def _with_percent(template: str, *fields: object) -> str:
    """Return `template % fields`, in which a field may be unknown."""
    remaining = iter(fields)

    def filled(match: re.Match[str]) -> str:
        if match[0] == "%%":
            return "%"
        value = ANY if "(" in match[0] else next(remaining, ANY)
        if not has_wildcard(value):
            return match[0] % (value,)
        return DIGITS if match[0].endswith(_OF_NUMBERS) else str(value)

    return _FIELD.sub(filled, template)


class _Field:
    """An argument of str.format, which accepts any specification if it is unknown."""

    def __init__(self, value: object) -> None:
        self._value = value

    def __format__(self, specification: str) -> str:
        return formatted(self._value, specification)


def _with_fields(names: list[str], template: str, *fields: object) -> str:
    """Return `template.format(...)`, whose last arguments are passed by these names."""
    count = len(fields) - len(names)
    keywords = dict(zip(names, map(_Field, fields[count:]), strict=True))
    try:
        return template.format(*map(_Field, fields[:count]), **keywords)
    except (LookupError, AttributeError, TypeError):  # as for "{0.name}", or for `**row`
        return re.sub(r"\{[^{}]*\}", ANY, template)


def is_pure_method(owner: Text, name: str) -> bool:
    """Return whether a method of a text or a path does not touch the disk."""
    return isinstance(owner, str) or hasattr(PurePath, name)


def of_method(owner: Text, call: Call) -> object:
    """Return the value of such a method."""
    if isinstance(owner, str):
        if call.name == "format":
            return computed(partial(_with_fields, list(call.keywords)), owner, *call.all)
        if call.name == "join":
            return _joined(owner, call.argument(0))
        if call.name in ("zfill", "rjust") and has_wildcard(owner):  # the wildcard includes the padding
            return owner
    return computed(getattr(owner, call.name), *call.all)


def _joined(separator: str, parts: object) -> object:
    if isinstance(parts, (list, tuple)):
        return computed(lambda *texts: separator.join(map(str, texts)), *parts)
    return Unknown([parts])
