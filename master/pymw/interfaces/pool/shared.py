"""Memory that a worker process shares with its master.

Its contents survive the process: the current task, the task's reports and output, and the ends of earlier
tasks if they were not sent yet. So a crash costs only one task, and a long task does not delay the values of
others.
"""

from __future__ import annotations

import mmap
import os
import pickle
import struct
import tempfile
from collections.abc import Iterator
from typing import IO, Any

from pymw_worker.task_api.reports import MOST

IDLE = -1
NO_LIMIT = (1 << 62) - 1
LAST_WORDS = 1 << 18  # bytes that are kept of a task's stdout, and the same of its stderr

_NUMBERS = 4096  # bytes for the numbers, which are aligned words, so that reads are never torn
_REPORTS = 1 << 20
_RECORDS = _NUMBERS + 2 * LAST_WORDS + _REPORTS  # where they begin
_SIZE = _RECORDS + MOST
_HEAD = struct.Struct("<QQ")  # position of a task, and length of the following pickled report

_POSITION, _LIMIT, _PROGRESS, _USED, _PRINTED, _REPORTED = 0, 1, 2, 3, (4, 5), 6


def memory_file() -> IO[bytes]:
    """Return an unnamed file, in memory if the system supports that. Raises OSError."""
    if hasattr(os, "memfd_create"):
        return os.fdopen(os.memfd_create("pymw"), "w+b", buffering=0)
    return tempfile.TemporaryFile(buffering=0)


def new_file() -> IO[bytes]:
    """Return the file for a new SharedState. Raises OSError."""
    file = memory_file()
    if hasattr(os, "memfd_create"):
        file.truncate(_SIZE)
    else:
        file.write(bytes(_SIZE))  # a full disk must cause an error here, not a crash later
        file.seek(0)
    file.write(struct.pack("qq", IDLE, NO_LIMIT))
    return file


class SharedState:
    """The master's and the worker's view of the shared memory."""

    def __init__(self, descriptor: int) -> None:
        """Map the file from `new_file`; its descriptor is no longer needed afterwards."""
        self._map = mmap.mmap(descriptor, _SIZE)
        self._numbers = memoryview(self._map).cast("q")
        self._fractions = memoryview(self._map).cast("d")

    @property
    def position(self) -> int:
        """Return the number of the current task since the process started; IDLE between batches."""
        return self._numbers[_POSITION]

    @position.setter
    def position(self, position: int) -> None:
        self._numbers[_POSITION] = position

    @property
    def limit(self) -> int:
        """Return the first task that the process must not start."""
        return self._numbers[_LIMIT]

    @limit.setter
    def limit(self, limit: int) -> None:
        self._numbers[_LIMIT] = limit

    @property
    def progress(self) -> float:
        """Return the progress that the task has reported, from 0 to 1."""
        return self._fractions[_PROGRESS]

    @progress.setter
    def progress(self, progress: float) -> None:
        self._fractions[_PROGRESS] = progress

    # The task's reports, from pymw_worker.report.

    @property
    def records(self) -> bytes:
        """Return the records of the task (pymw_worker/task_api/reports.py)."""
        return self._map[_RECORDS : _RECORDS + self._numbers[_REPORTED]]

    def keep_record(self, record: bytes, position: int) -> None:
        """Save a record after the first `position` bytes of records."""
        self._map[_RECORDS + position : _RECORDS + position + len(record)] = record
        self._numbers[_REPORTED] = position + len(record)

    def clear_records(self) -> None:
        """Remove them: another task starts."""
        self._numbers[_REPORTED] = 0

    # Ends of tasks that were not sent yet.

    def add_report(self, position: int, report: bytes) -> bool:
        """Save the pickled report of a task; return False if it does not fit."""
        used = self._numbers[_USED]
        start = _NUMBERS + 2 * LAST_WORDS + used
        end = start + _HEAD.size + len(report)
        if end > _RECORDS:
            return False
        _HEAD.pack_into(self._map, start, position, len(report))
        self._map[start + _HEAD.size : end] = report
        self._numbers[_USED] = used + _HEAD.size + len(report)  # makes it visible
        return True

    def reports(self) -> bytes:
        """Return all reports from `add_report`, for `unpack`."""
        start = _NUMBERS + 2 * LAST_WORDS
        return self._map[start : start + self._numbers[_USED]]

    def clear_reports(self) -> None:
        """Remove the reports after they were sent."""
        self._numbers[_USED] = 0

    # The end of a task's output.

    def keep_words(self, stream: int, piece: bytes) -> None:
        """Save the end of a task's stdout (stream 0) or stderr (1)."""
        piece = piece[-LAST_WORDS:]
        printed = self._numbers[_PRINTED[stream]]
        start, at = _NUMBERS + stream * LAST_WORDS, printed % LAST_WORDS
        fits = min(len(piece), LAST_WORDS - at)
        self._map[start + at : start + at + fits] = piece[:fits]
        self._map[start : start + len(piece) - fits] = piece[fits:]
        self._numbers[_PRINTED[stream]] = printed + len(piece)

    def clear_words(self, stream: int) -> None:
        """Remove them: the task has ended."""
        self._numbers[_PRINTED[stream]] = 0

    def last_words(self, stream: int) -> bytes:
        """Return the end of the task's output."""
        printed = self._numbers[_PRINTED[stream]]
        start, at = _NUMBERS + stream * LAST_WORDS, printed % LAST_WORDS
        output = self._map[start : start + LAST_WORDS]
        return output[:printed] if printed <= LAST_WORDS else output[at:] + output[:at]

    def close(self) -> None:
        """Unmap the memory."""
        self._numbers.release()
        self._fractions.release()
        self._map.close()


def pack(position: int, report: bytes) -> bytes:
    """Return a report in the form that `add_report` saves."""
    return _HEAD.pack(position, len(report)) + report


def unpack(reports: memoryview) -> Iterator[tuple[int, Any]]:
    """Yield the position and the report of each task."""
    start = 0
    while start < len(reports):
        position, size = _HEAD.unpack_from(reports, start)
        start += _HEAD.size
        yield position, pickle.loads(reports[start : start + size])
        start += size
