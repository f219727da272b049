"""Sends a running job's finished calls to the project, in its heartbeats.

Each heartbeat carries one *piece* of a part, so a value of any size gets through, and the worker is never
silent for long. Nothing depends on that: the job's result has all the calls that this computer has made.
"""

from pymw_worker.formats import digests
from pymw_worker.stay import messages

# Seconds after which a job sends its pieces without pauses. Most jobs end sooner, and their large values
# should not travel twice.
_LONG = 15.0
# Bytes that can travel before that. A larger value waits, because packing it would mostly be wasted.
_LARGEST_EARLY = int(_LONG / messages.BEAT) * messages.PIECE
_REFUSED_PAUSE = 30.0  # seconds, as when the project's disk is full


class PartSender(object):
    """The parts of one job."""

    def __init__(self, clock):
        self._clock = clock
        self._began = self._paused_until = clock.now()
        self._delivered = 0  # the job's first calls that the project has
        self._piece = None  # the next one; it describes the part that is on its way
        self._bytes = None  # of that part
        self._is_unanswered = False
        self._is_behind = False

    def is_urgent(self):
        """Return whether the next heartbeat should follow at once."""
        return self._is_behind and self._is_long()

    def fill(self, ask, journal):
        """Put the next piece into a heartbeat's Ask, given the job's JournalReader or None."""
        self._is_behind = False
        if self._is_unanswered:  # a proxy that refuses pieces must not silence the worker
            self._is_unanswered = False
            return
        if journal is None or self._clock.now() < self._paused_until:
            return
        if self._piece is None:
            largest = None if self._is_long() else _LARGEST_EARLY
            self._begin(journal.next_part(self._delivered, largest))
        if self._piece is not None:
            offset = self._piece.offset
            self._piece.data = self._bytes[offset : offset + messages.PIECE]
            ask.piece, self._is_unanswered = self._piece, True

    def take(self, answer, journal=None):
        """Take the Answer to the last heartbeat, given the job's JournalReader if it has one."""
        if answer.splits and journal is not None:
            journal.end_after_running_call()
        self._delivered = answer.delivered or 0
        if not self._is_unanswered:
            return
        self._is_unanswered = False
        if answer.received is None:
            self._paused_until = self._clock.now() + _REFUSED_PAUSE
            return
        self._is_behind = self._piece.size > messages.PIECE and answer.received > self._piece.offset
        self._piece.offset = answer.received
        if answer.received >= self._piece.size:
            self._piece = self._bytes = None

    def _is_long(self):
        return self._clock.now() > self._began + _LONG

    def _begin(self, part):
        if part is not None:
            self._bytes = part.pack()
            name = digests.sha256_of(self._bytes)[:32]
            end = part.first + len(part.records)
            self._piece = messages.Piece(name, part.first, end, len(self._bytes))
