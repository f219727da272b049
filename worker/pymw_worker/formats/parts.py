"""Writes and reads a *part*: consecutive calls that a job has finished, and delivers while later ones run.

A part has a *record* for each call: a line with its kind and its size, and then a pickle. The task writes the
same records into its journal (task_process/journal.py), from which the supervisor cuts the parts.
"""

import re

from pymw_worker import text
from pymw_worker.errors import FormatError
from pymw_worker.formats import container, log

KIND = "part"

# The kinds of records. The pickle of a failure has the three items that wrappers/calls.py returns for it,
# and its traceback.
VALUE, FAILURE = "value", "failure"

# The fact that is equal in the logs of one process's parts, and in the log that follows them.
SERIES = "series"

_MARK = "pymw_from_"
_NUMBER = re.compile("[0-9]{1,9}\\Z")
_HEAD = re.compile("(%s|%s) ([0-9]{1,12})\n\\Z" % (VALUE, FAILURE))
_LONGEST_HEAD = 32  # bytes
_NOTHING = "".encode("ascii")


class Record(object):
    """How one call has ended: its kind, and the bytes of a pickle that a stranger may have made."""

    def __init__(self, kind, pickle):
        self.kind = kind
        self.pickle = pickle

    def head(self):
        """Return the bytes of the line before its pickle."""
        return ("%s %d\n" % (self.kind, len(self.pickle))).encode("ascii")

    def pack(self):
        """Return its bytes."""
        return self.head() + self.pickle


class Part(object):
    """The contents of a part.

    Attributes:
        first: the position of its first call in the job, from 0.
        records: a Record for each call.
        log: the Log, with the times, traceback and output of each call. If the calls have no records, it has
            what the process has printed since its last part.
    """

    def __init__(self, first, records, log):
        self.first = first
        self.records = records
        self.log = log

    def pack(self):
        """Return its bytes."""
        members = {
            "records": _NOTHING.join([record.pack() for record in self.records]),
            "log": log.pack(self.log.facts, self.log.stdout, self.log.stderr, self.log.calls),
        }
        return container.pack(KIND, {"first": "%d" % self.first}, members)


def read(data):
    """Return the Part in these bytes. Raises FormatError."""
    box = container.read(data, KIND, len(data))
    first = box.facts.get("first", "")
    if not _NUMBER.match(first):
        raise FormatError("the part does not name its first call")
    packed = box.read("records")
    stream, records = text.BytesIO(packed), []
    while stream.tell() < len(packed):
        record = read_record(stream, len(packed))
        if record is None:
            raise FormatError("the part has a damaged record")
        records.append(record)
    return Part(int(first), records, log.read(box.read("log"), log.LARGEST))


def read_record(stream, limit):
    """Return the next Record of a file; None unless a whole one of at most `limit` bytes follows."""
    head = _HEAD.match(stream.readline(_LONGEST_HEAD).decode("latin-1"))
    if head is None:
        return None
    kind, size = str(head.group(1)), int(head.group(2))
    if size > limit:
        return None
    pickle = stream.read(size)
    return Record(kind, pickle) if len(pickle) == size else None


def mark(first):
    """Return the logical name by which a project asks for parts, and for the calls from this position on."""
    return "%s%d" % (_MARK, first)


def first_call(logical_names):
    """Return the position that the mark among a job's logical names has; None without a mark."""
    for name in logical_names:
        if name.startswith(_MARK) and _NUMBER.match(name[len(_MARK) :]):
            return int(name[len(_MARK) :])
    return None
