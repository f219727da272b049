"""Returns the results of tasks like the original's get_result: each once, in the order of their ends.

The original's programs call `get_result(tasks)` once for each task, with the whole list each time. So the
same list is not searched again as long as there are results.
"""

from __future__ import annotations

import threading
from collections.abc import Sequence

from pymw.errors import TaskError
from pymw.interfaces.original.task import PyMW_Task

Tasks = Sequence[PyMW_Task]

_NO_MORE = "All results of these tasks have been handed out already"


class ResultQueue:
    """The tasks of one PyMW_Master that get_result knows; `submitted` lists them in order."""

    def __init__(self) -> None:
        self.submitted: list[PyMW_Task] = []
        self._known: set[PyMW_Task] = set()
        self._fetched: set[PyMW_Task] = set()
        self._ended: list[PyMW_Task] = []  # in the order of their ends
        self._next = 0  # position in _ended; all tasks before it were returned
        self._change = threading.Condition()
        self._list: Tasks = ()  # the list of the last request
        self._length = 0  # of that list when it was checked
        self._place = 0  # in that list, after the last returned task

    def know(self, task: PyMW_Task) -> PyMW_Task:
        """Add a submitted task, and return it."""
        self.submitted.append(task)
        self._known.add(task)
        task.add_done_callback(self._note_end)  # type: ignore[arg-type]
        return task

    def checked(self, task: PyMW_Task | Tasks | None) -> Tasks:
        """Return the tasks that get_result's argument asks for, as a sequence.

        Empty for any task. Raises TaskError for invalid arguments.
        """
        if not self.submitted:
            raise TaskError("No tasks have been submitted")
        if task is None:
            return ()
        if not isinstance(task, list | tuple):
            self._check(task)
            return (task,)  # type: ignore[return-value]
        if task is not self._list or len(task) != self._length:
            for item in task:
                self._check(item)
            self._list, self._length, self._place = task, len(task), 0
        return task

    def _check(self, task: object) -> None:
        if not isinstance(task, PyMW_Task):
            raise TaskError("Function requires either a task, a list of tasks, or None")
        if task not in self._known:
            raise TaskError("Task has not been submitted")

    def next(self, wanted: Tasks, blocking: bool) -> PyMW_Task | None:
        """Return the next task. A task that is requested by itself is returned each time, others once.

        None if there is none yet and `blocking` is not set. Raises TaskError if there will never be one.
        """
        with self._change:
            task = (self._ready(wanted) or self._wait(wanted, blocking)) if wanted else self._any(blocking)
            if task is not None:
                self._fetched.add(task)
            return task

    def _ready(self, wanted: Tasks) -> PyMW_Task | None:
        """Return one of these tasks that has ended and was not returned yet."""
        if len(wanted) == 1:
            return wanted[0] if wanted[0].done() else None
        length = len(wanted)
        first = self._place if wanted is self._list else 0
        for number in range(first, first + length):
            task = wanted[number % length]
            self._check(task)  # the list may have changed since it was checked
            if task.done() and task not in self._fetched:
                self._place = number % length + 1
                return task
        return None

    def _any(self, blocking: bool) -> PyMW_Task | None:
        """Return the first task that has ended and was not returned yet."""
        while len(self._fetched) < len(self._known):
            if self._next < len(self._ended):
                self._next += 1
                if (task := self._ended[self._next - 1]) not in self._fetched:
                    return task
            elif blocking:
                self._change.wait()
            else:
                return None
        raise TaskError(_NO_MORE)

    def _wait(self, wanted: Tasks, blocking: bool) -> PyMW_Task | None:
        """Wait for one of these tasks to end. Looks at each task that ends once."""
        left = set(wanted) if len(wanted) == 1 else set(wanted) - self._fetched
        seen = len(self._ended)
        while left:
            if not blocking:
                return None
            self._change.wait()
            for task in self._ended[seen:]:
                seen += 1
                if task in left:
                    left.remove(task)
                    if len(wanted) == 1 or task not in self._fetched:
                        return task
        raise TaskError(_NO_MORE)

    def _note_end(self, task: PyMW_Task) -> None:
        with self._change:
            self._ended.append(task)
            self._change.notify_all()
