"""Finds where two untrusted values differ that pymw.results.untrusted.stand_ins has read.

A quorum compares two volunteers' values with it, and a spot check a volunteer's with this computer's.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Iterable, Iterator
from types import SimpleNamespace
from typing import Any, NamedTuple

from pymw_worker.dictionaries import FROZENDICT

from pymw.results import close_numbers
from pymw.results.close_numbers import Match
from pymw.results.untrusted.numpy_values import numpy
from pymw.results.untrusted.stand_ins import NamedThing, StandIn
from pymw.tasks.agreement import Close

_MAPPINGS = (dict, *FROZENDICT)
_SEQUENCES = (list, tuple, deque)
_CONTAINERS = (*_SEQUENCES, *_MAPPINGS, set, frozenset, slice, StandIn, SimpleNamespace)
_ARRAYS = () if numpy is None else (numpy.ndarray, numpy.generic)
_FRAME, _SERIES = "pymw_worker.tables.frame", "pymw_worker.tables.series"

_BRACKETS: dict[type, Iterable[str]] = {tuple: "()", list: "[]", deque: "[]"}
_SORTED_BY = 10_000  # characters of an element of a set

# Formats for the steps from a value to its parts.
_ITEM, _ATTRIBUTE, _ROW, _UNNAMED = "[{}]", ".{}", ".iloc[{}]", ""
_OF_RECORDS = "[{!s}]"  # a field of a structured array

# A step's format and key, and the two parts to which it leads.
_Step = tuple[str, Any, Any, Any]
_Parts = Iterable[_Step]

# The names on the way to a part. It has no indexes, so a field is the same in all records of a list.
Field = tuple[str, ...]


class Difference(NamedTuple):
    """The parts of two values that differ, and the way to them, such as `["total"][3]`."""

    place: str
    first: Any
    second: Any


class _Column(NamedTuple):
    """The contents of a Series, whose elements are named by `iloc`."""

    contents: Any


class Comparison:
    """The comparison of two values, up to their first difference.

    Args:
        close: None accepts what honest computers differ in: rounding, and the width of an equal integer.
            The size of a rounding error is then taken from the second value, which must be the trusted one.
        varying: The fields to leave out.

    Attributes:
        left_out: Those of these fields that the values have.
        is_undecided: Whether a pair of numbers is Match.UNDECIDED.
        has_evidence: Whether anything other than containers and None was compared.
    """

    def __init__(self, close: Close | None, varying: Collection[Field] = ()) -> None:
        self._close, self._varying = close, varying
        self._path: list[_Step] = []
        self.difference: Difference | None = None
        self.left_out: set[Field] = set()
        self.is_undecided = self.has_evidence = False

    def run(self, first: Any, second: Any, steps: int) -> None:
        """Compare two values. Raises any exception for a damaged one.

        Args:
            steps: The most pairs of parts to compare. An honest value has no more than its pickle has bytes.
        """
        levels = [iter([(_UNNAMED, None, first, second)])]
        met = set[tuple[int, int]]()  # containers, which may contain themselves
        while levels and self.difference is None:
            step = next(levels[-1], None)
            if step is None:
                levels.pop()
                continue
            self._path[len(levels) - 1 :] = [step]
            form, key, a, b = step
            if self._varying and isinstance(key, str) and self.field() in self._varying:
                self.left_out.add(self.field())
                continue
            if form != _OF_RECORDS:  # many arrays may share the few bytes of one dtype
                steps -= 1
            index_form = _ITEM
            if type(a) is _Column:
                a, b, index_form = a.contents, b.contents, _ROW
            parts = self._compare(a, b, index_form, met) if steps >= 0 else None
            if parts is None:
                self._note_difference("", a, b)
            elif parts:
                levels.append(iter(parts))

    def field(self) -> Field:
        """Return the innermost named field that has the difference; () if there is none."""
        return tuple(key for _, key, _, _ in self._path if isinstance(key, str))

    def enclosing(self) -> list[tuple[Any, Any]]:
        """Return the pairs of parts that have the difference, from the innermost to the whole values."""
        pairs = [(a, b) for _, _, a, b in reversed(self._path)]
        return [(a.contents, b.contents) if type(a) is _Column else (a, b) for a, b in pairs]

    def _note_difference(self, last_step: str, a: Any, b: Any) -> None:
        self.difference = Difference(_place(self._path) + last_step, a, b)

    def _compare(self, a: Any, b: Any, index_form: str, met: set[tuple[int, int]]) -> _Parts | None:
        """Return the parts of two values that remain to be compared; None if the values differ as a whole."""
        if b is not None and not isinstance(b, _CONTAINERS):
            self.has_evidence = True
        if type(a) is not type(b):
            return () if self._close is None and _are_equal_integers(a, b) else None
        if isinstance(a, _CONTAINERS):
            if (id(a), id(b)) in met:
                return ()
            met.add((id(a), id(b)))
            return _parts(a, b, self._close, index_form)
        if isinstance(a, _ARRAYS):
            return self._compare_arrays(numpy.asanyarray(a), numpy.asanyarray(b), index_form)
        return () if self._passes(_match(a, b, self._close)) else None

    def _compare_arrays(self, a: Any, b: Any, index_form: str) -> _Parts:
        if outer := _difference_of_forms(a, b):
            self._note_difference(*outer)
            return ()
        if a.dtype.names is not None:
            return ((_OF_RECORDS, name, a[name], b[name]) for name in a.dtype.names)
        if a.dtype.kind == "O":
            return _numbered(index_form if a.ndim == 1 else ".flat[{}]", a.flat, b.flat)
        match, position = close_numbers.of_arrays(a, b, self._close)
        if not self._passes(match):
            index = numpy.unravel_index(position, a.shape)
            last_step = index_form.format(", ".join(map(str, index))) if index else ""
            self._note_difference(last_step, numpy.asarray(a)[index], numpy.asarray(b)[index])
        return ()

    def _passes(self, match: Match) -> bool:
        if match is Match.UNDECIDED:
            self.is_undecided = True
        return match is not Match.DIFFERENT


def first_difference(first: Any, second: Any, close: Close | None, steps: int) -> Difference | None:
    """Return the first place in which two values differ; None if there is none. See Comparison."""
    comparison = Comparison(close)
    comparison.run(first, second, steps)
    return comparison.difference


def _place(path: _Parts) -> str:
    steps = []
    for form, key, _, _ in path:
        text = shown(key, 40)
        if type(key) is str:
            text = text.strip("'") if form == _ATTRIBUTE else text.replace("'", '"')
        steps.append(form.format(text))
    return "".join(steps)


def _parts(a: Any, b: Any, close: Close | None, index_form: str) -> _Parts | None:
    """Return the elements of two containers of one type in pairs; None if they differ otherwise."""
    if isinstance(a, StandIn):
        return _parts_of_objects(a, b, close) if a.class_name == b.class_name else None
    if isinstance(a, slice):
        return _numbered(_UNNAMED, (a.start, a.stop, a.step), (b.start, b.stop, b.step))
    if isinstance(a, SimpleNamespace):
        return _attributes(vars(a), vars(b))
    if isinstance(a, _MAPPINGS) and a.keys() == b.keys():
        return ((_ITEM, key, value, b[key]) for key, value in a.items())
    if len(a) != len(b):
        return None
    if isinstance(a, _MAPPINGS):
        values = [(_ITEM, key, a[key], other) for key, other in zip(a, b.values(), strict=True)]
        return [*_numbered(".keys()[{}]", a, b), *values]
    if isinstance(a, set | frozenset):
        return () if a == b else _numbered(" (an element)", _sorted(a), _sorted(b))
    if index_form == _ROW and isinstance(a, tuple):  # a kind of column, such as "text", and its contents
        return _numbered(_UNNAMED, map(_Column, a), map(_Column, b))
    return _numbered(index_form, a, b)


def _numbered(form: str, a: Iterable[Any], b: Iterable[Any]) -> _Parts:
    return ((form, index, *pair) for index, pair in enumerate(zip(a, b, strict=True)))


def _attributes(a: dict[Any, Any], b: dict[Any, Any]) -> _Parts:
    if a.keys() != b.keys():
        return [(_ATTRIBUTE, "__dict__", a, b)]
    return [(_ATTRIBUTE, name, value, b[name]) for name, value in a.items()]


def _parts_of_objects(a: StandIn, b: StandIn, close: Close | None) -> _Parts:
    """Yield the parts of two objects of one class. pymw_worker/pickling/tables.py has the forms of tables."""
    if a.class_name == _FRAME:
        columns, rows, data, attrs = zip(a.given[:4], b.given[:4], strict=True)
        yield _ATTRIBUTE, "columns", *columns
        for position, (own, other) in enumerate(zip(*data, strict=True)):
            yield *_step_to_column(columns[1], position), _Column(own), _Column(other)
        yield _ATTRIBUTE, "index", *rows
        yield _ATTRIBUTE, "attrs", *attrs
        if close is not None:  # the rest is its layout in memory, which depends on the width of integers
            yield " (its layout)", None, len(a.given), len(b.given)
            yield from _numbered(" (its layout)", a.given[4:], b.given[4:])
    elif a.class_name == _SERIES:
        yield _UNNAMED, None, _Column(a.given[0]), _Column(b.given[0])
        yield _ATTRIBUTE, "index", a.given[1], b.given[1]
        yield from _numbered(" (its name or attrs)", a.given[2:], b.given[2:])
    else:
        yield _UNNAMED, None, a.given, b.given
    yield from _attributes(a.state, b.state)
    keys = _keys(b)
    if keys and keys == _keys(a):
        for (key, own), (_, other) in zip(a.parts, b.parts, strict=True):
            yield _ITEM, key, own, other
    else:
        yield _UNNAMED, None, a.parts, b.parts


def _keys(instance: StandIn) -> list[str]:
    """Return the keys of an instance that is a dictionary of named fields, such as scipy's results."""
    are_named = all(
        type(part) is tuple and len(part) == 2 and type(part[0]) is str for part in instance.parts
    )
    return [key for key, _ in instance.parts] if are_named else []


def _step_to_column(index: Any, position: int) -> tuple[str, Any]:
    match getattr(index, "given", None):
        case [("text", labels, *_), *_]:
            return _ITEM, labels[position]
        case [labels, *_] if isinstance(labels, _ARRAYS):
            return _ITEM, labels[position]
    return ".iloc[:, {}]", position


def _sorted(elements: Iterable[Any]) -> list[Any]:
    """Return the elements of a set in an order that puts close numbers at the same positions."""
    try:
        return sorted(elements)
    except TypeError:
        return sorted(elements, key=lambda element: shown(element, _SORTED_BY))


def _difference_of_forms(a: Any, b: Any) -> Difference | None:
    """Compare two arrays of one class, not counting their elements."""
    if a.shape != b.shape:
        return Difference(".shape", a.shape, b.shape)
    if a.dtype.kind != b.dtype.kind or a.dtype.names != b.dtype.names:
        return Difference(".dtype", a.dtype, b.dtype)
    if isinstance(a, numpy.ma.MaskedArray):
        masks = numpy.ma.getmaskarray(a), numpy.ma.getmaskarray(b)
        if not numpy.array_equal(*masks):
            return Difference(".mask", *masks)
    return None


def _are_equal_integers(a: Any, b: Any) -> bool:
    def is_integer(value: Any) -> bool:
        is_of_numpy = numpy is not None and isinstance(value, numpy.generic)
        return value.dtype.kind in "iu" if is_of_numpy else type(value) is int

    return is_integer(a) and is_integer(b) and int(a) == int(b)


def _match(a: Any, b: Any, close: Close | None) -> Match:
    """Compare two values of a type that does not contain others."""
    if type(a) is float:
        return close_numbers.of_floats(a, b, close)
    if type(a) is complex:
        return close_numbers.of_complex(a, b, close)
    return Match.AGREED if _are_equal(a, b) else Match.DIFFERENT


def _are_equal(a: Any, b: Any) -> bool:
    if isinstance(a, NamedThing):
        return bool(a.key == b.key)
    if isinstance(a, int | str | bytes):
        return bool(a == b)
    return bool(a == b) or repr(a) == repr(b)  # Decimal("NaN") does not equal itself


def shown(value: Any, length: int) -> str:
    """Return the beginning of a value's repr. The whole can be exponentially longer than its pickle."""
    text = ""
    for piece in _pieces(value, length, depth=20):
        text += piece
        if len(text) > length:
            return text[:length] + "..."
    return text


def _pieces(value: Any, length: int, depth: int) -> Iterator[str]:
    if isinstance(value, StandIn):
        yield value.class_name.rpartition(".")[2]
        value = (*value.given, *value.state.items(), *value.parts)
    elif isinstance(value, slice):
        yield "slice"
        value = value.start, value.stop, value.step
    elif isinstance(value, _ARRAYS):
        value = numpy.asarray(value).flat[:length].tolist() if value.ndim else value.item()
    if isinstance(value, (*_SEQUENCES, *_MAPPINGS, set, frozenset)):
        opening, closing = _BRACKETS.get(type(value), "{}")
        elements: Any = value if depth else ()
        yield opening
        for position, element in enumerate(elements):
            yield ", " if position else ""
            yield from _pieces(element, length, depth - 1)
            if isinstance(value, _MAPPINGS):
                yield ": "
                yield from _pieces(value[element], length, depth - 1)
        yield closing
    elif isinstance(value, int) and value.bit_length() > 2000:  # Python refuses to write all its digits
        yield hex(value)
    else:
        yield repr(value[:length] if isinstance(value, str | bytes | bytearray) else value)
