"""The stay: delivers the job's own result at once, and then runs the project's next jobs, one at a time.

    client <- Lease -- Stay -- Connection -> project
                          |
                        Guest: an ordinary Supervisor in the GuestRoom; its task is a fork of a warm process

Everything that waits calls `_attend` ten times a second. Whatever goes wrong, the stay just ends: the project
gives an unfinished guest to others, and the client uploads and reports the job's own result as usual.
"""

import os
import sys
import time

from pymw_worker.boinc.slot import SlotLost
from pymw_worker.errors import FormatError
from pymw_worker.stay import messages, uploads, warm
from pymw_worker.stay.connection import Broken, Connection
from pymw_worker.stay.guest import Guest
from pymw_worker.stay.guest_room import GuestRoom, Unfit
from pymw_worker.stay.lease import Lease, Over
from pymw_worker.stay.settings import Forbidden, VolunteerSettings
from pymw_worker.supervisor.supervise import POLL_PERIOD
from pymw_worker.system import durable
from pymw_worker.system.stderr import say
from pymw_worker.text import message_of

_HEARTBEAT_TIMEOUT = 5.0  # seconds; a client sends one every second
_SIGN_OFF_TIMEOUT = 1.0  # seconds
_ANSWER_TIMEOUT = 60.0  # seconds; the largest messages take a while
_SLOWEST_UPLOAD = 10000.0  # bytes a second


_ENDINGS = (Over, Forbidden, Broken, FormatError, EnvironmentError)


class Stay(object):
    """The stay of one job.

    Args:
        invitation: its Invitation. The others are those of its Supervisor.
    """

    def __init__(self, invitation, slot, client, clock, options, interruption, python):
        self._invitation = invitation
        self._slot = slot
        self._client = client
        self._clock = clock
        self._options = options
        self._interruption = interruption
        self._python = python
        self._room = GuestRoom(slot, invitation, options)
        self._starter = warm.starter(self._room, client, self._attend_guest)
        self._settings = self._lease = self._connection = None
        self._ending = None  # the exception that has ended the stay while a guest was running
        self._is_open = False  # whether the project knows of the stay, and not yet of its end
        self._guest = self._guest_began = None
        self._beat = None  # the Exchange of one that is under way
        self._asked_at = 0.0
        self._guests = 0
        self._cpu = 0.0

    def run(self, outputs, cpu, elapsed):
        """Stay while that is allowed and useful; return the job's processor seconds. Raises SlotLost.

        Args:
            outputs: the paths of the job's own output files, by logical name.
            cpu, elapsed: the seconds of its own task.
        """
        self._cpu = cpu - _own_cpu()
        try:
            try:
                self._serve(self._begin(outputs, cpu, elapsed))
            except _ENDINGS:
                say("the job has stayed for %d more: %s" % (self._guests, message_of(sys.exc_info()[1])))
                self._sign_off(sys.exc_info()[1])
            except SlotLost:
                raise
            except Exception:  # the job's own result must not suffer
                sys.excepthook(*sys.exc_info())
                say("this is a bug in the worker; please report it with the lines above")
            return self._total_cpu()
        finally:
            self._close()

    def _begin(self, outputs, cpu, elapsed):
        """Return the first Ask, when the volunteer's settings allow it."""
        if _size(outputs) > messages.MOST_INLINE:
            raise Over("the client uploads results of this size")
        self._settings = VolunteerSettings(self._slot.folder, self._invitation, self._clock)
        self._lease = Lease(self._client, self._clock, self._settings, self._interruption, cpu, elapsed)
        self._connection = Connection(self._settings)
        deadline = self._clock.now() + _HEARTBEAT_TIMEOUT
        self._attend()
        while not self._lease.has_network():
            if self._clock.now() > deadline:
                raise Over("the client does not say whether the network may be used")
            time.sleep(POLL_PERIOD / 5)
            self._attend()
        durable.do_without_sync()  # a guest does not outlive this process, and the project syncs its results
        ask = messages.Ask(self._invitation.secret, self._client.result_name, messages.DONE)
        ask.cpu, ask.elapsed, ask.outputs = cpu, elapsed, _contents(outputs)
        return ask

    def _serve(self, ask):
        """Ask for jobs and run them. It ends only by one of the _ENDINGS."""
        idle_since = self._lease.active_seconds()
        while True:
            may_wait = self._lease.patience() - (self._lease.active_seconds() - idle_since)
            ask.left = self._lease.left() if may_wait > 0 else 0.0
            if self._is_open and ask.left and not self._lease.is_suspended():
                ask.wait = min(may_wait, ask.left, messages.HOLD)
            answer = self._answer_to(self._await(self._send(ask), _ANSWER_TIMEOUT))
            self._is_open = True
            self._lease.note_stored(self._total_cpu())
            if not ask.left:
                self._is_open = False  # that was the sign-off
                raise Over("it takes no more" if may_wait > 0 else "the project has no more")
            if answer.next == messages.JOB:
                ask = self._run_guest(answer.job)
                idle_since = self._lease.active_seconds()
            else:
                self._rest(ask)
                ask = messages.Ask(ask.secret, "", messages.SUSPENDED if self._lease.is_suspended() else "")

    def _rest(self, ask):
        """After an ask without a job: wait while suspended, and don't let a project make us ask in a rush."""
        while True:
            self._attend()
            if self._lease.is_suspended():
                pause = messages.BEAT
            else:
                pause = min(ask.wait or POLL_PERIOD, 1.0) if not ask.job else 0.0
            if self._clock.now() >= self._asked_at + pause:
                return
            time.sleep(POLL_PERIOD)

    def _run_guest(self, job):
        """Run a job; return the Ask that says how it has ended."""
        guest = self._guest = Guest(job, self._client, self._attend_guest)
        self._guest_began, self._asked_at = self._lease.active_seconds(), self._clock.now()
        try:
            options = self._room.options_of(job)
            program = options.task.rpartition("_")[0]  # the signed arguments repeat the task's name
            if program != self._room.program:
                self._starter.close()
            slot = self._room.admit(job, program)
        except Unfit:
            guest.drop(message_of(sys.exc_info()[1]))
        else:
            guest.run(slot, self._clock, options, self._interruption, self._starter.start, self._python)
        ask = self._about_guest(guest.state)
        if guest.state == messages.DONE and self._ending is None:
            ask.status, ask.outputs = guest.status, self._outputs_of(guest)
        ask.stderr = guest.stderr
        if self._ending is not None:
            raise self._ending
        if self._beat is not None:
            self._answer_to(self._await(self._beat, _ANSWER_TIMEOUT))
        self._guest = self._beat = None
        self._cpu += guest.cpu
        self._guests += 1
        self._room.tidy(job)
        if guest.state == messages.DROPPED and not guest.is_cancelled:  # it may do better as an ordinary job
            self._answer_to(self._await(self._send(ask), _ANSWER_TIMEOUT))
            self._is_open = False
            raise Over("the last one was given back: %s" % guest.stderr)
        return ask

    def _outputs_of(self, guest):
        """Return the bytes of a guest's outputs by name; or none of them, after uploading them."""
        paths = self._room.outputs(guest.job) if guest.status == 0 else {}
        if _size(paths) <= messages.MOST_INLINE:
            return _contents(paths)
        connection = Connection(self._settings)  # the first one carries the beats
        try:
            for name, path in sorted(paths.items()):
                output, size = guest.job.outputs[name], os.path.getsize(path)
                if size <= output.max_nbytes:  # otherwise the project finds it missing, as after a client
                    exchange = uploads.begin(connection, path, output, messages.SILENCE)
                    uploads.check(self._await(exchange, _ANSWER_TIMEOUT + size / _SLOWEST_UPLOAD, True))
        finally:
            connection.close()
        return {}

    def _about_guest(self, state):
        ask = messages.Ask(self._invitation.secret, self._guest.job.name, state)
        ask.cpu, ask.progress, ask.message = self._guest.cpu, self._guest.progress, self._guest.take_message()
        ask.elapsed = self._lease.active_seconds() - self._guest_began
        return ask

    def _send(self, ask):
        """Begin to send an Ask; return the Exchange."""
        ask.has = self._room.kept()
        self._asked_at = self._clock.now()
        data = ask.pack()
        # A connection that has never worked is not tried twice: the job's own result is waiting.
        patience = messages.SILENCE if self._is_open else 0.0
        return self._connection.post(messages.ROUTE, lambda: [data], len(data), patience)

    def _await(self, exchange, timeout, with_beats=False):
        """Return an Exchange when it is over."""
        deadline = self._clock.now() + timeout
        while not exchange.is_over(POLL_PERIOD):
            self._attend()
            if with_beats:
                self._keep_in_touch()
            if self._clock.now() > deadline:
                raise Broken("the project does not answer")
        return exchange

    def _answer_to(self, exchange):
        """Return the Answer of an Exchange that is over, unless it ends the stay."""
        answer = messages.read_answer(exchange.reply())
        if answer.next == messages.LEAVE:
            self._is_open = False
            raise Over("the project has ended the stay")
        return answer

    def _attend(self):
        """Obey the client, and report to it. Raises Over, Forbidden, SlotLost."""
        self._slot.check()
        self._lease.obey()
        if self._lease.is_report_due():
            self._lease.report(self._total_cpu())

    def _attend_guest(self):
        """Do what must be done while a guest runs; return whether the guest may continue."""
        if self._ending is None:
            try:
                self._attend()
                self._keep_in_touch()
            except _ENDINGS:
                self._ending = sys.exc_info()[1]
        return self._ending is None and not self._guest.is_cancelled

    def _keep_in_touch(self):
        """Take the answer to the last beat, or send the next one if it is due."""
        silence = self._clock.now() - self._asked_at
        if self._beat is None:
            if silence >= messages.BEAT:
                ask = self._about_guest(
                    messages.SUSPENDED if self._lease.is_suspended() else messages.RUNNING
                )
                ask.left = self._lease.left()
                self._beat = self._send(ask)
        elif self._beat.is_over():
            beat, self._beat = self._beat, None
            if self._answer_to(beat).next == messages.CANCEL:
                self._guest.is_cancelled = True
        elif silence > _ANSWER_TIMEOUT:
            raise Broken("the project does not answer")

    def _sign_off(self, ending):
        """Tell the project that the stay is over, so that it need not wait to give the guest to others."""
        if not self._is_open or isinstance(ending, (Broken, Forbidden)):
            return
        self._connection.close()
        self._connection, self._is_open = Connection(self._settings), False
        self._send(messages.Ask(self._invitation.secret)).is_over(_SIGN_OFF_TIMEOUT)

    def _total_cpu(self):
        """Return the processor seconds of the job: its task, its guests and the stay itself."""
        return self._cpu + _own_cpu() + self._starter.cpu() + (self._guest.cpu if self._guest else 0.0)

    def _close(self):
        if self._connection is not None:
            self._connection.close()
        self._starter.close()
        try:
            self._room.close()
        except EnvironmentError:
            pass  # the client empties the slot


def _own_cpu():
    user, system = os.times()[:2]
    return user + system


def _size(paths):
    return sum([os.path.getsize(path) for path in paths.values()])


def _contents(paths):
    return dict([(name, durable.read_bytes(path)) for name, path in paths.items()])
