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
from typing import NamedTuple

from pymw.files import strings

# In a text, these stand for a part that is not known, and for a number that is not.
ANY = "\ue000"
DIGITS = "\ue001"

SEQUENCES = (list, tuple, set, frozenset, deque)
Text = str | PurePath

_MAX_COMBINATIONS = 20_000
_MAX_NUMBERS = 1000


class StandIn:
    """A value that exists only in an evaluation."""

    def contents(self) -> Iterable[object]:
        """Return the values that it may be or hold."""
        return ()


@dataclass(eq=False)
class OneOf(StandIn):
    """Any of several values. With a single option, it is a value that may be out of date or never occur."""

    options: list[object]

    def contents(self) -> Iterable[object]:
        return self.options


@dataclass(eq=False)
class Unknown(StandIn):
    """A value that is not known. It may be, or hold, its `parts`; `name` is that of an attribute."""

    parts: list[object] = field(default_factory=list)
    name: str = ""

    def contents(self) -> Iterable[object]:
        return self.parts


@dataclass(eq=False)
class Several(StandIn):
    """A list of unknown length and order, with the value that stands for each of its elements."""

    element: object

    def contents(self) -> Iterable[object]:
        return [self.element]


@dataclass(eq=False)
class Method(StandIn):
    """A method of a text, a path, a container or an open file."""

    owner: object
    name: str


@dataclass(eq=False)
class OpenFile(StandIn):
    """What `open` returns, or a connection to a database."""

    path: object


@dataclass(eq=False)
class Instance(StandIn):
    """An object of one of the program's classes that the task creates from these arguments."""

    cls: type
    arguments: list[object]

    def contents(self) -> Iterable[object]:
        return self.arguments


class Call(NamedTuple):
    """The arguments of a call, and the name of its function if that is not the program's.

    Attributes:
        args, keywords: The arguments. A method of a path has that path as the first.
        module: The package that defines the function; "" if that is not known, as for most methods.
        name: The function's name.
        spellings: The variable that is passed at each position, or "".
        is_spread: Whether `*` or `**` passes an unknown number of arguments.
    """

    args: list[object]
    keywords: dict[str, object]
    module: str = ""
    name: str = ""
    spellings: tuple[str, ...] = ()
    is_spread: bool = False

    @property
    def all(self) -> list[object]:
        """All arguments."""
        return [*self.args, *self.keywords.values()]

    def argument(self, position: int, *names: str, default: object = None) -> object:
        """Return the argument that is passed at a position, or by one of these keywords."""
        if position < len(self.args):
            return self.args[position]
        return next((self.keywords[name] for name in names if name in self.keywords), default)

    def with_first(self, *args: object) -> Call:
        """Return the same call with more arguments before its own, as a method gets `self`."""
        return self._replace(args=[*args, *self.args], spellings=())


UNKNOWN = Unknown()
NUMBER = Unknown()
# Something that pandas has returned. The strings that its methods get are cells and labels.
TABLE = Unknown()
# Adds no option to `one_of`, but makes the result a OneOf.
DOUBT = OneOf([])


def options(value: object) -> list[object]:
    """Return all that a value may be."""
    return value.options if isinstance(value, OneOf) else [value]


def one_of(values: Iterable[object]) -> object:
    """Return a value that may be any of these. It is sure only if they are all the same, and sure."""
    distinct: dict[object, object] = {}
    is_sure = True
    for value in values:
        is_sure = is_sure and not isinstance(value, OneOf)
        for option in options(value):
            identity = (type(option), option) if is_scalar(option) else id(option)
            distinct[identity] = option
    choices = list(distinct.values())
    if len(choices) > 1 and all(map(is_number, choices)):
        are_whole = all(isinstance(choice, int) for choice in choices)
        if len(choices) > _MAX_NUMBERS or not are_whole:
            return NUMBER
    if not choices:
        return UNKNOWN
    return choices[0] if is_sure and len(choices) == 1 else OneOf(choices)


def perhaps(value: object) -> object:
    """Return a value that decides no condition, and whose paths are guesses."""
    return one_of([value, DOUBT])


def for_each(value: object, function: Callable[[object], object]) -> object:
    """Return what a function gives for each option of a value. That is in doubt if the value is."""
    if isinstance(value, OneOf):
        return one_of([*map(function, value.options), DOUBT])
    return function(value)


def is_scalar(value: object) -> bool:
    """Return whether a value is a known text, path or number, or None."""
    return value is None or isinstance(value, (str, int, float, PurePath))


def is_number(value: object) -> bool:
    """Return whether a value is a number, known or not."""
    return value is NUMBER or isinstance(value, (int, float))


def is_table(value: object) -> bool:
    """Return whether a value is a table of pandas, or a part of one."""
    return value is TABLE or strings.is_table(value)


def has_wildcard(text: object) -> bool:
    """Return whether a text or a path has a part that is not known."""
    return isinstance(text, Text) and (ANY in str(text) or DIGITS in str(text))


def native(value: object) -> object:
    """Return Python's own value for a whole number of numpy, or for an entry of os.scandir."""
    if is_scalar(value):
        return value
    # numpy.timedelta64 is an Integral too, but it has a unit and no __index__.
    if isinstance(value, Integral) and hasattr(value, "__index__"):
        return int(value)
    return value.path if isinstance(value, os.DirEntry) else value


def computed(function: Callable[..., object], *operands: object) -> object:
    """Return what a harmless function gives for each combination of texts, paths and numbers."""
    operands = tuple(map(native, operands))
    if all(map(_is_operand, operands)):
        return _result(function, operands)
    choices = [_as_operands(operand) for operand in operands]
    while math.prod(map(len, choices)) > _MAX_COMBINATIONS:
        max(choices, key=len)[:] = [ANY]
    results = [_result(function, combination) for combination in itertools.product(*choices)]
    return one_of([*results, DOUBT])


def _result(function: Callable[..., object], operands: tuple[object, ...]) -> object:
    try:
        return function(*operands)
    except (TypeError, ValueError, LookupError, AttributeError, ArithmeticError):
        return UNKNOWN  # these operands don't fit, as in "a" + 1: the task never gets a value from them


def _is_operand(value: object) -> bool:
    if isinstance(value, tuple):  # as in name.endswith((".png", ".jpg"))
        return all(isinstance(element, str) for element in value)
    return value is not None and is_scalar(value)


def _as_operands(value: object) -> list[object]:
    """Return the texts, paths and numbers that a value may be."""
    operands: list[object] = []
    for option in map(native, options(value)):
        if _is_operand(option):
            operands.append(option)
        elif option is NUMBER:
            operands.append(DIGITS)
        elif option is not None:
            operands += [ANY, *texts_in(option)]
    return list(dict.fromkeys(operands))


def texts_in(value: object, added: Callable[[object], Iterable[object]] = lambda _: ()) -> Iterator[Text]:
    """Yield the texts and paths in a value, and in what the task has `added` to its parts."""
    pending = [value]
    seen: dict[int, object] = {}  # keeping the objects reserves their ids
    while pending:
        part = pending.pop()
        if id(part) in seen or part is None or isinstance(part, (int, float)):
            continue
        seen[id(part)] = part
        pending += added(part)
        if isinstance(part, Text):
            yield part
        elif isinstance(part, StandIn):
            pending += part.contents()
        elif isinstance(part, dict):
            pending += part.values()
        elif isinstance(part, SEQUENCES):
            pending += part
        elif not strings.is_function(part):
            yield from strings.in_values([part])
