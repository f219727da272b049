"""A task's process that runs several jobs, and is paused between them. Its own side is in keeping.py."""

import binascii
import os

from pymw_worker import names
from pymw_worker.supervisor.recorder import Capture, MarkedTail
from pymw_worker.system import durable
from pymw_worker.task_process import keeping

# A process has a leak if it has grown since its first job by half, and by more than this:
_LEAKED_BYTES = 128 << 20
_LEAKED_PROCESSES = 4

_NOTHING = "".encode("ascii")


def new_token():
    """Return the value of names.KEEP_VARIABLE for a new process."""
    return str(binascii.hexlify(os.urandom(8)).decode("ascii"))


class JobOutput(MarkedTail):
    """The Tail of a stream up to the mark that ends one job's part of it."""

    def __init__(self, mark):
        MarkedTail.__init__(self)
        self._mark = mark
        self._undecided = _NOTHING  # the last bytes, if the mark begins with them

    def add(self, piece):
        data, mark, _ = (self._undecided + piece).partition(self._mark)
        start = data.rfind(self._mark[:1], -len(self._mark))
        self._undecided = _NOTHING
        if not mark and start >= 0 and self._mark.startswith(data[start:]):
            data, self._undecided = data[:start], data[start:]
        MarkedTail.add(self, data)
        self.is_complete = bool(mark)  # last: on Windows, another thread waits for this

    def read(self):
        data, cut = MarkedTail.read(self)
        return data + self._undecided, cut


class KeptProcess(object):
    """A kept process as the Tree of its present job: its status, time and output cover only that job.

    Args:
        tree: the process's Tree, which has just been started.
        token: its names.KEEP_VARIABLE.
        slot: the path of its slot.

    Attributes:
        status: None while the job runs; 0 after it, if the process waits for the next.
        is_paused: whether it is between two jobs.
        idle_memory: the bytes that it had after its last job.
    """

    memory = property(lambda self: max(self._tree.memory, self._peak), doc="The peak memory in bytes.")

    def __init__(self, tree, token, slot):
        self.status = None
        self.is_paused = False
        self.idle_memory = 0
        self._tree = tree
        self._mark = keeping.end_mark(token)
        self._slot = slot
        self._peak = 0
        self._cpu = self._earlier_cpu = 0.0
        self._first_size = None
        self._outputs = JobOutput(self._mark), JobOutput(self._mark)

    def captures(self):
        """Return the Captures of the job's stdout and stderr."""
        pipes = self._tree.stdout, self._tree.stderr
        return [Capture(pipe, output) for pipe, output in zip(pipes, self._outputs)]

    def poll(self):
        """Return the job's status, None while it runs."""
        if self.status is None:
            self.status = 0 if self._is_waiting() else self._tree.poll()
        return self.status

    def cpu_time(self):
        """Return the job's processor seconds so far."""
        if not self.is_paused:
            self._cpu = self._tree.cpu_time()
        return self._cpu - self._earlier_cpu

    def suspend(self):
        """Suspend the job."""
        self._tree.suspend()

    def resume(self):
        """Resume the job."""
        self._tree.resume()

    def kill(self, grace):
        """End the process with all its children, as Tree.kill does. Another job may be running."""
        if self.is_paused:
            self._tree.discard()
        else:
            self._tree.kill(0 if self._is_waiting() else grace)
        for pipe, output in zip((self._tree.stdout, self._tree.stderr), self._outputs):
            if output.is_complete:  # otherwise its Capture reads the rest, and closes it
                pipe.close()

    def pause(self, disk, room):
        """Pause the process after its job; return False if it is not fit for another, and must be killed.

        Args:
            disk: a function that returns the bytes of its files.
            room: the bytes by which they may grow; None if that is not known.
        """
        if not self._is_waiting() or self._tree.poll() is not None:
            return False
        self._peak = _number_in(os.path.join(self._slot, names.PEAK_MEMORY))
        try:
            self._tree.set_aside()
        except EnvironmentError:  # there can be no further process to guard it
            return False
        self.cpu_time()
        self.is_paused = True
        processes, self.idle_memory = self._tree.size()
        size = processes, self.idle_memory, disk()
        self._first_size = self._first_size or size
        allowances = _LEAKED_PROCESSES, _LEAKED_BYTES, room or _LEAKED_BYTES
        for now, first, allowance in zip(size, self._first_size, allowances):
            if now - first > max(first / 2.0, allowance):
                return False
        return True

    def begin(self, job):
        """Let the paused process run a keeping.NextJob; return False if a part of it has died meanwhile.

        Raises EnvironmentError.
        """
        job.write(self._slot)
        if not self._tree.take_back():
            return False
        self.status = None
        self.is_paused = False
        self._earlier_cpu = self._cpu
        self._outputs = JobOutput(self._mark), JobOutput(self._mark)
        return True

    def _is_waiting(self):
        return self._outputs[0].is_complete and self._outputs[1].is_complete


def _number_in(path):
    """Return the number in a task's file; 0 if there is none."""
    try:
        return int(durable.read_plain(path, 20))
    except (EnvironmentError, ValueError):
        return 0
