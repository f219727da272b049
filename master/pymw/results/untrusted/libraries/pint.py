"""pint: a number and the names of its units, which must be in the program's own registry."""

import re
from contextlib import suppress
from decimal import Decimal
from fractions import Fraction
from functools import partial
from typing import Any

import pint
from pint.util import UnitsContainer

_POWERS: tuple[type, ...] = (int, float, Fraction)
_NUMBERS: tuple[type, ...] = (*_POWERS, complex, Decimal)
with suppress(ImportError):  # pint works without numpy
    import numpy

    _POWERS += (numpy.number,)
    _NUMBERS += (numpy.number, numpy.ndarray)

_NAME = re.compile(r"\w{1,100}|\[\w{1,100}\]")  # of a unit, or of a dimension such as [length]


def _checked(units: Any) -> Any:
    if type(units) is not UnitsContainer:
        raise TypeError("invalid units")
    for name in units:
        pint.application_registry.parse_units(name)  # prefixed units are only defined when they are asked for
    return units


def _quantity(kind: str, _cls: Any, magnitude: Any, units: Any) -> Any:
    if not isinstance(magnitude, _NUMBERS) and type(magnitude).__module__ != "uncertainties.core":
        raise TypeError("a quantity that does not consist of numbers")  # text would be evaluated
    return getattr(pint.application_registry, kind)(magnitude, _checked(units))


def _unit(_cls: Any, units: Any) -> Any:
    return pint.application_registry.Unit(_checked(units))


def _fill_units(made: Any, state: Any) -> None:
    names, unity, kind = state
    if not isinstance(names, dict) or type(unity) not in (int, float) or kind is not float:
        raise TypeError("invalid units")
    if not all(type(name) is str and _NAME.fullmatch(name) for name in names):
        raise ValueError("invalid name of a unit")
    if not all(isinstance(power, _POWERS) for power in names.values()):
        raise TypeError("invalid power of a unit")
    made.__setstate__(state)


CALLS = {
    "pint._unpickle_measurement": partial(_quantity, "Measurement"),
    "pint._unpickle_quantity": partial(_quantity, "Quantity"),
    "pint._unpickle_unit": _unit,
}
STATES = {"pint.util.UnitsContainer": _fill_units}
