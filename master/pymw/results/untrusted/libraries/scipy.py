"""scipy: compiled code trusts the places that sparse arrays, trees and splines name, so these are checked."""

# mypy: disable-error-code="import-untyped,import-not-found"

from __future__ import annotations

import sys
from typing import Any

import numpy
from scipy import interpolate, spatial, special, stats

from pymw.results.untrusted.classes import named, set_attributes

_ARRAYS = ("data", "indices", "indptr", "offsets", "rows")  # of sparse arrays


def _sparse(made: Any, state: Any) -> None:
    set_attributes(made, state)
    parts = vars(made)
    whole = [each for each in (*map(parts.get, _ARRAYS), *parts.get("coords", ())) if each is not None]
    if not {numpy.ndarray}.issuperset(map(type, whole)):
        raise TypeError("a sparse array that does not consist of arrays")
    shape = parts.get("_shape")
    if type(shape) is not tuple or not all(
        isinstance(each, int | numpy.integer) and each >= 0 for each in shape
    ):
        raise TypeError("a sparse array without a shape")
    if "indptr" in parts:
        made.check_format(full_check=True)
    elif "coords" in parts:
        made._check()


def _distribution(made: Any, state: Any) -> None:
    """Find a distribution of scipy.stats by its name. Its own __setstate__ runs text of the state."""
    name = state["name"]
    found = getattr(stats, name, None) if type(name) is str and name.isidentifier() else None
    if type(found) is not type(made):
        raise ValueError("a distribution that scipy.stats does not have")
    made.__dict__.update(vars(found))


def _tree(made: Any, state: Any) -> None:
    """Grow a tree anew from its points."""
    points = next(
        each for each in state if type(each) is numpy.ndarray and each.dtype == "f8" and each.ndim == 2
    )
    spatial.cKDTree.__init__(made, points)


def _hull(made: Any, state: Any) -> None:
    """Check that triangles name existing points and neighbours."""
    attributes = named(type(made), state)
    points = attributes.get("_points", attributes.get("points"))
    simplices = attributes.get("simplices")
    limits = {
        "simplices": points,
        "neighbors": simplices,
        "_vertices": points,
        "_vertex_to_simplex": simplices,
    }
    for name, target in limits.items():
        places = attributes.get(name)
        if places is None:
            continue
        if type(places) is not numpy.ndarray or type(target) is not numpy.ndarray or places.dtype.kind != "i":
            raise TypeError("a triangulation that does not consist of arrays")
        if places.size and not -1 <= places.min() <= places.max() < len(target):
            raise ValueError("a triangulation with places that do not exist")
    if attributes.get("_qhull") is not None:
        raise TypeError("a triangulation that is not done")
    set_attributes(made, state)


def _spline(made: Any, state: Any) -> None:
    set_attributes(made, state)
    interpolate.BSpline(made.t, made.c, made.k, axis=made.axis)  # raises ValueError


def _pieces(made: Any, state: Any) -> None:
    set_attributes(made, state)
    kind = interpolate.BPoly if isinstance(made, interpolate.BPoly) else interpolate.PPoly
    kind(made.c, made.x, axis=made.axis)  # raises ValueError


def _fitted(made: Any, state: Any) -> None:
    set_attributes(made, state)
    knots, coefficients, degree = made._eval_args
    if type(degree) is not int or not 1 <= degree <= 5 or len(coefficients) < len(knots) - degree - 1:
        raise ValueError("a spline with too few coefficients")
    if not {numpy.ndarray}.issuperset((type(knots), type(coefficients))) or len(knots) < 2 * degree + 2:
        raise ValueError("a spline with too few knots")


DATA = {"scipy._lib._util._RichResult", "scipy.optimize._optimize.OptimizeResult"}
_FITTED = "scipy.interpolate._fitpack2"
_STEPS = (
    "_call_linear_np",
    "_call_linear",
    "_call_nearest",
    "_call_previousnext",
    "_call_spline",
    "_call_nan_spline",
)
_SPECIAL = ("scipy.special._special_ufuncs", "scipy.special._ufuncs")
_ARRAY_MODULES = ("scipy._lib.array_api_compat.numpy", "numpy")
VALUES = {
    **{name: sys.modules[name] for name in _ARRAY_MODULES if name in sys.modules},
    **{
        f"{module}.{name}": found
        for module in _SPECIAL
        for name, found in vars(special).items()
        if isinstance(found, numpy.ufunc)
    },
    "scipy._lib.array_api_compat.numpy._aliases.asarray": numpy.asarray,
    f"{_FITTED}.UnivariateSpline": interpolate.UnivariateSpline,
    f"{_FITTED}.LSQUnivariateSpline": interpolate.LSQUnivariateSpline,
    f"{_FITTED}.InterpolatedUnivariateSpline": interpolate.InterpolatedUnivariateSpline,
    **{
        f"scipy.interpolate._interpolate.interp1d.{name}": getattr(interpolate.interp1d, name, None)
        for name in _STEPS
    },
}
NEW = {"scipy.spatial._ckdtree.cKDTree": spatial.cKDTree.__new__}
STATES = {
    "scipy.sparse._base._spbase": _sparse,
    "scipy.stats._distn_infrastructure.rv_generic": _distribution,
    "scipy.spatial._ckdtree.cKDTree": _tree,
    "scipy.spatial._qhull._QhullUser": _hull,
    "scipy.interpolate._bsplines.BSpline": _spline,
    "scipy.interpolate._interpolate._PPolyBase": _pieces,
    "scipy.interpolate._fitpack2.UnivariateSpline": _fitted,
}
