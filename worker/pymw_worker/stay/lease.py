"""Takes the client's requests during a stay, and reports the stay's time, progress and checkpoints."""

import time

from pymw_worker.boinc import client as clients
from pymw_worker.supervisor.supervise import CLOCK_TICK
from pymw_worker.system.clock import Stopwatch

LENGTH = 300.0  # seconds for which a stay takes new jobs, on average
WAIT = 20.0  # seconds for which it waits for a job
WAIT_IF_EXPECTED = 240.0  # the same, while a program is connected: a person thinks between two maps
WAIT_IF_SHARED = 1.0  # the same, if another project could use the processor
OUTAGE = 120.0  # seconds for which it waits for a project that cannot be reached
OUTAGE_IF_SHARED = 10.0
# Seconds of suspension that it survives without a guest. A client pauses for 20 if other programs are busy.
PAUSE = 25.0

_REPORT_PERIOD = 1.0  # seconds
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
        settings: the volunteer's VolunteerSettings; None if they rule a stay out.
        checkpoint_cpu: the job's processor seconds at the last checkpoint that the client knows of.
        elapsed: the job's seconds so far.

    Attributes:
        ending: the request with which the client has ended the job, or None.
    """

    def __init__(self, client, clock, settings, checkpoint_cpu, elapsed):
        self._client = client
        self._clock = clock
        self._settings = settings
        self._stopwatch = Stopwatch(clock, elapsed)
        self._end = clock.now() + length(time.time(), client.computer)
        self._active_at = self._next_report = clock.now()
        self._checkpoint_cpu = checkpoint_cpu
        self.ending = None
        if settings is None or checkpoint_cpu:
            self.take_no_more()

    def is_suspended(self):
        """Return whether the client has suspended the job, if only to throttle it."""
        return self._client.is_suspended

    def is_suspended_for_long(self):
        """Return whether it has been suspended for longer than a stay waits for a job."""
        return self._clock.now() - self._active_at > PAUSE + self._settings.preferences.throttled_for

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

    def is_report_due(self):
        """Return whether it is time to call `report`."""
        return self._clock.now() >= self._next_report

    def report(self, cpu, progress):
        """Tell the client the job's processor seconds, and how much of the stay is over.

        Args:
            progress: of the guest. It is that of the job if the guest is the last.
        """
        self._next_report = self._clock.now() + _REPORT_PERIOD
        seconds, left = self.active_seconds(), self.left()
        if left or not progress:
            progress = seconds / (seconds + left + _REPORT_PERIOD)
        self._client.report(max(cpu, self._checkpoint_cpu), self._checkpoint_cpu, progress)

    def note_checkpoint(self, cpu):
        """Record that a guest has saved a checkpoint, when the job had these processor seconds.

        From now on the client ends the job at any suspension (client/app.cpp), which a later guest without
        checkpoints would not survive.
        """
        self._checkpoint_cpu = max(cpu, self._checkpoint_cpu + CLOCK_TICK)
        self._next_report = self._clock.now()
        self.take_no_more()

    def _is_shared(self):
        return self._settings is None or self._settings.others_have_work
