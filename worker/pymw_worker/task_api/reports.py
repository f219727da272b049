"""Values that a task reports while it runs: records in a file of the slot, for the program's future.reports.

A record is a line `NUMBER SIZE`, then SIZE bytes: the pickled value. NUMBER counts the calls of `report`, and
continues from a checkpoint. So records with the same number from several runs of a task, or from several
computers, have the same value.
"""

import os
import sys

from pymw_worker import names, old_paths, text
from pymw_worker.system import durable
from pymw_worker.task_api import series

__name__ = old_paths.name_in_pickles(__name__)

try:
    from _thread import allocate_lock  # novm
except ImportError:  # Python 2
    from thread import allocate_lock

LARGEST = 100000  # bytes of one pickled value
STEP = 200000  # bytes of records after which only every tenth report is kept; after twice that, every 100th
MOST = 1000000  # bytes of all records of a task

_HEAD = 40  # most bytes of a record's first line
_NEWLINE = "\n".encode("ascii")
_reporter = [None]
host_finders = []  # a process pool adds the function that returns the `host` of the calling thread


def report(value):
    """Send a value to the program that has submitted the task, while the task runs (future.reports).

    Long loops may report each step: after 200 kB of reports only every tenth is sent, after 400 kB every
    hundredth, and so on. A value that cannot be sent does not end the task; stderr says why. Outside a
    worker, and in processes that the task has started, it does nothing.

    Args:
        value: anything that the task could return, of 100 kB at most.
    """
    reporter = current()
    if reporter is not None:
        series.before_effect()
        reporter.add(value)


def host():
    """Return the receiver of this task's messages in a process without a supervisor; None in a worker.

    It has `reporter`, `tell(fraction)` for the progress, `dumps(value)`, and `fixed(value)` as in calls.py.
    """
    return host_finders[0]() if host_finders else None


def current():
    """Return the Reporter of the running task; None if the program does not use reports."""
    task_host = host()
    if task_host and task_host.reporter:
        return task_host.reporter
    return _reporter[0]


def begin(slot):
    """Write this process's further reports to a file in the slot; discard them if `slot` is None."""
    _reporter[0] = Reporter(File(os.path.join(slot, names.REPORTS))) if slot else None


class Reporter(object):
    """Writes the records of one task.

    Attributes:
        calls: how often `report` was called so far.
        size: the bytes of records so far.
    """

    def __init__(self, write, dumps=None):
        """Start without records.

        Args:
            write: called with a record and the size of those before it.
            dumps: pickles a value.
        """
        self.calls = self.size = 0
        self._write = write
        self._dumps = dumps
        self._process = os.getpid()
        self._lock = allocate_lock()
        self._has_complained = False

    def go_on(self, calls, size):
        """Continue counting reports from a checkpoint."""
        self.calls, self.size = calls, size

    def add(self, value):
        """Write the record of a value, unless there are too many."""
        if os.getpid() != self._process:
            return
        self._lock.acquire()
        try:
            self.calls += 1
            if self.calls % 10 ** (self.size // STEP) == 0:
                self._send(value)
        finally:
            self._lock.release()

    def _send(self, value):
        try:
            record = self._record(value)
            if self.size + len(record) <= MOST:
                self._write(record, self.size)
                self.size += len(record)
        except Exception:
            if not self._has_complained:
                self._has_complained = True
                reason = text.message_of(sys.exc_info()[1])
                sys.stderr.write("pymw worker: a report is not sent: %s\n" % (reason,))

    def _record(self, value):
        if self._dumps is None:
            from pymw_worker.pickling import values

            self._dumps = values.dumps
        data = self._dumps(value)
        if len(data) > LARGEST:
            raise ValueError("it has %d bytes; at most %d are allowed" % (len(data), LARGEST))
        return pack(self.calls, data)


class File(object):
    """The file with a task's records. Records of an earlier run after the checkpoint are cut off."""

    def __init__(self, path):
        self._path = path
        self._earlier = None  # the records of the earlier run

    def __call__(self, record, position):
        handle = os.open(self._path, os.O_RDWR | os.O_CREAT | getattr(os, "O_BINARY", 0), 438)  # mode 0666
        stream = os.fdopen(handle, "r+b")
        try:
            if self._earlier is None:
                self._earlier = stream.read()
            stream.seek(0, 2)
            if stream.tell() < position:  # the task has reported something before it loaded its checkpoint
                stream.seek(0)
                stream.write(self._earlier[:position])
                position = stream.tell()
            stream.truncate(position)
            stream.seek(position)
            stream.write(record)
        finally:
            stream.close()


def pack(number, data):
    """Return the bytes of a record."""
    return ("%d %d\n" % (number, len(data))).encode("ascii") + data


def unpack(data, after=0):
    """Return pairs (number, pickled value) from the bytes of records, up to the first incomplete one.

    Only those with a higher number than `after` count. The bytes may come from a stranger.
    """
    records = []
    start, last = 0, 0
    while True:
        end = data.find(_NEWLINE, start, start + _HEAD)
        try:
            number, size = [int(word) for word in data[start : max(start, end)].split()]
        except ValueError:
            return records
        start = end + 1 + size
        if number <= last or not 0 <= size <= LARGEST or start > len(data):
            return records
        last = number
        if number > after:
            records.append((number, data[end + 1 : start]))


def read(path):
    """Return the bytes of all records in a file; none if the file does not exist, or is a link."""
    try:
        return durable.read_plain(path, MOST)
    except EnvironmentError:
        return "".encode("ascii")
