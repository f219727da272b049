"""Pickles mpmath's numbers with all their digits. It never imports mpmath.

    mp.dps = 100
    THIRD = mpf(1) / 3
    mp.dps = 30
    master.submit(lambda: THIRD)  # since mpmath 1.4, its own pickle rounds to the precision of who loads it

No setting is right for loading, because each number has its own precision. So a number is made as mpmath
makes it, and then gets its exact digits. The pickle calls only mpmath, so any worker can load it.
"""

from __future__ import annotations

import sys
from typing import Any

from pymw.programs.pickles.pickled_call import PickledCall

_MODULE = "mpmath.ctx_mp_python"


def are_rounded_by(reduction: Any) -> bool:
    """Return whether a reduction is that of a real or complex number of mpmath 1.4."""
    module = sys.modules.get(_MODULE)
    if module is None or type(reduction) is not tuple or len(reduction) != 2:
        return False
    return any(reduction[0] is getattr(module, name, None) for name in ("_make_mpf", "_make_mpc"))


def completed(reduction: tuple[Any, ...]) -> tuple[Any, ...]:
    """Return such a reduction with a state that undoes the rounding."""
    make, parts = reduction
    exact = tuple(map(_exact, parts))
    slots = {"_mpf_": exact[0]} if len(exact) == 1 else {"_mpc_": exact}
    return make, parts, (None, slots)


def _exact(part: tuple[Any, ...]) -> Any:
    """Return what loads as a real part, with the worker's type of integers: it may have gmpy2."""
    sign, digits, exponent, _bits = part
    if not digits:  # zero, infinite or not a number
        return part
    from_man_exp = sys.modules["mpmath.libmp"].from_man_exp
    return PickledCall(from_man_exp, -digits if sign else digits, exponent)
