"""Runs one guest with an ordinary supervisor, for which the stay takes the place of the client."""

import sys

from pymw_worker.boinc import client as clients
from pymw_worker.boinc import exit_codes
from pymw_worker.stay import messages
from pymw_worker.supervisor import supervise
from pymw_worker.supervisor.interruption import Interrupted
from pymw_worker.text import message_of

_NO_MESSAGE = "".encode("ascii")


class Guest(object):
    """A job of the stay. To its supervisor it is a Client.

    Args:
        job: the messages.Job.
        client: the real one.
        attend: a function that obeys the client and the project. It returns the request with which the guest
            must end, or None.
        is_resumed: whether an earlier run of the worker has begun it.

    Attributes:
        state: RUNNING; at the end DONE, DROPPED, or SUSPENDED if a later run of the worker continues it.
        status: its exit status, when it is DONE.
        error: the exception that has stopped it, if any.
        cpu, progress: its last report.
        earlier_cpu, earlier_elapsed: its seconds in earlier runs, up to its checkpoint.
        stderr: what its supervisor has written.
        message: the task's message to its program, as bytes, until the project has it.
        length: the seconds that the project expects it to take, or None.
        is_cancelled: whether the project no longer needs it.
    """

    previous_cpu = 0.0
    alarm = None
    reads_stderr = True
    can_resume = True
    grace = clients.KILL_GRACE
    is_guest = True
    lent_memory = property(lambda self: self._client.lent_memory)

    def __init__(self, job, client, attend, is_resumed=False):
        self.job = job
        self.processors = client.processors
        self.computer = client.computer
        # The client's seconds are those of the whole stay. They only confirm that there was a checkpoint.
        self.previous_elapsed = min(client.previous_elapsed, supervise.CLOCK_TICK) if is_resumed else 0.0
        self.state = messages.RUNNING
        self.status = 0
        self.error = None
        self.cpu = self.progress = self.earlier_cpu = self.earlier_elapsed = 0.0
        self.stderr = ""
        self.message = _NO_MESSAGE
        self.length = None
        self.is_cancelled = False
        self._client = client
        self._attend = attend
        self._is_resumed = is_resumed
        self._is_suspended = False
        self._supervisor = None

    def run(self, slot, clock, options, interruption, start, python, keeper):
        """Run it in its slot. The arguments are those of a Supervisor. Raises SlotLost."""
        import io  # novm

        stderr, sys.stderr = sys.stderr, io.StringIO()
        try:
            try:
                slot.forget_finish()
                self._supervisor = supervise.Supervisor(
                    slot, self, clock, options, interruption, start, python, keeper=keeper
                )
                self.cpu = self.earlier_cpu = self._supervisor.state().cpu
                self.earlier_elapsed = self._supervisor.state().elapsed
                self.status = self._supervisor.run()
            except (supervise.Postponed, Interrupted, EnvironmentError):
                self.error = sys.exc_info()[1]
                self._stop(message_of(self.error) or "the worker was interrupted")
                return
            if self.status == exit_codes.ABORTED_BY_CLIENT:
                self.drop("it was aborted")
            elif self.status == exit_codes.OK and slot.finish_code() is None:
                self._stop("the client has ended the job")
            else:
                self.state, self.stderr = messages.DONE, sys.stderr.getvalue()[-messages.MOST_STDERR :]
        finally:
            sys.stderr = stderr

    def drop(self, reason):
        """Give the job back."""
        self.state, self.stderr = messages.DROPPED, reason

    def checkpoints(self):
        """Return how many checkpoints its supervisor has seen in this run."""
        return self._supervisor.checkpoints if self._supervisor else 0

    def journal(self):
        """Return its supervisor's JournalReader, or None."""
        return self._supervisor.journal if self._supervisor else None

    def forget_message(self):
        """Make room for the task's next message."""
        self.message = _NO_MESSAGE

    def requests(self):
        """Return what the client or the project wants of this job."""
        ending = self._attend()
        if ending is not None:
            return [ending]
        if self._client.is_suspended == self._is_suspended:
            return []
        self._is_suspended = self._client.is_suspended
        return [clients.SUSPEND if self._is_suspended else clients.RESUME]

    def report(self, cpu, checkpoint_cpu, fraction):
        """Note the progress, and return True."""
        self.cpu, self.progress = cpu, fraction
        return True

    def send(self, variety, message, is_last=False):
        """Keep a message for the next ask; return False if the last one has not arrived yet."""
        if self.message and not is_last:
            return False
        self.message = message.encode("ascii")
        return True

    def _stop(self, reason):
        """Keep an unfinished job for a later run. One that would begin again can do so anywhere, at once."""
        has_saved = self._supervisor.has_saved() if self._supervisor else self._is_resumed
        if has_saved and not self.is_cancelled:
            self.state = messages.SUSPENDED
        else:
            self.drop(reason)
