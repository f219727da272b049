"""The values of an evaluation: the program's real objects, and stand-ins for what is not known."""

from __future__ import annotations

import itertools
import math
import os
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from numbers import Integral
from pathlib import PurePath
from types import FunctionType, MethodType
from typing import Any

from pymw.files import strings
from pymw.files.uses.sources import Definition

ANY = "\ue000"  # in a text, a part that is not known
SEQUENCES = (list, tuple, set, frozenset, deque)

_MAX_COMBINATIONS = 20_000
_MAX_NUMBERS = 1000


@dataclass(eq=False)
class OneOf:
    """Any of several values."""

    options: list[Any]


@dataclass(eq=False)
class Unknown:
    """A value that is not known. It may be, or hold, its `parts`; `name` is that of an attribute."""

    parts: list[Any] = field(default_factory=list)
    name: str = ""


@dataclass(eq=False)
class Method:
    """A method of a text, a path, a container or an open file."""

    owner: Any
    name: str


@dataclass(eq=False)
class OpenFile:
    """What `open` returns, or a connection to a database."""

    path: Any


@dataclass(eq=False)
class Instance:
    """An object of one of the program's classes that the task creates from these arguments."""

    cls: type
    arguments: list[Any]


@dataclass(eq=False)
class Scope:
    """The variables of a call, what it returns or yields, and the current folders when it yields."""

    namespace: dict[str, Any]
    variables: dict[str, Any] = field(default_factory=dict)
    outer: Scope | None = None
    shared: set[str] = field(default_factory=set)
    returned: list[Any] = field(default_factory=list)
    folders_at_yield: list[Any] = field(default_factory=list)


@dataclass(eq=False)
class Closure:
    """A function that the task defines."""

    definition: Definition
    scope: Scope


UNKNOWN = Unknown()
# While a function is read for all of its calls: an argument, or what depends on one.
ARGUMENT = Unknown()
# Something that pandas has returned. The strings that its methods get are cells and labels.
TABLE = Unknown()


def options(value: Any) -> list[Any]:
    """Return all that a value may be."""
    return value.options if isinstance(value, OneOf) else [value]


def one_of(values: Iterable[Any]) -> Any:
    """Return a value that may be any of these."""
    distinct: dict[Any, Any] = {}
    for value in values:
        for option in options(value):
            if isinstance(option, str | int | PurePath):
                distinct[option] = option
            elif isinstance(option, float):
                distinct[UNKNOWN] = UNKNOWN
            else:
                distinct[id(option), None] = option
    found = list(distinct.values())
    if len(found) > _MAX_NUMBERS and all(isinstance(option, int) for option in found):
        return UNKNOWN
    return found[0] if len(found) == 1 else OneOf(found or [UNKNOWN])


def field_of(value: Any, key: str, added: Callable[[Any], list[Any]]) -> list[Any]:
    """Return what is left of a value when a key is looked up in an unknown part of it.

    In `for _, row in table.iterrows(): open(row["scan"])`, that is one column, and not the whole table.
    `added` is as for `leaves`.
    """
    found, pending, seen = [], [value], set()
    while pending:
        part = pending.pop()
        if id(part) in seen:
            continue
        seen.add(id(part))
        found += added(part)
        if isinstance(part, OneOf):
            pending += part.options
        elif isinstance(part, Unknown):
            pending += part.parts
            found += [part] * is_pending(part)
        elif isinstance(part, SEQUENCES) and any(isinstance(each, dict | OneOf) for each in part):
            pending += part
        else:
            found.append(part[key] if strings.has_key(part, key) else part)
    return found


def is_table(value: Any) -> bool:
    """Return whether a value is a table of pandas, or a part of one."""
    return value is TABLE or strings.is_table(value)


def is_pending(value: Any) -> bool:
    """Return whether only the arguments of a call can tell a value."""
    return value is ARGUMENT


def computed(function: Callable[..., Any], *operands: Any) -> Any:
    """Return what a harmless function gives for each combination of texts, paths and whole numbers."""
    if any(is_pending(option) for operand in operands for option in options(operand)):
        return ARGUMENT
    choices = [_plain(operand) for operand in operands]
    while math.prod(map(len, choices)) > _MAX_COMBINATIONS:
        max(choices, key=len)[:] = [ANY]
    results = [_attempt(function, combination) for combination in itertools.product(*choices)]
    return one_of(results)


def _attempt(function: Callable[..., Any], operands: tuple[Any, ...]) -> Any:
    try:
        return function(*operands)
    except (TypeError, ValueError, LookupError, AttributeError, OSError, RuntimeError):
        return UNKNOWN


def _plain(value: Any) -> list[Any]:
    """Return the texts, paths and numbers that a value may be."""
    found: list[Any] = []
    for option in options(value):
        if isinstance(option, str | int | float | PurePath):
            found.append(option)
        elif isinstance(option, Integral):  # such as numpy's
            found.append(int(option))
        elif isinstance(option, os.DirEntry):
            found.append(option.path)
        elif option is not None:
            found += [ANY, *(leaf for leaf in leaves(option) if isinstance(leaf, str | PurePath))]
    return list(dict.fromkeys(found))


def leaves(value: Any, added: Callable[[Any], list[Any]] = lambda _: []) -> Iterator[Any]:
    """Yield the texts, paths, functions and pending values in a value, with what was `added` to its parts."""
    pending = [value]
    seen: dict[int, Any] = {}
    while pending:
        value = pending.pop()
        if id(value) in seen or value is None or isinstance(value, int | float | OpenFile):
            continue
        seen[id(value)] = value
        pending += added(value)
        if is_pending(value) or isinstance(value, str | PurePath | Closure | FunctionType | MethodType):
            yield value
        elif isinstance(value, OneOf):
            pending += value.options
        elif isinstance(value, Unknown):
            pending += value.parts
        elif isinstance(value, Instance):
            pending += value.arguments
        elif isinstance(value, dict):
            pending += value.values()
        elif isinstance(value, SEQUENCES):
            pending += value
        elif not isinstance(value, Method):
            yield from strings.in_values([value])
