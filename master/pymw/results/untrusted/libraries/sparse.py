"""sparse: compiled code trusts the coordinates, so they are checked."""

from typing import Any

import numpy


def _coordinates(made: Any, state: Any) -> None:
    places, data, shape, _fill_value = state
    if type(places) is not numpy.ndarray or type(data) is not numpy.ndarray or places.dtype.kind not in "iu":
        raise TypeError("invalid sparse array")
    if type(shape) is not tuple or places.shape != (len(shape), len(data)):
        raise ValueError("a sparse array of another shape")
    for row, length in zip(places, shape, strict=True):
        if row.size and not 0 <= row.min() <= row.max() < length:
            raise ValueError("a sparse array with places that do not exist")
    made.__setstate__(state)


STATES = {"sparse.numba_backend._coo.core.COO": _coordinates}
