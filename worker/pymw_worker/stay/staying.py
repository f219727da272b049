"""The stay: delivers the job's own result at once, and then runs the project's next jobs, one at a time.

    client -> Lease --- Stay -- Contact -> project
           <- Status --+ |  +-- Delivery: a result on its way; the Spares keep it for the client
                       Guest: an ordinary Supervisor in the GuestRoom; its task is a fork of a warm process

Staying changes how a job arrives, and nothing else. So only the client, or the project's word, stops a guest.
Any other trouble ends the stay between two guests, and the client then uploads and reports what there is.
Everything that waits calls `_attend` or `_attend_guest` ten times a second.

What must never happen:

* The job ends as finished, and takes a guest's checkpoint or undelivered result with it.
* The worker signs off while it has such a guest: the project would begin that job again.
* A guest runs that has saved nothing, after the client has heard of a checkpoint: a suspension would end it.
"""

import os
import sys
import time

from pymw_worker.boinc import client as clients
from pymw_worker.boinc.slot import STDERR_FILE, SlotLost
from pymw_worker.errors import FormatError
from pymw_worker.stay import lease, messages, status
from pymw_worker.stay.client_fields import Forbidden
from pymw_worker.stay.connection import Broken
from pymw_worker.stay.contact import Contact
from pymw_worker.stay.delivery import Delivery
from pymw_worker.stay.downloads import Downloader
from pymw_worker.stay.guest import Guest
from pymw_worker.stay.guest_room import GuestRoom, Unfit
from pymw_worker.stay.kept_processes import KeptMemory
from pymw_worker.stay.lease import Lease, Over
from pymw_worker.stay.own_heartbeat import OwnHeartbeat
from pymw_worker.stay.pacing import Pacer
from pymw_worker.stay.part_sender import PartSender
from pymw_worker.stay.spares import Spares
from pymw_worker.supervisor import warm
from pymw_worker.supervisor.supervise import POLL_PERIOD, REPORT_PERIOD
from pymw_worker.system import durable
from pymw_worker.system.stderr import say
from pymw_worker.text import message_of, to_text

_KEEP_AFTER = 1.0  # seconds by which the answer to a result may be late, before the result goes to the disk
# Another worker's guest may wait for the memory of this one's idle processes, and only an answer can say so.
_LONGEST_PAUSE_TO_KEEP = 12.0  # seconds between heartbeats

_ENDINGS = (Over, Forbidden, Broken, FormatError, EnvironmentError)


class Stay(object):
    """The stay of one job.

    Args:
        invitation: its Invitation. The others are those of its Supervisor.
    """

    def __init__(self, invitation, slot, client, clock, options, interruption, python, keeper):
        self._slot = slot
        self._client = client
        self._clock = clock
        self._interruption = interruption
        self._python = python
        self._contact = Contact(slot.folder, invitation, client, clock)
        length = status.stated_length(invitation.init_data)
        self._own_heartbeat = OwnHeartbeat(self._contact, client.result_name, length, clock)
        self._room = GuestRoom(slot, invitation, options)
        self._spares = Spares(invitation.spares)
        self._starter = self._new_starter(self._room)
        self._keeper = keeper
        self._memory = KeptMemory(keeper, self._starter, client)
        self._lease = None
        self._status = status.Status(client)
        self._next_report = 0.0
        self._is_open = False  # whether the project knows of the stay
        self._has_signed_off = False
        self._guest = self._guest_began = None  # until it has ended, or for a later run of the worker
        self._checkpoints = 0  # of the guest, that the Status knows of
        self._parts = self._pacer = None  # the guest's PartSender and Pacer
        self._delivery = self._keep_at = None  # of a result that the project does not have yet
        self._asked_at = 0.0
        self._sent_message = None  # in the beat that is under way
        self._guests = 0
        self._cpu = 0.0

    def attend_own_task(self, journal):
        """Keep in touch with the project, as OwnHeartbeat.attend does; return whether it needs the task."""
        self._own_heartbeat.attend(journal, self._memory.of_large_job())
        return not self._own_heartbeat.is_cancelled

    def report_own_memory(self):
        """Tell the project at once if the job's own task, whose process was ended, has been large."""
        memory = self._memory.of_large_job()
        if memory:
            self._own_heartbeat.say_last(memory)

    def report_own_task(self, cpu, seconds, progress, has_saved):
        """Report to the client while the job's own task runs.

        Args:
            cpu, seconds, progress: of that task.
            has_saved: whether it has saved a checkpoint since the last call.
        """
        if has_saved:
            self._status.note_checkpoint(cpu, seconds)
        rest = status.rest_of_task(seconds, progress, self._own_heartbeat.length)
        if self._contact.settings is not None and not self._status.checkpoint_cpu:
            rest += lease.LENGTH
        self._status.report(cpu, seconds, rest, seconds)

    def run(self, outputs, state):
        """Stay while that is allowed and useful, after the job's own task has ended.

        Returns the job's processor seconds, or None if the job must not finish, because it has a guest.
        Raises SlotLost; and Postponed, Interrupted or EnvironmentError, with which that guest is kept, too.

        Args:
            outputs: the paths of the job's own output files, by logical name.
            state: the JobState of its own task.
        """
        self._begin(state)
        return self._stay(lambda: self._serve(self._own_result(outputs, state)))

    def resume(self, state):
        """Finish the guest that an earlier run of the worker has left, if any; otherwise it is like `run`."""
        job = self._room.unfinished()
        if job is not None and self._spares.hold(job.name):
            self._spares.take(self._room.outputs(job))
            job = None
        if job is None:
            self._close_room()
            return max(state.cpu, self._client.previous_cpu)
        self._begin(state)
        self._lease.take_no_more()
        self._is_open = self._contact.is_patient = True
        return self._stay(lambda: self._serve(self._run_guest(job, True)))

    def _new_starter(self, room):
        return warm.starter(room, self._client, lambda: self._attend_guest() is None)

    def _begin(self, state):
        self._keeper.make_starter = self._new_starter
        self._cpu = max(state.cpu, self._client.previous_cpu) - _own_cpu()
        elapsed = max(state.elapsed, self._client.previous_elapsed)
        self._lease = Lease(self._client, self._clock, self._contact.settings, elapsed)
        if self._status.checkpoint_cpu:
            self._lease.take_no_more()

    def _stay(self, serve):
        """Call a function that ends only by an exception, and end the stay; return what `run` does."""
        try:
            try:
                serve()
            except _ENDINGS:
                reason = message_of(sys.exc_info()[1])
                if self._is_open:
                    say("the job has stayed for %d more: %s" % (self._guests, reason))
                else:
                    say(messages.NO_STAY + reason)
            except SlotLost:
                raise
            except Exception:  # the job's own result must not suffer
                sys.excepthook(*sys.exc_info())
                say("this is a bug in the worker; please report it with the lines above")
                self._guest = None
            return self._end()
        finally:
            durable.resume_sync()
            self._contact.close()
            self._keeper.close()
            self._starter.close()

    def _end(self):
        """Leave a guest to a later run, a result to the client, or else sign off; return what `run` does."""
        if self._guest is not None:
            if self._guest.state == messages.SUSPENDED:
                self._room.sync(self._guest.job)
                self._contact.say_last(self._about_guest(messages.SUSPENDED))
            if self._guest.error is not None:
                raise self._guest.error
            return None
        if self._delivery is not None:
            self._delivery.keep()
        elif self._is_open and not self._has_signed_off:
            # The project then need not wait for the client's report.
            self._contact.say_last(self._contact.new_ask())
        cpu = self._total_cpu()
        self._starter.close()
        self._close_room()
        return cpu

    def _own_result(self, files, state):
        """Return the first Ask, when the volunteer's settings allow it."""
        self._close_room()  # whatever the job's own task has left under its name
        self._contact.await_heartbeat(self._attend)
        ask = self._contact.new_ask(self._client.result_name, messages.DONE)
        ask.cpu, ask.elapsed = state.cpu, state.elapsed
        ask.stderr = _own_stderr(self._slot)  # it names the sandbox, and the client's report is minutes away
        delivery = Delivery(ask, files)
        outputs = self._own_heartbeat.outputs(self._attend) if delivery.is_large() else {}
        delivery.prepare(outputs, self._contact, self._lease.patience_in_outage(), self._attend)
        return ask

    def _serve(self, ask):
        """Ask for jobs and run them. It ends only by one of the _ENDINGS."""
        idle_since, expects_work = self._lease.active_seconds(), False
        while True:
            may_wait = self._lease.patience(expects_work) - (self._lease.active_seconds() - idle_since)
            ask.left = self._lease.left() if may_wait > 0 else 0.0
            if self._is_open and ask.left and not self._lease.is_suspended():
                ask.wait = min(may_wait, ask.left, messages.HOLD)
            outages = self._contact.outages
            answer = self._ask(ask)
            expects_work = answer.expects_work
            if answer.next == messages.LEAVE or not ask.left:
                self._leave(ask, may_wait)
            if answer.next == messages.JOB:
                ask = self._run_guest(answer.job)
            else:
                self._rest(ask)
                ask = self._contact.new_ask("", messages.SUSPENDED if self._lease.is_suspended() else "")
            if answer.next == messages.JOB or self._contact.outages > outages:
                idle_since = self._lease.active_seconds()

    def _ask(self, ask):
        """Send an Ask, and return the Answer. Once that has come, the project has the result in the ask."""
        ask.has = self._room.kept()
        self._memory.describe(ask)
        self._asked_at = self._clock.now()
        self._keep_at = self._asked_at + ask.wait + _KEEP_AFTER
        answer = self._contact.ask(ask, self._lease.patience_in_outage(), self._attend, self._delivery)
        self._is_open = self._contact.is_patient = True
        self._keep_at = None
        self._memory.obey(answer, has_guest=False)
        delivery, self._delivery = self._delivery, None
        if delivery is not None:
            self._room.vacate()
            delivery.forget()
        return answer

    def _leave(self, last_ask, may_wait):
        """Raise Over, because the project has taken an ask as the last."""
        if last_ask.left:
            reason = "the project has ended the stay"
        elif last_ask.state == messages.DROPPED:
            reason = "the last one was given back: %s" % last_ask.stderr
        else:
            reason = "it takes no more" if may_wait > 0 else "the project has no more"
        self._has_signed_off = True
        raise Over(reason)

    def _rest(self, ask):
        """After an ask without a job: wait while suspended, and don't let a project make us ask in a rush."""
        while True:
            self._attend()
            if self._lease.is_suspended_for_long():
                raise Over("computing is suspended")
            if self._lease.is_suspended():
                pause = messages.BEAT
            else:
                pause = min(ask.wait or POLL_PERIOD, 1.0) if not ask.job else 0.0
            if self._clock.now() >= self._asked_at + pause:
                return
            time.sleep(POLL_PERIOD)

    def _run_guest(self, job, is_resumed=False):
        """Run a job; return the Ask that says how it has ended. Raises Over if the client has stopped it."""
        guest = self._guest = Guest(job, self._client, self._attend_guest, is_resumed)
        self._guest_began = self._lease.active_seconds()
        self._checkpoints = 0
        self._parts = PartSender(self._clock)
        self._pacer = Pacer(self._clock, first=messages.BEAT, retry=messages.BEAT)
        if not is_resumed:
            durable.postpone_sync()  # most guests end, and their results arrive, before a sync would
        try:
            options = self._room.options_of(job)
            slot = self._room.readmit(job) if is_resumed else self._admit(job, options)
        except (Unfit, Broken, Forbidden, EnvironmentError):
            guest.drop(message_of(sys.exc_info()[1]))
        else:
            guest.run(
                slot,
                self._clock,
                options,
                self._interruption,
                self._starter.start,
                self._python,
                self._keeper,
            )
        # The client's report says why it has aborted the job, and that reason is the guest's.
        is_aborted = guest.state == messages.DROPPED and self._lease.ending == clients.ABORT
        if guest.state == messages.SUSPENDED or is_aborted:
            raise Over("its guest was stopped")
        ask = self._about_guest(guest.state)
        ask.stderr = guest.stderr
        self._cpu += guest.cpu - guest.earlier_cpu
        self._guest = None
        self._guests += 1
        self._room.tidy(job)
        if guest.state == messages.DONE:
            ask.status = guest.status
            self._deliver(ask, job)
            return ask
        self._room.vacate()
        # One that it has given back may do better as an ordinary job. During a suspension, the next guest
        # would stand still too, and the project would take the computer for one that computes.
        if not guest.is_cancelled or self._lease.is_suspended():
            self._lease.take_no_more()
        return ask

    def _admit(self, job, options):
        program = options.task.rpartition("_")[0]  # the signed arguments repeat the task's name
        if program != self._room.program:
            self._starter.close()
        self._keeper.job_memory = 0  # or a heartbeat during a download would report that of the last guest
        patience = self._lease.patience_in_outage()
        downloader = Downloader(self._contact, self._clock, patience, self._attend_download)
        slot = self._room.admit(job, program, downloader)
        self._guest_began = self._lease.active_seconds()  # a slow line must not look like a long task
        return slot

    def _attend_download(self):
        """Do what must be done while a guest's inputs arrive. Raises Unfit if that guest must end."""
        if self._attend_guest() is not None or self._interruption.signal is not None:
            raise Unfit("it was stopped during its download")

    def _deliver(self, ask, job):
        """Begin the Delivery of a guest that has ended."""
        self._delivery = Delivery(ask, self._room.outputs(job) if ask.status == 0 else {}, self._spares)
        self._contact.await_heartbeat(self._attend)
        self._delivery.prepare(job.outputs, self._contact, self._lease.patience_in_outage(), self._attend)

    def _about_guest(self, state):
        guest = self._guest
        ask = self._contact.new_ask(guest.job.name, state)
        ask.cpu, ask.progress, ask.message = guest.cpu, guest.progress, guest.message
        ask.elapsed = self._guest_seconds()
        ask.memory = self._keeper.job_memory
        return ask

    def _guest_seconds(self):
        return self._guest.earlier_elapsed + self._lease.active_seconds() - self._guest_began

    def _attend(self):
        """Do what must be done while no guest runs. Raises Over, SlotLost, EnvironmentError."""
        self._obey()
        self._memory.watch_while_idle()
        if self._lease.ending is not None:
            raise Over("the client has ended the job (%s)" % self._lease.ending)
        if self._interruption.signal is not None:
            raise Over("the worker has got the signal %d" % self._interruption.signal)
        if self._delivery is not None and self._keep_at is not None and self._clock.now() >= self._keep_at:
            self._delivery.keep()

    def _attend_guest(self):
        """Do what must be done while a guest runs; return the request with which it must end, or None."""
        if self._guest.checkpoints() > self._checkpoints:
            self._note_checkpoint()
        self._obey()
        if self._lease.is_suspended_for_long():  # the client leaves the job in memory for its guest's sake
            self._memory.release()
        self._keep_in_touch()
        return clients.ABORT if self._guest.is_cancelled else self._lease.ending

    def _note_checkpoint(self):
        if not self._checkpoints:
            self._room.sync(self._guest.job)
        self._checkpoints = self._guest.checkpoints()
        self._status.note_checkpoint(self._total_cpu(), self._guest_seconds())
        if self._status.checkpoint_cpu:
            self._lease.take_no_more()
            self._next_report = self._clock.now()

    def _obey(self):
        self._slot.check()
        self._lease.obey()
        if self._clock.now() >= self._next_report:
            self._report()

    def _report(self):
        self._next_report = self._clock.now() + REPORT_PERIOD
        rest = self._lease.left()
        guest_seconds = 0.0
        if self._guest is not None:
            guest_seconds = self._guest_seconds()
            rest = max(rest, status.rest_of_task(guest_seconds, self._guest.progress, self._guest.length))
        self._status.report(self._total_cpu(), self._lease.active_seconds(), rest, guest_seconds)

    def _keep_in_touch(self):
        """Take the answer to the last beat, and send the next one if it is due."""
        if self._contact.obstacle():
            return
        self._take(self._contact.end_beat())
        is_due = self._pacer.is_time_to_look() or self._parts.is_urgent()
        is_due = is_due or self._pacer.has_grown(self._memory.of_large_job())
        if is_due and not self._contact.is_beating():
            ask = self._about_guest(messages.SUSPENDED if self._lease.is_paused() else messages.RUNNING)
            ask.left = self._lease.left()
            self._memory.describe(ask)
            self._parts.fill(ask, self._guest.journal())
            if self._pacer.lets_pass(ask):
                self._sent_message = ask.message
                self._contact.begin_beat(ask)

    def _take(self, answer):
        """Act on the Answer to a beat, if there is one."""
        if answer is None:
            return
        self._memory.obey(answer, has_guest=True)
        self._parts.take(answer, self._guest.journal())
        self._pacer.take(answer, messages.BEAT)
        if self._pacer.pause > _LONGEST_PAUSE_TO_KEEP:
            self._memory.release()
        self._guest.length = answer.length
        if self._guest.message == self._sent_message:
            self._guest.forget_message()
        if answer.next in (messages.CANCEL, messages.LEAVE):
            self._guest.is_cancelled = True
        if answer.next == messages.LEAVE:
            self._lease.take_no_more()

    def _total_cpu(self):
        """Return the processor seconds of the job: its task, its guests and the stay itself."""
        of_guest = self._guest.cpu - self._guest.earlier_cpu if self._guest else 0.0
        return self._cpu + _own_cpu() + self._starter.cpu() + self._keeper.cpu() + of_guest

    def _close_room(self):
        try:
            self._room.close()
        except EnvironmentError:
            pass  # the client empties the slot


def _own_stderr(slot):
    """Return the end of what the worker has written about the job; "" if that cannot be read."""
    try:
        stream = durable.open_plain(slot.path(STDERR_FILE))
        try:
            stream.seek(max(0, os.fstat(stream.fileno()).st_size - messages.MOST_STDERR))
            return to_text(stream.read(messages.MOST_STDERR))
        finally:
            stream.close()
    except EnvironmentError:
        return ""


def _own_cpu():
    user, system = os.times()[:2]
    return user + system
