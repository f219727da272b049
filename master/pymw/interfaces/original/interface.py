"""Supports interfaces that users wrote for the original PyMW.

Such an interface is any object with a method execute_task(task, worker), which calls task.task_finished()
when the task has ended, and may have get_available_workers, reserve_worker, worker_finished, get_status,
try_avail_check_again and _cleanup. Each task runs in a separate thread.
"""

from __future__ import annotations

import contextlib
import threading
from typing import Any, NamedTuple

from pymw.errors import FunctionError, InterfaceError
from pymw.interfaces.base import Interface, Task
from pymw.interfaces.original.methods import stop, takes_nothing, workers_of
from pymw.interfaces.original.task import PyMW_Task
from pymw.interfaces.original.task_files import TaskFiles
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.user_function import UserFunction
from pymw.tasks import ending
from pymw.tasks.ending import Ending

_MAX_THREADS = 100  # as in the original; an interface that reports its workers has one for each of them


class _Attempt(NamedTuple):
    """A task and the worker that is reserved for it."""

    task: Task
    worker: Any


class OriginalInterface(Interface):
    """Adapts an object with the original's methods to an Interface."""

    task_class = PyMW_Task
    any_python = True  # it starts the programs of tasks with any Python
    _behind: Interface | None = None  # ours that all tasks go to, if that is known in advance

    def __init__(self, given: Any) -> None:
        """Wrap the object. Raises InterfaceError if it has no execute_task."""
        if not hasattr(given, "execute_task"):
            raise InterfaceError(
                f'{given!r} is not an interface: give a name such as "multicore", a number of processes, an '
                "executor, or an object of pymw.interfaces. Interface must have execute_task() function."
            )
        if not callable(given.execute_task):
            raise InterfaceError("Interface execute_task must be a function.")
        self.given = given
        self._lock = threading.Lock()  # the original calls an interface's methods for workers one at a time
        # By thread, not by task: an attempt that has exceeded its time limit may run beside the next one.
        self._busy: dict[threading.Thread, _Attempt] = {}
        self._files = TaskFiles()  # unless the master keeps them itself, as PyMW_Master does

    def prepare(
        self, work: UserFunction, args: tuple[Any, ...], kwargs: dict[str, Any]
    ) -> tuple[CodeBundle | None, Any]:
        """Return the unchanged call, for interfaces that make it themselves, and the code bundle.

        A function that cannot be sent is an error only for interfaces that need its files.
        """
        try:
            bundle, packed = work.pack(args, kwargs)
        except FunctionError as error:
            return None, (args, kwargs, error)
        return bundle, (args, kwargs, packed)

    def get_available_workers(self) -> list[Any]:
        """Return the interface's answer; [None] if it is not valid."""
        with self._lock:
            return self._workers()

    def room(self) -> int:
        """Return the number of available workers; of remaining threads, if it does not report workers."""
        with self._lock:
            workers = self._workers()
            return _MAX_THREADS - len(self._busy) if workers == [None] else len(workers)

    def start(self, tasks: list[Task]) -> None:
        """Execute each task in a separate thread."""
        for task in tasks:
            assert isinstance(task, PyMW_Task)
            call = task.call
            if call is None:  # cancelled meanwhile
                continue
            task._all_files = task._all_files or self._files
            if task.executable is None:  # submitted through the modern API
                task.executable = task._raw_exec = task.work.function
                task.input_data = call[0]
            with self._lock:
                workers = self._workers() or [None]
                worker = task.worker if task.worker in workers else workers[0]
                with contextlib.suppress(Exception):
                    self.given.reserve_worker(worker)
                thread = threading.Thread(
                    target=self._execute, args=(task, worker), name=f"pymw {task}", daemon=True
                )
                self._busy[thread] = _Attempt(task, worker)
            thread.start()

    def cancel(self, task: Task) -> None:
        """Stop a task that runs on one of our interfaces.

        The original cannot stop a task, so any other one runs until it ends, and its value is discarded.
        """
        if stop(task):
            self._free(task)

    def close(self) -> None:
        """Call the interface's _cleanup, if it has one, and remove the tasks' files."""
        cleanup = getattr(self.given, "_cleanup", None)
        try:
            if cleanup is not None:
                cleanup()
        finally:
            self._files.remove()

    def no_match(self) -> bool:
        """Ask the interface whether to check again at once."""
        with contextlib.suppress(Exception):
            return bool(self.given.try_avail_check_again())
        return False

    def get_status(self) -> dict[str, Any]:
        """Return the interface's status. Raises the interface's exceptions."""
        with self._lock:
            return self.given.get_status()  # type: ignore[no-any-return]

    def _report(self, task: Task, end: Ending) -> None:
        """Release the worker of an ended task, then report the task."""
        self._free(task)
        self.listener.ended([(task, end)])

    def _free(self, task: Task) -> None:
        """Release the worker of this thread's attempt; in any other thread, that of the latest attempt."""
        current = threading.current_thread()
        with self._lock:
            threads = [thread for thread, attempt in self._busy.items() if attempt.task is task]
            if threads:
                attempt = self._busy.pop(current if current in threads else threads[-1])
                with contextlib.suppress(Exception):
                    self.given.worker_finished(attempt.worker)

    def _workers(self) -> list[Any]:
        return workers_of(self.given)

    def _execute(self, task: Any, worker: Any) -> None:
        task._assigned_worker, task._report = worker, self._report
        task._ends, task._behind = [], self._behind
        if not self.listener.started(task, worker):
            self._free(task)
            return
        reserve = getattr(self.given, "reserve_worker", None)
        try:
            if callable(reserve) and takes_nothing(reserve):  # until PyMW 0.2 it waited for a worker itself
                worker = task.worker = reserve()
            self.given.execute_task(task, worker)
        except BaseException as error:  # also sys.exit: nothing else would end the task
            self._report(task, Ending(ending.REFUSED, error=error))
