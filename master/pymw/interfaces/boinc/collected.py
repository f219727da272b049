"""Lets a project delete the jobs whose endings the program has collected.

    while True:                                    # for months, so only the last few jobs may stay
        gradients = pool.map(partial(gradient, weights), batches)

In a run, a later program may still ask for a job, so it stays until all of its values are on the disk.
"""

from __future__ import annotations

import itertools
import logging
import threading
import time
from collections.abc import Collection, Iterable, Sequence

from pymw.boinc.protocol.backend import Backend
from pymw.errors import PyMWError
from pymw.interfaces.abilities import Leftovers
from pymw.tasks import call_handles

_PORTION = 200  # jobs in one request
_PAUSE = 20  # times the duration of a question to the run: results must not wait, and a large run is slow

log = logging.getLogger("pymw")


class CollectedJobs:
    """The jobs that one program has collected, and that the project still keeps for it."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._lock = threading.Lock()
        self._new: set[str] = set()
        # The project still needed these. That may last until a deadline, so they take turns.
        self._held: dict[str, None] = {}
        self._next_question = 0.0
        self._last_duration = 0.0

    def add(self, names: Iterable[str]) -> None:
        """Note that these jobs have ended, and their files have been read. Any thread may call it."""
        with self._lock:
            self._new.update(names)

    def release(self, run: Leftovers | None, unfinished: Collection[str] = ()) -> list[str]:
        """Let the project delete jobs, and return those that it is done with.

        Call it regularly, from one thread.

        Args:
            unfinished: The jobs that must stay, such as one that has failed while its copy still runs.
        """
        released: list[str] = []
        try:
            names = [*itertools.islice(self._held, _PORTION), *self._unwanted(run, unfinished)]
            for start in range(0, len(names), _PORTION):
                released += self._release(names[start : start + _PORTION])
        except (PyMWError, OSError) as error:  # the next call tries again
            log.info("the project cannot delete collected results now: %s", error)
        return released

    def _unwanted(self, run: Leftovers | None, unfinished: Collection[str]) -> list[str]:
        """Return the new jobs for which no later start can ask. Raises RunError."""
        with self._lock:
            names = self._new.difference(unfinished)
        if run is None or not names:
            return sorted(names)
        began = time.monotonic()
        if began < self._next_question:
            return []
        names -= {call_handles.read(handle).job for handle in run.wanted()}
        duration = time.monotonic() - began
        # One slow answer may have met a stall, which says nothing about the next.
        self._next_question = began + _PAUSE * min(duration, self._last_duration)
        self._last_duration = duration
        return sorted(names)

    def _release(self, names: Sequence[str]) -> set[str]:
        released = set(self._backend.release_jobs(names))
        with self._lock:
            self._new.difference_update(names)
        for name in names:
            self._held.pop(name, None)
            if name not in released:
                self._held[name] = None
        return released
