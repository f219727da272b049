"""Reads a run's tasks and their calls without its program, for JSON, CSV and to_pandas(flat=True)."""

from __future__ import annotations

import contextlib
import datetime
import json
import sqlite3
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pymw.files import parcels
from pymw.runs import json_values, store
from pymw.runs.descriptions import Descriptions
from pymw.runs.run_folder import error_context
from pymw.runs.saved_calls import Call, TaskCalls
from pymw.runs.versions import Numbers
from pymw.tasks import log_facts, wrong_values
from pymw.tasks.ending import Ending

_AT_ONCE = 200  # rows of one query: a long one would prevent the database from truncating its log
_QUERY = f"""
SELECT tasks.number, function, name, arguments, state, attempts, submitted, started, finished, elapsed,
    worker, status, kind, endings.message, log, data
FROM {{tasks}} AS tasks JOIN functions ON functions.id = function
    LEFT JOIN endings ON endings.task = tasks.number AND state >= {store.FINISHED}
WHERE tasks.number > ? ORDER BY tasks.number LIMIT {_AT_ONCE}
"""
# The fact of an adopted value begins with the id of its function.
_COMPUTING_FUNCTIONS = f"""
SELECT DISTINCT IFNULL(CAST({store.ADOPTED_IN_SQL} AS INTEGER), function)
FROM {{tasks}} LEFT JOIN endings ON task = number
"""


@dataclass(slots=True)
class SavedTask:
    """A task with its calls. Values and arguments have stand-ins.

    Attributes:
        row: Its columns in the database.
        arguments: By position and by name; None if they cannot be read.
        is_wrapped: Whether it is a chunk, or a batch of joblib.
        is_shared: Whether it has several calls, selected or not.
        problem: Why its value cannot be read; "" if it can.
    """

    row: sqlite3.Row
    arguments: tuple[Any, dict[str, Any]] | None
    calls: list[Call]
    is_wrapped: bool
    is_shared: bool
    end: Ending | None = None
    value: Any = None
    problem: str = ""

    @property
    def adopted(self) -> tuple[int, int] | None:
        """For an adopted value, what log_facts.adopted_from returns."""
        is_adopted = self.end is not None and log_facts.ADOPTED in self.end.facts
        return log_facts.adopted_from(self.end.facts) if self.end and is_adopted else None

    @property
    def computed_by(self) -> int:
        """The id of the function that has made its calls."""
        return int(self.adopted[0] if self.adopted else self.row["function"])

    @property
    def computers(self) -> list[str]:
        """All computers whose results have agreed, or else its one worker."""
        if self.end is not None and (quorum := self.end.facts.get(log_facts.QUORUM)):
            return [f"computer {number}" for number in quorum.split()]
        return [self.row["worker"]] if self.row["worker"] else []

    def writer(self) -> json_values.Writer:
        """Return a writer with the limits for all that is written of its value."""
        return json_values.Writer(len(self.row["data"] or b""))


class Table:
    """The selected calls of a run. Its methods raise RunError.

    Attributes:
        unreadable: How many values could not be read so far.
    """

    def __init__(self, folder: Path, only_failed: bool = False, all_versions: bool = False) -> None:
        """Open a run. `all_versions` includes tasks of earlier versions of functions."""
        self.unreadable = 0
        self._folder, self._only_failed = folder, only_failed
        self._source = "computed" if all_versions else "newest"
        self._differing: set[str] = set()
        self._connection = store.open_to_read(folder)
        self._connection.row_factory = sqlite3.Row

    def tasks(self) -> Iterator[SavedTask]:
        """Yield the tasks by number, with their selected calls. May be called only once."""
        with contextlib.closing(self._connection):
            with error_context(self._folder, "read"):
                self._read_functions()
                self._differing = self._differing_variables()
            yield from self._selected()

    def version(self, task: SavedTask, call: Call) -> int:
        """Return the version of the function that has made a call."""
        return task.adopted[1] if task.adopted else self._versions.of(task.row["function"], call.function)

    def variables(self, task: SavedTask) -> dict[str, Any]:
        """Return those of a task's global variables that differ between the selected tasks."""
        variables = self._descriptions.of(task.computed_by, "").variables
        return {name: value for name, value in variables.items() if name in self._differing}

    def knows_parameters(self, task: SavedTask) -> bool:
        """Return whether the run has their names. That of an earlier release gets them at its next start."""
        return self._descriptions.has(task.row["function"])

    def count_unreadable(self, problem: Exception | str) -> dict[str, str]:
        """Return what stands for a value that cannot be read."""
        self.unreadable += 1
        return {"unreadable": problem if isinstance(problem, str) else _described(problem)}

    def _read_functions(self) -> None:
        self._versions = Numbers(self._connection)
        self._descriptions = Descriptions(self._connection)

    def _differing_variables(self) -> set[str]:
        query = _COMPUTING_FUNCTIONS.format(tasks=self._source)
        differing = self._differing_in(function for (function,) in self._connection.execute(query).fetchall())
        if differing and self._only_failed:
            return self._differing_in({task.computed_by for task in self._selected()})
        return differing

    def _differing_in(self, functions: Iterable[int]) -> set[str]:
        texts = defaultdict(set)
        for function in functions:
            for name, value in self._descriptions.of(function, "").variables.items():
                texts[name].add(json.dumps(value, sort_keys=True))
        return {name for name, found in texts.items() if len(found) > 1}

    def _selected(self) -> Iterator[SavedTask]:
        for row in self._rows():
            task = self._task(row)
            if task is not None and self._only_failed:
                task.calls = [call for call in task.calls if call.state == "failed"]
            if task is not None and task.calls:
                yield task

    def _rows(self) -> Iterator[sqlite3.Row]:
        last, query = 0, _QUERY.format(tasks=self._source)
        while True:
            with error_context(self._folder, "read"):
                rows = self._connection.execute(query, (last,)).fetchall()
                if not all(self._versions.has(row["function"]) for row in rows):  # a program has added one
                    self._read_functions()
            if not rows:
                return
            last = rows[-1]["number"]
            while rows:
                yield rows.pop(0)

    def _task(self, row: sqlite3.Row) -> SavedTask | None:
        """Return a task; None if it is not worth reading, because it cannot have a selected call."""
        description = self._descriptions.of(row["function"], row["name"])
        needs_chunk = self._only_failed and row["state"] != store.FAILED
        if needs_chunk and description.makes_calls is False:
            return None
        try:
            args, kwargs = json_values.load(parcels.plain(row["arguments"]))
            arguments: tuple[Any, dict[str, Any]] | None = (
                list(args),
                {str(name): value for name, value in kwargs.items()},
            )
            calls = TaskCalls(row["number"], (args, kwargs), description, self._descriptions)
        except Exception:
            arguments = None
            calls = TaskCalls(row["number"], ((), {}), description, self._descriptions)
        if needs_chunk and not calls.is_wrapped:
            return None
        task = SavedTask(row, arguments, calls.calls, calls.is_wrapped, len(calls.calls) > 1)
        calls.set_state(store.STATES[row["state"]])
        if row["status"] is not None:
            task.end = store.ending_from_row(row["status"], row["log"], row["data"])
            _add_outcome(task, calls)
        return task


def _add_outcome(task: SavedTask, calls: TaskCalls) -> None:
    assert task.end is not None
    error = task.row["kind"], task.row["message"]
    has_some_values = log_facts.WRONG_CALLS in task.end.facts  # only some calls have raised DoubtError
    if task.row["state"] != store.FINISHED and not has_some_values:
        calls.set_state("failed", error)
        return
    try:
        task.value = json_values.load(task.row["data"] or b"")
        calls.set_value(task.value)
        if task.row["state"] != store.FINISHED:
            calls.set_failure(wrong_values.wrong_calls(task.end, len(calls.calls)), error)
    except Exception as problem:
        task.problem = _described(problem)
        if task.row["state"] != store.FINISHED:
            calls.set_state("failed", error)


def _described(error: Exception) -> str:
    return f"{type(error).__name__}: {error}"


def moment(seconds: float | None) -> str | None:
    """Return a unix time as ISO 8601, UTC; None for None."""
    if seconds is None:
        return None
    return datetime.datetime.fromtimestamp(seconds, datetime.UTC).isoformat(timespec="milliseconds")
