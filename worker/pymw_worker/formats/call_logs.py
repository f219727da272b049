"""Writes and reads the member `calls` of a log: the times, traceback and output of each call of a group.

Each call has a line with its position, and its microseconds on the clock and of the processor. If it has
failed or printed, the line continues with the size of its traceback, and for stdout and stderr with the size
and the number of bytes that were cut before it. These three texts follow the line.
"""

import re

from pymw_worker import text
from pymw_worker.errors import FormatError

MOST_CALLS = 100000  # of one job

_HEAD = re.compile("N N N( N N N N N)?\n\\Z".replace("N", "[0-9]{1,15}"))
_LONGEST_HEAD = 128  # bytes
_NOTHING = "".encode("ascii")
_SILENT = _NOTHING, 0


class LoggedCall(object):
    """All of a finished call that may differ between computers.

    Attributes:
        elapsed, cpu: microseconds.
        traceback: bytes.
        stdout, stderr: (last bytes, number of bytes cut before them).
    """

    __slots__ = ("cpu", "elapsed", "stderr", "stdout", "traceback")

    def __init__(self, elapsed, cpu, traceback=_NOTHING, stdout=_SILENT, stderr=_SILENT):
        self.elapsed = elapsed
        self.cpu = cpu
        self.traceback = traceback
        self.stdout = stdout
        self.stderr = stderr

    def pack(self, position):
        """Return its bytes."""
        stdout, stdout_cut = self.stdout
        stderr, stderr_cut = self.stderr
        head = "%d %d %d" % (position, self.elapsed, self.cpu)
        sizes = len(self.traceback), len(stdout), stdout_cut, len(stderr), stderr_cut
        if any(sizes):
            head += " %d %d %d %d %d" % sizes
        return _NOTHING.join([(head + "\n").encode("ascii"), self.traceback, stdout, stderr])


def read(data):
    """Return the LoggedCall of each position, from bytes that a stranger has written. Raises FormatError."""
    stream, calls = text.BytesIO(data), {}
    while stream.tell() < len(data):
        head = stream.readline(_LONGEST_HEAD).decode("latin-1")
        if not _HEAD.match(head) or len(calls) >= MOST_CALLS:
            raise FormatError("the log has a damaged record of a call")
        numbers = list(map(int, head.split()))
        position, elapsed, cpu = numbers[:3]
        call = calls[position] = LoggedCall(elapsed, cpu)
        if numbers[3:]:
            traceback_size, stdout_size, stdout_cut, stderr_size, stderr_cut = numbers[3:]
            if stream.tell() + traceback_size + stdout_size + stderr_size > len(data):
                raise FormatError("the log ends inside the record of a call")
            call.traceback = stream.read(traceback_size)
            call.stdout = stream.read(stdout_size), stdout_cut
            call.stderr = stream.read(stderr_size), stderr_cut
    return calls
