"""Pickles the data frames of polars as columns: its own pickles are made for its own reader."""

import sys

from pymw_worker import old_paths

__name__ = old_paths.name_in_pickles(__name__)

SIMPLE = (
    "Int8 Int16 Int32 Int64 Int128 UInt8 UInt16 UInt32 UInt64 Float32 Float64 Boolean String Binary Date Time"
    " Null Categorical"
).split()


def reducer(kind):
    """Return the reducer that pickles a polars class canonically; None if the class has none."""
    if kind.__module__.startswith("polars."):
        return {"DataFrame": _frame, "Series": _series}.get(kind.__name__)
    return None


def _frame(value):
    columns = [_column(column) for column in value.get_columns()]
    if None in columns:
        return value.__reduce_ex__(2)
    return frame, (columns,)


def _series(value):
    column = _column(value)
    if column is None:
        return value.__reduce_ex__(2)
    return series, column


def _column(column):
    """Return a column's name, type and values; None if that would lose information."""
    kind = _kind(column.dtype, ("ms", "us", "ns"))
    if kind is None or _type(sys.modules["polars"], kind) != column.dtype:
        return None
    held = column.to_physical() if kind[0] in ("Datetime", "Duration") else column
    parts = column.name, kind, held.to_list()
    # Python's values may be coarser: a datetime.time has no nanoseconds.
    return parts if series(*parts).equals(column) else None


def _kind(dtype, units=("ms", "us")):
    """Return a dtype as a tuple of its name and parameters; None if it is unsupported.

    Args:
        units: the supported time units. Values in lists are Python's, which have no nanoseconds.
    """
    name = type(dtype).__name__
    if name in SIMPLE:
        return (name,)
    if name in ("Datetime", "Duration"):
        zone = getattr(dtype, "time_zone", None)
        return (name, dtype.time_unit, zone) if dtype.time_unit in units else None
    if name == "Enum":
        return name, dtype.categories.to_list()
    if name == "Decimal":
        return name, dtype.precision, dtype.scale
    if name == "Struct":
        fields = [(field.name, _kind(field.dtype)) for field in dtype.fields]
        return None if None in [kind for _, kind in fields] else (name, fields)
    inner = _kind(dtype.inner) if name in ("List", "Array") else None
    if inner is None:
        return None
    return (name, inner) if name == "List" else (name, inner, dtype.size)


CHANGEABLE = (_frame, _series)

# Pickles call these functions: their names and parameters are part of the format.


def series(name, kind, values):
    """Rebuild a Series; `kind` is its dtype as `_kind` returns it."""
    __import__("polars")
    polars = sys.modules["polars"]
    if kind[0] in ("Datetime", "Duration"):
        return polars.Series(name, values, polars.Int64).cast(_type(polars, kind))
    return polars.Series(name, values, _type(polars, kind))


def _type(polars, kind):
    name, parts = kind[0], list(kind[1:])
    if name == "Duration":
        parts.pop()
    elif name == "Struct":
        parts = [[polars.Field(field, _type(polars, inner)) for field, inner in parts[0]]]
    elif name in ("List", "Array"):
        parts[0] = _type(polars, parts[0])
    return getattr(polars, name)(*parts) if parts else getattr(polars, name)


def frame(columns):
    """Return a DataFrame."""
    __import__("polars")
    return sys.modules["polars"].DataFrame([series(*column) for column in columns])
