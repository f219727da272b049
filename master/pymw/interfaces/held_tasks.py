"""Keeps tasks whose packages cannot be prepared now, and offers them to their interface again and again.

Meanwhile other tasks start, and results arrive: neither the dispatcher nor the collector waits for them.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable

from pymw_packager.warn_once import WarnOnce

from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.interfaces.base import Task
from pymw.interfaces.environments import BuildingError, NotReadyError

_PAUSE = 1.0  # seconds between two offers; `Environments` decides how often it really tries
_USUAL_BUILD = 60.0  # seconds, during which only the progress bar and `why` mention a build


class HeldTasks:
    """The held tasks of one interface. Any thread may use it.

    Args:
        start: is called with the tasks, in a separate thread. It must `release` or `hold` each, or end it.
    """

    def __init__(self, start: Callable[[list[Task]], None]) -> None:
        self._start = start
        self._lock = threading.Lock()
        self._reasons: dict[Task, Reason] = {}
        self._thread: threading.Thread | None = None
        self._closing = threading.Event()
        self._warnings = WarnOnce()
        self._build_noticed: float | None = None

    def __len__(self) -> int:
        return len(self._reasons)

    def hold(self, task: Task, why: NotReadyError) -> None:
        """Keep a task, and warn unless its wait is part of a normal start."""
        now = time.monotonic()
        with self._lock:
            if task.cancelled() or self._closing.is_set():
                return
            self._reasons[task] = Reason("packages", str(why), is_fixable=True)
            if self._thread is None:
                self._thread = threading.Thread(target=self._offer, name="pymw held tasks", daemon=True)
                self._thread.start()
        if not isinstance(why, BuildingError):
            self._warnings.warn(f"tasks wait, and PyMW keeps trying: {why}")
        elif self._build_noticed is None:
            self._build_noticed = now
        elif now - self._build_noticed >= _USUAL_BUILD:  # a program that seems to hang must say why
            self._warnings.warn(f"tasks are waiting: {why}")

    def release(self, task: Task) -> None:
        """Forget a task, if it is held."""
        with self._lock:
            self._reasons.pop(task, None)

    def reasons(self, tasks: Iterable[Task]) -> dict[Task, Reason]:
        """Return why those of these tasks wait that are held."""
        with self._lock:
            return {task: self._reasons[task] for task in tasks if task in self._reasons}

    def close(self) -> None:
        """Stop offering tasks, and wait for the present offer."""
        with self._lock:
            self._closing.set()
            thread = self._thread
        if thread is not None and thread is not threading.current_thread():
            thread.join()

    def _offer(self) -> None:
        while not self._closing.wait(_PAUSE):
            with self._lock:
                tasks = list(self._reasons)
                if not tasks:
                    self._thread = None
                    return
            self._start(tasks)
