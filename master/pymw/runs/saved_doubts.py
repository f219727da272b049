"""Keeps doubts with the values that they concern, for later starts, `load_run` and `pymw status`.

They are a fact of the task's log. So they are written and replaced together with the value, and older
versions ignore them.
"""

from __future__ import annotations

import json
import sqlite3
from collections import defaultdict
from collections.abc import Container, Sequence
from typing import TYPE_CHECKING, Any

from pymw import terminal
from pymw.runs import store
from pymw.system.doubts import Doubts
from pymw.tasks import log_facts
from pymw.tasks.ending import Ending

if TYPE_CHECKING:
    from pymw.interfaces.base import Task

_DOUBTED = f"""
SELECT number, log FROM newest JOIN endings ON endings.task = number
WHERE state = {store.FINISHED} AND INSTR(log, '"{log_facts.DOUBTS}": ') ORDER BY number
"""


class SavedDoubts:
    """The doubts of one program in its run."""

    def __init__(self) -> None:
        self._shown = Doubts()
        # By the function's number. A later map may reuse the code bundle, and so not raise them again.
        self._of_function: defaultdict[int, dict[str, None]] = defaultdict(dict)

    def save(self, task: Task, end: Ending) -> None:
        """Put the doubts about a value and its function into the facts that the run saves."""
        messages = [*self._raised_for(task), *map(terminal.in_a_line, end.doubts)]
        if messages:
            end.facts = {**end.facts, log_facts.DOUBTS: "\n".join(dict.fromkeys(messages))}

    def repeat(self, task: Task, end: Ending, proven: Sequence[str] = ()) -> None:
        """Show the doubts about a saved value, except those that this program has raised itself.

        If the value was saved with a DoubtError, its `proven` doubts have had no warning yet.
        """
        if proven:
            messages = [*end.facts.get(log_facts.DOUBTS, "").splitlines(), *proven]
            end.facts = {**end.facts, log_facts.DOUBTS: "\n".join(dict.fromkeys(messages))}
        if log_facts.DOUBTS in end.facts:
            self.show(end, self._raised_for(task))

    def show(self, end: Ending, known: Container[str] = ()) -> None:
        """Show the doubts about a saved value, except the known ones; each only once."""
        end.doubts = end.facts.get(log_facts.DOUBTS, "").splitlines()
        for message in end.doubts:
            if message not in known:
                self._shown.warn(f"the run returns values that had this warning: {terminal.visible(message)}")

    def _raised_for(self, task: Task) -> list[str]:
        known = self._of_function[task.record.function]
        # An Executor's task drops its function when it has ended, as by being withdrawn just now.
        for message in getattr(task.work, "doubts", ()):
            known[terminal.in_a_line(message)] = None
        return list(known)


def summary(connection: sqlite3.Connection) -> list[dict[str, Any]]:
    """Return each doubt about a run's present values: its `message`, their `count`, and the first `task`."""
    by_message: dict[str, dict[str, Any]] = {}
    for number, log in connection.execute(_DOUBTED):
        for message in json.loads(log)["facts"].get(log_facts.DOUBTS, "").splitlines():
            doubt = by_message.setdefault(message, {"message": message, "count": 0, "task": number})
            doubt["count"] += 1
    return list(by_message.values())
