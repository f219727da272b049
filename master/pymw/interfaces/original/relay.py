"""Runs attempts on one of PyMW's interfaces, to which a user's interface passes them on."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

from pymw.errors import InterfaceError
from pymw.future import Attempt, Future, Owner
from pymw.interfaces.base import Interface, Task
from pymw.system import program_end
from pymw.tasks.ending import Ending


class PassedTask(Future[Ending]):
    """One attempt, as a separate task for the interface behind. Its value is the attempt's Ending.

    Attributes:
        whole: The program's task.
        relay: Its owner.
    """

    __slots__ = ("relay", "whole")

    def __init__(self, attempt: Attempt, call: Any, relay: Relay) -> None:
        whole = self.whole = attempt.task
        super().__init__(whole.work, whole.bundle, call, whole.options, relay)
        self.variables = whole.variables
        self.relay = relay
        self.attempts, self.repairs = attempt.number, whole.repairs
        self.key, self.record = whole.key, whole.record
        self.carried, self.writes = whole.carried, whole.writes


class Relay(Owner):
    """Takes a master's place for the interface behind: it is its listener, and the owner of its tasks."""

    def __init__(self, interface: Interface, room_again: Callable[[], None] = lambda: None) -> None:
        """Call `room_again` whenever the interface may have room."""
        self.interface = interface
        self._room_again = room_again
        self._change = threading.Condition()
        self._is_closed = False

    def run(self, task: PassedTask, worker: Any) -> Ending | None:
        """Start a task as soon as there is room, and wait until it ends; return None if it is stopped."""

        def is_over() -> bool:
            return task.done() or self._is_closed

        with self._change:
            self._change.wait_for(lambda: is_over() or self.interface.room() > 0)
            if not is_over():
                # The interface would wait for this worker, even if it is one of the user's that it lacks.
                task.worker = worker if worker in _idle_workers(self.interface) else None
                self.interface.start([task])
            while not is_over():
                self._change.wait()
                if not is_over():
                    self.interface.no_task()  # as a master does, so that it starts the tasks that it has held
        return task.result() if task.done() and not task.cancelled() else None

    def close(self) -> None:
        """Stop waiting for tasks, permanently."""
        with self._change:
            self._is_closed = True
            self._change.notify_all()

    # Called by its tasks.

    def note_cancelled(self, task: Task) -> None:
        with self._change:  # first, or its thread could still start it after `cancel`
            self._change.notify_all()
        self.interface.cancel(task)

    def place(self, task: Task) -> Path:
        assert isinstance(task, PassedTask)
        return task.whole.owner.place(task.whole)

    # Called by the interface.

    def started(self, task: Task, worker: Any = None) -> bool:
        """Return whether the task is still needed. The master knows of its start already."""
        return task.run(task.worker)

    def ended(self, reports: Iterable[tuple[Task, Ending]]) -> None:
        """Wake the threads that are waiting for these tasks."""
        for task, end in reports:
            task.settle(end, None, Ending(end.status))
        self.room_again()

    def room_again(self) -> None:
        """Wake the threads that are waiting for room."""
        with self._change:
            self._change.notify_all()
        self._room_again()

    def note(self, handles: list[tuple[Task, str]]) -> None:
        """Do nothing: a run knows tasks through the master that executes them."""


def relay_of(interface: Interface, front: Interface) -> Relay:
    """Return the interface's listener, after opening the interface if it has none. Raises InterfaceError.

    `front` is the master's own interface, which knows which values the program accepts.
    """
    # The threads of the first tasks come at once. A second listener would get the first one's reports.
    with vars(interface).setdefault("_opening", threading.Lock()):
        if not hasattr(interface, "listener"):
            interface.allow, interface.trusted = interface.allow + front.allow, front.trusted
            interface.open(Relay(interface))
            program_end.add_cleanup(interface.close)
    listener = interface.listener
    if not isinstance(listener, Relay):
        raise InterfaceError("this interface already serves a master: create another one for execute_task")
    return listener


def _idle_workers(interface: Interface) -> list[Any]:
    """Return the workers of our interface that have no task. A subclass may hide those that it reserves."""
    ours: Any = next(cls for cls in type(interface).__mro__ if cls.__module__.startswith("pymw."))
    return list(ours.get_available_workers(interface))
