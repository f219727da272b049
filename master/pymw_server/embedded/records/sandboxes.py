"""Records what the sandbox of each computer really stops, as the worker has found at its last task."""

from __future__ import annotations

import re
import sqlite3

from pymw_worker.task_process import self_check

_LINE = re.compile(f"^{self_check.LINE}([a-z, ]{{1,40}})\r?$", re.MULTILINE)


def note(db: sqlite3.Connection, host: int, stderr: str) -> None:
    """Record what the stderr of a result says about the sandbox. Call it in a transaction."""
    if lines := _LINE.findall(stderr):  # the worker's own follows all that the task has printed
        stopped = self_check.in_words(self_check.from_words(lines[-1]))
        db.execute("UPDATE host SET sandbox = ? WHERE id = ? AND sandbox != ?", (stopped, host, stopped))
