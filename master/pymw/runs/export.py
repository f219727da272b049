"""Writes a run's table as JSON, with a line for each task."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

from pymw.runs import json_values, pandas_pickles, store
from pymw.runs.saved_calls import Call
from pymw.runs.table import SavedTask, Table, moment


def json_lines(table: Table) -> Iterator[str]:
    """Yield each task as one line of JSON, by number. Raises RunError."""
    for task in table.tasks():
        yield json.dumps(_facts(table, task)) + "\n"


def _facts(table: Table, task: SavedTask) -> dict[str, Any]:
    row, end = task.row, task.end
    facts: dict[str, Any] = {
        "task": row["number"],
        "function": row["name"],
        **_arguments(task),
        "state": store.STATES[row["state"]],
    }
    if end is not None:
        if row["state"] == store.FINISHED:
            facts["value"] = _value(table, task, task.value, task.writer())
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
        computers=task.computers,
        version=table.version(task, task.calls[0]),
        variables=json_values.Writer().json(table.variables(task)),
    )
    if task.is_wrapped:
        writer = task.writer()
        facts["calls"] = [_call(table, task, call, writer) for call in task.calls]
    elif table.knows_parameters(task):
        facts["parameters"] = _parameters(task, task.calls[0])
    return facts


def _call(table: Table, task: SavedTask, call: Call, writer: json_values.Writer) -> dict[str, Any]:
    facts: dict[str, Any] = {"function": call.function, "state": call.state}
    if table.knows_parameters(task):
        facts["parameters"] = _parameters(task, call)
    if call.error is not None:
        return facts | {"error": dict(zip(("type", "message"), call.error, strict=True))}
    if call.state == "finished" and not task.problem:
        return facts | {"value": _value(table, task, call.value, writer)}
    return facts


def _value(table: Table, task: SavedTask, value: Any, writer: json_values.Writer) -> Any:
    if task.problem and task.value is None:  # otherwise only its calls' parts are unknown
        return table.count_unreadable(task.problem)
    try:
        return writer.json(value)
    except Exception as error:
        return table.count_unreadable(error)


def _arguments(task: SavedTask) -> dict[str, Any]:
    if task.arguments is None:
        return {"args": None, "kwargs": None}
    args, kwargs = task.arguments
    return {
        "args": [argument(task, each) for each in args],
        "kwargs": {name: argument(task, each) for name, each in kwargs.items()},
    }


def _parameters(task: SavedTask, call: Call) -> dict[str, Any]:
    return {name: argument(task, each) for name, each in call.parameters.items()}


def argument(task: SavedTask, value: Any) -> Any:
    """Return an argument as JSON, or as Python shows it if JSON does not support it."""
    writer = json_values.Writer(len(task.row["arguments"]))
    try:
        shown = writer.json(value)
        return shown if writer.plain else repr(pandas_pickles.rebuilt(value))
    except Exception as error:
        return {"unreadable": f"{type(error).__name__}: {error}"}
