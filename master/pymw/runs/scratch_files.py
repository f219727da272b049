"""Lets a pipeline resume whose rounds all use the same file.

    for round in range(10):
        master.submit(prepare, round).result()      # writes mesh.dat
        master.submit(solve, round).result()        # reads it

At the next start, the first `prepare` is not computed, so the disk has the last round's file. Computing the
first `solve` again would give a wrong value. So while the run returns saved values, a *scratch file*, which
several calls have written, counts as what the last of the submitted calls has left.
"""

from __future__ import annotations

from typing import NamedTuple

from pymw_worker.reads import states

from pymw.runs.input_files import Entry, relative_to
from pymw.runs.record import TaskRecord
from pymw.runs.recorder import Recorder
from pymw.runs.store import Change, Store, sqlite_text

_MOST_FILES = 100_000


class _Writing(NamedTuple):
    """The last call that has written a file, and the file's stamp when the run returned its saved value."""

    task: int
    function: int
    entry: Entry
    stamp: str | None


class ScratchFiles:
    """The files that the calls of this program have written. Its methods raise RunError."""

    def __init__(self, kept: Store, recorder: Recorder) -> None:
        self._store = kept
        self._recorder = recorder
        self._last: dict[str, _Writing] = {}

    def note(self, record: TaskRecord, entry: Entry, path: str, is_saved: bool) -> None:
        """Note that a call has written a file: now, or with `is_saved` in an earlier program."""
        earlier = self._last.get(path)
        if earlier is not None and earlier.task != record.number:
            self._recorder.write((Change.INPUT, (_row_of(path, record), "yes")))
        if len(self._last) >= _MOST_FILES:
            self._last = {}
        self._last[path] = _Writing(record.number, record.function, entry, _stamp(path) if is_saved else None)

    def has_had(self, record: TaskRecord, entry: Entry, path: str, finished: float) -> bool:
        """Return whether a saved call has read what this program's calls would have left in a file."""
        writing = self._last.get(path)
        if writing is None or writing.stamp is None or writing.stamp != _stamp(path):
            return False
        has_same_contents = bool(entry.state) and entry.state == writing.entry.state
        if not (has_same_contents or states.is_same_stamp(entry.detail, writing.entry.detail)):
            return False
        if self._store.input_text(_row_of(path, record)):
            return True
        # The second round's call may have written it, and was then killed.
        if self._store.interrupted.get(writing.function, 0.0) <= finished:
            return False
        self._recorder.write((Change.INPUT, (_row_of(path, record), "yes")))
        return True


def _row_of(path: str, record: TaskRecord) -> str:
    return sqlite_text(f"scratch {relative_to(path, record.surroundings.folder or path)}")


def _stamp(path: str) -> str:
    status = states.status_of(path)
    return "" if status is None else str(states.stamp_of(status).rstrip(states.RECENT))
