"""Takes the client's requests during a stay, and decides for how long the stay takes and awaits jobs."""

import time

from pymw_worker.boinc import client as clients
from pymw_worker.system.clock import Stopwatch

LENGTH = 300.0  # seconds for which a stay takes new jobs, on average
WAIT = 20.0  # seconds for which it waits for a job
WAIT_IF_EXPECTED = 240.0  # the same, if the project asks for it: a person thinks between two maps or programs
WAIT_IF_SHARED = 1.0  # the same, if another project could use the processor
OUTAGE = 120.0  # seconds for which it waits for a project that cannot be reached
OUTAGE_IF_SHARED = 10.0
# Seconds of suspension that it survives without a guest. A client pauses for 20 if other programs are busy.
PAUSE = 25.0

_SPREAD = 37  # seconds between the ends of stays with consecutive turns
_FIRST_THAT_PAUSES = (7, 22)  # the version of the client


class Over(Exception):
    """The stay has reached its end. The message says why."""


def turn_of(client, preferences):
    """Return a number that is equal for stays that must end in the same moment.

    Usually each stay has its own, because a client on Unix notices only one ended job a second. But since
    7.22, a client takes the time of a job that ends for another program's, and may pause. It should do that
    only once. Since 8.2.8 it ignores a drop of its jobs' time, but on many processors the other jobs make up
    for the drop of one (lib/procinfo.cpp).
    """
    if client.version >= _FIRST_THAT_PAUSES and preferences.yields_to_programs:
        return client.computer
    return client.computer + client.slot


def length(now, turn):
    """Return for how many seconds a stay that begins at this Unix time takes new jobs."""
    seconds = LENGTH - (now - _SPREAD * turn) % LENGTH
    if seconds < LENGTH / 3:
        seconds += LENGTH
    return seconds


class Lease(object):
    """The client's side of a stay.

    Args:
        settings: the volunteer's VolunteerSettings; None if they rule a stay out.
        elapsed: the job's seconds so far.

    Attributes:
        ending: the request with which the client has ended the job, or None.
    """

    def __init__(self, client, clock, settings, elapsed):
        self._client = client
        self._clock = clock
        self._settings = settings
        self._stopwatch = Stopwatch(clock, elapsed)
        self._end = self._active_at = clock.now()
        if settings is not None:
            self._end += length(time.time(), turn_of(client, settings.preferences))
        self.ending = None

    def is_suspended(self):
        """Return whether the client has suspended the job, if only to throttle it."""
        return self._client.is_suspended

    def is_paused(self):
        """Return whether it has been suspended for longer than throttling explains."""
        return self.is_suspended() and self._clock.now() - self._active_at >= self._throttled_for()

    def is_suspended_for_long(self):
        """Return whether it has been suspended for longer than a stay waits for a job."""
        return self.is_suspended() and self._clock.now() - self._active_at > PAUSE + self._throttled_for()

    def active_seconds(self):
        """Return the seconds for which the job has run without being suspended."""
        return self._stopwatch.seconds()

    def left(self):
        """Return the seconds for which the stay still takes new jobs."""
        seconds = self._end - self._clock.now()
        return seconds if seconds > 0 and self._settings.wants_tasks else 0.0

    def take_no_more(self):
        """Make the present job the stay's last."""
        self._end = self._clock.now()

    def patience(self, expects_work):
        """Return the seconds for which the stay may wait for a job, given what the project has last said."""
        if self._is_shared():
            return WAIT_IF_SHARED
        return WAIT_IF_EXPECTED if expects_work else WAIT

    def patience_in_outage(self):
        """Return the seconds for which the stay may wait for its project."""
        return OUTAGE_IF_SHARED if self._is_shared() else OUTAGE

    def obey(self):
        """Take the client's requests. Call it ten times a second."""
        for request in self._client.requests():
            if request not in (clients.SUSPEND, clients.RESUME) and self.ending != clients.ABORT:
                self.ending = request
        if self._client.is_suspended:
            self._stopwatch.stop()
        else:
            self._stopwatch.start()
            self._active_at = self._clock.now()

    def _throttled_for(self):
        return self._settings.preferences.throttled_for if self._settings else 0.0

    def _is_shared(self):
        return self._settings is None or self._settings.others_have_work
