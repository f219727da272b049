"""Measures how long a checkpoint's save takes, without the time in which the task was suspended or asleep.

No clock can tell: processor time lacks the wait for the disk, and all others include a suspension. So a
thread reads the clock often. It continues while the save waits for the disk, but stops with the process.
"""

import os
import sys
import time

_PERIOD = 0.05  # seconds between two readings
_LONGEST_STEP = 0.5  # seconds; after a longer one, the thread has not been able to run


class SaveTimer(object):
    """Counts the seconds from its creation until `stop`."""

    def __init__(self):
        self._seconds = 0.0
        self._last = time.time(), _processor_seconds()
        self._thread = None  # without one, a long save counts by its processor time
        if sys.platform != "wasi":
            self._start_thread()

    def _start_thread(self):
        try:
            import threading

            self._is_stopped = threading.Event()
            self._thread = threading.Thread(target=self._watch)
            self._thread.start()
        except Exception:  # the system has no room for another thread, or this Python has none
            self._thread = None

    def stop(self):
        """Return the seconds."""
        if self._thread is not None:
            self._is_stopped.set()
            self._thread.join()
            self._thread = None
        self._read_clock()
        return self._seconds

    def _watch(self):
        is_stopped = getattr(self._is_stopped, "is_set", None) or self._is_stopped.isSet  # Python 2.5
        while not is_stopped():
            self._is_stopped.wait(_PERIOD)
            self._read_clock()

    def _read_clock(self):
        now = time.time(), _processor_seconds()
        step = now[0] - self._last[0]
        if step > _LONGEST_STEP:  # a pause, except for the time in which pickle has held the GIL
            step = min(step, now[1] - self._last[1])
        self._seconds += max(0.0, step)
        self._last = now


def _processor_seconds():
    try:
        return sum(os.times()[:2])
    except (AttributeError, OSError):  # the wasi runtime
        return 0.0
