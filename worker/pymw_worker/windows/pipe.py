"""Windows: the pipes to and from the master."""

import ctypes
import msvcrt
import os
import threading

from pymw_worker.formats.line_words import Splitter
from pymw_worker.windows import functions

_PIECE = 1 << 16
_HANDLE_FLAG_INHERIT = 1
_TIMEOUT = 0.1  # seconds; during such a wait Python on Windows does not notice Ctrl-C


def take_streams():
    """Return (Lines, descriptor for the answers) of stdin and stdout.

    Afterwards this process's stdin is at its end, and its stdout goes to stderr. Raises OSError if they are
    closed.
    """
    orders, answers = os.dup(0), os.dup(1)
    for descriptor in (orders, answers):
        msvcrt.setmode(descriptor, os.O_BINARY)
        handle = ctypes.c_void_p(msvcrt.get_osfhandle(descriptor))
        ctypes.windll.kernel32.SetHandleInformation(handle, _HANDLE_FLAG_INHERIT, 0)
    null = os.open(os.devnull, os.O_RDWR)
    os.dup2(null, 0)
    try:
        os.dup2(2, 1)
    except OSError:  # no stderr either
        os.dup2(null, 1)
    os.close(null)
    return Lines(orders), answers


class Lines(object):
    """The lines that the master writes; a thread reads them.

    Attributes:
        alarm: None, because Windows cannot wait for a pipe and something else.
        ended: whether the pipe is closed.
    """

    alarm = None

    def __init__(self, descriptor):
        self.ended = False
        self._descriptor = descriptor
        self._lines = []
        self._closed = False
        self._wakeup = threading.Event()
        functions.start_thread(self._read)

    def take(self, wait):
        """Return the new lines; with `wait`, sleep for a moment if there are none."""
        if wait:
            self._wakeup.wait(_TIMEOUT)
        self._wakeup.clear()
        closed = self._closed  # before the lines are looked at: the thread adds lines first
        lines = self._lines[:]
        del self._lines[: len(lines)]
        self.ended = closed and not lines
        return lines

    def _read(self):
        splitter = Splitter()
        try:
            while True:
                piece = os.read(self._descriptor, _PIECE)
                if not piece:
                    break
                self._lines += splitter.feed(piece)
                self._wakeup.set()
        except EnvironmentError:
            pass
        self._closed = True
        self._wakeup.set()
