"""The original PyMW's list and scheduler, for programs that assemble a master themselves.

PyMW_Master needs neither: its tasks go through pymw.dispatching.dispatcher. Methods as executables are for
both.
"""

from __future__ import annotations

import contextlib
import inspect
import threading
import time
from collections.abc import Callable, Iterable
from functools import lru_cache
from types import FunctionType, MethodType
from typing import Any

from pymw.interfaces.original.methods import workers_of

Call = tuple[Callable[..., Any], tuple[Any, ...]]

_RETRY_SECONDS = 1.0  # seconds until an interface without a free worker is asked again


def as_function(executable: Callable[..., Any], args: tuple[Any, ...]) -> Call:
    """Return the function and the arguments that a task's executable and input_data mean.

    The original called a method as a function, so its programs include the instance in the arguments:
    submit_task(plugin.mine, (plugin, 5)). submit_task(plugin.mine, (5,)) is the same call.
    """
    if not isinstance(executable, MethodType) or not isinstance(executable.__func__, FunctionType):
        return executable, args
    function, owner = executable.__func__, executable.__self__
    has_owner = bool(args) and isinstance(args[0], type(owner)) and _fits(function, args)
    if has_owner and (args[0] is owner or not _fits(executable, args)):
        return function, args
    return function, (owner, *args)


@lru_cache(maxsize=128)
def without_class(function: Callable[..., Any]) -> Callable[..., Any]:
    """Return a function whose source can be sent separately, for one that is defined in a class."""
    if not isinstance(function, FunctionType) or "." not in function.__qualname__.rpartition("<locals>.")[2]:
        return function
    name = function.__name__
    plain = FunctionType(
        function.__code__, function.__globals__, name, function.__defaults__, function.__closure__
    )
    plain.__kwdefaults__, plain.__module__, plain.__qualname__ = (
        function.__kwdefaults__,
        function.__module__,
        name,
    )
    return plain


def _fits(function: Callable[..., Any], args: tuple[Any, ...]) -> bool:
    try:
        inspect.signature(function).bind(*args)
    except TypeError:
        return False
    return True


class PyMW_List:
    """A list that threads share and can wait for."""

    def __init__(self) -> None:
        self._items: list[Any] = []
        self._change = threading.Condition()

    def __len__(self) -> int:
        return len(self._items)

    def get_data(self) -> list[Any]:
        """Return a copy of the items."""
        with self._change:
            return list(self._items)

    def append(self, item: Any) -> None:
        """Add an item, and wake the threads that wait for one."""
        with self._change:
            self._items.append(item)
            self._change.notify_all()

    def pop(self, blocking: bool = False) -> Any:
        """Remove and return the last item. If there is none, wait with `blocking`, or return None."""
        return self.pop_specific((), blocking)

    def pop_specific(self, item_list: Iterable[Any] = (), blocking: bool = False) -> Any:
        """Like pop, but only for the items in item_list; an empty one means any item."""
        wanted = list(item_list)
        with self._change:
            while True:
                for index in reversed(range(len(self._items))):
                    if not wanted or self._items[index] in wanted:
                        return self._items.pop(index)
                if not blocking:
                    return None
                self._change.wait()

    def contains(self, item: Any) -> bool:
        """Return whether the item is in the list."""
        with self._change:
            return item in self._items


class PyMW_Scheduler:
    """Runs the tasks of a PyMW_List on an interface, each in a separate thread.

    A worker is free again when execute_task returns.
    """

    def __init__(
        self,
        task_queue: PyMW_List,
        interface: Any,
        task_match_func: Callable[[list[Any], list[Any]], tuple[Any, Any]] | None = None,
    ) -> None:
        """Create it; `_start_scheduler` starts it.

        Args:
            interface: An object with the original's methods.
            task_match_func: Gets the lists of waiting tasks and of available workers, and returns a matching
                task and worker, or (None, None).
        """
        self._task_queue = task_queue
        self._interface = interface
        self._match = task_match_func or (lambda tasks, workers: (tasks[0], workers[0]))
        self._change = threading.Condition()
        self._running = False

    def _start_scheduler(self) -> None:
        """Run the tasks in the list, in the background, until it is empty."""
        with self._change:
            if not self._running:
                self._running = True
                threading.Thread(target=self._scheduler, name="PyMW_Scheduler", daemon=True).start()

    def _exit(self) -> None:
        """Start no more tasks."""
        while self._task_queue.pop() is not None:
            pass

    def _scheduler(self) -> None:
        with self._change:
            while tasks := self._task_queue.get_data():
                task, worker = self._matched(tasks, workers_of(self._interface))
                if task is None or self._task_queue.pop_specific([task]) is None:
                    self._change.wait(_RETRY_SECONDS)
                    continue
                with contextlib.suppress(Exception):
                    self._interface.reserve_worker(worker)
                threading.Thread(target=self._execute, args=(task, worker), daemon=True).start()
            self._running = False

    def _matched(self, tasks: list[Any], workers: list[Any]) -> tuple[Any, Any]:
        """Return a task and its worker; the first ones if the matching function fails."""
        if not workers:
            return None, None
        try:
            task, worker = self._match(tasks, workers)
        except Exception:
            return tasks[0], workers[0]
        return task, worker if worker in workers else workers[0]

    def _execute(self, task: Any, worker: Any) -> None:
        with contextlib.suppress(Exception):
            task._times["execute_time"] = time.time()
        try:
            self._interface.execute_task(task, worker)
        except Exception as error:
            task.task_finished(error)
        with self._change:
            with contextlib.suppress(Exception):
                self._interface.worker_finished(worker)
            self._change.notify_all()
