"""Writes and reads a task's log, which may differ between replicas, and which validation ignores.

The log keeps only the last bytes of stdout and stderr: see Tail.
"""

from collections import deque

from pymw_worker import text
from pymw_worker.errors import FormatError
from pymw_worker.formats import container

KIND = "log"
MEMBERS = ["stderr", "stdout", "traceback"]
REPORTS = "reports"  # present only if the arguments ask for it
CALLS = "calls"  # the same, if the bundle's wrappers/calls.py asks for it

KEPT = 1 << 20  # bytes of each stream
LARGEST = 8 << 20  # bytes of all members: an untrusted log may claim to unpack to more than the memory
PIECE = 1 << 16


class Log(object):
    """The contents of a log file.

    Attributes:
        facts: a dictionary of text by name.
        stdout, stderr: bytes.
        traceback: text.
        reports: the bytes of records (reports.py).
        calls: the bytes of call_logs.py. The streams then lack what these calls have printed.
    """

    def __init__(self, facts, stdout, stderr, traceback, reports=None, calls=None):
        self.facts = facts
        self.stdout = stdout
        self.stderr = stderr
        self.traceback = traceback
        self.reports = reports or "".encode("ascii")
        self.calls = calls or "".encode("ascii")


def write(path, facts, stdout, stderr, traceback, reports=None, calls=None):
    """Write a log file durably; the arguments are Log's. Raises OSError or IOError."""
    members = {"stdout": stdout, "stderr": stderr, "traceback": text.to_bytes(traceback)}
    if reports:
        members[REPORTS] = reports
    if calls:
        members[CALLS] = calls
    container.write(path, KIND, facts, members, compress=True)


def pack(facts, stdout, stderr, calls=None):
    """Return the bytes of a log without a traceback and reports."""
    members = {"stdout": stdout, "stderr": stderr, "traceback": text.to_bytes("")}
    if calls:
        members[CALLS] = calls
    return container.pack(KIND, facts, members, compress=True)


def read(source, limit=None):
    """Read a log file (path or bytes) and check all of it; returns a Log.

    Raises FormatError.

    Args:
        limit: bytes that its members may have together; None for no limit.
    """
    box = container.read(source, KIND, limit)
    if sorted(set(box.members) - set([REPORTS, CALLS])) != MEMBERS:
        raise FormatError("the log must have the members %s" % ", ".join(MEMBERS))
    return Log(
        box.facts,
        box.read("stdout"),
        box.read("stderr"),
        text.to_text(box.read("traceback")),
        box.read(REPORTS) if REPORTS in box.members else None,
        box.read(CALLS) if CALLS in box.members else None,
    )


class Tail(object):
    """Keeps only the last bytes of a stream.

    Attributes:
        is_complete: whether it needs no more bytes, although the stream continues.
    """

    is_complete = False

    def __init__(self, kept=KEPT):
        self._kept = kept
        self._pieces = deque()
        self._size = 0
        self._total = 0

    def add(self, piece):
        """Add more bytes."""
        self._pieces.append(piece)
        self._size += len(piece)
        self._total += len(piece)
        while self._size - len(self._pieces[0]) >= self._kept:
            self._size -= len(self._pieces.popleft())

    def last(self, size):
        """Return the last bytes, at most this many."""
        pieces, length = [], 0
        while length < size and len(pieces) < len(self._pieces):
            pieces.insert(0, self._pieces[-1 - len(pieces)])
            length += len(pieces[0])
        return "".encode("ascii").join(pieces)[-size:]

    def read(self):
        """Return (last bytes, number of bytes cut before them)."""
        data = "".encode("ascii").join(self._pieces)[-self._kept :]
        return data, self._total - len(data)
