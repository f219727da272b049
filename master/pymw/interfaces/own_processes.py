"""Runs tasks with their own files for an executor whose threads are in the program itself.

Such a task needs another current directory, and the modules of its bundle in sys.modules. A thread cannot
have these without taking them from the program, which may be submitting the next task meanwhile.
"""

from __future__ import annotations

import concurrent.futures
from collections.abc import Iterable
from typing import Any

from pymw.interfaces.base import Task
from pymw.interfaces.multicore import MulticoreInterface
from pymw.tasks.ending import Ending


class OwnProcesses:
    """Lets threads wait for tasks that run in a MulticoreInterface, whose Listener it is.

    Attributes:
        interface: That interface.
    """

    def __init__(self, width: int, hash_seed: str | None, has_run: bool) -> None:
        self._endings: dict[Task, concurrent.futures.Future[Ending | None]] = {}
        self.interface = MulticoreInterface(width)
        self.interface.hash_seed = hash_seed
        self.interface.has_run = has_run
        self.interface.open(self)

    def start(self, task: Task) -> concurrent.futures.Future[Ending | None]:
        """Start a task, and return the future of its Ending, which is None if the task is cancelled."""
        ending = self._endings[task] = concurrent.futures.Future()
        self.interface.start([task])
        return ending

    def cancel(self, task: Task) -> None:
        """Stop a task, if it runs here."""
        if (ending := self._endings.pop(task, None)) is not None:
            self.interface.cancel(task)
            ending.set_result(None)

    def close(self) -> None:
        """End the processes, and release the threads that wait."""
        for task in list(self._endings):
            self.cancel(task)
        self.interface.close()

    def ended(self, reports: Iterable[tuple[Task, Ending]]) -> None:
        """Release the threads that wait for these tasks."""
        for task, end in reports:
            if (ending := self._endings.pop(task, None)) is not None:
                ending.set_result(end)

    def started(self, task: Task, worker: Any = None) -> bool:
        """Accept the start, which the executor's interface has reported already."""
        return True

    def room_again(self) -> None:
        """Do nothing: the executor's threads limit the number of tasks."""

    def note(self, handles: list[tuple[Task, str]]) -> None:
        """Do nothing: these tasks end with the program."""
