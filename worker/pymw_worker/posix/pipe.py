"""Unix: the pipes to and from the master."""

import errno
import os
import select
import sys

from pymw_worker.formats.line_words import Splitter
from pymw_worker.posix import descriptors

_PIECE = 1 << 16
# Milliseconds. If a signal comes just before a wait begins, Python runs its handler only after that wait.
_TIMEOUT = 1000


def take_streams():
    """Return (Lines, descriptor for the answers) of stdin and stdout.

    Afterwards this process's stdin is at its end, and its stdout goes to stderr. Raises OSError if they are
    closed.
    """
    descriptors.close_all_but(0, 1, 2)
    orders, answers = os.dup(0), os.dup(1)
    for descriptor in (orders, answers):
        descriptors.keep_from_children(descriptor)
    end, no_input = os.pipe()  # there may be no /dev/null
    os.close(no_input)
    os.dup2(end, 0)
    try:
        os.dup2(2, 1)
    except OSError:  # no stderr either: then writing fails
        os.dup2(end, 2)
        os.dup2(end, 1)
    os.close(end)
    return Lines(orders), answers


class Lines(object):
    """The lines that the master writes.

    Attributes:
        alarm: the descriptor that becomes readable when a line arrives.
        ended: whether the pipe is closed.
    """

    def __init__(self, descriptor):
        self.alarm = descriptor
        self.ended = False
        self._splitter = Splitter()

    def take(self, wait):
        """Return the new lines.

        Args:
            wait: whether to sleep for a moment if there is nothing to read.
        """
        if not self._ready(wait):
            return []
        try:
            piece = os.read(self.alarm, _PIECE)
        except OSError:
            if sys.exc_info()[1].errno in (errno.EINTR, errno.EAGAIN):
                return []
            piece = None
        if not piece:
            self.ended = True
            return []
        return self._splitter.feed(piece)

    def _ready(self, wait):
        timeout = 0
        if wait:
            timeout = _TIMEOUT
        poll = select.poll()
        poll.register(self.alarm, select.POLLIN)
        try:
            return poll.poll(timeout) != []
        except select.error:  # Python < 3.5: a signal came
            return False
