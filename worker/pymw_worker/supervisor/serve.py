"""The resident worker: runs one task after another for a master, connected through stdin and stdout.

docs/contributors/worker.md describes the lines that they exchange.
"""

import os
import signal
import sys

from pymw_worker.boinc import exit_codes
from pymw_worker.boinc.client import ABORT, GONE
from pymw_worker.boinc.slot import Slot
from pymw_worker.formats import line_words
from pymw_worker.supervisor import environment, options, supervise, warm
from pymw_worker.supervisor.interruption import Interrupted, Interruption
from pymw_worker.supervisor.keeper import Keeper
from pymw_worker.supervisor.options import NotUnderstood
from pymw_worker.system import durable
from pymw_worker.system.clock import Clock
from pymw_worker.system.stderr import say
from pymw_worker.text import message_of

_BAD_REQUEST = 2  # exit status


if os.name == "nt":
    from pymw_worker.windows import pipe as host
else:
    from pymw_worker.posix import pipe as host


def start():
    """Become a resident worker. Does not return."""
    if not hasattr(os, "fork"):
        main(None)
    # A fork has the hash seed and sys.flags of this process, so this one must start like a task's process.
    command = environment.resident_command()
    os.execve(command[0], command, environment.common_variables(os.environ, False))


def main(loaded):
    """Run tasks until the master has ended, then exit.

    Args:
        loaded: as in environment.starter.
    """
    interruption = Interruption()
    try:
        interruption.listen()
        master = Master()
        durable.do_without_sync()  # the master itself syncs the files that must survive a power failure
        starters = Starters(master, interruption, loaded)
        try:
            code = _serve(master, starters, interruption)
        finally:
            starters.close()
    except Interrupted:
        code = 128 + interruption.signal
    except KeyboardInterrupt:  # before the signal handlers were installed
        code = 128 + signal.SIGINT
    except (NotUnderstood, EnvironmentError):
        say(message_of(sys.exc_info()[1]))
        code = _BAD_REQUEST
    sys.exit(code)


def _serve(master, starters, interruption):
    """Run the master's tasks until it has ended; return the exit code for this process."""
    master.answer("ready", "%d.%d.%d" % sys.version_info[:3])
    keeper = None
    try:
        while True:
            request = _next_task(master, interruption)
            if request is None:
                return exit_codes.OK
            keeper = _keeper_for(Slot(request[0]), keeper)
            answer = _run(request[1:], master, starters, interruption, keeper)
            if not master.gone:
                master.answer(*answer)
    finally:
        if keeper is not None:
            keeper.close()


def _keeper_for(slot, last):
    """Return the Keeper of a slot. Processes are kept only for as long as the tasks have the same slot."""
    if last is not None:
        if (last.slot.folder, last.slot.has_client) == (slot.folder, slot.has_client):
            return last
        last.close()
    return Keeper(slot)


def _next_task(master, interruption):
    interruption.at_once = True
    if interruption.signal is not None:
        raise Interrupted()
    try:
        return master.next_task()
    finally:
        interruption.at_once = False


def _run(words, master, starters, interruption, keeper):
    """Run a task in the Keeper's slot; return the words of the answer. Raises Interrupted, NotUnderstood."""
    task_options = options.parse(words)
    slot = keeper.slot
    start_process = starters.choose(task_options.warm and not slot.has_client).start
    clock = Clock()
    try:
        try:
            if not slot.lock(0):
                return "failed", "another worker is using %s" % slot.folder
            supervisor = supervise.Supervisor(
                slot, master, clock, task_options, interruption, start_process, keeper=keeper
            )
            code = supervisor.run()
        finally:
            slot.unlock()
    except (Interrupted, NotUnderstood):
        raise
    except (EnvironmentError, supervise.Postponed):
        return "failed", message_of(sys.exc_info()[1])
    except Exception:
        sys.excepthook(*sys.exc_info())
        say("this is a bug in the worker; please report it with the lines above")
        return "failed", "a bug in the worker: %s" % message_of(sys.exc_info()[1])
    if code == exit_codes.ABORTED_BY_CLIENT:
        return ("cancelled",)
    return "done", "%d" % code


class Starters(object):
    """The two ways to start a task: as a fork of this process where possible, or of a warm one.

    Args:
        loaded: as in environment.starter.
    """

    def __init__(self, master, interruption, loaded):
        if loaded is not None:
            from pymw_worker.task_process import task

            task.import_common()

        def is_wanted():
            return interruption.signal is None and not master.has_request()

        self._plain = environment.starter(interruption, loaded)
        self._warm = warm.resident_starter(master, is_wanted, self._plain.start) or self._plain

    def choose(self, is_warm):
        """Return the Starter of a task."""
        return self._warm if is_warm else self._plain

    def close(self):
        """End the processes that they keep."""
        if self._warm is not self._plain:
            self._warm.close()
        self._plain.close()


class Master(object):
    """The master. Create it once, before anything uses stdin or stdout, which it takes over.

    Attributes:
        gone: whether the master has closed its end or died.
    """

    previous_cpu = 0.0
    previous_elapsed = 0.0
    processors = None
    computer = 0
    reads_stderr = False  # it reads the result and the log
    can_resume = is_suspended = False
    grace = 0.5  # seconds; no task may run for more than a second after the master has died

    def __init__(self):
        self.gone = False
        self._lines, self._answers = host.take_streams()
        self._lines_left = []
        self.alarm = self._lines.alarm

    def next_task(self):
        """Wait for the next task; return its slot and options, None if the master is gone.

        Raises NotUnderstood.
        """
        while not self.gone:
            while self._lines_left:
                request = _parse(self._lines_left.pop(0))
                if request[0] == "run":
                    return request[1:]
                # otherwise it is a cancel for a task that has ended
            self._receive(True)
        return None

    def has_request(self):
        """Return whether `requests` has one for the running task."""
        self._receive(False)
        return self.gone or bool(self._lines_left)

    def requests(self):
        """Return the requests for the running task: ABORT, GONE or none. Raises NotUnderstood."""
        self._receive(False)
        if self.gone:
            return [GONE]
        if not self._lines_left:
            return []
        if _parse(self._lines_left.pop(0))[0] == "run":
            raise NotUnderstood("received `run` while another task is still running")
        return [ABORT]

    def report(self, cpu, checkpoint_cpu, fraction):
        """Return True: the master reads the progress from the slot itself."""
        return True

    def answer(self, *answer):
        """Write one line."""
        line = " ".join([line_words.escape(word) for word in answer]) + "\n"
        try:
            os.write(self._answers, line.encode("ascii"))
        except OSError:  # the master is gone
            self.gone = True

    def _receive(self, wait):
        if not self.gone:
            self._lines_left += self._lines.take(wait)
            self.gone = self._lines.ended


def _parse(line):
    """Return the words of a line. Raises NotUnderstood."""
    try:
        request = [line_words.unescape(word) for word in str(line.decode("ascii")).split(" ")]
    except ValueError:
        raise NotUnderstood("cannot read the line %s: %s" % (_quoted(line), sys.exc_info()[1]))
    if request[0] == "run" and len(request) > 1 or request == ["cancel"]:
        return request
    raise NotUnderstood("%s is neither `run SLOT OPTION...` nor `cancel`" % _quoted(line))


def _quoted(line):
    return repr(line.decode("latin-1"))
