"""The heartbeat of a job's own task.

Its first beat tells the project that the client has started the job, so that the project leaves it on this
computer. The later ones bring the project finished calls, and learn whether it still needs the job.
"""

from pymw_worker.stay import messages
from pymw_worker.stay.pacing import Pacer
from pymw_worker.stay.part_sender import PartSender

RETRY_PERIOD = 5.0  # seconds; the project waits for ten before it takes a job for unstarted
_UNWANTED_PERIOD = 300.0  # seconds, if the project has too many connections
CROWDED_PERIOD = 10.0  # the same, if the job delivers in parts


class OwnHeartbeat(object):
    """The heartbeat of one job.

    Args:
        contact: the Contact.
        name: of the job.
        length: the seconds that its task is expected to take, or None. The attribute follows the answers.

    Attributes:
        is_cancelled: whether the project no longer needs the job, and will ignore its result.
    """

    def __init__(self, contact, name, length, clock):
        self.length = length
        self.is_cancelled = False
        self._contact = contact
        self._name = name
        self._parts = PartSender(clock)
        self._pacer = Pacer(clock, first=0.0, retry=RETRY_PERIOD)
        self._outputs = None

    def attend(self, journal, memory=0.0):
        """Send a beat if one is due, without waiting. Call it ten times a second while the job's task runs.

        Args:
            journal: that task's JournalReader, or None.
            memory: its bytes, if the project should know them.
        """
        if self._contact.obstacle():
            return
        answer = self._contact.end_beat()
        if answer is not None:
            self._take(answer, journal)
        is_due = self._pacer.is_time_to_look() or self._parts.is_urgent() or self._pacer.has_grown(memory)
        if is_due and not self._contact.is_beating():
            ask = self._new_ask(memory)
            self._parts.fill(ask, journal)
            if self._pacer.lets_pass(ask):
                self._contact.begin_beat(ask)

    def say_last(self, memory):
        """Send a beat with these bytes of memory now, because the worker may be about to end."""
        self._contact.say_last(self._new_ask(memory))

    def outputs(self, attend):
        """Return a messages.Output for each output of the job. Raises what Contact.ask does."""
        if self._outputs is None:
            self._outputs = self._contact.ask(self._new_ask(), 0.0, attend).outputs
        return self._outputs

    def _new_ask(self, memory=0.0):
        ask = self._contact.new_ask(self._name, messages.STARTED)
        ask.memory = memory
        return ask

    def _take(self, answer, journal):
        self._outputs = answer.outputs
        self._parts.take(answer, journal)
        self.is_cancelled = answer.next == messages.CANCEL
        if answer.length is not None:
            self.length = answer.length
        period = messages.BEAT
        if answer.delivered is None:
            self._contact.close()
            period = _UNWANTED_PERIOD if journal is None else CROWDED_PERIOD
        self._pacer.take(answer, period)
