"""Writes each finished call of a job to its journal, and reads the calls of the job's earlier processes.

The supervisor asks for a journal by the file names.JOURNAL, with one line: the position of the first call
that the project lacks, and the most bytes of a value. supervisor/journal_reader.py is its side. The copies of
wrappers/calls.py in bundles import this module, so its path and its methods are a format.
"""

import os
import pickle
import sys

# Taken now, because a task may replace them.
from os import close, fstat, write

from pymw_worker import names, text
from pymw_worker.errors import Unreturnable
from pymw_worker.formats import journal, outcome, parts
from pymw_worker.pickling import values
from pymw_worker.system import disk_space, durable
from pymw_worker.task_api import task_files

# For these the standard pickler does the same as ours, in a tenth of the time.
_PLAIN = (type(None), bool, int, float, text.BYTES, text.TEXT)
_APPEND = os.O_WRONLY | os.O_CREAT | os.O_APPEND | getattr(os, "O_BINARY", 0)
_PRIVATE = int("600", 8)

# Functions that end a process whose calls must not count. They are called before each new record, which may
# leave at once, and are told whether it is the first of this Journal.
checks = []


class Journal(object):
    """The journal of one job. After any trouble it takes no more calls: the job's result has them all anyway.

    Each process adds all calls from `first` on, and the journal skips those that it has.

    Raises ValueError unless the file at `path` asks for a journal.

    Attributes:
        first: the position of the first call that the job must make.
        has_unreturnable: whether a value can go neither into a part nor into the job's result.
    """

    def __init__(self, path):
        if not os.path.lexists(path):
            raise ValueError("the project takes no parts of this job")
        checkpoint = os.environ.get(names.CHECKPOINT_VARIABLE) or names.CHECKPOINT
        self._path = journal.path_beside(os.path.join(os.path.dirname(path), checkpoint))
        try:
            self.first, self._limit = map(int, durable.read_plain(path, 64).split())
            self._descriptor = os.open(self._path, _APPEND, _PRIVATE)
            self._identity = self._identity_now()
            self._earlier = self._read()
        except EnvironmentError:
            _postpone(sys.exc_info()[1])
        self._position = self.first  # of the next call that is added
        self._first_new = self.first + len(self._earlier)
        self._is_broken = False
        self.has_unreturnable = False

    def _read(self):
        stream = durable.open_plain(self._path)
        try:
            return [record for _, record in journal.records(stream, self.first, self._limit)]
        finally:
            stream.close()

    def earlier_calls(self, position):
        """Yield the value, failure and traceback of each call that has ended, from this position on."""
        records, self._earlier = self._earlier[position - self.first :], []
        records.reverse()  # so that each pickle is freed when it has been loaded
        while records:
            record = records.pop()
            try:
                loaded = pickle.loads(record.pickle)
            except MemoryError:
                raise
            except Exception:  # only the program can load this value, so the job's result needs a new one
                return
            if record.kind == parts.FAILURE:
                yield None, loaded[:-1], loaded[-1]
            else:
                yield loaded, None, ""

    def add_value(self, value, pickled=None):
        """Add the next call's value. `pickled` is what values.dumps returns for it, if that is at hand."""
        self._add(parts.VALUE, value, pickled)

    def add_failure(self, failure, traceback):
        """Add the next call's failure, in the form that calls.py returns."""
        self._add(parts.FAILURE, failure + (traceback,), None)

    def discard(self):
        """Close the file. The supervisor removes it when the job's outcome is safe."""
        try:
            if self._identity_now() == self._identity:
                close(self._descriptor)
        except EnvironmentError:  # a call has closed it
            pass

    def _add(self, kind, value, pickled):
        position = self._position
        self._position += 1
        if self._is_broken or position < self._first_new:
            return
        for check in checks:
            check(position == self._first_new)
        try:
            task_files.sync_written()
        except EnvironmentError:  # the call's files may be lost, so it must run again
            os._exit(outcome.UNWRITABLE)
        try:
            pickled = pickled or _pickle_of(value)
            if len(pickled) > self._limit:
                raise Unreturnable("the value is too large")
            record = journal.pack(parts.Record(kind, pickled), position)
            # A call may have closed all descriptors, and opened another file with this number.
            is_ours = self._identity_now() == self._identity
            self._is_broken = not is_ours or write(self._descriptor, record) < len(record)
        except Unreturnable:
            self._is_broken = self.has_unreturnable = True
        except (EnvironmentError, MemoryError):
            self._is_broken = True

    def _identity_now(self):
        status = fstat(self._descriptor)
        return status.st_dev, status.st_ino


def _postpone(error):
    """End this process, so that the job is tried later. Without its journal it would repeat calls."""
    os._exit(outcome.UNWRITABLE if disk_space.is_refusal(error) else outcome.UNREADABLE)


def _pickle_of(value):
    items = value if type(value) is tuple else (value,)
    if [item for item in items if type(item) not in _PLAIN]:
        return values.dumps(value)
    return pickle.dumps(value, values.PROTOCOL)
