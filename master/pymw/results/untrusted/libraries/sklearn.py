"""scikit-learn: fitted models are attributes; compiled code trusts the places that trees name."""

from functools import partial
from types import FunctionType
from typing import Any

import numpy
from sklearn import feature_selection, metrics
from sklearn._loss import _loss
from sklearn.metrics import DistanceMetric
from sklearn.neighbors import BallTree, KDTree
from sklearn.tree._tree import Tree

from pymw.results.untrusted.classes import set_attributes
from pymw.results.untrusted.libraries import rebuilds
from pymw.results.untrusted.placeholders import Name, refusal

_MOST_FEATURES = 1 << 24
_LOSSES = [name for name in vars(_loss).copy() if name.startswith("Cy")]


def _tree(_cls: Any, features: Any, classes: Any, outputs: Any, *categories: Any) -> Any:
    """Make an empty tree. Since 1.10 it has a count of categories for each feature."""
    if type(features) is not int or type(outputs) is not int or not 0 < features < _MOST_FEATURES:
        raise TypeError("invalid tree")
    for counts, length in zip((classes, *categories), (outputs, features), strict=False):
        if type(counts) is not numpy.ndarray or counts.dtype != numpy.intp or counts.shape != (length,):
            raise TypeError("invalid tree")
    if outputs and not 0 < classes.min() <= classes.max() < _MOST_FEATURES:
        raise ValueError("invalid tree")
    return Tree(features, classes, outputs, *categories)


def _fill_tree(made: Any, state: Any) -> None:
    """Check that each node is below the one that names it, and asks for an existing feature."""
    nodes, values = state["nodes"], state["values"]
    places = numpy.arange(len(nodes))
    is_leaf = nodes["left_child"] == -1
    for side in ("left_child", "right_child"):
        below = (nodes[side] > places) & (nodes[side] < len(nodes))
        if not numpy.all(below | is_leaf):
            raise ValueError("a tree with nodes that do not exist")
    if not numpy.all(is_leaf | ((nodes["feature"] >= 0) & (nodes["feature"] < made.n_features))):
        raise ValueError("a tree that asks for features that do not exist")
    if state["node_count"] != len(nodes) or len(nodes) == 0 or len(values) != len(nodes):
        raise ValueError("a tree of another size")
    made.__setstate__(state)  # checks the types and shapes of both arrays


def _loss_function(cls: Any, *numbers: Any) -> Any:
    if not {float}.issuperset(map(type, numbers)):
        raise TypeError("invalid loss function")
    return cls(*numbers)


@rebuilds(1, 2)
def _loss_again(cls: Any, _checksum: Any, state: Any) -> Any:
    """Build a loss function without numbers."""
    if state not in (None, ()) or cls not in vars(_loss).copy().values():
        raise TypeError("invalid loss function")
    return cls()


def _metric(cls: Any) -> Any:
    if isinstance(cls, Name):
        how = "as the metric of a tree of neighbours (a model with algorithm='brute' has no tree)"
        raise refusal(cls.name, how, checked=True)
    if not issubclass(cls, DistanceMetric):
        raise TypeError("invalid metric")
    return cls()


def _neighbours(cls: Any) -> Any:
    if not issubclass(cls, KDTree | BallTree):
        raise TypeError("invalid tree")
    return cls(numpy.zeros((1, 1)))


@rebuilds(1, 2, 3)
def _fill_neighbours(made: Any, state: Any) -> None:
    """Grow a tree anew from its points and their weights. It keeps its counts of searches."""
    points, leaf_size, counts, metric, weights = state[0], state[4], state[7:11], state[11], state[12]
    if not {numpy.ndarray, type(None)}.issuperset((type(points), type(weights))):
        raise TypeError("invalid tree")
    if not {int}.issuperset(map(type, (leaf_size, *counts))) or not isinstance(metric, DistanceMetric):
        raise TypeError("invalid tree")
    made.__init__(points, leaf_size=leaf_size, metric=metric, sample_weight=weights)
    own = made.__getstate__()
    made.__setstate__((*own[:7], *counts, *own[11:]))


def _isotonic(made: Any, state: Any) -> None:
    """Make the function that goes through a regression's points anew."""
    set_attributes(made, state)
    points = vars(made).get("X_thresholds_"), vars(made).get("y_thresholds_")
    if not {numpy.ndarray}.issuperset(map(type, points)):
        raise TypeError("a regression that does not consist of arrays")
    made._build_f(*points)


_METRICS = ("Euclidean", "Manhattan", "Chebyshev", "Haversine")
_WITHOUT_NUMBERS = [f"{name}Distance{bits}" for name in _METRICS for bits in (64, 32)]
_CHOSEN = (feature_selection, metrics, metrics.pairwise)  # whose functions estimators take as parameters
VALUES = {
    f"{member.__module__}.{member.__qualname__}": member
    for module in _CHOSEN
    for member in vars(module).copy().values()
    if isinstance(member, FunctionType) and member.__module__.startswith("sklearn.")
}
DATA = {"sklearn.base.BaseEstimator", "sklearn.utils._bunch.Bunch"}
CALLS = {
    **{f"sklearn._loss._loss.__pyx_unpickle_{name}": _loss_again for name in _LOSSES},
    **{f"_loss.{name}": partial(_loss_function, getattr(_loss, name)) for name in _LOSSES},
    "sklearn.metrics._dist_metrics.newObj": _metric,
    "sklearn.neighbors._kd_tree.newObj": _neighbours,
    "sklearn.neighbors._ball_tree.newObj": _neighbours,
}
NEW = {
    "sklearn.tree._tree.Tree": _tree,
    "sklearn.neighbors._kd_tree.KDTree": _neighbours,
    "sklearn.neighbors._ball_tree.BallTree": _neighbours,
    **{f"sklearn._loss._loss.{name}": _loss_function for name in _LOSSES},
    **{f"sklearn.metrics._dist_metrics.{name}": _metric for name in _WITHOUT_NUMBERS},
}
STATES = {
    "sklearn.isotonic.IsotonicRegression": _isotonic,
    "sklearn.tree._tree.Tree": _fill_tree,
    "sklearn.neighbors._kd_tree.KDTree": _fill_neighbours,
    "sklearn.neighbors._ball_tree.BallTree": _fill_neighbours,
    **{f"sklearn.metrics._dist_metrics.{name}": lambda *_: None for name in _WITHOUT_NUMBERS},
}
