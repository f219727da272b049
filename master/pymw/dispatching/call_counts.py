"""Counts the calls of each function, for a project's pages. The task of a map's chunk makes several."""

from __future__ import annotations

from collections import defaultdict
from typing import Any

from pymw.errors import PyMWError
from pymw.future import Chunk, peek_error
from pymw.interfaces.base import Task
from pymw.programs.bundles.several_calls import SeveralCalls, is_result
from pymw.results import grouped_calls
from pymw.tasks.counts import LONGEST_CAUSE, FunctionCounts
from pymw.tasks.ending import Ending

Outcome = tuple[str, str, int, str]  # a function's name, and the arguments of FunctionCounts.add


def chunk_of(task: Task, args: tuple[Any, ...]) -> Chunk | None:
    """Return Future.chunk of a new task."""
    return Chunk(task.work.name, len(args[0])) if isinstance(task.work.function, SeveralCalls) else None


def cancelled(task: Task) -> list[Outcome]:
    """Return the outcomes of a cancelled task's calls."""
    return [(task.work.name, "cancelled", task.chunk.calls if task.chunk else 1, "")]


def ended(
    function: str, chunk: Chunk | None, value: Any, error: BaseException | None, end: Ending
) -> list[Outcome]:
    """Return the outcomes of a task's calls, given its value or its error."""
    calls = chunk.calls if chunk else 1
    if error is not None:
        # The text of a user's exception is taken from the worker, because its __str__ may do anything.
        message = str(error) if issubclass(type(error), PyMWError) else end.message
        return [(function, "failed", calls, _cause(type(error).__name__, message))]
    if chunk is None:
        return [(function, "finished", 1, "")]
    if not is_result(value, calls):
        return [(function, "failed", calls, "the result is damaged")]
    values, failures = value[:2]
    records = [grouped_calls.of_failure((kind, message, None), "") for kind, message, _ in failures.values()]
    return [
        (function, "finished", len(values) - len(failures), ""),
        (function, "cancelled", calls - len(values), ""),  # those after an exception
        *((function, "failed", 1, _cause(record.type, record.message)) for record in records),
    ]


def _cause(kind: str, message: str) -> str:
    line = ": ".join(filter(None, (kind, message[:LONGEST_CAUSE].partition("\n")[0])))
    return line[:LONGEST_CAUSE].encode(errors="replace").decode()


class CallCounts:
    """The counts of one master. Callers must hold its lock.

    Attributes:
        functions: By their names.
    """

    def __init__(self) -> None:
        self.functions: defaultdict[str, FunctionCounts] = defaultdict(FunctionCounts)

    def add_task(self, function: str, chunk: Chunk | None) -> None:
        """Count the calls of a submitted task."""
        counts = self.functions[function]
        if chunk is None:
            counts.submitted += 1
        else:
            counts.submitted += chunk.calls
            counts.chunksize = max(counts.chunksize, chunk.calls)

    def add_outcomes(self, outcomes: list[Outcome], is_open: bool) -> None:
        """Count calls that have ended. `is_open` is as in FunctionCounts."""
        for function, outcome, number, cause in outcomes:
            counts = self.functions[function]
            counts.add(outcome, number, cause)
            counts.is_open = is_open

    def remove_repeated(self, task: Task) -> None:
        """Stop counting the calls of a finished chunk that have no value, since other tasks make them."""
        if task.chunk is None:
            return
        counts, error = self.functions[task.chunk.function], peek_error(task)
        value = task.result() if error is None else None
        for _, outcome, number, cause in ended(task.chunk.function, task.chunk, value, error, task.end):
            if outcome != "finished":
                counts.submitted -= number
                counts.add(outcome, -number, cause)
