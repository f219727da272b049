"""Tells the project that the client has started the job, so that the project leaves it on this computer."""

from pymw_worker.stay import messages

_RETRY_PERIOD = 5.0  # seconds; the project waits for ten before it takes a job for unstarted


class Announcement(object):
    """The announcement of one job.

    Args:
        contact: the Contact.
        name: of the job.
    """

    def __init__(self, contact, name, clock):
        self._contact = contact
        self._ask = contact.new_ask(name, messages.STARTED)
        self._clock = clock
        self._due = clock.now()
        self._answer = None

    def attend(self):
        """Send it if that is due, without waiting. Call it ten times a second while the job's task runs."""
        if self._answer is not None or self._contact.obstacle():
            return
        if self._contact.is_beating():
            self._answer = self._contact.end_beat()
        elif self._clock.now() >= self._due:
            self._due = self._clock.now() + _RETRY_PERIOD
            self._contact.begin_beat(self._ask)

    def outputs(self, attend):
        """Return a messages.Output for each output of the job. Raises what Contact.ask does."""
        if self._answer is None:
            self._answer = self._contact.ask(self._ask, 0.0, attend)
        return self._answer.outputs
