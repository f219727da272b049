"""Compares two numbers or two arrays, for closeness.py.

The second one is the trusted one. Without a tolerance, it decides what counts as rounding.
"""

from __future__ import annotations

import cmath
import math
from array import array
from collections.abc import Iterator
from enum import IntEnum
from typing import Any

from pymw.results.untrusted.numpy_values import numpy
from pymw.tasks.agreement import Close

# What counts as rounding, by the bytes of a float. An hour is 2e-6 of a timestamp, and must not pass.
_ROUNDING = {2: Close(1e-2, 1e-3), 4: Close(1e-4, 1e-5), 8: Close(1e-7, 1e-9)}
_SMALLEST_EXACT_STEP = 1 / 8
_SINGLE_STEP, _LARGEST_SINGLE_COUNT = 2**-23, 2**24
_PIECE = 1 << 18  # bytes of an array at a time: a comparison makes many temporary copies


class Match(IntEnum):
    """How well two numbers agree. The worst match of a value's parts is that of the value."""

    DIFFERENT = 0
    # The difference is small only beside 1, or beside other elements. It may be the noise around a zero, as
    # after an FFT. Or the number is small by nature, like the charge of an electron, and is wrong.
    UNDECIDED = 1
    AGREED = 2


def of_floats(a: float, b: float, close: Close | None) -> Match:
    """Compare two floats."""
    if a == b or (math.isnan(a) and math.isnan(b)):
        return Match.AGREED
    tolerance = close or _rounding_of_floats(a, b)
    if not math.isclose(a, b, rel_tol=tolerance.rel, abs_tol=tolerance.abs):
        return Match.UNDECIDED if close is None and _are_neighbours_in_single(a, b) else Match.DIFFERENT
    return Match.AGREED if close or math.isclose(a, b, rel_tol=tolerance.rel) else Match.UNDECIDED


def _rounding_of_floats(a: float, b: float) -> Close:
    """Return the tolerance for two floats. They may come from single precision, as a tensor's `item()`."""
    # Counts and Julian dates such as 2460000.5 fit, too. But they are exact, and differ by large steps.
    return _ROUNDING[4 if _fit_single(a, b) and abs(a - b) < _SMALLEST_EXACT_STEP else 8]


def _are_neighbours_in_single(a: float, b: float) -> bool:
    """Return whether a large step between two floats may still be the last bits of single precision."""
    # Where all counts fit, only the nearest ones are in doubt: a day is four steps of a Julian date.
    steps = 3 if abs(b) < _LARGEST_SINGLE_COUNT else 16
    return _fit_single(a, b) and math.isclose(a, b, rel_tol=steps * _SINGLE_STEP)


def _fit_single(a: float, b: float) -> bool:
    return array("f", [a, b]).tolist() == [a, b]


def of_complex(a: complex, b: complex, close: Close | None) -> Match:
    """Compare two complex numbers."""
    of_parts = min(of_floats(a.real, b.real, close), of_floats(a.imag, b.imag, close))
    if not (cmath.isfinite(a) and cmath.isfinite(b)):
        return of_parts
    tolerance = close or _ROUNDING[8]
    is_near = cmath.isclose(a, b, rel_tol=tolerance.rel, abs_tol=tolerance.abs)
    if close:
        return Match.AGREED if is_near else Match.DIFFERENT
    return max(of_parts, Match.UNDECIDED) if is_near else of_parts


def of_arrays(a: Any, b: Any, close: Close | None) -> tuple[Match, int]:
    """Compare arrays of one shape, kind and mask; also return the flat index of a DIFFERENT element.

    Their elements may differ in size: an integer has 4 bytes on Windows and 8 elsewhere.
    """
    length = max(1, _PIECE // max(a.itemsize, b.itemsize, 1))
    match, tolerance = Match.AGREED, close
    for number, (own, trusted) in enumerate(zip(_pieces(a, length), _pieces(b, length), strict=True)):
        passing = _same(own, trusted)
        if b.dtype.kind in "fc" and not passing.all():
            tolerance = tolerance or _rounding_of_array(b, length)
            passing |= _near(own, trusted, tolerance)
            if close is None and not _have_same_digits(own, trusted, tolerance.rel):
                match = Match.UNDECIDED
        if not passing.all():
            return Match.DIFFERENT, number * length + int(passing.argmin())
    return match, 0


def _pieces(whole: Any, length: int) -> Iterator[Any]:
    """Yield flat copies of an array's parts. Masked elements are zero, and so neither differ nor excuse."""
    data, mask = numpy.asarray(whole), numpy.ma.getmask(whole)
    for start in range(0, data.size, length):
        if data.flags.c_contiguous:
            piece = data.reshape(-1)[start : start + length].copy()
        else:
            piece = data[numpy.unravel_index(numpy.arange(start, min(start + length, data.size)), data.shape)]
        if mask is not numpy.ma.nomask:
            piece[mask.flat[start : start + length]] = numpy.zeros((), data.dtype)
        yield piece


def _rounding_of_array(trusted: Any, length: int) -> Close:
    """Return the tolerance for an array. Its zeros have the errors of its large elements, as after an FFT."""
    precision = numpy.finfo(trusted.dtype)
    usual = _ROUNDING[min(precision.dtype.itemsize, 8)]
    parts = (part for piece in _pieces(trusted, length) for part in (piece.real, piece.imag))
    largest = max(abs(part[numpy.isfinite(part)]).max(initial=0) for part in parts)
    last_digits = 16 * float(precision.eps) * float(largest)
    return Close(usual.rel, max(usual.abs, last_digits))


def _have_same_digits(a: Any, b: Any, relative: float) -> bool:
    """Return whether all elements agree by their own size. A real part does not excuse an imaginary one."""
    parts = [(a.real, b.real), (a.imag, b.imag)] if b.dtype.kind == "c" else [(a, b)]
    return all((_same(*pair) | _near(*pair, Close(relative))).all() for pair in parts)


def _near(a: Any, b: Any, close: Close) -> Any:
    """Return for each element whether both are finite numbers within the tolerance."""
    wide = numpy.result_type(a.dtype, b.dtype, "f8")  # half or single precision would round the tolerance
    a, b = a.astype(wide), b.astype(wide)
    with numpy.errstate(all="ignore"):
        size = numpy.maximum(abs(a), abs(b))
        return numpy.isfinite(size) & (abs(a - b) <= numpy.maximum(close.rel * size, close.abs))


def _same(a: Any, b: Any) -> Any:
    """Return for each element whether both are equal, or both are NaN or NaT."""
    if a.dtype.kind == "c":
        return _same(a.real, b.real) & _same(a.imag, b.imag)
    if a.dtype.kind in "fmM":
        return (a == b) | (numpy.isnan(a) & numpy.isnan(b))
    return a == b
