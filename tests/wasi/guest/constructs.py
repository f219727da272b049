"""Runs the program that uses every construct of Python, in one go or in parts."""

import shutil
import time
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from tests.wasi.guest.starting import Start
from tests.wasi.host.task import Task

STOPPED = 75

Ending = tuple[int, list[str], str, dict[str, bytes | None]]


@dataclass(frozen=True)
class Constructs:
    """Starts the program that uses every construct, with its files in `folder`."""

    start: Start
    folder: Path

    def in_one_go(self, rounds: int) -> tuple[Ending, float]:
        """Return how an uninterrupted run ends, and after how many seconds."""
        began = time.monotonic()
        ending = self._ending(self.start("/programs/constructs.py", str(rounds)))
        took = time.monotonic() - began
        assert (ending[0], ending[2]) == (0, "")
        shutil.rmtree(self.folder)
        self.folder.mkdir()
        return ending, took

    def in_parts(self, rounds: int, pauses: Iterable[tuple[str, float]]) -> tuple[Ending, int]:
        """Return how it ends if it is stopped after each pause, and how often it was.

        pauses: on which platform to run, and for how many seconds. Halfway it is saved as well.
        """
        for stops, (platform, seconds) in enumerate(pauses):
            task = self.start("/programs/constructs.py", str(rounds), fresh=False, platform=platform)
            for request in ("save", "stop"):
                time.sleep(seconds / 2)
                task.send(request)
            ending = self._ending(task)
            if ending[0] != STOPPED:
                return ending, stops
        return self._ending(self.start("/programs/constructs.py", str(rounds), fresh=False)), stops + 1

    def _ending(self, task: Task) -> Ending:
        ended = task.end()
        files = {
            path.relative_to(self.folder).as_posix(): path.read_bytes() if path.is_file() else None
            for path in sorted(self.folder.rglob("*"))
        }
        return (*ended, files)
