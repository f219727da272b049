"""Obeys the client and the volunteer's settings during a stay, and reports the stay's time and progress."""

import time

from pymw_worker.boinc import client as clients
from pymw_worker.stay.settings import Forbidden
from pymw_worker.system.clock import Stopwatch

LENGTH = 300.0  # seconds for which a stay takes new jobs, on average
WAIT = 20.0  # seconds for which it waits for a job
WAIT_IF_SHARED = 1.0  # the same, if another project could use the processor
PAUSE = 25.0  # seconds of suspension that it survives; a client pauses for 20 if other programs are busy

_REPORT_PERIOD = 1.0  # seconds
_CHECKPOINT_PERIOD = 60.0  # seconds; the client writes a file for each checkpoint
_SPREAD = 37  # seconds between the ends of the stays of two computers with consecutive numbers


class Over(Exception):
    """The stay has reached its end. The message says why."""


def length(now, computer):
    """Return for how many seconds a stay that begins at this Unix time takes new jobs.

    Clients from 7.22 to 8.2.7 take the time of a job that ends for another program's, and pause. So all stays
    of a computer end in the same moment. Those of other computers don't, so that a program keeps most of
    them.
    """
    seconds = LENGTH - (now - _SPREAD * computer) % LENGTH
    if seconds < LENGTH / 3:
        seconds += LENGTH
    return seconds


class Lease(object):
    """The client's side of a stay.

    Args:
        settings: the volunteer's VolunteerSettings.
        interruption: the Interruption of this process.
        cpu, elapsed: the seconds of the job's own task.
    """

    def __init__(self, client, clock, settings, interruption, cpu, elapsed):
        self._client = client
        self._clock = clock
        self._settings = settings
        self._interruption = interruption
        self._stopwatch = Stopwatch(clock, elapsed)
        self._end = clock.now() + length(time.time(), client.computer)
        self._active_at = self._next_report = clock.now()
        self._checkpoint_cpu, self._checkpoint_at = cpu, clock.now()

    def is_suspended(self):
        """Return whether the client has suspended the job, if only to throttle it."""
        return self._client.is_suspended

    def has_network(self):
        """Return whether the client allows the network; None if it has not said so yet."""
        return self._client.has_network

    def active_seconds(self):
        """Return the seconds for which the job has run without being suspended."""
        return self._stopwatch.seconds()

    def left(self):
        """Return the seconds for which the stay still takes new jobs."""
        if not self._settings.wants_tasks:
            return 0.0
        return max(0.0, self._end - self._clock.now())

    def patience(self):
        """Return the seconds for which the stay may wait for a job."""
        return WAIT_IF_SHARED if self._settings.has_other_projects else WAIT

    def obey(self):
        """Take the client's requests. Call it ten times a second. Raises Over, Forbidden."""
        requests = self._client.requests()
        if self._client.has_network is False:
            raise Forbidden("the network is suspended")
        for request in requests:
            if request not in (clients.SUSPEND, clients.RESUME):
                raise Over("the client has ended the job (%s)" % request)
        if self._interruption.signal is not None:
            raise Over("the worker has got the signal %d" % self._interruption.signal)
        self._settings.refresh()
        if not self._client.is_suspended:
            self._stopwatch.start()
            self._active_at = self._clock.now()
            return
        self._stopwatch.stop()
        if self._clock.now() - self._active_at > PAUSE + self._settings.preferences.throttled_for:
            raise Over("computing is suspended")

    def is_report_due(self):
        """Return whether it is time to call `report`."""
        return self._clock.now() >= self._next_report

    def report(self, cpu):
        """Tell the client the job's processor seconds, and how much of the stay is over."""
        self._next_report = self._clock.now() + _REPORT_PERIOD
        seconds = self.active_seconds()
        self._client.report(cpu, self._checkpoint_cpu, seconds / (seconds + self.left() + _REPORT_PERIOD))

    def note_stored(self, cpu):
        """Record that the project has stored the results of all these processor seconds."""
        if self._clock.now() - self._checkpoint_at >= _CHECKPOINT_PERIOD:
            self._checkpoint_cpu, self._checkpoint_at = cpu, self._clock.now()
