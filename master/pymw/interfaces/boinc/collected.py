"""Lets an embedded project delete the large files of jobs whose values the program has collected.

    for step in range(100):                        # 800 results, of which only the last few may stay
        gradients = pool.map(partial(gradient, weights), batches)

In a run, a later program may still ask for a job, so its files stay until all of its values are on the disk.
"""

from __future__ import annotations

import logging
import threading
import time

from pymw.boinc.protocol.backend import Backend
from pymw.errors import PyMWError
from pymw.files import parcels
from pymw.interfaces.abilities import Leftovers
from pymw.interfaces.base import Task
from pymw.interfaces.packing.job import PackedJob
from pymw.tasks import call_handles
from pymw.tasks.ending import Ending

_LARGE = 1 << 16  # bytes; smaller files take hardly more room than the job's log and records, which stay
_PORTION = 200  # jobs in one request
_PAUSE = 20  # times the duration of a release: results must not wait, and a large run is slow to ask

log = logging.getLogger("pymw")


class CollectedJobs:
    """The jobs that one program has collected, and whose files the project still has."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._lock = threading.Lock()
        self._names: set[str] = set()
        self._next_release = 0.0
        self._last_duration = 0.0

    def add(self, name: str, task: Task, end: Ending) -> None:
        """Note that the result of a task's job has been read. Any thread may call it."""
        call = task.call or b""
        nbytes = len(end.data or b"") + len(call) + sum(parcel.size for parcel in parcels.of(call))
        if isinstance(task, PackedJob):
            nbytes += task.parts.nbytes
        if self._backend.is_embedded and (nbytes >= _LARGE or task.options.outputs):
            with self._lock:
                self._names.add(name)

    def release(self, run: Leftovers | None) -> None:
        """Let the project delete their files. Call it regularly, from one thread."""
        began = time.monotonic()
        if not self._names or began < self._next_release:
            return
        try:
            self._release(run)
        except (PyMWError, OSError) as error:  # the next call tries again
            log.info("the project cannot delete collected results now: %s", error)
        duration = time.monotonic() - began
        # One slow release may have met a stall, which says nothing about the next.
        self._next_release = began + _PAUSE * min(duration, self._last_duration)
        self._last_duration = duration

    def _release(self, run: Leftovers | None) -> None:
        with self._lock:
            collected = set(self._names)
        if run is not None:
            collected -= {call_handles.read(handle).job for handle in run.wanted()}
        names = sorted(collected)
        for start in range(0, len(names), _PORTION):
            released = self._backend.release_jobs(names[start : start + _PORTION])
            with self._lock:
                self._names.difference_update(released)
