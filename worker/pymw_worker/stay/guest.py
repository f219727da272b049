"""Runs one guest with an ordinary supervisor, for which the stay takes the place of the client."""

import sys

from pymw_worker.boinc import client as clients
from pymw_worker.boinc import exit_codes
from pymw_worker.stay import messages
from pymw_worker.supervisor import supervise
from pymw_worker.supervisor.interruption import Interrupted
from pymw_worker.text import message_of

_MOST_STDERR = 63 << 10  # characters; as much as a client sends
_NO_MESSAGE = "".encode("ascii")


class Guest(object):
    """A job of the stay. To its supervisor it is a Client.

    Args:
        job: the messages.Job.
        client: the real one.
        attend: a function that obeys the client and the project; it returns False if the guest must end.

    Attributes:
        state: RUNNING, and at the end DONE or DROPPED.
        status: its exit status, when it is DONE.
        cpu, progress: its last report.
        stderr: what its supervisor has written.
        is_cancelled: whether the project no longer needs it.
    """

    previous_cpu = previous_elapsed = 0.0
    alarm = None
    reads_stderr = True
    can_resume = False
    grace = clients.KILL_GRACE

    def __init__(self, job, client, attend):
        self.job = job
        self.processors = client.processors
        self.computer = client.computer
        self.state = messages.RUNNING
        self.status = 0
        self.cpu = self.progress = 0.0
        self.stderr = ""
        self.is_cancelled = False
        self._client = client
        self._attend = attend
        self._is_suspended = False
        self._message = _NO_MESSAGE

    def run(self, slot, clock, options, interruption, start, python):
        """Run it in its slot. The arguments are those of a Supervisor. Raises SlotLost."""
        import io  # novm

        stderr, sys.stderr = sys.stderr, io.StringIO()
        try:
            try:
                self.status = supervise.Supervisor(
                    slot, self, clock, options, interruption, start, python
                ).run()
            except (supervise.Postponed, Interrupted, EnvironmentError):
                self.drop(message_of(sys.exc_info()[1]))
                return
            self.state = messages.DROPPED if self.status == exit_codes.ABORTED_BY_CLIENT else messages.DONE
            self.stderr = sys.stderr.getvalue()[-_MOST_STDERR:]
        finally:
            sys.stderr = stderr

    def drop(self, reason):
        """Give the job back."""
        self.state, self.stderr = messages.DROPPED, reason

    def take_message(self):
        """Return the task's message to its program, as bytes, and make room for the next."""
        message, self._message = self._message, _NO_MESSAGE
        return message

    def requests(self):
        """Return what the client or the project wants of this job."""
        if not self._attend():
            return [clients.ABORT]
        if self._client.is_suspended == self._is_suspended:
            return []
        self._is_suspended = self._client.is_suspended
        return [clients.SUSPEND if self._is_suspended else clients.RESUME]

    def report(self, cpu, checkpoint_cpu, fraction):
        """Note the progress, and return True."""
        self.cpu, self.progress = cpu, fraction
        return True

    def send(self, variety, message, is_last=False):
        """Keep a message for the next ask; return False if the last one has not left yet."""
        if self._message:
            return False
        self._message = message.encode("ascii")
        return True
