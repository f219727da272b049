"""Interrupts the main thread ten times a second, without disturbing a call's own alarms. It needs Linux.

`signal.setitimer` has only the timer that `signal.alarm` uses too, and a thread could not wake a call that
sleeps. So this is a timer of timer_create(2). Its signal is one that processes ignore unless they want it.
"""

import os
import sys

_PERIOD = 100000000  # nanoseconds
_CLOCK_MONOTONIC = 1

_timers = {}  # by process id, because a fork has none of its parent's; None if the system refuses


class _Timer(object):
    """A timer that sends a signal to this process. Raises any exception if the system has none."""

    def __init__(self, number):
        import ctypes

        library = ctypes.CDLL(None)
        if not hasattr(library, "timer_create"):  # before glibc 2.34
            library = ctypes.CDLL("librt.so.1")
        # struct sigevent begins with a pointer and the signal. The zero after it is SIGEV_SIGNAL.
        event = (ctypes.c_int * 16)()
        event[ctypes.sizeof(ctypes.c_void_p) // ctypes.sizeof(ctypes.c_int)] = number
        self._id = ctypes.c_void_p()
        if library.timer_create(_CLOCK_MONOTONIC, event, ctypes.byref(self._id)):
            raise OSError("no timer can be created")
        self._set = library.timer_settime
        self._running = (ctypes.c_long * 8)(0, _PERIOD, 0, _PERIOD)  # struct itimerspec
        self._stopped = (ctypes.c_long * 8)()

    def start(self):
        """Return whether it runs."""
        return self._set(self._id, 0, self._running, None) == 0

    def stop(self):
        self._set(self._id, 0, self._stopped, None)


def start(handler):
    """Let the ticks call a handler of signals; return False if that is not possible."""
    process = os.getpid()
    try:
        if process not in _timers:
            _timers[process] = None
            import _signal  # the program may have its own module `signal`

            _timers[process] = _Timer(_signal.SIGURG)
        return _timers[process] is not None and _install(handler) and _timers[process].start()
    except Exception:
        return False


def _install(handler):
    signal = sys.modules["_signal"]
    if signal.getsignal(signal.SIGURG) == signal.SIG_DFL:
        signal.signal(signal.SIGURG, handler)
        # Compiled code may not expect its reads to be interrupted.
        signal.siginterrupt(signal.SIGURG, False)  # novm
    return can_arrive(handler)


def can_arrive(handler):
    """Return whether the signal still has the handler that `start` has given it."""
    signal = sys.modules["_signal"]
    return signal.getsignal(signal.SIGURG) is handler


def stop():
    """End the ticks."""
    timer = _timers.get(os.getpid())
    if timer is not None:
        timer.stop()
