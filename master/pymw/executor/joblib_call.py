"""One call of joblib's Parallel in a run whose tasks can outlive the program.

joblib submits further calls only as earlier ones end, and gives up all of them after any exception. So this
tells the promise what joblib still holds, and treats joblib's abort like a map that is left.
"""

from __future__ import annotations

import sys
import weakref
from typing import Any

from pymw.dispatching.marks import Marks, Series
from pymw.future import Future
from pymw.tasks.dependence import Dependence

_HOLDS_CALLS = 'joblib hands over only a few calls at a time (pre_dispatch="all" hands over all)'


class ParallelCall:
    """A source of tasks, as a map is. It lives as long as its backend refers to it."""

    def __init__(self, parallel: Any, marks: Marks) -> None:
        self._parallel = parallel
        self._marks = marks
        self._series = Series(marks)
        self._batches: list[list[weakref.ref[Future[Any]]]] = []
        self._is_aborted = False
        if parallel.return_generator:  # a variable may keep it long after an exception has ended its loop
            self._series.note_reading()

    @property
    def is_aborting(self) -> bool:
        """Whether joblib gives this call up, and `abort` has not been called yet."""
        return getattr(self._parallel, "_aborting", True) and not self._is_aborted

    @property
    def is_over(self) -> bool:
        """Whether joblib waits for none of its tasks any more."""
        return self._is_aborted or not getattr(self._parallel, "_running", False)

    def note(self, tasks: list[Future[Any]]) -> None:
        """Record the tasks of a batch."""
        self._series.note(len(self._batches), tasks)
        self._batches.append(list(map(weakref.ref, tasks)))

    def end(self) -> None:
        """Record that joblib waits for no more tasks."""
        if not self._is_aborted:
            self._series.end_reading()

    def abort(self) -> None:
        """Mark the unread tasks, and withdraw those that are not promised, except after Ctrl-C."""
        self._is_aborted = True
        for number, batch in enumerate(self._batches[: self._most_read()]):
            tasks = [reference() for reference in batch]
            if all(task is None or task.done() for task in tasks):
                self._series.note_read(number)
        _, error, _ = sys.exc_info()
        self._series.leave(error, Dependence())
        self._marks.withdraw([self._series])

    def _most_read(self) -> int | None:
        """Return from how many of the first batches the program may have values; None for all."""
        parallel = self._parallel
        if not parallel.return_generator:
            return 0
        is_ordered = getattr(parallel, "return_ordered", False)
        return getattr(parallel, "_nb_consumed", None) if is_ordered else None

    def tasks_to_come(self) -> int | None:
        """Return 0: joblib reads its calls from a generator."""
        return 0

    def dependence(self) -> Dependence:
        """Return the reason if joblib has stopped reading its calls before their end."""
        parallel = self._parallel
        # joblib offers no public way to ask. If a later release lacks these names, nothing is promised.
        may_have_more = getattr(parallel, "_original_iterator", True) is not None
        dispatched = getattr(parallel, "n_dispatched_tasks", 0)
        is_held_back = dispatched >= getattr(parallel, "_pre_dispatch_amount", 0)
        has_all = dispatched == getattr(parallel, "n_tasks", None)
        if self._is_aborted or has_all or not (may_have_more and is_held_back):
            return Dependence()
        return Dependence(0, (_HOLDS_CALLS,))

    def withdraw(self) -> None:
        """Do nothing: joblib has aborted the call before its exception has reached the program."""
