"""Reports of tasks in a pool's process while they run: pymw_worker.progress and pymw_worker.report."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Protocol

from pymw_worker.task_api import progress_file, reports
from pymw_worker.task_api.reports import Reporter

from pymw.interfaces.pool import returned

_PAUSE = 0.2  # seconds between two writes of the progress


class Listener(Protocol):
    """Receives a task's reports immediately."""

    progress: float

    def keep_record(self, record: bytes, position: int) -> None:
        """Save a record after the first `position` bytes of records."""

    def clear_records(self) -> None:
        """Remove all records."""


class TaskFeedback:
    """The progress and reports of the task that runs here: its host, for pymw_worker.task_api.reports.

    Attributes:
        progress: From 0 to 1.
        portable: Whether values are written for other Pythons.
    """

    def __init__(self, listener: Listener | None = None) -> None:
        """Collect reports, and pass them to the listener at once."""
        self.progress = 0.0
        self.portable = False
        self._listener = listener
        self._records = bytearray()
        self.reporter = Reporter(self._keep, self.dumps)

    @property
    def records(self) -> bytes:
        """Return the records of its reports (pymw_worker/task_api/reports.py)."""
        return bytes(self._records) if self._records else b""

    def begin(self) -> None:
        """Reset the reports for another task."""
        if self._listener is not None:
            self._listener.progress = 0.0
        if self.reporter.calls:
            self.reporter.go_on(0, 0)
            self._records.clear()
            if self._listener is not None:
                self._listener.clear_records()

    def tell(self, fraction: float) -> None:
        """Set the progress."""
        self.progress = fraction
        if self._listener is not None:
            self._listener.progress = fraction

    def hear_process(self) -> None:
        """Accept reports from all threads of this process, which runs one task at a time."""
        _lives.append(self)

    @contextmanager
    def accepting_reports(self) -> Iterator[None]:
        """Accept reports from this thread, and from other threads as long as they can only be this task's."""
        _here.live = self
        _lives.append(self)
        try:
            yield
        finally:
            _lives.remove(self)
            _here.live = None

    def _keep(self, record: bytes, position: int) -> None:
        self._records += record
        if self._listener is not None:
            self._listener.keep_record(record, position)

    def dumps(self, value: Any) -> bytes:
        """Pickle a value of the task."""
        return returned.dumps(value, self.portable)

    def fixed(self, value: Any) -> returned.Pickled:
        """Return what stands for the value of one of several calls, in the value of their task."""
        return returned.Pickled(value, self.portable)


class Files:
    """Files through which a task reports to a master on the same computer. They are not created elsewhere."""

    def __init__(self, path: str) -> None:
        """Use the files with this path and two suffixes."""
        self._progress, self._reports = Path(path + ".progress"), Path(path + ".reports")
        self._next = 0.0
        self._file = reports.File(str(self._reports))

    @property
    def progress(self) -> float:
        """Return the progress, from 0 to 1."""
        return float(progress_file.read_progress(str(self._progress)) or 0.0)

    @progress.setter
    def progress(self, fraction: float) -> None:
        now = time.monotonic()
        if now >= self._next:
            self._next = now + _PAUSE
            with suppress(OSError):
                self._progress.write_text(f"{fraction:.6f}\n", "ascii")

    @property
    def records(self) -> bytes:
        """Return the records so far."""
        return bytes(reports.read(str(self._reports)))

    def keep_record(self, record: bytes, position: int) -> None:
        """Save a record after the first `position` bytes of records."""
        with suppress(OSError):
            self._file(record, position)

    def clear_records(self) -> None:
        """Remove the files."""
        for file in (self._progress, self._reports):
            file.unlink(missing_ok=True)


_lives: list[TaskFeedback] = []  # for all running tasks in this process
_here = threading.local()


def _live() -> TaskFeedback | None:
    here: TaskFeedback | None = getattr(_here, "live", None)
    return here or (_lives[0] if len(_lives) == 1 else None)


reports.host_finders.append(_live)
