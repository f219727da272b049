"""uncertainties: numbers with the variables that they depend on."""

from collections import defaultdict
from typing import Any

from pymw.results.untrusted.classes import set_attributes


def _combination(made: Any, state: Any) -> None:
    (parts,) = state
    if type(parts) not in (dict, defaultdict, list):
        raise TypeError("invalid combination of variables")
    set_attributes(made, {"linear_combo": parts})


DATA = {"uncertainties.core.AffineScalarFunc", "uncertainties.core.Variable"}
UNIQUE = {"uncertainties.core.Variable"}
STATES = {"uncertainties.core.LinearCombination": _combination}
