"""astropy: quantities are arrays with a unit; units are the program's own, and stay as they are."""

import re
import sys
from typing import Any

from astropy import coordinates, cosmology, units
from astropy.coordinates import representation
from astropy.table import BST, SCEngine, SortedArray, Table
from astropy.units.core import IrreducibleUnit, UnitBase, get_current_unit_registry

from pymw.results.untrusted.classes import set_attributes
from pymw.results.untrusted.libraries import rebuilds


def _unit(cls: Any, names: Any, _registered: Any) -> Any:
    """Find a unit that others are made of; else make one that the program does not get to know."""
    if (
        type(names) is not list
        or not {str}.issuperset(map(type, names))
        or not issubclass(cls, IrreducibleUnit)
    ):
        raise TypeError("invalid unit")
    unit = get_current_unit_registry().registry.get(names[0])
    return unit if isinstance(unit, IrreducibleUnit) else cls(names)


def _moment(cls: Any, *_: Any) -> Any:
    return object.__new__(cls)


def _details(made: Any, state: Any) -> None:
    if not isinstance(state, dict | None):
        raise TypeError("invalid details of a column")
    if state is not None:
        made._attrs = state


@rebuilds("__doc__", "_hash", "_type_id")
def _fill_unit(made: Any, state: Any) -> None:
    """Complete a new unit; leave one of the program's as it is."""
    if get_current_unit_registry().registry.get(made.name) is not made:
        set_attributes(made, state)


def _column(made: Any, state: Any) -> None:
    """Give a column its name, unit, format, description and more."""
    name, unit, form, description, more, _indices = state
    if not {str, type(None)}.issuperset(map(type, (name, form, description))):
        raise TypeError("invalid name of a column")
    if not isinstance(unit, UnitBase | None) or not isinstance(more, dict | None):
        raise TypeError("invalid unit of a column")
    made.name, made._unit, made._format, made.description, made.meta = name, unit, form, description, more


def _table(made: Any, state: Any) -> None:
    columns, more = state
    if not isinstance(columns, dict) or not isinstance(more, dict | None):
        raise TypeError("invalid table")
    Table.__init__(made, dict(columns), meta=more, copy=False)


_KINDS = (
    *(representation.BaseRepresentationOrDifferential, units.LogUnit, coordinates.BaseCoordinateFrame),
    cosmology.Cosmology,
)
_CLASSES = [
    cls
    for module in (coordinates, cosmology, units)
    for cls in vars(module).copy().values()
    if isinstance(cls, type) and issubclass(cls, _KINDS)
]
_PRIVATE = [  # whose packages differ between versions
    module
    for name, module in sys.modules.copy().items()
    if re.fullmatch(r"astropy\.cosmology\..*(scalar_inv_efuncs|parameter\._?converter)", name)
]
# A cosmology keeps the formulas that fit its parameters as attributes, and checks of their units.
_FORMULAS = [
    formula
    for home in (cosmology.LambdaCDM, *_PRIVATE)
    for name, formula in vars(home).copy().items()
    if re.fullmatch(r"validate_\w+|\w+_inv_efunc\w*|_\w+_(age|lookback_time|comoving_distance_z1z2)", name)
]
VALUES = {
    f"{cls.__module__}.{cls.__qualname__}": cls for cls in (*_CLASSES, *_FORMULAS, BST, SCEngine, SortedArray)
}
DATA = {
    "astropy.constants.constant.ConstantMeta",
    "astropy.coordinates.baseframe.BaseCoordinateFrame",
    "astropy.coordinates.sky_coordinate.SkyCoord",
    "astropy.cosmology._src.flrw.base.FLRW",  # instances replace its methods by the formulas above
    "astropy.modeling.core._ModelMeta",
    "astropy.table.column.BaseColumn",
    "astropy.time.core.TimeBase",
    "astropy.units.core._UnitMetaClass",
    "astropy.units.quantity.Quantity",
    "astropy.utils.data_info.DataInfoMeta",
}
CALLS = {"astropy.units.core._recreate_irreducible_unit": _unit}
NEW = {"astropy.time.core.TimeBase": _moment}
STATES = {
    "astropy.utils.data_info.DataInfo": _details,
    "astropy.units.core.IrreducibleUnit": _fill_unit,
    "astropy.table.column.BaseColumn": _column,
    "astropy.table.table.Table": _table,
}
