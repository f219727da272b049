"""A slot with the real worker, for volunteers that are otherwise simulated."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from pymw.boinc.protocol import task_messages
from pymw.boinc.protocol.task_messages import TaskMessages
from pymw.interfaces.resident_worker import ResidentWorker
from pymw_packager import worker_archive
from pymw_worker import names
from pymw_worker.formats import log, outcome


class Slot:
    """Runs one task at a time. folder: for its files, which must be there before it runs."""

    def __init__(self, folder: Path, number: int, answered: Callable[[list[str]], None]) -> None:
        """answered: called with the words of the worker's answers (docs/contributors/worker.md)."""
        self.folder = folder / f"slot{number}"
        self.folder.mkdir(parents=True)
        archive = folder / f"worker{number}.zip"
        archive.write_bytes(worker_archive.build_for_this_computer())
        self._worker = ResidentWorker(sys.executable, archive, self.folder, answered)

    def run(self, words: Sequence[str]) -> None:
        """Run the task, with a workunit's command line."""
        at = words.index("--python")
        self._worker.run(*words[:at], *words[at + 2 :])  # the launcher's own

    def cancel(self) -> None:
        """Stop the task."""
        self._worker.cancel()

    def said(self) -> str:
        """The messages of a worker under a client about the running task (pymw_worker/supervisor/live.py)."""
        stdout, stderr = (text.encode() for text in self._worker.output())
        return task_messages.text(
            TaskMessages(self._worker.progress(), self._worker.records(), stdout, stderr)
        )

    def files(self) -> dict[str, bytes]:
        """The task's files, by logical name."""
        paths = [self.folder / name for name in (names.RESULT, names.LOG, names.FILES)]
        left = {path.name: path.read_bytes() for path in paths if path.exists()}
        (self.folder / names.FILES).unlink(missing_ok=True)  # the next task has another slot
        return left

    def stderr(self) -> str:
        """The worker's stderr under a client, for a task that returned no value."""
        task_messages = outcome.read(str(self.folder / names.RESULT)).message
        words = log.read(str(self.folder / names.LOG)).stderr.decode("utf-8", "replace")
        return (
            f"{time.strftime('%Y-%m-%d %H:%M:%S')} (1): {task_messages}\n--- the task's stderr ---\n{words}"
        )

    def close(self) -> None:
        """End it, with what it runs."""
        self._worker.end()
        self._worker.join()
