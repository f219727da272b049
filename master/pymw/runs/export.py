"""Exports a run's tasks as JSON lines, without their program."""

from __future__ import annotations

import contextlib
import datetime
import json
import sqlite3
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from pymw.files import parcels
from pymw.runs import json_values, store
from pymw.runs.run_folder import error_context
from pymw.tasks.ending import Ending

_AT_ONCE = 200  # rows of one query: a long one would prevent the database from truncating its log
_QUERY = """
SELECT tasks.number, name, arguments, state, attempts, submitted, started, finished, elapsed, worker,
    status, kind, endings.message, log, data
FROM {tasks} AS tasks JOIN functions ON functions.id = function
    LEFT JOIN endings ON endings.task = tasks.number AND state >= ?
WHERE tasks.number > ? AND state IN ({states}) ORDER BY tasks.number LIMIT ?
"""


class Export:
    """Reads the tasks of a run in order, and counts the `unreadable` values."""

    def __init__(self, folder: Path, only_failed: bool = False, all_versions: bool = False) -> None:
        """Open a run. `all_versions` includes tasks of earlier versions of functions. Raises RunError."""
        self.unreadable = 0
        self._folder = folder
        states = [store.FAILED] if only_failed else list(store.STATES)
        self._query = _QUERY.format(
            tasks="main.tasks" if all_versions else "newest", states=", ".join(map(str, states))
        )
        self._connection = store.open_to_read(folder)

    def lines(self) -> Iterator[str]:
        """Yield each task as one line of JSON, by number. May be called only once. Raises RunError."""
        with contextlib.closing(self._connection):
            for row in self._rows():
                yield json.dumps(self._facts(row)) + "\n"

    def _rows(self) -> Iterator[sqlite3.Row]:
        last = 0
        self._connection.row_factory = sqlite3.Row
        while True:
            with error_context(self._folder, "read"):
                rows = self._connection.execute(self._query, (store.FINISHED, last, _AT_ONCE)).fetchall()
            if not rows:
                return
            last = rows[-1]["number"]
            while rows:
                yield rows.pop(0)

    def _facts(self, row: sqlite3.Row) -> dict[str, Any]:
        facts: dict[str, Any] = {
            "task": row["number"],
            "function": row["name"],
            **self._arguments(row["arguments"]),
            "state": store.STATES[row["state"]],
        }
        if row["status"] is not None:
            end = store.ending_from_row(row["status"], row["log"], row["data"])
            if row["state"] == store.FINISHED:
                facts["value"] = self._value(end)
            else:
                facts["error"] = {"type": row["kind"], "message": row["message"], "traceback": end.traceback}
            facts["stdout_length"] = len(end.stdout)
            facts["log"] = end.facts
        facts.update(
            submitted=moment(row["submitted"]),
            started=moment(row["started"]),
            finished=moment(row["finished"]),
            elapsed=row["elapsed"],
            attempts=row["attempts"],
            worker=row["worker"],
        )
        return facts

    def _value(self, end: Ending) -> Any:
        data = end.data or b""
        try:
            return json_values.Writer(len(data)).json(json_values.load(data))
        except Exception as error:
            self.unreadable += 1
            return {"unreadable": f"{type(error).__name__}: {error}"}

    def _arguments(self, data: bytes) -> dict[str, Any]:
        """Return arguments by position and by name; those that JSON does not support as Python shows them."""
        try:
            args, kwargs = json_values.load(parcels.plain(data))
            return {
                "args": [_argument(each, len(data)) for each in args],
                "kwargs": {str(name): _argument(each, len(data)) for name, each in kwargs.items()},
            }
        except Exception:
            return {"args": None, "kwargs": None}


def _argument(value: Any, size: int) -> Any:
    writer = json_values.Writer(size)
    shown = writer.json(value)
    return shown if writer.plain else repr(value)


def moment(seconds: float | None) -> str | None:
    """Return a unix time as ISO 8601, UTC; None for None."""
    if seconds is None:
        return None
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).isoformat(timespec="milliseconds")
