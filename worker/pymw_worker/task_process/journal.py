"""Writes each finished call of a job to a file, so that it can leave this computer while the next one runs.

The supervisor creates that file with one line: the position of the first call that the project lacks, and the
most bytes of a value. supervisor/journal_reader.py is its side. The copies of wrappers/calls.py in bundles
import this module, so its path and its methods are a format.
"""

import os
import pickle

# Taken now, because a task may replace them.
from os import close, fstat, read, remove, write

from pymw_worker import text
from pymw_worker.errors import Unreturnable
from pymw_worker.formats import parts
from pymw_worker.pickling import values

# For these the standard pickler does the same as ours, in a tenth of the time.
_PLAIN = (type(None), bool, int, float, text.BYTES, text.TEXT)


class Journal(object):
    """The journal of one job. After any trouble it takes no more calls: the job's result has them all anyway.

    Raises EnvironmentError or ValueError if the file at `path` is not a new journal.

    Attributes:
        first: the position of the first call that the job must make.
        has_unreturnable: whether a value can go neither into a part nor into the job's result.
    """

    def __init__(self, path):
        self._path = path
        self._descriptor = os.open(path, os.O_RDWR | getattr(os, "O_BINARY", 0))
        self._identity = self._identity_now()
        self._is_broken = False
        self.has_unreturnable = False
        self.first, self._limit = map(int, read(self._descriptor, 64).split())

    def add_value(self, value, pickled=None):
        """Add the next call's value. `pickled` is what values.dumps returns for it, if that is at hand."""
        self._add(parts.VALUE, value, pickled)

    def add_failure(self, failure, traceback):
        """Add the next call's failure, in the form that calls.py returns."""
        self._add(parts.FAILURE, failure + (traceback,), None)

    def discard(self):
        """Remove the file, whose room the job's result needs."""
        try:
            if self._identity_now() == self._identity:
                close(self._descriptor)
            remove(self._path)
        except EnvironmentError:  # on Windows, the supervisor may be reading it
            pass

    def _add(self, kind, value, pickled):
        if self._is_broken:
            return
        try:
            pickled = pickled or _pickle_of(value)
            if len(pickled) > self._limit:
                raise Unreturnable("the value is too large")
            record = parts.Record(kind, pickled).pack()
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


def _pickle_of(value):
    items = value if type(value) is tuple else (value,)
    if [item for item in items if type(item) not in _PLAIN]:
        return values.dumps(value)
    return pickle.dumps(value, values.PROTOCOL)
