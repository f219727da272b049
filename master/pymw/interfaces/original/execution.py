"""An attempt at a task, while an interface that was written for the original PyMW has it."""

from __future__ import annotations

import threading
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from pymw import results
from pymw.future import Attempt
from pymw.interfaces.base import Interface
from pymw.interfaces.original.attempt_members import AttemptMembers, LaterAttempt
from pymw.interfaces.original.relay import PassedTask, relay_of
from pymw.interfaces.original.task import PyMW_Task
from pymw.tasks import ending
from pymw.tasks.ending import Ending


class Execution:
    """One call of a user's execute_task, until the end of its attempt is reported.

    Attributes:
        attempt: The attempt.
        worker: The worker that is reserved for it.
        task: The object that execute_task gets.
        passed: Its task on one of our interfaces, if the user's has passed it on.
    """

    def __init__(
        self,
        attempt: Attempt,
        worker: Any,
        front: Interface,
        report: Callable[[Attempt, Ending | None], None],
    ) -> None:
        """Call `report` whenever the user's interface, which `front` adapts, says that it has ended."""
        assert isinstance(attempt.task, PyMW_Task)
        self.attempt = attempt
        self.worker = worker
        self.task: AttemptMembers = attempt.task if attempt.number == 1 else LaterAttempt(attempt.task)
        self.passed: PassedTask | None = None
        self._front = front
        self._report = report
        self._lock = threading.Lock()
        self._is_given_up = False
        self.task._execution, self.task._assigned_worker = self, worker

    def end(self, end: Ending | None) -> None:
        """Report how the attempt has ended; None if it was stopped."""
        self.task._execution = None  # the cycle would keep the task's value in memory
        self._report(self.attempt, end)

    def pass_on(self, interface: Interface, worker: Any) -> None:
        """Run the attempt on one of our interfaces, and report its end. Raises PyMWError."""
        task = self.attempt.task
        assert isinstance(task, PyMW_Task)
        if task._unsendable is not None and not interface.in_process:
            raise task._unsendable
        relay = relay_of(interface, self._front)
        passed = PassedTask(self.attempt, task._arguments if interface.in_process else task.call, relay)
        with self._lock:
            is_wanted = not (self._is_given_up or task.done())
            self.passed = passed if is_wanted else None
        end = relay.run(passed, worker) if is_wanted else None
        if end is not None and passed.worker is not None:
            task.worker = passed.worker
        if end is not None and self.is_read_behind:
            end = _without_pickles(end, interface)
        self.end(end)

    @property
    def is_read_behind(self) -> bool:
        """Whether volunteers have the attempt, although the master would unpickle any value."""
        behind = self.passed and self.passed.relay.interface
        return bool(behind and behind.distrusts_values and behind is not getattr(self._front, "given", None))

    def give_up(self) -> None:
        """Keep the attempt from being passed on; if it has been, stop it."""
        with self._lock:
            self._is_given_up = True
        if self.passed is not None:
            self.passed.stop()


def _without_pickles(end: Ending, interface: Interface) -> Ending:
    """Return an ending with the value or exception that the interface has read, and without reports."""
    value, error = results.value_of(end, interface.read)
    refused = end.data if end.status == ending.UNREAD else None  # a run reads it again at its next start
    return replace(end, value=value, error=error, data=refused, records=b"", origin=ending.VOLUNTEER)
