"""statsmodels: fitted models are attributes, some with the names of methods; a wrapper looks among them.

A formula is text that statsmodels would evaluate, so it stays text: predict() takes a design matrix, not a
table. Kalman filters are compiled; statsmodels makes them again from the model's matrices.
"""

from types import SimpleNamespace
from typing import Any

import numpy
from statsmodels.base.data import ModelData
from statsmodels.iolib.table import Cell, Row
from statsmodels.regression.linear_model import GLS, OLS, WLS
from statsmodels.tsa.ardl.model import ARDLResults, ARDLResultsWrapper, UECMResults, UECMResultsWrapper
from statsmodels.tsa.statespace import tools
from statsmodels.tsa.statespace.kalman_smoother import SmootherResults
from statsmodels.tsa.statespace.simulation_smoother import SimulationSmoothResults

from pymw.results.untrusted.classes import named, set_attributes
from pymw.results.untrusted.libraries import rebuilds

_SPACE = "statsmodels.tsa.statespace"
_COMPILED = {
    f"{_SPACE}._{module}.{precision}{name}"
    for module, name in {
        "representation": "Statespace",
        "initialization": "Initialization",
        "kalman_filter": "KalmanFilter",
        "kalman_smoother": "KalmanSmoother",
        "simulation_smoother": "SimulationSmoother",
    }.items()
    for precision in "sdcz"
}
_MADE_AGAIN = {
    *("_representations", "_statespaces", "_kalman_filters", "_kalman_smoothers", "_simulators"),
    "_initializations",
}
_FORMULA = ("restore_model_spec", "restore_design_info")  # asks to evaluate it; the second before 0.15
# Compiled classes by precision.
_CHOICES = [name for name in vars(tools).copy() if name.startswith("prefix_")]


class _LeftOut:
    """Explains the absence of an attribute that only the evaluation of a formula would give.

    It belongs to the class. If an instance had the attribute, its next pickle would ask for that evaluation.
    """

    def __init__(self, name: str) -> None:
        self._name = name

    def __get__(self, data: Any, owner: type) -> Any:
        message = f"{owner.__name__!r} object has no attribute {self._name!r}"
        if "formula" in getattr(data, "__dict__", ()):
            message += (
                ", because PyMW does not evaluate a volunteer's formula: predict in the task, or pass a "
                "design matrix, as in predict(matrix, transform=False)"
            )
        raise AttributeError(message)


@rebuilds(*_FORMULA)
def _data(made: Any, state: Any) -> None:
    attributes = named(type(made), state)
    for request in _FORMULA:
        if attributes.pop(request, False):
            name = request.removeprefix("restore_")
            setattr(ModelData, name, _LeftOut(name))
    set_attributes(made, attributes)


def _negative_binomial(made: Any, state: Any) -> None:
    """Choose the methods for the kind of likelihood, which its pickle leaves out."""
    set_attributes(made, state)
    made._initialize()


@rebuilds(*_MADE_AGAIN, *_CHOICES)
def _matrices(made: Any, state: Any) -> None:
    """Complete a model or its initialization without compiled parts: these check shapes, but not offsets."""
    attributes = named(type(made), state)
    for name in attributes:
        if name in _MADE_AGAIN:
            attributes[name] = {}
        elif name in _CHOICES:
            attributes[name] = getattr(tools, name).copy()
    if "blocks" in attributes:
        attributes["blocks"] = blocks = dict(attributes["blocks"])  # the pickle may change the other
        if not all(type(states) is tuple and numpy.min(states) >= 0 for states in blocks):
            raise ValueError("an initialization of states that do not exist")
    set_attributes(made, attributes)


@rebuilds(0)
def _bunch(made: Any, _state: Any) -> None:
    """Make the names of a dictionary its attributes, too."""
    set_attributes(made, dict(made))


DATA = {
    "statsmodels.base.wrapper.ResultsWrapper",
    "statsmodels.base.model.LikelihoodModelResults",
    f"{_SPACE}.kalman_filter.PredictionResults",
}
CALLS = {name: lambda *_: SimpleNamespace() for name in _COMPILED}
STATES = {
    "statsmodels.base.data.ModelData": _data,
    "statsmodels.discrete.discrete_model.NegativeBinomial": _negative_binomial,
    "statsmodels.tools.tools.Bunch": _bunch,
    f"{_SPACE}.initialization.Initialization": _matrices,
    f"{_SPACE}.representation.Representation": _matrices,
}
_CHOSEN = (  # classes that models and tables make their parts of
    *(Cell, Row, GLS, OLS, WLS, SmootherResults, SimulationSmoothResults),
    *(ARDLResults, ARDLResultsWrapper, UECMResults, UECMResultsWrapper),
)
VALUES = {
    **dict.fromkeys(_COMPILED, SimpleNamespace),
    **{f"{cls.__module__}.{cls.__qualname__}": cls for cls in _CHOSEN},
}
