"""Records what an interface tells its master."""

from collections.abc import Iterable
from typing import Any

from pymw.interfaces.base import Task
from pymw.tasks.ending import Ending

BATCH = "pymw_0123456789ab"  # of the program that was killed


class Heard:
    """A master that records the messages to it."""

    def __init__(self) -> None:
        self.ends: list[Task] = []

    def started(self, task: Task, worker: Any = None) -> bool:
        return True

    def ended(self, reports: Iterable[tuple[Task, Ending]]) -> None:
        self.ends += [task for task, _ in reports]

    def room_again(self) -> None:
        pass

    def note(self, handles: list[tuple[Task, str]]) -> None:
        pass
