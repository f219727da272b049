"""Owns the directory in which calls with the option shared_disk save their checkpoints.

Each call has a random identifier, under which its attempts write (pymw_worker/task_api/call_checkpoints.py).
A cancelled call loses it, so that an attempt that is still running cannot pass its state to a later call.
"""

from __future__ import annotations

import os
import shutil
import tempfile
import threading
from collections.abc import Sequence
from pathlib import Path

from pymw.dispatching import other_environment
from pymw.errors import FunctionError
from pymw.interfaces.base import Task
from pymw.tasks.shared_disk import new_identifier


class Checkpoints:
    """The checkpoints of a master without a run. They end with it, because no later program finds them."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._directory: Path | None = None
        self._has_environment = False

    def directory(self) -> str:
        """Return the path of the directory, which only its user can enter. Raises FunctionError."""
        with self._lock:
            try:
                self._directory = self._directory or self._make_directory()
                if not self._has_environment:
                    other_environment.describe(self._directory)
                    self._has_environment = True
            except OSError as error:
                raise FunctionError(f"shared_disk=True needs a directory for checkpoints: {error}") from error
            return str(self._directory)

    def _make_directory(self) -> Path:
        parent = Path.cwd() if os.access(os.curdir, os.W_OK) else Path.home()
        return Path(tempfile.mkdtemp(prefix=".pymw-checkpoints-", dir=parent))

    def identify(self, tasks: Sequence[Task]) -> None:
        """Give an identifier to each of these tasks that needs one. Raises RunError."""
        for task in tasks:
            if task.options.place and not task.checkpoints:
                task.checkpoints = new_identifier()

    def remove(self, tasks: Sequence[Task]) -> None:
        """Remove the checkpoints of tasks that have their values, or were cancelled."""
        for task in tasks:
            if self._directory and task.checkpoints:
                shutil.rmtree(self._directory / task.checkpoints, ignore_errors=True)

    def close(self) -> None:
        """Remove the checkpoints that no later program can use."""
        if self._directory:
            shutil.rmtree(self._directory, ignore_errors=True)
