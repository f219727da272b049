"""Supports subclasses of our interfaces that override the original's methods, as in the original's programs:

class Noted(pymw.interfaces.GenericInterface):
    def execute_task(self, task, worker):
        print(task, "goes to", worker)
        super().execute_task(task, worker)
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack
from typing import Any

from pymw.files.publishing import Outgoing
from pymw.interfaces.base import Interface, Listener, Task
from pymw.interfaces.original.interface import OriginalInterface
from pymw.interfaces.original.relay import Relay

# A subclass with one of these methods is called through them, unless it also has its own `start`.
_ORIGINAL = {
    "_cleanup",
    "execute_task",
    "get_available_workers",
    "reserve_worker",
    "try_avail_check_again",
    "worker_finished",
}


def is_derived(interface: Interface) -> bool:
    """Return whether a class outside PyMW overrides methods that the original called."""
    names: set[str] = set()
    for cls in type(interface).__mro__:
        if cls.__module__.startswith("pymw."):
            break
        names.update(vars(cls))
    return bool(names & _ORIGINAL) and "start" not in names


class DerivedInterface(OriginalInterface):
    """Calls such a subclass through the original's methods."""

    def __init__(self, given: Interface) -> None:
        """Wrap an instance of such a subclass."""
        super().__init__(given)
        self.any_python, self.allow = given.any_python, given.allow
        self.on_volunteers = given.on_volunteers

    def open(self, listener: Listener) -> None:
        super().open(listener)
        self._relay = Relay(self.given, listener.room_again)
        self.given.allow, self.given.trusted = self.allow, self.trusted
        self.given.open(self._relay)

    @property
    def distrusts_values(self) -> bool:
        distrusts: bool = self.given.distrusts_values
        return distrusts

    def read(self, data: bytes) -> Any:
        """Read like the interface itself: values may be untrusted."""
        return self.given.read(data)

    def will_publish(self, files: Mapping[str, Outgoing]) -> None:
        self.given.will_publish(files)

    def progress(self, task: Task) -> float:
        fraction: float = self.given.progress(self._passed(task) or task)
        return fraction

    def cancel(self, task: Task) -> None:
        """Stop a task, and release its worker at once, wherever the subclass's execute_task is."""
        super().cancel(task)
        self._report(task.attempt, None)

    def close(self) -> None:
        """Close the interface, even if its _cleanup fails."""
        with ExitStack() as stack:  # the last one first
            stack.callback(self._relay.close)
            stack.callback(self.given.close)
            super().close()

    def _workers(self) -> list[Any]:
        """Return the workers without a task: our interfaces learn of a task only when it is executed."""
        busy = [execution.worker for execution in self._busy.values() if execution.worker is not None]
        return [worker for worker in super()._workers() if worker not in busy]
