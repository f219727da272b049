"""Stands in for pandas' tables in an export, so that pandas is not needed.

The classes take the arguments of the functions in pymw_worker/pickling/tables.py. Values are listed only on
writing, because a small pickle can repeat them many times. Damaged parts can raise any error then.
"""

from __future__ import annotations

import datetime
from typing import Any

_MAX_RANGE = 1_000_000  # the longest range that is written as a list
_MOST_LEVELS = 20  # whose names are shown: a small pickle can repeat a long name many times
_MICROSECONDS = {"s": 10**6, "ms": 1000, "us": 1, "ns": 0.001}
_PERIOD_UNITS = {"Y": "Y", "A": "Y", "M": "M", "D": "D", "h": "h", "H": "h", "min": "m", "T": "m", "s": "s"}


class Column:
    """A column, an array or an index."""

    def __init__(self, parts: Any, name: Any = None, *_: Any) -> None:
        self._parts = parts
        self.name = name

    def tolist(self) -> list[Any]:
        """Return the values, None for missing ones."""
        if not isinstance(self._parts, tuple):
            return list(self._parts.tolist())
        kind, data, *rest = self._parts
        if kind == "category":
            categories = rest[0].tolist()
            return [None if code < 0 else categories[code] for code in data.tolist()]
        if kind == "zone":
            moments = map(str, data.astype("M8[us]"))  # in UTC, which must not pass for the local time
            return [moment if moment == "NaT" else f"{moment}+00:00" for moment in moments]
        if kind == "period":
            return _periods(data, rest[0])
        if kind == "interval":
            left, right = (
                "[" if rest[1] in ("left", "both") else "(",
                "]" if rest[1] in ("right", "both") else ")",
            )
            ends = zip(Column(data).labels(), Column(rest[0]).labels(), strict=True)
            return [f"{left}{_end(low)}, {_end(high)}{right}" for low, high in ends]
        values = data.tolist() if hasattr(data, "tolist") else data
        return [None if gone else value for value, gone in zip(values, rest[0].tolist(), strict=True)]

    def labels(self) -> list[Any]:
        """Do what `tolist` does, but return times in nanoseconds as times, not as integers."""
        kind = getattr(getattr(self._parts, "dtype", None), "kind", "")
        return list(self._parts.astype(f"{kind}8[us]").tolist()) if kind in ("m", "M") else self.tolist()

    def only_counts(self) -> bool:
        """Return whether it is an index without a name that numbers its rows from 0."""
        if self.name is not None or getattr(getattr(self._parts, "dtype", None), "kind", "") != "i":
            return False
        return self.tolist() == list(range(len(self._parts)))

    def __repr__(self) -> str:
        return repr(self.tolist())


def _end(end: Any) -> Any:
    """Return the end of an interval. The text of any other object may be too large to make."""
    return end if isinstance(end, int | float | datetime.date | datetime.timedelta) else None


def _periods(ordinals: Any, frequency: str) -> list[str]:
    if unit := _PERIOD_UNITS.get(frequency.removesuffix("-DEC")):
        return [str(period) for period in ordinals.astype(f"M8[{unit}]")]
    if frequency.startswith("Q"):
        return [f"{1970 + ordinal // 4}Q{ordinal % 4 + 1}" for ordinal in ordinals.tolist()]
    return [f"period {ordinal} of {frequency[:20]}" for ordinal in ordinals.tolist()]


class Levels(Column):
    """An index with several levels. Its name lists theirs, as those of a `groupby`."""

    def __init__(self, levels: Any, codes: Any, names: Any, *_: Any) -> None:
        are_named = type(names) in (list, tuple) and all(type(name) is str for name in names[:_MOST_LEVELS])
        super().__init__(None, ", ".join(name[:100] for name in names[:_MOST_LEVELS]) if are_named else None)
        self._levels, self._codes = levels, codes

    def tolist(self) -> list[Any]:
        levels = [[*level.labels(), None] for level in self._levels]  # the code of a missing label is -1
        rows = zip(*[codes.tolist() for codes in self._codes], strict=True)
        return [tuple(level[code] for level, code in zip(levels, row, strict=True)) for row in rows]


class Range(Column):
    """An index of consecutive numbers."""

    def __init__(self, start: int, stop: int, step: int, name: Any) -> None:
        super().__init__(None, name)
        self._range = range(start, stop, step)

    def tolist(self) -> list[Any]:
        return list(self._range) if len(self._range) < _MAX_RANGE else [str(self._range)]

    def only_counts(self) -> bool:
        return self.name is None and self._range == range(len(self._range))


class Series(Column):
    """A Series. In an export it is a list, or a dictionary of two lists if it has row labels."""

    def __init__(self, parts: Any, rows: Any, *_: Any) -> None:
        super().__init__(parts)
        self._rows = rows

    def content(self) -> Any:
        """Return what an export shows."""
        labels = _labels(self._rows)
        return self.tolist() if labels is None else {"index": labels, "values": self.tolist()}

    def __repr__(self) -> str:
        return repr(self.content())


class Frame:
    """A DataFrame. In an export it is a dictionary of its columns, after its row labels if it has any."""

    def __init__(self, names: Column, rows: Any, columns: list[Any], *_: Any) -> None:
        self._names, self._rows, self._columns = names, rows, columns

    def content(self) -> dict[str, Any]:
        """Return what an export shows."""
        names = map(str, self._names.tolist())
        columns = {name: Column(each) for name, each in zip(names, self._columns, strict=True)}
        labels = _labels(self._rows)
        if labels is None:
            return columns
        name = getattr(self._rows, "name", None)
        heading = name if type(name) is str else "index"
        while heading in columns:
            heading += "_"
        return {heading: labels, **columns}

    def __repr__(self) -> str:
        return repr(self.content())


def _labels(rows: Any) -> Any:
    """Return a table's row labels; None if they only count its rows."""
    try:
        return None if rows.only_counts() else rows.labels()
    except Exception:  # an index of another library must not cost the table's values
        return "unreadable"


def timestamp(count: int, unit: str, zone: Any) -> datetime.datetime:
    """Return a Timestamp as a datetime, in UTC if it has a time zone."""
    zero = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC if zone else None)
    return zero + timedelta(count, unit)


def timedelta(count: int, unit: str) -> datetime.timedelta:
    """Return a Timedelta as a timedelta."""
    return datetime.timedelta(microseconds=count * _MICROSECONDS[unit])
