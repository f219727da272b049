"""scipy: compiled code trusts the places that sparse arrays, trees and splines name, so these are checked."""

import sys
from functools import partial
from typing import Any

import numpy
from scipy import interpolate, spatial, special, stats

from pymw.results.untrusted.classes import named, set_attributes
from pymw.results.untrusted.libraries import Function, name_of, rebuilds

_ARRAYS = ("data", "indices", "indptr", "offsets", "rows")  # of sparse arrays
_SETTINGS = (int, float, numpy.number, numpy.random.RandomState, numpy.random.Generator, type(None))
# scipy's wrapper of numpy, to which many objects refer. It has moved in 1.18, and a sender may have either.
_WRAPPERS = ("scipy._external.array_api_compat.numpy", "scipy._lib.array_api_compat.numpy")
_WRAPPER = next((sys.modules[name] for name in _WRAPPERS if name in sys.modules), numpy)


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


@rebuilds("__doc__", "_parse_arg_template", "vecentropy")
def _distribution(made: Any, state: Any) -> None:
    """Find a distribution of scipy.stats by its name, and take only numbers and generators from the state.

    scipy runs the text of its template and of its shapes, which therefore stay this computer's.
    """
    name = state["name"]
    distribution: Any = vars(stats).get(name) if type(name) is str else None
    if type(distribution) is not type(made):
        raise ValueError("a distribution that scipy.stats does not have")
    own = vars(distribution)
    parameters = dict(own["_ctor_param"])
    for key, value in state["_ctor_param"].items():
        if key in parameters and (
            isinstance(value, _SETTINGS) or (type(value) is str and value == own.get(key))
        ):
            parameters[key] = value
    settings = {key: value for key, value in state.items() if key in own and isinstance(value, _SETTINGS)}
    vars(made).update(own | settings, _ctor_param=parameters, numargs=own["numargs"])
    made._attach_methods()


@rebuilds(0, 7)
def _tree(made: Any, state: Any) -> None:
    """Grow a tree anew from its points. Its state does not say how it was split, but their order shows it."""
    points, leaf_size, order, box = state[1], state[4], state[7], state[8]
    if type(points) is not numpy.ndarray or type(box) not in (numpy.ndarray, type(None)):
        raise TypeError("a tree that does not consist of arrays")
    for is_compact, is_balanced in ((True, True), (False, False), (True, False), (False, True)):
        spatial.cKDTree.__init__(made, points, leaf_size, is_compact, True, is_balanced, box)
        if type(order) is not numpy.ndarray or numpy.array_equal(made.indices, order):
            return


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
    """Check the coefficients as compiled code reads them: along their first axis, whatever `axis` says."""
    set_attributes(made, state)
    interpolate.BSpline(made.t, made.c, made.k)  # raises ValueError


def _pieces(made: Any, state: Any) -> None:
    set_attributes(made, state)
    interpolate.PPoly(made.c, made.x)  # raises ValueError; a BPoly has the same shapes


def _front(inner: str, made: Any, state: Any) -> None:
    """Complete a spline that leaves its work to an instance of the class `inner`, which has its own check.

    In place of the module for its arrays, the state has an empty array of that module.
    """
    attributes = {"_delegate_to": state[0]} if isinstance(made, interpolate.BSpline) else state
    set_attributes(made, attributes | {"_xp": _WRAPPER, "_xp_internal": _WRAPPER})
    if name_of(type(made._delegate_to)) != inner:
        raise TypeError("a spline that consists of something else")


def _fitted(made: Any, state: Any) -> None:
    set_attributes(made, state)
    knots, coefficients, degree = made._eval_args
    if type(degree) is not int or not 1 <= degree <= 5 or len(coefficients) < len(knots) - degree - 1:
        raise ValueError("a spline with too few coefficients")
    if not {numpy.ndarray}.issuperset((type(knots), type(coefficients))) or len(knots) < 2 * degree + 2:
        raise ValueError("a spline with too few knots")


DATA = {"scipy._lib._util._RichResult", "scipy.optimize._optimize.OptimizeResult"}
_FITTED = "scipy.interpolate._fitpack2"
_STEPS = [name for name in vars(interpolate.interp1d).copy() if name.startswith("_call_")]
_SPECIAL = ("scipy.special._special_ufuncs", "scipy.special._ufuncs")
VALUES = {
    "numpy": numpy,
    **dict.fromkeys(_WRAPPERS, _WRAPPER),
    **{f"{name}._aliases.asarray": _WRAPPER.asarray for name in _WRAPPERS},
    **{
        f"{module}.{name}": function
        for module in _SPECIAL
        for name, function in vars(special).copy().items()
        if isinstance(function, numpy.ufunc)
    },
    f"{_FITTED}.UnivariateSpline": interpolate.UnivariateSpline,
    f"{_FITTED}.LSQUnivariateSpline": interpolate.LSQUnivariateSpline,
    f"{_FITTED}.InterpolatedUnivariateSpline": interpolate.InterpolatedUnivariateSpline,
    **{
        f"scipy.interpolate._interpolate.interp1d.{name}": getattr(interpolate.interp1d, name)
        for name in _STEPS
    },
}
NEW = {"scipy.spatial._ckdtree.cKDTree": spatial.cKDTree.__new__}
STATES: dict[str, Function] = {
    "scipy.sparse._base._spbase": _sparse,
    "scipy.stats._distn_infrastructure.rv_generic": _distribution,
    "scipy.spatial._ckdtree.cKDTree": _tree,
    "scipy.spatial._qhull._QhullUser": _hull,
    "scipy.interpolate._bsplines.BSpline": _spline,
    "scipy.interpolate._interpolate._PPolyBase": _pieces,
    "scipy.interpolate._fitpack2.UnivariateSpline": _fitted,
}
if hasattr(interpolate._bsplines, "_BSpline"):  # since 1.18
    STATES["scipy.interpolate._bsplines._BSpline"] = _spline
    for _cls in (interpolate.BSpline, interpolate.PPoly, interpolate.BPoly):
        STATES[name_of(_cls)] = partial(_front, f"{_cls.__module__}._{_cls.__name__}")
