"""polars: columns as workers write them (pymw_worker.pickling.frames), and types."""

from decimal import Decimal
from typing import Any

import polars
from pymw_worker.pickling import frames

from pymw.results.untrusted.nesting import ATOMS
from pymw.results.untrusted.standard_types import zones

_UNITS = ("ms", "us", "ns")
_MOST_LEVELS = 16  # of lists and structures in each other
_MOST_DIGITS = 38  # of a decimal number
_FEW = 8  # cells of a structure or array that may be missing: each takes memory
_PLAIN = ATOMS | {Decimal}
_WIDEST = 1 << 20  # of arrays of a fixed size


def series(name: Any, kind: Any, values: Any) -> Any:
    """Build a column of checked parts."""
    if type(name) is not str or type(kind) is not tuple or type(values) is not list:
        raise TypeError("invalid column")
    _check_kind(kind)
    _check_values(kind, values)
    return frames.series(name, kind, values)


def _check_kind(kind: Any, level: int = 0) -> None:
    """Raise TypeError or ValueError for something other than a type of columns."""
    if type(kind) is not tuple or level > _MOST_LEVELS:
        raise TypeError("invalid type of a column")
    name, *parts = kind
    if name == "Struct":
        for field, inner in parts[0]:
            _check_kind(inner, level + 1)
            if type(field) is not str:
                raise TypeError("a field without a name")
        return
    if name in ("List", "Array"):
        inner, sizes = parts[0], parts[1:]
        _check_kind(inner, level + 1)
        is_valid = all(type(size) is int and 0 <= size < _WIDEST for size in sizes)
    else:
        is_valid = _is_flat_kind(name, parts)
    if not is_valid:
        raise ValueError("invalid type of a column")


def _is_flat_kind(name: Any, parts: list[Any]) -> bool:
    """Return whether it is a type of columns that contains no other type."""
    if name in ("Datetime", "Duration"):
        unit, zone = parts
        return unit in _UNITS and (zone is None or zone in zones())
    if name == "Enum":
        categories = parts[0]
        return type(categories) is list and {str}.issuperset(map(type, categories))
    if name == "Decimal":  # its precision and scale
        return {int}.issuperset(map(type, parts)) and 0 <= parts[1] <= parts[0] <= _MOST_DIGITS
    return not parts and name in frames.SIMPLE


def _cells(kind: Any) -> int:
    """Return how many places a value of this type takes, even if it is missing."""
    name, *parts = kind
    if name == "Array":
        return max(int(parts[1]), 1) * _cells(parts[0])
    return max(sum(_cells(inner) for _, inner in parts[0]), 1) if name == "Struct" else 1


def _check_values(kind: Any, values: Any) -> None:
    """Raise TypeError or ValueError for other values, or if much would stand for one that is missing."""
    name, *parts = kind
    if name == "List":
        for each in values:
            _check_values(parts[0], each or ())
    elif name == "Array":
        _check_arrays(kind, values)
    elif name == "Struct":
        _check_structures(kind, values)
    elif not all(type(each) in _PLAIN or type(each).__module__ == "datetime" for each in values):
        raise TypeError("a column that does not consist of plain data")


def _check_arrays(kind: Any, values: Any) -> None:
    _, inner, size, *_ = kind
    present = [array for array in values if array is not None]
    if len(present) != len(values) and _cells(kind) > _FEW:
        raise ValueError("a large array that is missing")
    for array in present:
        if type(array) is not list or len(array) != size:
            raise ValueError("an array of another size")
        _check_values(inner, array)


def _check_structures(kind: Any, values: Any) -> None:
    fields = dict(kind[1])
    present = [structure for structure in values if structure is not None]
    if len(present) != len(values) and _cells(kind) > _FEW:
        raise ValueError("a large structure that is missing")
    if not all(type(structure) is dict and structure.keys() == fields.keys() for structure in present):
        raise ValueError("a structure with other fields")
    for field, inner in fields.items():
        _check_values(inner, [structure[field] for structure in present])


def frame(columns: Any) -> Any:
    """Build a data frame of checked columns."""
    return polars.DataFrame([series(*column) for column in columns])


CALLS = {"pymw_worker.frames.series": series, "pymw_worker.frames.frame": frame}
DATA = {"polars.datatypes.classes.DataTypeClass", "polars.datatypes.classes.DataType"}
VALUES = {
    f"polars.datatypes.classes.{name}": getattr(polars, name)
    for name in frames.SIMPLE
    if hasattr(polars, name)
}
