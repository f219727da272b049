"""Turns the stand-ins of pandas' own pickles into saved_tables, so that all interfaces export the same.

Processes on this computer return such pickles, and arguments are such pickles. Unpickling them would run
whatever they name, so this reads their structure instead. A structure that it does not know stays a stand-in.
"""

from __future__ import annotations

import itertools
import struct
from typing import Any

from pymw.results.untrusted.stand_ins import NamedThing, StandIn
from pymw.runs import saved_tables
from pymw.runs.saved_tables import Column, Frame, Levels, Range, Series

_UNITS = {7: "s", 8: "ms", 9: "us", 10: "ns"}  # by numpy's numbers
_OFFSETS = {"string": "i", "large_string": "q"}  # by Arrow's types, for `struct`


def rebuilt(value: Any) -> Any:
    """Return what stands for an object of pandas in an export; any other value as it is."""
    if isinstance(value, NamedThing) and _is_missing(value):
        return None
    if not isinstance(value, StandIn) or not str(value.class_name).startswith("pandas."):
        return value
    try:
        return _rebuilt(value)
    except (AttributeError, LookupError, TypeError, ValueError, OverflowError, struct.error):
        return value


def _is_missing(name: NamedThing) -> bool:
    return name.shown in ("pandas.NA", "pandas._libs.missing.NA")


def _kind(value: Any) -> str:
    """Return the name of a stand-in's class or function without its module, which differs by version."""
    return str(value.class_name if isinstance(value, StandIn) else value.shown).rpartition(".")[2]


def _rebuilt(value: StandIn) -> Any:
    match _kind(value), value.given:
        case "DataFrame", _:
            return _frame(*value.state["_mgr"].given[:2])
        case "Series", _:
            (rows,), (values,), *_ = value.state["_mgr"].state["state"]
            return Series(_parts(values), _index(rows))
        case "_unpickle_timestamp", [count, _, zone, *unit]:
            return saved_tables.timestamp(count, _UNITS[unit[0]] if unit else "ns", zone)
        case "_timedelta_unpickle", [count, unit]:
            return saved_tables.timedelta(count, _UNITS[unit])
        case "_nat_unpickle" | "__nat_unpickle", _:
            return None
        case kind, _ if kind.startswith("_new_"):
            return _index(value)
    return Column(_parts(value))


def _frame(blocks: Any, axes: Any) -> Frame:
    names, rows = map(_index, axes)
    width = len(names.tolist())
    columns: dict[int, Any] = {}
    for block in blocks:
        values, places, _ = block.given
        parts = _parts(values)
        array = parts[1] if isinstance(parts, tuple) else parts
        has_several = getattr(array, "ndim", 1) == 2
        count = len(array) if has_several else 1
        if count > width - len(columns):
            raise ValueError("more columns than names")
        for position, place in enumerate(_places(places, count)):
            if place in columns:
                raise ValueError("two columns in one place")
            if not has_several:
                columns[place] = parts
            elif isinstance(parts, tuple):
                columns[place] = parts[0], array[position], *parts[2:]
            else:
                columns[place] = array[position]
    return Frame(names, rows, [columns[place] for place in range(len(columns))])


def _places(places: Any, count: int) -> list[int]:
    if isinstance(places, slice):
        return list(itertools.islice(itertools.count(places.start, places.step), count))
    return list(places[:count].tolist())


def _index(value: StandIn) -> Column:
    _, fields = value.given
    if "levels" in fields:
        return Levels([_Lazy(level) for level in fields["levels"]], fields["codes"], fields["names"])
    if "start" in fields:
        return Range(fields["start"], fields["stop"], fields["step"], fields["name"])
    if "left" in fields:
        left, right = (_parts(fields[end].given[1]["data"]) for end in ("left", "right"))
        return Column(("interval", left, right, fields["closed"]), fields["name"])
    return Column(_parts(fields["data"]), fields["name"])


class _Lazy:
    """An index inside another part. It is read only when it is needed, as a pickle may repeat it."""

    def __init__(self, index: StandIn) -> None:
        self._index = index

    def tolist(self) -> list[Any]:
        return _index(self._index).tolist()

    def labels(self) -> list[Any]:
        return _index(self._index).labels()


def _parts(array: Any) -> Any:
    """Return an array as pymw_worker.pickling.tables._column does."""
    if not isinstance(array, StandIn):
        return array
    state = array.state
    if "_mask" in state:
        return "masked", state["_data"], state["_mask"]
    if _kind(array).startswith("ArrowString"):
        return _ArrowStrings(state["_pa_array"] if "_pa_array" in state else state["_data"])
    if array.given and _kind(array.given[0]) == "IntervalArray":
        state = state["state"][-1]
    if "_left" in state:
        return "interval", _parts(state["_left"]), _parts(state["_right"]), state["_dtype"].state["closed"]
    dtype, data, *_ = state["state"]  # of an NDArrayBacked
    match _kind(dtype) if isinstance(dtype, StandIn) else "":
        case "CategoricalDtype":
            return "category", data, _Lazy(dtype.state["categories"])
        case "DatetimeTZDtype":
            return "zone", data
        case "PeriodDtype":
            return "period", data, dtype.given[0].removeprefix("period[").removesuffix("]")
    return data


class _ArrowStrings:
    """An array of strings in Arrow's layout: a bit for each that is present, their offsets, their bytes."""

    def __init__(self, array: StandIn) -> None:
        kind, self._count, _, self._first, buffers, *_ = array.given[0]
        self._code = _OFFSETS[kind.given[0]]
        self._present, self._offsets, self._data = (each and each.given[0] for each in buffers)

    def tolist(self) -> list[str | None]:
        if not self._count:
            return []
        start = self._first * struct.calcsize(self._code)
        offsets = struct.unpack_from(f"<{self._count + 1:d}{self._code}", self._offsets, start)
        if offsets[0] < 0 or list(offsets) != sorted(offsets):  # or all strings could be the whole buffer
            raise ValueError("the offsets of its strings are damaged")
        data = self._data or b""
        return [
            data[begin:end].decode() if self._has(position) else None
            for position, (begin, end) in enumerate(itertools.pairwise(offsets), self._first)
        ]

    def _has(self, position: int) -> bool:
        return not self._present or bool(self._present[position // 8] >> position % 8 & 1)
