"""Lets the main thread call a handler ten times a second, without disturbing a call's alarms or its waits.

A thread sends a signal to itself, and Python runs the handler in the main thread. The system does not
interrupt that one, so compiled code meets no EINTR, and `signal.pause` does not return. A timer would do
both, and `signal.setitimer` has only the one that `signal.alarm` uses too.
"""

import os

PERIOD = 0.1  # seconds
# Processes ignore SIGURG unless they want it. Windows lacks it, but never sends SIGTERM.
_SIGNAL = os.name == "nt" and "SIGTERM" or "SIGURG"
_getpid = os.getpid  # taken now, because a call may replace it


class Ticks(object):
    """Calls a handler of signals between `start` and `stop`. It needs Python 3.8.

    Attributes:
        count: How many ticks were due. That does not grow while the process is suspended.
    """

    def __init__(self, handler):
        self.count = 0
        self._handler = handler
        self._process = None  # its id while the thread runs: a fork does not have that thread

    def start(self):
        """Return False if there can be no ticks, as when the program has a handler for the signal."""
        import _signal  # the program may have its own module `signal`
        import _thread  # novm

        self._signal, self._number = _signal, getattr(_signal, _SIGNAL)
        if _signal.getsignal(self._number) != _signal.SIG_DFL:
            return False
        self._stopping, self._ending = _thread.allocate_lock(), _thread.allocate_lock()
        self._stopping.acquire()
        self._ending.acquire()
        try:
            _signal.signal(self._number, self._handler)
            _thread.start_new_thread(self._send, ())
        except Exception:  # this is not the main thread, or a limit allows no other
            self._remove_handler()
            return False
        self._process = _getpid()
        return True

    def _send(self):
        try:
            while not self._stopping.acquire(True, PERIOD):
                self.count += 1
                if self.can_arrive():
                    self._signal.raise_signal(self._number)
        finally:
            self._ending.release()

    def can_arrive(self):
        """Return whether the signal still has the handler that `start` has given it."""
        return self._signal.getsignal(self._number) is self._handler

    def stop(self):
        """End the thread, so that a call which forks or counts threads finds none."""
        process, self._process = self._process, None
        if process == _getpid():
            self._stopping.release()
            self._ending.acquire(True, 60)
            self._remove_handler()

    def _remove_handler(self):
        if self.can_arrive():
            self._signal.signal(self._number, self._signal.SIG_DFL)
