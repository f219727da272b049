"""Postpones and cancels the calls of earlier versions that still wait at a project."""

from __future__ import annotations

import contextlib
import logging
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path

from pymw.errors import PyMWError
from pymw.interfaces.base import Interface
from pymw.runs import change_lines, store
from pymw.runs.run_folder import error_context
from pymw.runs.store import Store
from pymw.tasks import call_handles

log = logging.getLogger("pymw")

_REPLACED = f"""SELECT number, handle FROM tasks JOIN jobs ON name = {call_handles.JOB_IN_SQL}
WHERE state = {store.HANDED} AND terms = ? AND number NOT IN (SELECT number FROM newest)"""


class EarlierCalls:
    """The calls that earlier starts have left to a project. Its methods raise RunError.

    Attributes:
        postponed: The numbers of the tasks that this start has postponed, by the id of their function.
    """

    def __init__(self, kept: Store, interface: Interface, adopts: bool) -> None:
        self.postponed: dict[int, dict[int, str]] = {}
        self._store, self._interface = kept, interface
        self._left: defaultdict[int, dict[int, str]] = defaultdict(dict)  # jobs, by function and task
        for function, task, handle in kept.left_by_function() if adopts else ():
            self._left[function][task] = call_handles.read(handle).job

    @property
    def functions(self) -> list[int]:
        """The ids of the functions with calls of which this start has decided nothing yet."""
        return list(self._left)

    def postpone(self, name: str, functions: Iterable[int]) -> None:
        """Give the calls of these rows the lowest priority, and tell the user."""
        tasks: dict[int, str] = {}
        for function in functions:
            self.postponed[function] = self._left.pop(function)
            tasks |= self.postponed[function]
        if not tasks:
            return
        has_priorities = False
        try:
            has_priorities = self._interface.postpone(sorted(set(tasks.values())))
        except (PyMWError, OSError) as error:  # the next start tries again
            log.info("the calls of an earlier version cannot be postponed now: %s", error)
        log.warning("%s", change_lines.postponed(name, len(tasks), self._store.shown_folder, has_priorities))

    def note_use(self, function: int, gets_values: bool) -> None:
        """Note that this start calls a row. If it `gets_values` by adoption, free its waiting calls.

        A start that has said why it computes them again has also submitted them. Their jobs mix calls that
        are now adopted with those that are still needed, so the latter get new jobs.
        """
        self.postponed.pop(function, None)
        tasks = self._left.pop(function, {})
        if not (tasks and gets_values):
            return
        try:
            cancelled = self._interface.cancel_left(sorted(set(tasks.values())), only_unsent=True)
        except (PyMWError, OSError) as error:  # they are computed in vain
            log.info("calls whose values are adopted cannot be cancelled now: %s", error)
        else:
            self._store.release(task for task, job in tasks.items() if job in cancelled)


def cancel(folder: Path, interface: Interface) -> int:
    """Cancel the calls that a start has postponed, in a run that is not in use; return their number.

    Raises PyMWError.
    """
    with contextlib.closing(Store(folder, adopts=True, is_program=False)) as kept:
        with contextlib.closing(store.open_to_read(folder)) as connection, error_context(folder, "read"):
            handles = dict(connection.execute(_REPLACED, (call_handles.POSTPONED,)).fetchall())
        jobs = {task: call_handles.read(handle).job for task, handle in handles.items()}
        cancelled = interface.cancel_left(sorted(set(jobs.values())), only_unsent=False)
        tasks = [task for task, job in jobs.items() if job in cancelled]
        kept.release(tasks)
    return len(tasks)
