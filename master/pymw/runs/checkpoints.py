"""Keeps the checkpoints of calls with the option shared_disk in their run, from one program to the next."""

from __future__ import annotations

import shutil
import stat
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from pymw_worker.formats import program_environment

from pymw.dispatching.checkpoints import Checkpoints
from pymw.errors import RunError
from pymw.interfaces.base import Task
from pymw.runs.store import Store
from pymw.tasks.shared_disk import new_identifier

FOLDER = "checkpoints"


class StoredCheckpoints(Checkpoints):
    """The checkpoints of a run, which saves each call's identifier before a job has it."""

    def __init__(self, store: Store) -> None:
        """Raises RunError."""
        super().__init__()
        self._store = store
        self._path = store.folder.absolute() / FOLDER
        self._identifiers = store.checkpoints()  # by the tasks' keys

    def _make_directory(self) -> Path:
        self._path.mkdir(stat.S_IRWXU, exist_ok=True)
        return self._path

    def identify(self, tasks: Sequence[Task]) -> None:
        shared = [task for task in tasks if task.options.place and task.options.place.checkpoints]
        with self._lock:
            keys = {task.record.key for task in shared}
            if new := {key: new_identifier() for key in keys if key not in self._identifiers}:
                self._store.save_checkpoints(new)
                self._identifiers |= new
            for task in shared:
                task.checkpoints = self._identifiers[task.record.key]

    def remove(self, tasks: Sequence[Task]) -> None:
        if self._identifiers:
            with suppress(RunError):  # saving the next value reports it
                self._remove([task.record.key for task in tasks])

    def remove_all(self) -> None:
        """Remove the checkpoints of all calls, also of those that have failed. Raises RunError."""
        self._remove(list(self._identifiers))
        self.close()

    def _remove(self, keys: Sequence[bytes]) -> None:
        with self._lock:
            removed = {key: self._identifiers.pop(key) for key in keys if key in self._identifiers}
            if removed:
                self._store.forget_checkpoints(removed)
        for identifier in removed.values():
            shutil.rmtree(self._path / identifier, ignore_errors=True)

    def close(self) -> None:
        """Remove what attempts have saved after the end of their calls."""
        with self._lock:
            needed = set(self._identifiers.values())
        with suppress(OSError):
            for folder in self._path.glob("[0-9a-f]" * len(new_identifier())):
                if folder.name not in needed:
                    shutil.rmtree(folder, ignore_errors=True)
            if not needed:
                (self._path / program_environment.NAME).unlink()
