"""A stay's contact with its project: only while the volunteer allows it, and patient with an outage."""

import sys
import time

from pymw_worker.errors import FormatError
from pymw_worker.stay import messages
from pymw_worker.stay.client_fields import Forbidden
from pymw_worker.stay.connection import SLOWEST, Broken, Connection, PutOff, Unreachable
from pymw_worker.stay.settings import VolunteerSettings
from pymw_worker.supervisor.supervise import POLL_PERIOD
from pymw_worker.text import message_of

_HEARTBEAT_TIMEOUT = 5.0  # seconds; a client sends one every second
_ANSWER_TIMEOUT = 60.0  # seconds, besides those of the transfer
_LAST_WORD_TIMEOUT = 1.0  # seconds; the client is waiting for the worker's end
_RETRY_PERIOD = 0.5  # seconds between attempts during an outage
_PUT_OFF_PERIOD = 1.0  # the same, at least, if the project has put a result off
_REPEATED_RATE = 100000.0  # bytes a second that it may cost to send such a result again and again
_LARGE = 16 << 10  # bytes of a request that may take long on a slow line


class Contact(object):
    """Sends a stay's requests, one at a time.

    Args:
        folder: of the slot.
        invitation: the Invitation.

    Attributes:
        settings: the VolunteerSettings; None if they rule all contact out.
        outages: how many attempts have failed because the project could not be reached, or has put them off.
        is_patient: whether it waits for the end of an outage. At first it does not, because the client may
            reach the project where the worker cannot. A project that puts a result off would put off the
            client too, for minutes.
    """

    def __init__(self, folder, invitation, client, clock):
        self._secret = invitation.secret
        self._client = client
        self._clock = clock
        self._refusal = ""  # why there can be no contact any more
        self._connection = None
        self._beat = None  # the Exchange of one that is under way
        self._request_size = 0  # of the last `post`
        self.outages = 0
        self.is_patient = False
        self.settings = None
        try:
            self.settings = VolunteerSettings(folder, invitation, clock)
        except Forbidden:
            self._refusal = message_of(sys.exc_info()[1])

    def new_ask(self, job="", state=""):
        """Return an Ask of this stay."""
        ask = messages.Ask(self._secret, job, state)
        ask.is_lasting = True
        return ask

    def obstacle(self):
        """Return why nothing may be sent now, and if so close the connection; "" if sending is allowed."""
        if not self._refusal:
            try:
                self.settings.refresh()
            except Forbidden:
                self._refusal = message_of(sys.exc_info()[1])
        reason = self._refusal or self._suspension()
        if reason:
            self.close()
        return reason

    def await_heartbeat(self, attend):
        """Wait until the client has said whether the network may be used, which it does once a second."""
        deadline = self._clock.now() + _HEARTBEAT_TIMEOUT
        attend()
        while self._client.has_network is None and not self._refusal and self._clock.now() < deadline:
            time.sleep(POLL_PERIOD / 5)
            attend()

    def is_beating(self):
        """Return whether a beat is under way, or its answer has not been taken."""
        return self._beat is not None

    def begin_beat(self, ask):
        """Begin to send an Ask while a task runs, if that is allowed. No failure ends the task."""
        if self.obstacle():
            return
        try:
            self._beat = _post(self._open(), ask)
        except Broken:
            self._refusal = message_of(sys.exc_info()[1])

    def end_beat(self, seconds=0.0):
        """Return the Answer to the beat; None if it has failed, or has not come within this many seconds."""
        if self._beat is None or not self._beat.is_over(seconds):
            return None
        beat, self._beat = self._beat, None
        try:
            return messages.read_answer(beat.reply())
        except (Broken, FormatError):
            return None

    def say_last(self, ask):
        """Send an Ask before the worker ends, if that can be done at once."""
        self.close()
        self.begin_beat(ask)
        self.end_beat(_LAST_WORD_TIMEOUT)

    def ask(self, ask, patience, attend, delivery=None):
        """Send an Ask, and return the Answer. Raises FormatError; otherwise it is like `insist`.

        Args:
            delivery: the Delivery of this ask, if it has a guest's result. It may raise EnvironmentError.
        """
        can_shorten = delivery is not None and delivery.has_long_ask()
        data = ask.pack()
        try:
            reply = self.insist(
                lambda: self.post(messages.ROUTE, lambda: [data], len(data), attend),
                0.0 if can_shorten else patience,
                attend,
            )
        except Broken:
            error = sys.exc_info()[1]  # in Python 2, a bare `raise` would repeat a later exception
            if can_shorten and isinstance(error, Unreachable):
                delivery.shorten(self, patience, attend)
                return self.ask(ask, patience, attend)
            if ask.outputs and len(data) > _LARGE:
                self.report_failed_delivery(error)
            raise error
        return messages.read_answer(reply)

    def report_failed_delivery(self, error):
        """Tell the project why a result cannot be sent. A proxy that has refused it may pass a small Ask."""
        ask = self.new_ask("", messages.BUSY)
        ask.stderr = message_of(error)
        self.say_last(ask)

    def insist(self, attempt, patience, attend, moved=lambda: 0):
        """Return what a function returns that calls `post`. Raises Broken, Forbidden.

        Args:
            patience: the seconds for which it is called again during an outage, if this `is_patient`.
            attend: a function to call ten times a second. It may raise an exception.
            moved: a function that returns how many bytes of a transfer have arrived. They renew the patience,
                unless they only trickle.
        """
        was_open = self._connection is not None and self._connection.is_open()
        began, deadline = self._clock.now(), None
        heartbeats = _TransferHeartbeats(self, self._clock)
        try:
            while True:
                moved_before = moved()
                try:
                    return attempt()
                except Unreachable:
                    is_put_off = isinstance(sys.exc_info()[1], PutOff)
                    self.outages += 1
                    self.is_patient = self.is_patient or is_put_off
                    is_stale, was_open = was_open and not is_put_off, False
                    if is_stale:  # servers close idle connections, so this one does not count
                        continue
                    latest = self._clock.now() + (patience if self.is_patient else 0.0)
                    earned = (moved() - moved_before) / SLOWEST
                    deadline = latest if deadline is None else min(latest, deadline + earned)
                    if self._clock.now() >= deadline:
                        raise
                if is_put_off:
                    self._wait(min(self._next_offer(began), deadline), attend, heartbeats)
                else:
                    self._wait(self._clock.now() + _RETRY_PERIOD, attend)
        finally:
            heartbeats.close()

    def _next_offer(self, began):
        """Return when to repeat a request that was put off, given the time of the first attempt.

        The project reads a whole request before it answers. So the pauses after a large one keep doubling.
        """
        now = self._clock.now()
        pause = min(now - began, self._request_size / _REPEATED_RATE)
        return now + max(pause, _PUT_OFF_PERIOD)

    def _wait(self, until, attend, heartbeats=None):
        """Wait for the next attempt. Without heartbeats, a project that is there would copy the job."""
        while self._clock.now() < until:
            time.sleep(POLL_PERIOD)
            attend()
            if heartbeats is not None:
                self._require_permission()
                heartbeats.send_if_due()

    def post(self, route, pieces, size, attend):
        """Make a request once, and return the body of the reply. Raises Unreachable, Broken, Forbidden.

        See Connection.post and `insist` for the arguments.
        """
        self._require_permission()
        if self._beat is not None and not self._beat.is_over(POLL_PERIOD):
            self.close()
        self._beat, self._request_size = None, size
        connection, heartbeats = self._open(), _TransferHeartbeats(self, self._clock)
        exchange = connection.post(route, pieces, size)
        deadline = self._clock.now() + _ANSWER_TIMEOUT + (size + messages.MOST_BYTES) / SLOWEST
        try:
            while not exchange.is_over(POLL_PERIOD):
                attend()
                self._require_permission()
                if self._clock.now() > deadline:
                    raise Broken("the project does not answer")
                if size > _LARGE or connection.is_receiving:
                    heartbeats.send_if_due()
        finally:
            heartbeats.close()
        return exchange.reply()

    def close(self):
        """End the request that is under way. A later one gets a new connection."""
        if self._connection is not None:
            self._connection.close()
        self._connection = self._beat = None

    def _suspension(self):
        if self._client.has_network is None:
            return "the client does not say whether the network may be used"
        if self._client.has_network and self.settings.allows_transfers():
            return ""
        reason = "the network is suspended"
        if not self._client.has_network and self.settings.is_state_hidden:
            # After *Update* the heartbeat allows it again, even if the hidden state says "never".
            self._refusal = reason
        return reason

    def _require_permission(self):
        reason = self.obstacle()
        if reason:
            raise Forbidden(reason)

    def _open(self):
        if self._connection is None:
            self._connection = Connection(self.settings)
        return self._connection


class _TransferHeartbeats(object):
    """Tells the project on a second connection that the worker is there, while a transfer lasts or waits."""

    def __init__(self, contact, clock):
        self._contact = contact
        self._clock = clock
        self._due = clock.now() + messages.BEAT
        self._connection = self._exchange = None

    def send_if_due(self):
        """Raises Broken."""
        if self._clock.now() < self._due or (self._exchange is not None and not self._exchange.is_over()):
            return
        self._due = self._clock.now() + messages.BEAT
        if self._connection is None:
            self._connection = Connection(self._contact.settings)
        self._exchange = _post(self._connection, self._contact.new_ask("", messages.BUSY))

    def close(self):
        if self._connection is not None:
            self._connection.close()


def _post(connection, ask):
    data = ask.pack()
    return connection.post(messages.ROUTE, lambda: [data], len(data))
