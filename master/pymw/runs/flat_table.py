"""Lays out a run's table with a row for each call, and a number or a string in each cell."""

from __future__ import annotations

import datetime
import decimal
import json
from collections.abc import Iterator
from pathlib import PurePath
from typing import Any

from pymw.runs import export, json_values
from pymw.runs.saved_calls import Call
from pymw.runs.table import SavedTask, Table, moment

# A column is its group and its name in there. The groups are in the order of the table.
Column = tuple[int, str]
Row = dict[Column, Any]
_FIRST, _PARAMETER, _VARIABLE, _VALUE, _KEY, _LAST = range(6)

_FIRST_COLUMNS = [(_FIRST, name) for name in ("task", "function", "version")]
_LAST_COLUMNS = [(_LAST, name) for name in ("state", "error", "computers", "elapsed", "finished")]
_WHOLE_VALUE = _VALUE, "value"
_ERROR = _LAST, "error"
_RENAMED = {_PARAMETER: "{}_", _VARIABLE: "global.{}", _KEY: "value.{}"}
_MOST_KEYS = 2000  # columns for the keys of all values: a volunteer may return any number
_LONGEST_PARAMETER = 1000  # characters: each call may have the same large array
_AS_THEY_ARE = (bool, int, float, str, decimal.Decimal, datetime.date, datetime.datetime, datetime.time)


class FlatTable:
    """The rows of a Table, and their columns."""

    def __init__(self, table: Table) -> None:
        self._table = table
        self._columns = dict.fromkeys([*_FIRST_COLUMNS, *_LAST_COLUMNS])
        self._keys: set[str] = set()

    def rows(self) -> Iterator[Row]:
        """Yield a row for each call. May be called only once. Raises RunError."""
        for task in self._table.tasks():
            writer = task.writer()
            variables = self._table.variables(task)
            of_task = {
                (_VARIABLE, name): _cell(each, json_values.Writer()) for name, each in variables.items()
            }
            for call in task.calls:
                row = self._facts(task, call) | of_task
                row.update(
                    ((_PARAMETER, name), _parameter(task, each)) for name, each in call.parameters.items()
                )
                if call.state == "finished":
                    row.update(self._value(task, call, writer))
                self._columns.update(dict.fromkeys(row))
                yield row

    def headings(self) -> dict[Column, str]:
        """Return the columns of the rows so far, in their order, each with a heading of its own."""
        columns = sorted(self._columns, key=lambda column: column[0])
        headings = {column: column[1] for column in columns if column[0] not in _RENAMED}
        taken = {"value", *headings.values()}
        for column in columns:
            if column[0] in _RENAMED:
                heading = column[1]
                while heading in taken:
                    heading = _RENAMED[column[0]].format(heading)
                taken.add(heading)
                headings[column] = heading
        return {column: headings[column] for column in columns}

    def _facts(self, task: SavedTask, call: Call) -> Row:
        row = task.row
        error = None if call.error is None else ": ".join(call.error)
        elapsed = None if task.is_shared else row["elapsed"]
        first = row["number"], call.function, self._table.version(task, call)
        last = call.state, error, ", ".join(task.computers) or None, elapsed, moment(row["finished"])
        return dict(zip([*_FIRST_COLUMNS, *_LAST_COLUMNS], [*first, *last], strict=True))

    def _value(self, task: SavedTask, call: Call, writer: json_values.Writer) -> Row:
        problem: Exception | str = task.problem
        if not problem:
            try:
                return self._by_keys(call.value, writer) or {_WHOLE_VALUE: _cell(call.value, writer)}
            except Exception as error:
                problem = error
        return {_ERROR: f"the value cannot be read: {self._table.count_unreadable(problem)['unreadable']}"}

    def _by_keys(self, value: Any, writer: json_values.Writer) -> Row:
        """Return a cell for each key of a dictionary; none if the value must stay whole."""
        if not isinstance(value, dict) or len(value) > _MOST_KEYS:
            return {}
        by_text = {writer.key(key): each for key, each in value.items()}
        if len(by_text) < len(value) or len(self._keys) + len(by_text.keys() - self._keys) > _MOST_KEYS:
            return {}
        cells = {(_KEY, key): _cell(each, writer) for key, each in by_text.items()}
        self._keys.update(by_text)
        return cells


def _cell(value: Any, writer: json_values.Writer) -> Any:
    """Return a number, a date or a string as it is, and any other value as JSON. Raises as `writer` does."""
    value = json_values.simplified(value)
    shown = writer.json(value)
    if type(value) in _AS_THEY_ARE and type(value) is not int:  # a huge integer has no decimal form
        return value
    return json.dumps(shown, ensure_ascii=False) if isinstance(shown, list | dict) else shown


def _parameter(task: SavedTask, value: Any) -> Any:
    value = json_values.simplified(value)
    if isinstance(value, PurePath):
        value = str(value)
    cell = _cell(value if type(value) in _AS_THEY_ARE else export.argument(task, value), json_values.Writer())
    if isinstance(cell, str) and len(cell) > _LONGEST_PARAMETER:
        return f"{cell[:_LONGEST_PARAMETER]}..."
    return cell


def data_frame(table: Table) -> Any:
    """Return the table as a pandas.DataFrame. Raises RunError."""
    import pandas  # type: ignore[import-untyped]  # noqa: PLC0415  the user's own

    flat = FlatTable(table)
    rows = list(flat.rows())
    columns = {}
    for column, heading in flat.headings().items():
        cells = [row.get(column) for row in rows]
        # Beside an empty cell, pandas would round a large integer, such as a seed, to a float.
        is_exact = any(type(cell) is int and abs(cell) > 1 << 53 for cell in cells)
        has_surrogates = any(
            type(cell) is str and not (cell.isascii() or cell.isprintable()) for cell in cells
        )
        columns[heading] = pandas.Series(cells, dtype=object if is_exact or has_surrogates else None)
    return pandas.DataFrame(columns)
