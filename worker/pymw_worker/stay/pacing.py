"""Decides which heartbeats of a running job are sent.

BOINC does not count their bytes, so they must be few. The worker prepares one every two seconds, but sends it
only if it has news, or if the pause that the project has allowed is over.
"""

from pymw_worker.stay import messages

_MEMORY_CHANGE = 0.05  # the part by which a figure of memory must change to be news


class Pacer(object):
    """The pace of one job's heartbeats.

    Args:
        first: the seconds until the first one.
        retry: the least seconds after one that has got no answer.

    Attributes:
        pause: the seconds for which the project last allowed a heartbeat without news to wait.
        next_look: the time at which the worker should prepare the next one.
    """

    def __init__(self, clock, first, retry):
        self.pause = 0.0
        self._clock = clock
        self._period = messages.BEAT
        self._first_retry = self._retry = retry
        self.next_look = self._due = self._sent_at = clock.now() + first
        self._began = clock.now()
        self._sent = None  # the last Ask

    def is_time_to_look(self):
        """Return whether the worker should prepare a heartbeat, and offer it to `lets_pass`."""
        return self._clock.now() >= self.next_look

    def has_grown(self, memory):
        """Return whether a large job's bytes are news that must not wait: they may end its batch job."""
        reported = self._sent.memory if self._sent else 0.0
        return memory - reported > _MEMORY_CHANGE * reported

    def lets_pass(self, ask):
        """Return whether an Ask must be sent, and if so record it as sent."""
        now = self._clock.now()
        if now < self._due and not _has_news(ask, self._sent):
            self.next_look = min(now + self._period, self._due)
            return False
        self._sent, self._sent_at = ask, now
        # It counts as lost until its answer comes. An outage, or a proxy that refuses every heartbeat, must
        # not cost more than a long task.
        self.next_look = self._due = now + self._retry
        longest = min(messages.PAUSE_PER_AGE * (now - self._began), messages.SLOWEST_BEAT)
        self._retry = max(self._first_retry, min(2 * self._retry, longest))
        return True

    def take(self, answer, period):
        """Take the Answer to the last heartbeat, and the least seconds between two from now on."""
        self.pause = min(answer.pause or 0.0, messages.SLOWEST_BEAT)
        self._period = period
        self._retry = self._first_retry
        self.next_look = self._sent_at + period
        self._due = self._sent_at + max(period, self.pause)


def _has_news(ask, last):
    """Return whether an Ask says something that the project cannot foresee from the last one."""
    if last is None or ask.piece is not None or ask.message:
        return True
    if ask.state != last.state or bool(ask.left) != bool(last.left):
        return True
    for new, old in ((ask.memory, last.memory), (ask.kept, last.kept), (ask.lent, last.lent)):
        if abs(new - old) > _MEMORY_CHANGE * old:
            return True
    return False
