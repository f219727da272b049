"""pandas: its times and intervals, and what it computes when it is asked (windows, groups)."""

import datetime
import re
from typing import Any

import numpy
import pandas
from pandas._libs import sparse

from pymw.results.untrusted import libraries
from pymw.results.untrusted.classes import named
from pymw.results.untrusted.placeholders import refusal

_FREQUENCY = re.compile(r"[A-Za-z0-9\[\]-]{1,30}", re.ASCII)
_SIMPLE = (int, bool, str, datetime.timedelta, datetime.time, type(None))
_OFFSETS = pandas.tseries.offsets.BaseOffset


def _interval(left: Any, right: Any, closed: Any) -> Any:
    kinds = (int, float, numpy.number, pandas.Timestamp, pandas.Timedelta)
    if not isinstance(left, kinds) or not isinstance(right, kinds) or type(closed) is not str:
        raise TypeError("an interval that does not consist of numbers and times")
    return pandas.Interval(left, right, closed)


def _period(_value: Any, frequency: Any, ordinal: Any) -> Any:
    if not isinstance(frequency, _OFFSETS) or type(ordinal) is not int:
        raise TypeError("invalid period")
    return pandas.Period(ordinal=ordinal, freq=frequency)


def _offset(cls: Any, *args: Any) -> Any:
    """Build an offset from numbers, names of days and holidays."""
    days = [each for arg in args if type(arg) is tuple for each in arg]
    if not all(isinstance(each, (*_SIMPLE, numpy.datetime64, tuple)) for each in [*args, *days]):
        raise TypeError("an offset that does not consist of numbers")
    return cls(*args)


def _fill_offset(made: Any, state: Any) -> None:
    """Complete an offset of months and days, which is a relativedelta."""
    if type(state) is not dict or not all(
        isinstance(each, _SIMPLE) or type(each).__module__ in ("dateutil.relativedelta", "dateutil._common")
        for each in state.values()
    ):
        raise TypeError("an offset that does not consist of numbers")
    made.__setstate__(state)


def _period_type(text: Any) -> Any:
    if type(text) is not str or not _FREQUENCY.fullmatch(text):
        raise TypeError("invalid frequency")
    return pandas.PeriodDtype(text)


def _text_type(storage: Any = None, missing: Any = pandas.NA) -> Any:
    if storage not in ("python", "pyarrow", None) or not (missing is pandas.NA or type(missing) is float):
        raise TypeError("invalid type of texts")
    try:
        return pandas.StringDtype(storage, na_value=missing)
    except TypeError:  # before 2.3
        return pandas.StringDtype(storage)


def _places(cls: Any, length: Any, *parts: Any) -> Any:
    """Build the places of a sparse array's values, or of their blocks; the constructor checks them."""
    if type(length) is not int or not all(type(n) is numpy.ndarray and n.dtype == "i4" for n in parts):
        raise TypeError("invalid places of a sparse array")
    return cls(length, *parts)


def _arrow(made: Any, state: Any) -> None:
    """Fill a column of Arrow's, which finds its type itself."""
    attributes = named(type(made), state)
    data = attributes.get("_pa_array")
    if not type(data).__module__.startswith("pyarrow.lib") or not hasattr(data, "validate"):
        raise TypeError("invalid column of Arrow's")
    made.__init__(data)


def _list(items: Any) -> Any:
    if type(items) is not list:
        raise TypeError("invalid list")
    return pandas.core.indexes.frozen.FrozenList(items)


def _index(cls: Any, parts: Any) -> Any:
    """Build an index of a class that another library describes."""
    new = libraries.new(cls) if isinstance(cls, type) and issubclass(cls, pandas.Index) else None
    if new is None:
        raise refusal("pandas.core.indexes.base._new_Index")
    return new(cls, parts["data"], parts["name"])


DATA = {
    "pandas.core.generic.NDFrame",
    "pandas.core.groupby.groupby.GroupBy",
    "pandas.core.window.rolling.BaseWindow",
    "pandas.core.resample.Resampler",
    "pandas.api.typing.Resampler",
}
CALLS = {  # each by the name that pandas 2 writes, and by that of pandas 3
    "pandas._libs.interval.Interval": _interval,
    "pandas.Interval": _interval,
    "pandas._libs.tslibs.period.Period": _period,
    "pandas.Period": _period,
    "pandas.core.dtypes.dtypes.PeriodDtype": _period_type,
    "pandas.PeriodDtype": _period_type,
    "pandas.core.arrays.string_.StringDtype": _text_type,
    "pandas.StringDtype": _text_type,
    "pandas.core.indexes.frozen.FrozenList": _list,
    "pandas.api.typing.FrozenList": _list,
    "pandas.core.indexes.base._new_Index": _index,
    "pandas._libs.sparse.IntIndex": lambda length, indices, *_: _places(sparse.IntIndex, length, indices),
    "pandas._libs.sparse.BlockIndex": lambda *parts: _places(sparse.BlockIndex, *parts),
}
NEW = {"pandas._libs.tslibs.offsets.BaseOffset": _offset}
STATES = {
    "pandas._libs.tslibs.offsets.BaseOffset": _fill_offset,
    "pandas.arrays.ArrowExtensionArray": _arrow,
    "pandas.core.arrays.arrow.array.ArrowExtensionArray": _arrow,
}
