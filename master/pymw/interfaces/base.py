"""The base class of all interfaces, which run tasks."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable
from typing import Any, Protocol

from pymw.future import Future
from pymw.interfaces import abilities
from pymw.interfaces.original.methods import OriginalMethods
from pymw.tasks.ending import Ending

Task = Future[Any]


class Listener(Protocol):
    """The methods by which an interface reports to its master.

    Any thread may call these methods, but it must not hold a lock that the interface's methods need.
    """

    def started(self, task: Task, worker: Any = None) -> bool:
        """Report that a worker is starting a task now.

        Returns False if the task is no longer needed: then skip it.
        """

    def ended(self, reports: Iterable[tuple[Task, Ending]]) -> None:
        """Report tasks that have ended; several in one call are cheaper. Implies `room_again`.

        A pair from Attempt.report is dropped if that attempt has ended or was given up. Any other pair is
        about the task's present attempt.
        """

    def room_again(self) -> None:
        """Report that `room` may return more than before."""

    def note(self, handles: list[tuple[Task, str]]) -> None:
        """Save handles by which `adopt` finds tasks again; in a run they are on the disk on return.

        Call it in `start`, before any action that must not be repeated. Raises RunError.
        """


class Interface(
    abilities.SendsFiles,
    abilities.OffersOptions,
    abilities.TakesCalls,
    abilities.CombinesCalls,
    abilities.DistrustsValues,
    abilities.OutlivesProgram,
    abilities.ShowsProgress,
    abilities.NamesWorkers,
    OriginalMethods,
    ABC,
):
    """Runs tasks: on a process pool, a cluster or volunteers' computers. It serves one master.

    A subclass needs only `room`, `start`, `cancel` and `close`; abilities.py has what it may add. It starts
    tasks and reports how they ended. It never raises an exception for a task, but reports that, too.
    """

    must_start_early: bool = False
    """Whether it cannot start any more tasks once the program has begun to exit."""

    listener: Listener

    def open(self, listener: Listener) -> None:
        """Start serving. Called once, before the first task. Raises InterfaceError."""
        self.listener = listener

    @abstractmethod
    def room(self) -> int:
        """Return how many more tasks `start` needs now, so that no worker is idle. Cheap, never blocks.

        Raises InterfaceError if it can never run one: the waiting tasks fail with this error.
        """

    @abstractmethod
    def start(self, tasks: list[Task]) -> None:
        """Start these tasks, or queue them; return soon. Report each to listener.ended once.

        Call listener.started when a worker really starts a task. Do not queue a task with options.timeout
        behind another one, because its time limit starts when `started` is called. task.worker, if it is not
        None, is the worker that must run it: one of get_available_workers().
        """

    @abstractmethod
    def cancel(self, task: Task) -> None:
        """Stop a task's present attempt. After this returns, its end is no longer reported.

        If the attempt was late, `start` may get the same task again at once.
        """

    @abstractmethod
    def close(self) -> None:
        """Stop all tasks, end all processes, and remove all temporary files. May be called twice."""
