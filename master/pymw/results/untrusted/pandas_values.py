"""Builds pandas' tables and times from checked parts. The first one imports pandas, if it is installed."""

from __future__ import annotations

import datetime
import re
import sys
from collections.abc import Callable
from decimal import Decimal
from fractions import Fraction
from importlib.util import find_spec
from typing import Any

from pymw_worker.pickling import tables as worker_tables

from pymw.results.untrusted import accounting, libraries, numpy_values
from pymw.results.untrusted.limits import OBJECT, Budget
from pymw.results.untrusted.nesting import ATOMS
from pymw.results.untrusted.placeholders import Key, refusal
from pymw.results.untrusted.standard_types import Build, zones

_OFFSET = re.compile(r"UTC[+-]\d\d:\d\d", re.ASCII)
_FREQUENCY = re.compile(r"-?[A-Za-z0-9-]{1,20}", re.ASCII)
_UNNAMED = re.compile(r"<[^<>]{1,100}>")  # stored values may name any offset: "<DateOffset: years=1>"
_UNITS = ("s", "ms", "us", "ns")
# What names columns, and is in an index. pandas calls methods of what it finds there.
_PLAIN = ATOMS | {
    *(datetime.datetime, datetime.date, datetime.time, datetime.timedelta),
    *(Decimal, Fraction, list, tuple, dict, set, frozenset),
}
_LIBRARIES = ("numpy", "pandas", "cftime")
_LARGE, _SMALL = 1500, 400  # what a call of pandas costs in time, in bytes that are copied
_COPIES = 3  # of a column that exist while a table is built
_MEMORY = 8000, 1000  # bytes that a table, or a time, takes besides its contents


def builders(budget: Budget) -> dict[Key, Build]:
    """Return what builds each thing that workers write (pymw_worker.pickling.tables), by the called name."""
    if numpy_values.numpy is None:
        return {}

    def checked(check: Callable[..., None], name: str, cost: int) -> Build:
        def build(*parts: Any) -> Any:
            budget.spend(cost)
            budget.take(_MEMORY[cost == _SMALL])
            if "pandas" not in sys.modules and find_spec("pandas") is None:
                raise refusal(f"pandas ({name})", "which is not installed here")
            with accounting.checking(f"pandas ({name})"):
                _pay_for_copies(parts, budget)
                check(*parts)
                return getattr(worker_tables, name)(*parts)

        return build

    costs = {"missing": _SMALL, "timestamp": _SMALL, "timedelta": _SMALL}
    return {
        ("pymw_worker.tables", name): checked(check, name, costs.get(name, _LARGE))
        for name, check in _CHECKS.items()
    }


def _pay_for_copies(parts: Any, budget: Budget) -> None:
    """Count the arrays that a table will copy: a pickle can name one of them for each of its columns."""
    budget.spend(OBJECT * len(parts))
    for part in parts:
        if type(part) in (list, tuple):
            _pay_for_copies(part, budget)
        elif type(part) is numpy_values.numpy.ndarray:
            budget.take(_COPIES * part.nbytes)


def _need(good: bool, what: str) -> None:
    if not good:
        raise TypeError(f"invalid {what}")


def _is_array(value: Any, dimensions: int = 1) -> bool:
    return type(value) is numpy_values.numpy.ndarray and value.ndim == dimensions


def _is_plain(value: Any) -> bool:
    return type(value) in _PLAIN or type(value).__module__.partition(".")[0] in _LIBRARIES


def _check_column(parts: Any) -> None:
    if type(parts) is not tuple:
        _need(_is_array(parts), "column")
        _need(parts.dtype.names is None, "column")
        return
    kind, data, *rest = parts
    if kind == "category":
        categories, ordered = rest
        _need(_is_array(data) and data.dtype.kind == "i" and type(ordered) is bool, "category")
        _check_index(categories)
    elif kind == "zone":
        _need(_is_array(data) and data.dtype.kind == "M", "moments")
        _check_zone(*rest)
    elif kind == "masked":
        _check_masked_column(data, rest)
    elif kind == "text":
        _check_text_column(data, rest)
    elif kind == "period":
        _need(_is_array(data) and data.dtype == "i8" and type(rest[0]) is str, "periods")
        _need(_FREQUENCY.fullmatch(rest[0]) is not None, "frequency")
    elif kind == "interval":
        _check_column(data)
        _check_column(rest[0])
        _need(rest[1] in ("left", "right", "both", "neither"), "intervals")
    elif kind == "array":
        _need(isinstance(data, sys.modules["pandas"].api.extensions.ExtensionArray), "column")
    else:
        raise TypeError("invalid column")


def _check_masked_column(data: Any, rest: list[Any]) -> None:
    absent, name = rest
    _need(_is_array(data), "mask")
    _need(data.dtype.kind in "biuf" and _is_mask_of(data, absent) and name in worker_tables.MASKED, "mask")


def _check_text_column(data: Any, rest: list[Any]) -> None:
    absent, has_na, *storage = rest
    _need(storage in ([], ["python"], ["pyarrow"]), "storage of text")
    _need(type(data) is list and {str}.issuperset(map(type, data)) and type(has_na) is bool, "text")
    _need(_is_mask_of(data, absent), "text")


def _is_mask_of(data: Any, absent: Any) -> bool:
    """Return whether an array says for each element of a column whether it is missing."""
    return _is_array(absent) and absent.dtype.kind == "b" and len(data) == len(absent)


def _check_zone(zone: Any) -> None:
    is_name = type(zone) is str and (zone in zones() or _OFFSET.fullmatch(zone) is not None)
    _need(is_name or issubclass(type(zone), datetime.tzinfo), "time zone")  # only descriptions build these


def _check_index(value: Any) -> None:
    is_known = type(value).__module__.partition(".")[0] == "pandas" or libraries.new(type(value)) is not None
    _need(is_known and hasattr(type(value), "get_indexer"), "index")


def _check_name(name: Any) -> None:
    _need(all(map(_is_plain, name if type(name) is tuple else (name,))), "name of a column")


def _check_frame(
    columns: Any, rows: Any, data: Any, attributes: Any, unique: Any = False, blocks: Any = ()
) -> None:
    _check_index(columns)
    _check_index(rows)
    _need(type(data) is list, "columns")
    for each in data:
        _check_column(each)
    _need(type(blocks) in (list, tuple) and {tuple}.issuperset(map(type, blocks)), "blocks")
    for places, order in blocks:
        _need(type(places) is list and len(places) <= len(data) and type(order) is str, "block")
        _need(
            {int}.issuperset(map(type, places)) and order in ("C", "F") and len(blocks) <= len(data), "block"
        )
    _need(type(attributes) is dict and type(unique) is bool, "attributes")


def _check_series(data: Any, rows: Any, name: Any, attributes: Any, unique: Any = False) -> None:
    _check_column(data)
    _check_index(rows)
    _check_name(name)
    _need(type(attributes) is dict and type(unique) is bool, "attributes")


def _check_subclass(cls: Any, table: Any, attributes: Any) -> None:
    pandas = sys.modules["pandas"]
    _need(type(table) in (pandas.DataFrame, pandas.Series), "table")
    _need(isinstance(cls, type) and issubclass(cls, type(table)), "class of a table")
    _need(type(attributes) is dict and attributes.keys() <= set(cls._metadata), "attributes of a table")


def _check_array(data: Any, frequency: Any = None) -> None:
    _check_column(data)
    if type(frequency) is str:
        _need(bool(_FREQUENCY.fullmatch(frequency) or _UNNAMED.fullmatch(frequency)), "frequency")
    elif frequency is not None:
        _need(isinstance(frequency, sys.modules["pandas"].offsets.BaseOffset), "frequency")


def _check_plain_index(data: Any, name: Any, frequency: Any) -> None:
    _check_array(data, frequency)
    _need(
        type(data) is tuple or not data.dtype.hasobject or all(map(_is_plain, data)), "index of plain values"
    )
    _check_name(name)


def _check_range(start: Any, stop: Any, step: Any, name: Any) -> None:
    _need({int}.issuperset(map(type, (start, stop, step))), "range")
    _check_name(name)


def _check_levels(levels: Any, codes: Any, names: Any, order: Any = 0) -> None:
    _need(type(levels) is type(codes) is type(names) is list and type(order) is int, "levels")
    for level in levels:
        _check_index(level)
    _need(all(_is_array(each) and each.dtype.kind == "i" for each in codes), "levels")
    for name in names:
        _check_name(name)


def _check_moment(count: Any, unit: Any, zone: Any) -> None:
    _need(type(count) is int and unit in _UNITS, "moment")
    if zone is not None:
        _check_zone(zone)


_CHECKS: dict[str, Callable[..., None]] = {
    "missing": lambda name: _need(name in ("NaT", "NA"), "value"),
    "timestamp": _check_moment,
    "timedelta": lambda count, unit: _need(type(count) is int and unit in _UNITS, "time"),
    "categorical": _check_array,
    "frame": _check_frame,
    "series": _check_series,
    "of_subclass": _check_subclass,
    "index": _check_plain_index,
    "range_index": _check_range,
    "multi_index": _check_levels,
}
