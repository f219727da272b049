"""Finds where two untrusted values differ that pymw.results.untrusted.stand_ins has read.

A quorum compares two volunteers' values with it, and a spot check a volunteer's with this computer's.
"""

from __future__ import annotations

import cmath
import math
from array import array
from collections import deque
from collections.abc import Iterable, Iterator
from types import SimpleNamespace
from typing import Any, NamedTuple

from pymw.results.untrusted.nesting import FROZENDICT
from pymw.results.untrusted.numpy_values import numpy
from pymw.results.untrusted.stand_ins import NamedThing, StandIn
from pymw.tasks.agreement import Close

_MAPPINGS = (dict, *FROZENDICT)
_SEQUENCES = (list, tuple, deque)
_CONTAINERS = (*_SEQUENCES, *_MAPPINGS, set, frozenset, slice, StandIn, SimpleNamespace)
_ARRAYS = () if numpy is None else (numpy.ndarray, numpy.generic)
_FRAME, _SERIES = "pymw_worker.tables.frame", "pymw_worker.tables.series"

# What counts as rounding, by the bytes of a float. An hour is 2e-6 of a timestamp, and must not pass.
_ROUNDING = {2: Close(1e-2, 1e-3), 4: Close(1e-4, 1e-5), 8: Close(1e-7, 1e-9)}
_SMALLEST_EXACT_STEP = 1 / 8
_BRACKETS: dict[type, Iterable[str]] = {tuple: "()", list: "[]", deque: "[]"}
_SORTED_BY = 10_000  # characters of an element of a set

# Formats for the steps from a value to its parts.
_ITEM, _ATTRIBUTE, _ROW, _UNNAMED = "[{}]", ".{}", ".iloc[{}]", ""

# A step's format and key, and the two parts to which it leads.
_Parts = Iterable[tuple[str, Any, Any, Any]]


class Difference(NamedTuple):
    """The parts of two values that differ, and the way to them, such as `["total"][3]`."""

    place: str
    first: Any
    second: Any


class _Column(NamedTuple):
    """The contents of a Series, whose elements are named by `iloc`."""

    contents: Any


def first_difference(first: Any, second: Any, close: Close | None, steps: int) -> Difference | None:
    """Return the first place in which two values differ; None if they agree.

    Raises any exception for a damaged value.

    Args:
        close: None accepts what honest computers differ in: rounding, and the width of an equal integer.
            The size of a rounding error is then taken from `second`, which must be the trusted value.
        steps: The most pairs of parts to compare. An honest value has no more than its pickle has bytes.
    """
    # An iterator for each level, and the step that it has come to.
    levels = [iter([(_UNNAMED, None, first, second)])]
    path: list[tuple[str, Any]] = []
    met = set[tuple[int, int]]()  # containers, which may contain themselves
    while levels:
        pair = next(levels[-1], None)
        if pair is None:
            levels.pop()
            continue
        form, key, a, b = pair
        path[len(levels) - 1 :] = [(form, key)]
        steps -= 1
        index_form = _ITEM
        if type(a) is _Column:
            a, b, index_form = a.contents, b.contents, _ROW
        parts: _Parts | None
        if steps < 0:
            parts = None
        elif type(a) is not type(b):
            parts = () if close is None and _are_equal_integers(a, b) else None
        elif isinstance(a, _CONTAINERS):
            parts = () if (id(a), id(b)) in met else _parts(a, b, close, index_form)
            met.add((id(a), id(b)))
        elif isinstance(a, _ARRAYS):
            if inner := _array_difference(numpy.asanyarray(a), numpy.asanyarray(b), close, index_form):
                return inner._replace(place=_place(path) + inner.place)
            parts = _objects(a, b, index_form)
        else:
            parts = () if _are_equal(a, b, close) else None
        if parts is None:
            return Difference(_place(path), a, b)
        if parts:
            levels.append(iter(parts))
    return None


def _place(path: Iterable[tuple[str, Any]]) -> str:
    steps = []
    for form, key in path:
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
    yield _UNNAMED, None, a.parts, b.parts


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


def _objects(a: Any, b: Any, index_form: str) -> _Parts:
    if a.dtype.kind != "O":
        return ()
    return _numbered(index_form if a.ndim == 1 else ".flat[{}]", a.flat, b.flat)


def _array_difference(a: Any, b: Any, close: Close | None, index_form: str) -> Difference | None:
    """Compare two arrays of one class, not counting the elements of object arrays.

    Their elements may differ in size: an integer has 4 bytes on Windows and 8 elsewhere.
    """
    if a.shape != b.shape:
        return Difference(".shape", a.shape, b.shape)
    if a.dtype.kind != b.dtype.kind or a.dtype.names != b.dtype.names:
        return Difference(".dtype", a.dtype, b.dtype)
    if isinstance(a, numpy.ma.MaskedArray):
        masks = numpy.ma.getmaskarray(a), numpy.ma.getmaskarray(b)
        if not numpy.array_equal(*masks):
            return Difference(".mask", *masks)
        a, b = a.filled(a.fill_value), b.filled(a.fill_value)  # ignores the values behind the mask
    for name in a.dtype.names or ():
        if inner := _array_difference(a[name], b[name], close, index_form):
            return inner._replace(place=_place([(_ITEM, name)]) + inner.place)
    if a.dtype.names is not None or a.dtype.kind == "O":
        return None
    agreeing = _agreeing(a, b, close)
    if numpy.all(agreeing):
        return None
    index = numpy.unravel_index(numpy.argmin(agreeing), a.shape)
    place = index_form.format(", ".join(map(str, index))) if index else ""
    return Difference(place, a[index], b[index])


def _agreeing(a: Any, b: Any, close: Close | None) -> Any:
    """Return for each element of two arrays whether it agrees."""
    if a.dtype.kind in "fc":
        is_same = _same(a.real, b.real) & _same(a.imag, b.imag)
        return is_same | _near(a, b, close or _rounding_of_array(b))
    if a.dtype.kind in "mM":
        return (a == b) | (numpy.isnat(a) & numpy.isnat(b))
    return a == b


def _rounding_of_array(trusted: Any) -> Close:
    """Return the tolerance for an array. Its zeros have the errors of its large elements, as after an FFT."""
    real = numpy.asarray(trusted.real)
    usual = _ROUNDING[min(real.itemsize, 8)]
    largest = float(abs(real[numpy.isfinite(real)]).max(initial=0))
    last_digits = 16 * float(numpy.finfo(real.dtype).eps) * largest
    return Close(usual.rel, max(usual.abs, last_digits))


def _near(a: Any, b: Any, close: Close) -> Any:
    """Return for each element whether both are finite numbers within the tolerance."""
    wide = numpy.result_type(a.dtype, b.dtype, "f8")  # half or single precision would round the tolerance
    a, b = a.astype(wide), b.astype(wide)
    with numpy.errstate(all="ignore"):
        size = numpy.maximum(abs(a), abs(b))
        return numpy.isfinite(size) & (abs(a - b) <= numpy.maximum(close.rel * size, close.abs))


def _same(a: Any, b: Any) -> Any:
    return (a == b) | (numpy.isnan(a) & numpy.isnan(b))


def _are_equal_integers(a: Any, b: Any) -> bool:
    def is_integer(value: Any) -> bool:
        is_of_numpy = numpy is not None and isinstance(value, numpy.generic)
        return value.dtype.kind in "iu" if is_of_numpy else type(value) is int

    return is_integer(a) and is_integer(b) and int(a) == int(b)


def _rounding_of_floats(a: float, b: float) -> Close:
    """Return the tolerance for two floats. They may come from single precision, as a tensor's `item()`."""
    fit_single = array("f", [a, b]).tolist() == [a, b]
    # Counts and Julian dates such as 2460000.5 fit, too. But they are exact, and differ by large steps.
    return _ROUNDING[4 if fit_single and abs(a - b) < _SMALLEST_EXACT_STEP else 8]


def _are_equal(a: Any, b: Any, close: Close | None) -> bool:
    """Compare two values of a type that does not contain others."""
    if type(a) is float:
        if a == b or (math.isnan(a) and math.isnan(b)):
            return True
        close = close or _rounding_of_floats(a, b)
        return math.isclose(a, b, rel_tol=close.rel, abs_tol=close.abs)
    if type(a) is complex:
        close = close or _ROUNDING[8]
        if cmath.isfinite(a) and cmath.isfinite(b):
            return cmath.isclose(a, b, rel_tol=close.rel, abs_tol=close.abs)
        return _are_equal(a.real, b.real, close) and _are_equal(a.imag, b.imag, close)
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
