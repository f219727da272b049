"""The methods that the original's master called on its interfaces; users' subclasses may override them."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from typing import Any


class OriginalMethods:
    """The `super()` of such a subclass (see derived.py). PyMW itself does not call these methods."""

    def execute_task(self, task: Any, worker: Any) -> None:
        """Run a task until it ends, on this worker if it is free."""
        if (execution := task._execution) is not None:  # otherwise its end has been reported
            execution.pass_on(self, worker)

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


def takes_nothing(function: Callable[..., Any]) -> bool:
    """Return whether a function has no parameters, like some in the original's first releases."""
    try:
        return not inspect.signature(function).parameters
    except ValueError:  # functions written in C may not have a signature
        return False
