"""Acts on the marked calls of a run (dispatching/marks.py): postpones or cancels them, and tells the user.

A marked call is postponed by the lowest priority. That is an option like any other, so the queues follow it,
and the interface replaces the jobs that no computer has taken.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from pathlib import Path

from pymw.boinc.protocol.jobs import LOWEST_PRIORITY
from pymw.dispatching.marks import Marks, Reuse
from pymw.interfaces.base import Task
from pymw.runs import promise
from pymw.system import doubts
from pymw.tasks.options import Options
from pymw.terminal import visible

_REUSED = (
    "Ctrl-C has interrupted a map of the run {}, so its repetition reuses the values that the program had "
    "read: if you need new ones, such as random samples, pass other arguments"
)
_SHARED = (
    "an interrupted map of the run {} continues, although a repeated map has taken over its calls, so it "
    "reuses the values of that map: if you need new ones, such as random samples, start another map"
)
_BEGUN = (
    "a repeated map of the run {} takes over calls with shared_disk=True or network=True that may have begun "
    "earlier: if you have changed their input files since, map them once more"
)
_MESSAGES = {Reuse.READ: _REUSED, Reuse.SHARED: _SHARED, Reuse.EFFECTS: _BEGUN}


class LeftCalls:
    """The marks of one program, and what follows from them. Any thread may use it.

    Args:
        changed: Is called when tasks have been marked or unmarked.

    Attributes:
        is_unordered: Whether the priorities may not fit the marks.
    """

    def __init__(self, folder: Path, changed: Callable[[], None]) -> None:
        self.marks = Marks(self)
        self.is_unordered = False
        self._folder = folder
        self._changed = changed
        self._lock = threading.RLock()
        self._untold = 0  # promised tasks that were cancelled
        self._cancelling = 0  # threads in `cancel`, which tell of their tasks together

    def note_marks(self) -> None:
        """As in marks.Listener."""
        self.is_unordered = True
        self._changed()

    def tell_reuse(self, reuse: Reuse) -> None:
        """As in marks.Listener."""
        doubts.log(visible(_MESSAGES[reuse].format(self._folder)))

    def cancel(self, tasks: list[Task]) -> None:
        """As in marks.Listener."""
        if not tasks:
            return
        with self._lock:
            self._cancelling += 1
        try:
            for task in tasks:
                task.stop()
        finally:
            with self._lock:
                self._cancelling -= 1
            self.tell_cancelled()

    def note_broken_promise(self) -> None:
        """Count a promised task that was cancelled."""
        with self._lock:
            self._untold += 1

    @property
    def has_news(self) -> bool:
        """Whether `tell_cancelled` has something to say."""
        return bool(self._untold) and not self._cancelling

    def tell_cancelled(self) -> None:
        """Say how many promised tasks were cancelled since the last time, if any."""
        with self._lock:
            if not self.has_news:
                return
            cancelled, self._untold = self._untold, 0
        doubts.log(promise.taken_back(self._folder, cancelled))

    def new_priorities(self, tasks: Iterable[Task]) -> dict[Task, Options]:
        """Return the options that postpone marked tasks, and that bring back those that are wanted again."""
        self.is_unordered = False
        changed_options: dict[tuple[int, float], Options] = {}  # all calls of a map have the same
        changes = {}
        for task in tasks:
            priority = LOWEST_PRIORITY if self.marks.is_marked(task) else task.record.priority
            if task.options.priority == priority:
                continue
            key = id(task.options), priority
            if key not in changed_options:
                changed_options[key] = task.options.changed(priority=priority)
            changes[task] = changed_options[key]
        return changes
