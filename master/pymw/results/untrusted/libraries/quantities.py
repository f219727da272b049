"""quantities: arrays with powers of units, which must be in the program's own registry."""

from typing import Any

import numpy
import quantities
from quantities import Quantity, UncertainQuantity, UnitQuantity
from quantities.dimensionality import Dimensionality
from quantities.registry import unit_registry

from pymw.results.untrusted.placeholders import Unfinished

_ARRAYS = {(cls.__module__, cls.__name__): cls for cls in (Quantity, UncertainQuantity)}


def _unit(name: Any, *_definition: Any) -> Any:
    # The registry would evaluate anything more than a name.
    unit = unit_registry[name] if type(name) is str and name.isidentifier() else None
    if not isinstance(unit, UnitQuantity):
        raise TypeError("not a unit")
    return unit


def _empty(name: Any, *_: Any) -> Unfinished:
    return Unfinished(numpy.zeros(0).view(_ARRAYS[name.key]))


def _quantity(made: Any, units: Any) -> None:
    if type(units) is not Dimensionality or not all(
        isinstance(unit, UnitQuantity) and isinstance(power, int | float | numpy.number)
        for unit, power in units.items()
    ):
        raise TypeError("not the units of a quantity")
    made._dimensionality = units


def _uncertain(made: Any, state: Any) -> None:
    units, uncertainty = state
    if type(uncertainty) is not Quantity:
        raise TypeError("not an uncertainty")
    _quantity(made, units)
    made._uncertainty = uncertainty


CALLS = {
    "quantities.quantity._reconstruct_quantity": _empty,
    **{
        f"{cls.__module__}.{cls.__name__}": _unit
        for cls in vars(quantities.unitquantity).copy().values()
        if isinstance(cls, type) and issubclass(cls, UnitQuantity)
    },
}
STATES = {
    "quantities.quantity.Quantity": _quantity,
    "quantities.uncertainquantity.UncertainQuantity": _uncertain,
    "quantities.unitquantity.UnitQuantity": lambda _made, _state: None,  # it stays as the program has it
}
