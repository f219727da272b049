"""A clock that never goes back, on every Python."""

import time

# The supervisor reads the clock ten times a second. A longer step than this means that it was stopped or the
# computer slept, or, without a monotonic clock, that the clock was changed.
LONGEST_STEP = 1.0


class Clock(object):
    """Counts the seconds in which neither the computer slept nor this process was stopped.

    Read it more often than once in LONGEST_STEP.

    Python 3.3 has time.monotonic, which continues during sleep on some systems; before it, time.time is used.
    """

    def __init__(self, monotonic=getattr(time, "monotonic", None), wall=time.time):
        self._read = monotonic or wall
        self._last = self._read()
        self._passed = 0.0

    def now(self):
        """Return seconds, as a float; never less than the last time."""
        reading = self._read()
        step = reading - self._last
        self._last = reading
        if step > 0.0:
            self._passed += min(step, LONGEST_STEP)
        return self._passed


class Deadline(object):
    """A time limit that begins when this is created; changes of the computer's clock do not delay it."""

    def __init__(self, seconds):
        self._clock = Clock()
        self._seconds = seconds

    def has_passed(self):
        """Return whether this many seconds have passed. Call it more often than once in LONGEST_STEP."""
        return self._clock.now() >= self._seconds


class Stopwatch(object):
    """Adds up the seconds during which it runs."""

    def __init__(self, clock, seconds=0.0):
        self._clock = clock
        self._seconds = seconds
        self._since = None

    def start(self):
        """Start, unless it is already running."""
        if self._since is None:
            self._since = self._clock.now()

    def stop(self):
        """Stop, unless it is already stopped."""
        self._seconds = self.seconds()
        self._since = None

    def seconds(self):
        """Return the seconds so far, as a float."""
        if self._since is None:
            return self._seconds
        return self._seconds + self._clock.now() - self._since
