"""Compares two untrusted values that pymw.results.untrusted.stand_ins has read."""

from __future__ import annotations

import cmath
import math
from collections import deque
from collections.abc import Iterable
from types import SimpleNamespace
from typing import Any

from pymw.results.untrusted.nesting import FROZENDICT
from pymw.results.untrusted.numpy_values import numpy
from pymw.results.untrusted.stand_ins import NamedThing, StandIn
from pymw.tasks.agreement import Close

Pairs = Iterable[tuple[Any, Any]]
_MAPPINGS = (dict, *FROZENDICT)
_CONTAINERS = (list, tuple, deque, *_MAPPINGS, set, frozenset, StandIn, SimpleNamespace)


def _are_arrays_close(a: Any, b: Any, close: Close) -> bool:
    """Return whether two arrays of one class agree, not counting the elements of object arrays.

    Their elements may differ in size: an integer has 4 bytes on Windows and 8 elsewhere.
    """
    if a.shape != b.shape or a.dtype.kind != b.dtype.kind:
        return False
    if isinstance(a, numpy.ma.MaskedArray):
        if not numpy.array_equal(numpy.ma.getmaskarray(a), numpy.ma.getmaskarray(b)):
            return False
        a, b = a.filled(a.fill_value), b.filled(a.fill_value)  # ignores the values behind the mask
    if a.dtype.names is not None:
        return a.dtype.names == b.dtype.names and all(
            _are_arrays_close(a[name], b[name], close) for name in a.dtype.names
        )
    kind = a.dtype.kind
    if kind == "O":
        return True
    if kind == "c":
        return bool(numpy.all(_near(a, b, close) | (_same(a.real, b.real) & _same(a.imag, b.imag))))
    if kind == "f":
        return bool(numpy.all(_near(a, b, close) | _same(a, b)))
    if kind in "mM":
        return bool(numpy.all((a == b) | (numpy.isnat(a) & numpy.isnat(b))))
    return bool(numpy.array_equal(a, b))


def _near(a: Any, b: Any, close: Close) -> Any:
    """Return for each element whether both are finite numbers within the tolerance."""
    wide = numpy.result_type(a.dtype, b.dtype, "f8")  # half or single precision would round the tolerance
    a, b = a.astype(wide), b.astype(wide)
    with numpy.errstate(all="ignore"):
        size = numpy.maximum(abs(a), abs(b))
        return numpy.isfinite(size) & (abs(a - b) <= numpy.maximum(close.rel * size, close.abs))


def _same(a: Any, b: Any) -> Any:
    return (a == b) | (numpy.isnan(a) & numpy.isnan(b))


def are_close(first: Any, second: Any, close: Close, steps: int) -> bool:
    """Return whether two values agree.

    An honest value never has more parts than its pickle has bytes.

    Args:
        steps: pairs of parts to compare; False if there are more.
    """
    waiting = [(first, second)]
    met = set[tuple[int, int]]()  # containers, which may contain themselves
    while waiting:
        a, b = waiting.pop()
        steps -= 1
        if steps < 0 or type(a) is not type(b):
            return False
        if isinstance(a, _CONTAINERS):
            if (id(a), id(b)) in met:
                continue
            met.add((id(a), id(b)))
            parts = _parts(a, b)
        elif numpy is not None and isinstance(a, numpy.ndarray):
            if not _are_arrays_close(a, b, close):
                return False
            parts = zip(a.flat, b.flat, strict=True) if a.dtype.kind == "O" else ()
        else:
            parts = () if _are_equal(a, b, close) else None
        if parts is None:
            return False
        waiting += parts
    return True


def _parts(a: Any, b: Any) -> Pairs | None:
    """Return the elements of two containers of one type in pairs; None if they differ otherwise."""
    if isinstance(a, StandIn):
        return (a.class_name, b.class_name), (a.given, b.given), (a.state, b.state), (a.parts, b.parts)
    if isinstance(a, SimpleNamespace):
        return [(vars(a), vars(b))]
    if isinstance(a, _MAPPINGS) and a.keys() == b.keys():
        return [(value, b[key]) for key, value in a.items()]
    if len(a) != len(b):
        return None
    if isinstance(a, _MAPPINGS):
        return [*zip(a, b, strict=True), *zip(a.values(), b.values(), strict=True)]
    if isinstance(a, set | frozenset):
        return () if a == b else zip(_sorted(a), _sorted(b), strict=True)
    return zip(a, b, strict=True)


def _sorted(elements: Iterable[Any]) -> list[Any]:
    """Return the elements of a set in an order that puts close numbers at the same positions."""
    try:
        return sorted(elements)
    except TypeError:
        return sorted(elements, key=repr)


def _are_equal(a: Any, b: Any, close: Close) -> bool:
    """Compare two values of a type that does not contain others."""
    if type(a) is float:
        is_close = math.isclose(a, b, rel_tol=close.rel, abs_tol=close.abs)
        return is_close or (math.isnan(a) and math.isnan(b))
    if type(a) is complex:
        if cmath.isfinite(a) and cmath.isfinite(b):
            return cmath.isclose(a, b, rel_tol=close.rel, abs_tol=close.abs)
        return _are_equal(a.real, b.real, close) and _are_equal(a.imag, b.imag, close)
    if isinstance(a, NamedThing):
        return bool(a.key == b.key)
    if numpy is not None and isinstance(a, numpy.generic):
        return _are_arrays_close(numpy.asarray(a), numpy.asarray(b), close)
    return bool(a == b) or repr(a) == repr(b)  # Decimal("NaN") does not equal itself
