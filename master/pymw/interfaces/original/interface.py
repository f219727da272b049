"""Supports interfaces that users wrote for the original PyMW.

Such an interface is any object with a method execute_task(task, worker), which calls task.task_finished()
when the task has ended, and may have get_available_workers, reserve_worker, worker_finished, get_status,
try_avail_check_again and _cleanup. Each task runs in a separate thread.
"""

from __future__ import annotations

import contextlib
import threading
from typing import Any

from pymw.errors import FunctionError, InterfaceError
from pymw.future import Attempt
from pymw.interfaces.base import Interface, Task
from pymw.interfaces.original.execution import Execution
from pymw.interfaces.original.methods import takes_nothing, workers_of
from pymw.interfaces.original.relay import PassedTask
from pymw.interfaces.original.task import PreparedCall, PyMW_Task
from pymw.interfaces.original.task_files import TaskFiles
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.user_function import UserFunction
from pymw.tasks import ending
from pymw.tasks.ending import Ending

_MAX_THREADS = 100  # as in the original; an interface that reports its workers has one for each of them


class OriginalInterface(Interface):
    """Adapts an object with the original's methods to an Interface."""

    task_class = PyMW_Task
    any_python = True  # it starts the programs of tasks with any Python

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
        self._busy: dict[Attempt, Execution] = {}  # also those that were given up, until they end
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
            return None, PreparedCall(args, kwargs, error)
        return bundle, PreparedCall(args, kwargs, packed)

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
            if task.done():  # cancelled meanwhile
                continue
            task._all_files = task._all_files or self._files
            if task.executable is None:  # submitted through the modern API
                task.executable = task._raw_exec = task.work.function
                task.input_data = task._arguments[0]
            with self._lock:
                workers = self._workers() or [None]
                worker = task.worker if task.worker in workers else workers[0]
                with contextlib.suppress(Exception):
                    self.given.reserve_worker(worker)
                execution = self._busy[task.attempt] = Execution(task.attempt, worker, self, self._report)
            threading.Thread(
                target=self._execute, args=(execution,), name=f"pymw {task}", daemon=True
            ).start()

    def cancel(self, task: Task) -> None:
        """Stop a task that runs on one of our interfaces.

        The original cannot stop a task, so any other one runs until it ends, and its value is discarded.
        """
        if (execution := self._busy.get(task.attempt)) is not None:
            execution.give_up()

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

    def progress(self, task: Task) -> float:
        passed = self._passed(task)
        return 0.0 if passed is None else passed.relay.interface.progress(passed)

    def records(self, task: Task) -> bytes:
        execution = self._busy.get(task.attempt)
        if execution is None or execution.passed is None or execution.is_read_behind:
            return b""
        return execution.passed.relay.interface.records(execution.passed)

    def output(self, task: Task) -> tuple[str, str]:
        passed = self._passed(task)
        return ("", "") if passed is None else passed.relay.interface.output(passed)

    def _passed(self, task: Task) -> PassedTask | None:
        """Return the task that one of our interfaces has for a task's present attempt, if there is one."""
        execution = self._busy.get(task.attempt)
        return None if execution is None else execution.passed

    def _report(self, attempt: Attempt, end: Ending | None) -> None:
        """Release the worker of an attempt, then report its ending, unless it was stopped."""
        self._free(attempt)
        if end is None:
            self.listener.room_again()
        else:
            self.listener.ended([attempt.report(end)])

    def _free(self, attempt: Attempt) -> None:
        """Release an attempt's worker, unless that has been done."""
        with self._lock:
            if (execution := self._busy.pop(attempt, None)) is not None:
                with contextlib.suppress(Exception):
                    self.given.worker_finished(execution.worker)

    def _workers(self) -> list[Any]:
        return workers_of(self.given)

    def _execute(self, execution: Execution) -> None:
        task, worker = execution.attempt.task, execution.worker
        if not self.listener.started(task, worker):
            execution.end(None)
            return
        reserve = getattr(self.given, "reserve_worker", None)
        try:
            if callable(reserve) and takes_nothing(reserve):  # until PyMW 0.2 it waited for a worker itself
                worker = task.worker = reserve()
            self.given.execute_task(execution.task, worker)
        except BaseException as error:  # also sys.exit: nothing else would end the task
            execution.end(Ending(ending.REFUSED, error=error))
