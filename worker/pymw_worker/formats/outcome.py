"""Writes and reads the result of a task. Equal results have equal bytes, so that replicas can be compared."""

import re

from pymw_worker import text
from pymw_worker.errors import FormatError
from pymw_worker.formats import container
from pymw_worker.formats.details import FACT as _DETAILS

KIND = "result"

VALUE = "value"  # the function returned
EXCEPTION = "exception"  # the function raised
UNLOADABLE = "unloadable"  # the function could not be loaded here
UNRETURNABLE = "unreturnable"  # the value could not be pickled, or is larger than allowed
MEMORY = "memory"  # the task ran out of memory
DIED = "died"  # the task's process ended without an outcome
STATUSES = (VALUE, EXCEPTION, UNLOADABLE, UNRETURNABLE, MEMORY, DIED)

AGREEMENT = "agreement"  # the fact with the rule for when two results agree; without it they must be equal
PORTABLE = "portable"  # ... also on different processors, on which the task must compute the same

_FILES = "files"

# Types of UNRETURNABLE:
TOO_LARGE = "size"  # the result is larger than allowed
TOO_LATE = "time"  # the task ran longer than allowed
TOO_MUCH_DISK = "disk"  # the task wrote more than allowed, and the disk ran out
BAD_FILES = "files"  # output files too large, unreadable, or with names that some computers cannot have

# The type of DIED for one of a job's several calls that has got SIGKILL, perhaps for lack of memory.
KILLED = "killed"

MAX_MESSAGE = 10000  # characters

_ADDRESS = re.compile(" at 0x[0-9a-fA-F]+")

# The exit status of a task's process that cannot write its outcome, as on a full disk (EX_IOERR).
UNWRITABLE = 74
# ... of one that cannot read its checkpoint now (EX_OSFILE).
UNREADABLE = 72
# ... and of a warm process's fork whose task has needed a new process, and must run again (EX_TEMPFAIL).
NEEDS_NEW_PROCESS = 75


class Outcome(object):
    """The contents of a result file. Strangers may have made its pickles: do not unpickle them directly.

    Attributes:
        status: one of STATUSES.
        type: the exception's name. For UNLOADABLE, the kind of the Unloadable; for UNRETURNABLE, one of
            its types above, or "".
        message: the exception's text, or the reason in one sentence. Like `type`, "" for a value.
        value_bytes: the pickle of the value, for VALUE; otherwise None.
        exception_bytes: the pickle of the exception, for EXCEPTION, if it has one; otherwise None.
        agreement: that of the arguments.
        files: the digest of the output files (outputs.py); "" if none were asked for.
        details: of a failure (details.py).
    """

    def __init__(
        self,
        status,
        type="",
        message="",
        value_bytes=None,
        exception_bytes=None,
        agreement="",
        files="",
        details="",
    ):
        self.status = status
        self.type = type
        self.message = message
        self.value_bytes = value_bytes
        self.exception_bytes = exception_bytes
        self.agreement = agreement
        self.files = files
        self.details = details


def write(
    path,
    status,
    type="",
    message="",
    value_bytes=None,
    exception_bytes=None,
    agreement="",
    files="",
    details="",
):
    """Write a result file durably; the arguments are Outcome's. Raises OSError or IOError."""
    facts = {"status": status}
    if type:
        facts["type"] = _shortened(type)
    if message:
        # Addresses in memory, as in <Thing object at 0x7f...>, would make replicas differ.
        facts["message"] = _shortened(_ADDRESS.sub("", text.to_text(message)))
    if agreement:
        facts[AGREEMENT] = agreement
    if files:
        facts[_FILES] = files
    if details:
        facts[_DETAILS] = details
    members = {}
    if value_bytes is not None:
        members["value"] = value_bytes
    if exception_bytes is not None:
        members["exception"] = exception_bytes
    # Never compressed: zlib and zlib-ng compress the same bytes differently.
    container.write(path, KIND, facts, members)


def _shortened(words):
    return text.to_text(words)[:MAX_MESSAGE]


def write_died(path, message, details=""):
    """Write the result of a task whose process ended without an outcome; `message` says how."""
    write(path, DIED, message=message, details=details)


def read(source, limit=None):
    """Read a result file (path or bytes) and check all of it; returns an Outcome.

    Raises FormatError.

    Args:
        limit: bytes that the value may have; None for no limit.
    """
    box = container.read(source, KIND, limit)
    result = _head_of(box)
    if "value" in box.members:
        result.value_bytes = box.read("value")
    if "exception" in box.members:
        result.exception_bytes = box.read("exception")
    return result


def check(source):
    """Check all of a result, and return its Outcome without its pickles. Raises FormatError."""
    box = container.read(source, KIND)
    result = _head_of(box)
    for name in box.members:
        box.copy(name, lambda piece: None)
    return result


def read_head(source):
    """Return a result's Outcome without its pickles, which stay unchecked. Raises FormatError."""
    return _head_of(container.read(source, KIND))


def _head_of(box):
    status = str(box.facts.get("status", ""))
    if status not in STATUSES:
        raise FormatError("the result has the unknown status %r" % (status,))
    expected = {VALUE: [["value"]], EXCEPTION: [[], ["exception"]], UNLOADABLE: [[], ["exception"]]}.get(
        status, [[]]
    )
    if sorted(box.members) not in expected:
        raise FormatError("the result with the status %s must not have these members" % status)
    for member in box.members.values():
        if member.encoding != "none":
            raise FormatError("the result is compressed, which results never are")
    return Outcome(
        status,
        box.facts.get("type", ""),
        box.facts.get("message", ""),
        agreement=box.facts.get(AGREEMENT, ""),
        files=str(box.facts.get(_FILES, "")),
        details=box.facts.get(_DETAILS, ""),
    )
