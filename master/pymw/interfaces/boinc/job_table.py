"""Records which job of a BOINC project belongs to which task, for the threads that submit and collect."""

from __future__ import annotations

import threading
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import NamedTuple

from pymw.boinc.protocol.backend import FinishedJob
from pymw.boinc.protocol.task_messages import TaskMessages, joined
from pymw.errors import PyMWError
from pymw.interfaces.base import Task
from pymw.tasks.agreement import Function

_NO_MESSAGES = TaskMessages()

# Is given the ends of jobs and the unfinished tasks; returns the ends that decide a task.
Settle = Callable[[Iterable[FinishedJob], Mapping[str, Task]], list[FinishedJob]]


class Comparer(NamedTuple):
    """The user's function that compares the results of a job, and the maximum bytes of a result."""

    function: Function
    limit: int


class JobTable:
    """The unfinished jobs of one program, by their names. Any thread may use it.

    Attributes:
        error: Why the project is unusable; None as long as it is usable.
        submitting: The jobs that the project is about to receive.
        comparers: By job, including those that have ended.
    """

    def __init__(self, comparer_of: Callable[[Task], Comparer | None]) -> None:
        """`comparer_of` returns None for a task whose results the project compares itself."""
        self.error: PyMWError | None = None
        self.submitting: Collection[str] = frozenset()
        self.comparers: dict[str, Comparer] = {}
        self._comparer_of = comparer_of
        self._lock = threading.Lock()
        self._tasks: dict[str, Task] = {}
        self._names: dict[Task, str] = {}
        self._platforms: dict[str, tuple[str, ...]] = {}  # of this program's jobs with layers
        # Messages of jobs, including those of an earlier program that are adopted later.
        self._messages: dict[str, TaskMessages] = {}
        self._cancelled: list[str] = []  # the project has not been told about these yet
        self._outdated: set[str] = set()  # jobs whose tasks have got more packages since

    def __len__(self) -> int:
        return len(self._names)

    def __contains__(self, name: str) -> bool:
        return name in self._tasks

    def name_of(self, task: Task) -> str | None:
        """Return the name of a task's job; None if it has none."""
        return self._names.get(task)

    def tasks(self) -> dict[str, Task]:
        """Return a copy of the table: the task of each job."""
        with self._lock:
            return dict(self._tasks)

    def submitted(self) -> dict[str, Task]:
        """Return the tasks of the jobs that the project should have by now."""
        with self._lock:
            return {name: task for name, task in self._tasks.items() if name not in self.submitting}

    def in_project(self) -> set[str]:
        """Return the jobs that the project may still run: also cancelled ones, until it knows that."""
        with self._lock:
            return {*self._tasks, *self._cancelled}

    def add(self, tasks: Mapping[str, Task]) -> None:
        """Enter jobs. Raises `error` if the project is unusable."""
        with self._lock:
            if self.error is not None:  # `fail` has ended the others, and would miss these
                raise self.error
            for name, task in tasks.items():
                if comparer := self._comparer_of(task):
                    self.comparers[name] = comparer
            self._tasks.update(tasks)
            self._names.update((task, name) for name, task in tasks.items())

    def take(self, tasks: Iterable[Task]) -> dict[str, Task]:
        """Remove the jobs of these tasks, without cancelling them; return the tasks by their jobs."""
        with self._lock:
            taken = {self._names.pop(task): task for task in tasks if task in self._names}
            for name in taken:
                self._tasks.pop(name, None)
        return taken

    def take_ended(self, jobs: Iterable[FinishedJob], settle: Settle) -> list[tuple[Task, FinishedJob]]:
        """Remove the jobs that have ended; return their tasks, each with the end that decides it."""
        with self._lock:
            ended = [(self._tasks.pop(job.name), job) for job in settle(jobs, self._tasks)]
            for task, _ in ended:
                self._names.pop(task, None)
        return ended

    def fail(self, error: PyMWError) -> list[Task]:
        """Remove all jobs and refuse new ones, because the project is unusable; return the tasks."""
        with self._lock:
            self.error = error
            tasks = list(self._names)
            self._names.clear()
            self._tasks.clear()
        return tasks

    # Cancelled jobs. The project is told of all together: a program may cancel thousands at once.

    def cancel(self, task: Task) -> None:
        """Remove a task's job, if it has one, and note that the project must cancel it."""
        with self._lock:
            name = self._names.pop(task, None)
            if name is not None:
                self._messages.pop(name, None)
                self._tasks.pop(name, None)
                self._cancelled.append(name)

    def add_cancelled(self, names: Iterable[str]) -> None:
        """Note that the project must cancel these jobs."""
        with self._lock:
            self._cancelled += names

    def cancelled(self) -> set[str]:
        """Return the jobs that the project can cancel now: it ignores those that it does not have yet."""
        with self._lock:
            return {name for name in self._cancelled if name not in self.submitting}

    def remove_cancelled(self, names: Collection[str]) -> None:
        """Note that the project has cancelled these jobs."""
        with self._lock:
            self._cancelled = [name for name in self._cancelled if name not in names]

    # Jobs whose layers or packages may have to change.

    def add_platforms(self, platforms: Mapping[str, tuple[str, ...]]) -> None:
        """Note the platforms for which these jobs have layers."""
        with self._lock:
            self._platforms.update(platforms)

    def latest_platforms(self) -> tuple[str, ...]:
        """Return the platforms of the latest job with layers; none if there is no such job."""
        with self._lock:
            return next(reversed(self._platforms.values()), ())

    def with_platforms(self, names: Iterable[str]) -> list[tuple[Task, tuple[str, ...]]]:
        """Return the task and the platforms of each of these jobs that has layers."""
        with self._lock:
            self._platforms = {name: had for name, had in self._platforms.items() if name in self._tasks}
            return [(self._tasks[name], self._platforms[name]) for name in names if name in self._platforms]

    def add_outdated(self, tasks: Iterable[Task]) -> None:
        """Note that these tasks have got more packages than their jobs have."""
        with self._lock:
            self._outdated.update(self._names[task] for task in tasks if task in self._names)

    def has_outdated(self) -> bool:
        """Return whether `take_outdated` may return a task."""
        return bool(self._outdated)

    def take_outdated(self) -> list[Task]:
        """Return those tasks, once."""
        with self._lock:
            tasks = [task for name, task in self._tasks.items() if name in self._outdated]
            self._outdated.clear()
        return tasks

    # Messages of running tasks.

    def add_messages(self, name: str, messages: TaskMessages) -> None:
        """Append to the messages of a job."""
        self._messages[name] = joined(self._messages.get(name, _NO_MESSAGES), messages)

    def messages_of(self, task: Task) -> TaskMessages:
        """Return all messages of a task's job so far."""
        return self._messages.get(self._names.get(task, ""), _NO_MESSAGES)

    def take_messages(self, name: str) -> TaskMessages:
        """Return the messages of a job that has ended, and forget them."""
        return self._messages.pop(name, _NO_MESSAGES)
