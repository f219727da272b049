"""Sends the program messages about its running task: progress, reports, and the end of its output.

Under a client, these go to the project in BOINC's trickle-up messages. Without one, the master reads progress
and reports from the slot itself, and the output from the file names.PRINTED there.
"""

import binascii
import time

from pymw_worker import names, text
from pymw_worker.system import durable
from pymw_worker.task_api import reports

# Bytes of records in a message. A stock server cuts messages off at 256 KiB, and base64 adds a third.
MOST_REPORTED = 1 << 17
MOST_PRINTED = 4096  # bytes of stdout, and also of stderr
MOST_REASON = 300  # bytes that say why a task is postponed
WORTHWHILE = 0.01  # least progress that is worth a message
SHORTEST_PERIOD = 2.0  # seconds; the client names messages by their time in seconds

VARIETY = "pymw"


class Messages(object):
    """The messages to the program about one run of a task.

    Args:
        slot, client, clock: of the supervisor.
        live: the Live that says which messages the program wants, or None.
        workspace: its state records which reports were sent.
    """

    def __init__(self, slot, client, clock, live, workspace):
        self._slot = slot
        self._client = client
        self._clock = clock
        self._workspace = workspace
        self._live = live
        self._fraction = 0.0
        self._printed = None
        self._next = clock.now() + self._pause()
        self._suspended = None  # since when
        self._has_sent_suspension = False

    def tell(self, fraction, captures):
        """Send a message if one is due.

        Args:
            captures: those of stdout and stderr.
        """
        if self._live is None:
            return
        printed = [capture.last(MOST_PRINTED) for capture in captures] if self._live.output else None
        if not self._slot.has_client:
            self._show(printed)
        elif self._live.period and self._clock.now() >= self._next:
            if self._send(fraction, printed):
                self._next = self._clock.now() + self._pause()

    def suspend(self):
        """Record that the client has suspended the task."""
        self._suspended = self._clock.now()

    def tell_suspended(self):
        """Report a suspension, but only after a while: a throttling client suspends for single seconds."""
        if self._has_sent_suspension or not (self._live and self._live.period and self._slot.has_client):
            return
        seconds = self._clock.now() - self._suspended
        if seconds >= max(SHORTEST_PERIOD, self._live.period):
            message = "<progress>%.6f</progress>\n<suspended>%d</suspended>\n" % (self._fraction, seconds)
            self._has_sent_suspension = self._client.send(VARIETY, message)

    def _pause(self):
        """Return the seconds to wait until the next message.

        All tasks of a computer send at the same moment, so that its client contacts the project once for all
        of them; different computers do so at different moments.
        """
        period = max(SHORTEST_PERIOD, self._live.period if self._live else 0)
        return period - (time.time() - self._client.computer) % period

    def _show(self, printed):
        if printed != self._printed:
            try:
                durable.write_bytes(self._slot.path(names.PRINTED), _elements(printed).encode("ascii"))
                self._printed = printed
            except EnvironmentError:  # a full disk: the next call tries again
                pass

    def _send(self, fraction, printed):
        """Send what has changed; return False if the client cannot take it now."""
        last, records = self._new_records()
        is_new = records or printed != self._printed or fraction >= self._fraction + WORTHWHILE
        if not (is_new or self._has_sent_suspension):
            return True
        message = "<progress>%.6f</progress>\n" % fraction
        if records:
            message += "<reports>%s</reports>\n" % _base64(records)
        if not self._client.send(VARIETY, message + _elements(printed)):
            return False
        self._fraction, self._printed, self._has_sent_suspension = fraction, printed, False
        self._remember(last)
        return True

    def _remember(self, last):
        """Save the number of the last sent report, which would otherwise be sent again after a restart."""
        if last != self._workspace.state.reported:
            self._workspace.state.reported = last
            try:
                self._workspace.remember()
            except EnvironmentError:  # a full disk
                pass

    def _new_records(self):
        """Return the number of the last record in the next message, and the bytes of its records."""
        last, packed, size = self._workspace.state.reported, [], 0
        for number, data in reports.unpack(reports.read(self._workspace.path(names.REPORTS)), last):
            record = reports.pack(number, data)
            size += len(record)
            if size > MOST_REPORTED:
                break
            last = number
            packed.append(record)
        return last, "".encode("ascii").join(packed)


def tell_postponed(client, reason):
    """Tell the project why the job is postponed. The client takes the message when the worker has ended."""
    client.send(VARIETY, "<postponed>%s</postponed>\n" % _base64(text.to_bytes(reason)[:MOST_REASON]), True)


def tell_resumed(client):
    """Tell the project that a postponed job runs again: any other message would say so, too."""
    client.send(VARIETY, "<progress>0</progress>\n")


def _elements(printed):
    if not printed:
        return ""
    return "<stdout>%s</stdout>\n<stderr>%s</stderr>\n" % tuple([_base64(data) for data in printed])


def _base64(data):
    return str(binascii.b2a_base64(data).decode("ascii")).replace("\n", "")
