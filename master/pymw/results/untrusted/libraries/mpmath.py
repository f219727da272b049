"""mpmath: a number is a sign, hexadecimal digits, an exponent and a count of bits."""

from __future__ import annotations

import re
from typing import Any

_DIGITS = re.compile(r"[0-9a-f]{1,5000}", re.ASCII)
_MOST = 1 << 24  # exponent: a number is shown with that many digits


def _check(parts: Any) -> None:
    sign, digits, exponent, bits = parts
    if type(digits) is not str or not _DIGITS.fullmatch(digits) or sign not in (0, 1):
        raise ValueError("invalid number")
    if not {int}.issuperset(map(type, (sign, exponent, bits))) or abs(exponent) > _MOST:
        raise ValueError("invalid number")
    if int(digits, 16) and bits != int(digits, 16).bit_length():  # else arithmetic may never end
        raise ValueError("invalid number")


def _real(made: Any, state: Any) -> None:
    _check(state)
    made.__setstate__(state)


def _complex(made: Any, state: Any) -> None:
    for part in state:
        _check(part)
    made.__setstate__(state)


STATES = {"mpmath.ctx_mp_python._mpf": _real, "mpmath.ctx_mp_python._mpc": _complex}
