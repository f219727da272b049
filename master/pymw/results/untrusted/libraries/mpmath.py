"""mpmath: a number is a sign, digits (hexadecimal text before 1.4), an exponent and a count of bits."""

import re
from typing import Any

import mpmath

from pymw.results.untrusted.libraries import rebuilds

_DIGITS = re.compile(r"[0-9a-f]{1,5000}", re.ASCII)
_MAX_EXPONENT = 1 << 24  # exponent: a number is shown with that many digits


def _checked(parts: Any) -> tuple[Any, ...]:
    sign, digits, exponent, bits = parts
    if type(digits) is str and _DIGITS.fullmatch(digits):
        digits = int(digits, 16)
    if not {int}.issuperset(map(type, (sign, digits, exponent, bits))) or abs(exponent) > _MAX_EXPONENT:
        raise ValueError("invalid number")
    if sign not in (0, 1) or digits < 0 or (digits and bits != digits.bit_length()):  # sums might never end
        raise ValueError("invalid number")
    return sign, mpmath.libmp.MPZ(digits), exponent, bits


@rebuilds(0, 1, 2, 3)
def _real(made: Any, state: Any) -> None:
    made._mpf_ = _checked(state)


@rebuilds(0, 1)
def _complex(made: Any, state: Any) -> None:
    real, imaginary = map(_checked, state)
    made._mpc_ = real, imaginary


def _matrix(rows: Any) -> Any:
    if type(rows) is not list or len(set(map(id, rows))) != len(rows) or {*map(type, rows)} != {list}:
        raise TypeError("invalid matrix")
    if not all(isinstance(cell, (mpmath.mpf, mpmath.mpc)) for row in rows for cell in row):
        raise TypeError("a matrix that does not consist of numbers")
    return mpmath.matrix(rows)


_MODULE = "mpmath.ctx_mp_python"
STATES = {f"{_MODULE}._mpf": _real, f"{_MODULE}._mpc": _complex}
CALLS = {
    f"{_MODULE}._make_mpf": lambda parts: mpmath.mp.make_mpf(_checked(parts)),
    f"{_MODULE}._make_mpc": lambda real, imag: mpmath.mp.make_mpc((_checked(real), _checked(imag))),
    "mpmath.matrices.matrices._make_matrix": _matrix,
}
