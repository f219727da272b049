"""The BOINC client: receives its requests, and reports to it."""

import os
import re
import sys

from pymw_worker.boinc import channels, init_data, other_pid, shared_memory
from pymw_worker.boinc.init_data import InitData
from pymw_worker.boinc.shared_memory import NoSharedMemory, host
from pymw_worker.system import ancestors, durable
from pymw_worker.system.stderr import say

# A client's requests. GONE is not sent: the worker notices that the client is dead or silent.
SUSPEND, RESUME, QUIT, ABORT, GONE = "suspend", "resume", "quit", "abort", "gone"

TRICKLE_UP_FILE = "trickle_up.xml"
KILL_GRACE = 1.0  # seconds between SIGTERM and SIGKILL
ALIVE_CHECK_PERIOD = 10.0  # seconds
HEARTBEAT_TIMEOUT = 30.0  # seconds; only for a client that does not give its process id

_LENT_MEMORY = re.compile("<max_wss>([0-9]\\.[0-9]{1,9}e\\+0?(?:0[0-9]|1[0-6]))</max_wss>")


def connect(folder, clock):
    """Return the Client that has started this process, or NoClient if the folder has no init_data.xml.

    Without shared memory or a readable init_data.xml the Client never has requests.
    """
    try:
        data = init_data.read(folder)
    except init_data.Unreadable:
        say("%s; the task runs without contact with the client" % sys.exc_info()[1])
        return Client(folder, InitData(""), None, clock)
    if data is None:
        return NoClient()
    init_data.blank_secrets(folder)
    try:
        memory = shared_memory.attach(folder, data)
    except NoSharedMemory:
        say("no shared memory (%s); the task runs without contact with the client" % sys.exc_info()[1])
        memory = None
    return Client(folder, data, memory, clock)


class NoClient(object):
    """Replaces the client when a user runs the worker: it has no requests and takes no reports."""

    previous_cpu = 0.0
    previous_elapsed = 0.0
    processors = None
    computer = 0
    alarm = None
    reads_stderr = True
    can_resume = True
    is_aborted = False
    grace = KILL_GRACE

    def requests(self):
        """Return an empty list."""
        return []

    def report(self, cpu, checkpoint_cpu, fraction):
        """Do nothing and return True."""
        return True


class Client(object):
    """A BOINC client, which is reached through shared memory.

    Attributes:
        previous_cpu, previous_elapsed: seconds that earlier runs of this job used, up to the last checkpoint.
        alarm: a descriptor that becomes readable when there are requests, or None.
        reads_stderr: whether stderr must say how the task ended.
        can_resume: whether an interrupted task may be started again in its slot.
        grace: seconds that a task gets to end by itself.
        processors: how many the task may use; a part of one counts as one.
        computer: its number in the project.
        version: its major and minor version.
        slot: the number of the job's slot.
        result_name: the job's name in the project.
        is_suspended: whether its last request of that kind was SUSPEND.
        is_aborted: whether it has ever sent ABORT.
        has_network: whether its last heartbeat has allowed the network; None before the first.
        lent_memory: the bytes that all tasks may have now, according to that heartbeat; 0 if unknown.
    """

    alarm = None
    reads_stderr = True
    can_resume = True
    grace = KILL_GRACE

    def __init__(self, folder, data, memory, clock):
        self._folder = folder
        self._clock = clock
        self._silence = 0.0
        self._polled = self._checked = clock.now()
        self._control = self._heartbeat = self._status = self._trickle_up = None
        if memory is not None:
            self._control = channels.Channel(memory, channels.CONTROL)
            self._heartbeat = channels.Channel(memory, channels.HEARTBEAT)
            self._status = channels.Channel(memory, channels.STATUS)
            self._trickle_up = channels.Channel(memory, channels.TRICKLE_UP)
        self.previous_cpu = max(0.0, data.number("wu_cpu_time"))
        self.previous_elapsed = max(0.0, data.number("starting_elapsed_time"))
        self.processors = max(1, data.integer("ncpus", 1))
        self.computer = data.integer("hostid")
        self.version = (data.integer("major_version"), data.integer("minor_version"))
        self.slot = data.integer("slot")
        self.result_name = data.text("result_name")
        self.is_suspended = False
        self.is_aborted = False
        self.has_network = None
        self.lent_memory = 0.0
        self._process = None
        self._stamp = init_data.stamp(folder)
        self._take(data)

    def requests(self):
        """Return the client's new requests in the order to obey them. Call it ten times a second."""
        ancestors.follow_holder()  # the requests may be those of the job's next start
        text = ""
        if self._control is not None:
            text = self._control.receive() or ""
        requests = [request for request in (SUSPEND, RESUME, QUIT, ABORT) if "<%s/>" % request in text]
        if SUSPEND in requests or RESUME in requests:
            self.is_suspended = RESUME not in requests
        if ABORT in requests:
            self.is_aborted = True
        # When the volunteer changes settings, the client rewrites the file, with passwords, and may not say
        # so.
        if "<reread_app_info/>" in text or init_data.stamp(self._folder) != self._stamp:
            self._reread()
        if self._is_gone():
            requests.append(GONE)
        return requests

    def report(self, cpu, checkpoint_cpu, fraction):
        """Report the progress; return False if the client has not yet read the last report.

        Args:
            cpu, checkpoint_cpu: CPU seconds of all runs, and those up to the last checkpoint. When the second
                changes, the client assumes that the job can be stopped now without loss.
            fraction: 0 to 1.
        """
        if self._status is None:
            return True
        start, end = self._range
        text = (
            "<current_cpu_time>%.9e</current_cpu_time>\n"
            "<checkpoint_cpu_time>%.9e</checkpoint_cpu_time>\n"
            "<want_network>0</want_network>\n"
            "<fraction_done>%e</fraction_done>\n" % (cpu, checkpoint_cpu, start + fraction * (end - start))
        )
        if ancestors.holder() is not None:
            ancestors.follow_holder()  # or the client would get an id that is free
            text = other_pid.lines(ancestors.holder()) + text
        return self._status.send(text)

    def send(self, variety, message, is_last=False):
        """Send the project a trickle-up message through the client; return False if that failed.

        Args:
            message: elements of XML in ASCII, less than 256 KiB. The client moves the file away within a
                second or two.
            is_last: whether it replaces a message that the client has not taken yet, as the worker ends.
        """
        if self._trickle_up is None or (self._trickle_up.is_full() and not is_last):
            return False
        text = "<variety>%s</variety>\n%s" % (variety, message)
        try:
            durable.write_bytes(os.path.join(self._folder, TRICKLE_UP_FILE), text.encode("ascii"))
        except EnvironmentError:  # a full disk must not end the task
            return False
        return self._trickle_up.send("<have_new_trickle_up/>\n")

    def _take(self, data):
        self._range = (data.number("fraction_done_start", 0.0), data.number("fraction_done_end", 1.0))
        pid = data.integer("client_pid")
        if pid > 0 and self._process is None:
            self._process = host.ClientProcess(pid)

    def _reread(self):
        try:
            data = init_data.read(self._folder)
        except init_data.Unreadable:
            return
        if data is not None:
            init_data.blank_secrets(self._folder)
            self._stamp = init_data.stamp(self._folder)
            self._take(data)

    def _is_gone(self):
        """Return whether the client is dead or silent. Time in which the computer slept does not count."""
        now = self._clock.now()
        self._silence += min(1.0, now - self._polled)
        self._polled = now
        heartbeat = ""
        if self._heartbeat is not None:
            heartbeat = self._heartbeat.receive() or ""
        if "<heartbeat/>" in heartbeat:
            self._silence = 0.0
            self.has_network = "<network_suspended/>" not in heartbeat
            lent = _LENT_MEMORY.search(heartbeat)
            self.lent_memory = float(lent.group(1)) if lent else 0.0
        if self._process is None:
            return self._heartbeat is not None and self._silence > HEARTBEAT_TIMEOUT
        if now - self._checked < ALIVE_CHECK_PERIOD:
            return False
        self._checked = now
        return not self._process.alive()
