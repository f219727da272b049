"""The methods that the original's master called on its interfaces; users' subclasses may override them."""

from __future__ import annotations

import inspect
import threading
from collections.abc import Callable, Iterable
from typing import Any

from pymw.errors import InterfaceError
from pymw.system import program_end
from pymw.tasks import ending
from pymw.tasks.ending import Ending

_STOPPED = Ending(ending.LOST, message="the task was stopped")


class OriginalMethods:
    """The `super()` of such a subclass (see derived.py). PyMW itself does not call these methods."""

    def execute_task(self, task: Any, worker: Any) -> None:
        """Run a task until it ends, on this worker if it is free."""
        execute(self, task, worker)

    def reserve_worker(self, worker: Any) -> Any:
        """Do nothing: a worker is busy while it executes a task."""

    def worker_finished(self, worker: Any) -> None:
        """Do nothing, for the same reason."""

    def try_avail_check_again(self) -> bool:
        """Return False: asking for workers again at once would not help."""
        return False

    def _cleanup(self) -> None:
        """Do nothing: the interface is closed after this call."""


def workers_of(interface: Any) -> list[Any]:
    """Return its free workers; [None], for any number, if it does not report them, as in the original."""
    try:
        workers = interface.get_available_workers()
    except Exception:
        return [None]
    return list(workers) if isinstance(workers, list) else [None]


def _idle_workers(interface: Any) -> list[Any]:
    """Return the workers of our interface that have no task. A subclass may hide those that it reserves."""
    ours: Any = next(cls for cls in type(interface).__mro__ if cls.__module__.startswith("pymw."))
    return list(ours.get_available_workers(interface))


def takes_nothing(function: Callable[..., Any]) -> bool:
    """Return whether a function has no parameters, like some in the original's first releases."""
    try:
        return not inspect.signature(function).parameters
    except ValueError:  # functions written in C may not have a signature
        return False


class Executions:
    """Listens to an interface for threads that each run one task on it."""

    def __init__(self, room_again: Callable[[], None] = lambda: None) -> None:
        """Call `room_again` whenever the interface may have room."""
        self._room_again = room_again
        self._change = threading.Condition()
        self._ends: dict[Any, list[Ending]] = {}
        self._is_over = False

    def execute(self, interface: Any, task: Any, worker: Any) -> Ending | None:
        """Start a task as soon as there is room, and wait until it ends; return None after `give_up`."""
        ends: list[Ending] = task._ends
        with self._change:
            if task.done():  # it was cancelled before `stop` could find this interface
                return None
            self._change.wait_for(lambda: ends or self._is_over or interface.room() > 0)
            if not ends and not self._is_over:
                self._ends[task] = ends
                # The interface would wait for this worker, even if it is one of the user's that it lacks.
                task.worker = worker if worker in _idle_workers(interface) else None
                interface.start([task])
                task.worker = task.worker or worker
            while not ends and not self._is_over:
                self._change.wait()
                if not ends and not self._is_over:
                    interface.no_task()  # as a master does, so that it starts the tasks that it has held
            return ends[0] if ends and ends[-1] is not _STOPPED else None

    def give_up(self, task: Any = None) -> None:
        """Stop waiting for a task; None: for all tasks, permanently."""
        with self._change:
            if task is None:
                self._is_over = True
            else:
                self._ends.pop(task, None)
                task._ends.append(_STOPPED)
            self._change.notify_all()

    # Called by the interface.

    def started(self, task: Any, worker: Any = None) -> bool:
        """Return whether the task is still needed. The master knows of its start already."""
        return not task.done()

    def ended(self, reports: Iterable[tuple[Any, Ending]]) -> None:
        """Wake the threads that are waiting for these tasks."""
        with self._change:
            for task, end in reports:
                self._ends.pop(task, []).append(end)
            self._change.notify_all()
        self._room_again()

    def room_again(self) -> None:
        """Wake the threads that are waiting for room."""
        with self._change:
            self._change.notify_all()
        self._room_again()

    def note(self, handles: list[tuple[Any, str]]) -> None:
        """Do nothing: a run knows tasks through the master that executes them."""


def execute(interface: Any, task: Any, worker: Any) -> None:
    """Run a task of a user's interface on PyMW's, after opening that if necessary, and report its end."""
    call = task.call
    if call is None:  # cancelled meanwhile
        task._report(task, _STOPPED)  # only to release its worker
        return
    args, kwargs, packed = call
    if isinstance(packed, Exception) and not interface.in_process:
        raise packed
    listener = _executions_of(interface)
    task._own_call, task._behind = call, interface
    task.call = (args, kwargs) if interface.in_process else packed
    end = listener.execute(interface, task, worker)
    if end is not None:
        _take_back(task)
        task._report(task, end)
    elif task.done():
        task._report(task, _STOPPED)


def stop(task: Any) -> bool:
    """Stop a task that was passed on to one of our interfaces; return False for any other task."""
    interface = task._behind
    if interface is None:
        return False
    interface.listener.give_up(task)  # first, or its thread could still start it after `cancel`
    interface.cancel(task)
    _take_back(task)
    return True


def _take_back(task: Any) -> None:
    """Give a task's call the form that another attempt needs."""
    call, task._own_call = task._own_call, None
    if call is not None and not task.done():
        task.call = call


def _executions_of(interface: Any) -> Executions:
    """Return the interface's listener, after opening the interface if it has none. Raises InterfaceError."""
    # The threads of the first tasks come at once. A second listener would get the first one's reports.
    with vars(interface).setdefault("_opening", threading.Lock()):
        if not hasattr(interface, "listener"):
            interface.open(Executions())
            program_end.add_cleanup(interface.close)
    listener = interface.listener
    if not isinstance(listener, Executions):
        raise InterfaceError("this interface already serves a master: create another one for execute_task")
    return listener
