"""Follows the files that one call of a pipeline writes, and another one reads.

    for round in range(10):
        master.submit(prepare, round).result()      # writes mesh.dat
        master.submit(solve, round).result()        # reads it

A saved call does not write its file again. So at the next start, the first `solve` would find the last
round's mesh, and computing it again would give a wrong value. While the run returns saved values, a *scratch
file*, which several calls of one program have written, counts as what the last submitted one has left.

If a reader needs a file that another call has overwritten, as after an edit was undone, the writer's value is
*outdated*: that call is computed again. If a reader has found another round's scratch file, that holds for
all saved calls of the writing function.
"""

from __future__ import annotations

import time
from typing import NamedTuple

from pymw_worker.reads import states

from pymw.runs.input_files import Entry, relative_to
from pymw.runs.record import TaskRecord
from pymw.runs.recorder import Recorder
from pymw.runs.store import Change, Store, sqlite_text

_MOST_FILES = 100_000
_SCRATCH = "scratch"  # in the place of the last writer's number


class _Writing(NamedTuple):
    """The last call that has written a file, and the file's stamp if the run has returned its saved value."""

    task: int
    function: int
    entry: Entry
    stamp: str | None

    def has_left(self, read: Entry) -> bool:
        """Return whether a call has read what this one has written."""
        has_same_contents = bool(read.state) and read.state == self.entry.state
        return has_same_contents or bool(states.is_same_stamp(read.detail, self.entry.detail))


class PassedFiles:
    """The files that the calls of this program have written. Its methods raise RunError."""

    def __init__(self, kept: Store, recorder: Recorder) -> None:
        self._store = kept
        self._recorder = recorder
        self._last: dict[str, _Writing] = {}
        self._texts: dict[str, str] = {}  # of the rows that this program has written, perhaps not yet to disk
        # Most runs have no rows, and would pay two queries for each file that a call writes.
        self._has_other_rows = kept.has_input_texts("writer ") or kept.has_input_texts("outdated ")

    @property
    def has_any(self) -> bool:
        return bool(self._last)

    def note_writer(self, record: TaskRecord, entry: Entry, path: str, is_saved: bool) -> None:
        """Note that a call has written a file: now, or with `is_saved` in an earlier program."""
        earlier, row = self._last.get(path), _row_of(path, record)
        if earlier is not None and earlier.task != record.number:
            self._write(row, _SCRATCH)
        elif not is_saved and (writer := self._read(row)) not in ("", _SCRATCH, str(record.number)):
            self._write(f"outdated {writer}", "yes")
            self._write(row, str(record.number))
        if not is_saved and self._read(f"outdated {record.number}"):
            self._write(f"outdated {record.number}", "")
        if len(self._last) >= _MOST_FILES:
            self._last = {}
        self._last[path] = _Writing(record.number, record.function, entry, _stamp(path) if is_saved else None)

    def note_reader(self, record: TaskRecord, entry: Entry) -> bool:
        """Note that a call has just read a file; return False if that had another round's contents."""
        writing = self._last.get(entry.name)
        if writing is None:
            return True
        row = _row_of(entry.name, record)
        writer = self._read(row)
        if not writer:
            self._write(row, str(writing.task))
        is_untouched = writing.stamp is not None and states.is_same_stamp(writing.stamp, entry.detail)
        if writer != _SCRATCH or not is_untouched or writing.has_left(entry) or not writing.entry.state:
            return True
        self._write(f"outdated function {writing.function}", str(time.time()))
        return False

    def is_outdated(self, record: TaskRecord, finished: float) -> bool:
        """Return whether a saved call must be computed again if its files are not as it has left them."""
        outdated_before = float(self._read(f"outdated function {record.function}") or 0)
        return finished < outdated_before or bool(self._read(f"outdated {record.number}"))

    def has_had(self, record: TaskRecord, entry: Entry, path: str, finished: float) -> bool:
        """Return whether a saved call has read what this program's calls would have left in a file."""
        writing = self._last.get(path)
        if writing is None or writing.stamp != _stamp(path) or not writing.has_left(entry):
            return False
        # The second round's call may have written it, and was then killed.
        if self._store.interrupted.get(writing.function, 0.0) > finished:
            self._write(_row_of(path, record), _SCRATCH)
        return self._read(_row_of(path, record)) == _SCRATCH

    def is_of_other_round(self, record: TaskRecord, entry: Entry, path: str) -> bool:
        """Return whether this program's calls would have left something else than a saved call has read."""
        writing = self._last.get(path)
        if writing is None or writing.stamp != _stamp(path) or writing.has_left(entry):
            return False
        return self._read(_row_of(path, record)) == _SCRATCH

    def _read(self, row: str) -> str:
        if (text := self._texts.get(row)) is not None:
            return text
        return self._store.input_text(row) if self._has_other_rows else ""

    def _write(self, row: str, text: str) -> None:
        if self._texts.get(row) != text:
            if len(self._texts) >= _MOST_FILES:
                self._has_other_rows = True
                self._texts = {}
            self._texts[row] = text
            self._recorder.write((Change.INPUT, (row, text)))


def _row_of(path: str, record: TaskRecord) -> str:
    folder = record.surroundings.folder
    is_inside = path.startswith(folder) and path[len(folder) : len(folder) + 1] in ("/", "\\")
    return sqlite_text(
        f"writer {path[len(folder) + 1 :] if is_inside else relative_to(path, folder or path)}"
    )


def _stamp(path: str) -> str:
    status = states.status_of(path)
    return "" if status is None else str(states.stamp_of(status).rstrip(states.RECENT))
