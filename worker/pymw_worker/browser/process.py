"""In a web page: the page runs the task and this worker in the wasi runtime, taking turns.

They communicate through files in a folder. When this worker sleeps, the page lets the task run for a while.
"""

import binascii
import hashlib
import time

from pymw_worker.formats.log import KEPT, Tail
from pymw_worker.system import durable

FOLDER = "/page/"
_COMMAND = FOLDER + "command"  # what to start: the words of the runtime's command line, with NUL between
_REQUESTS = FOLDER + "requests"  # lines for the runtime, of which the page removes those that it has read
_STATE = FOLDER + "state"  # the page's: CPU seconds, bytes of memory and, if the task has ended, its status


def spawn(command, folder, environment, listens=False):
    """Let the page start a command of the wasi runtime, and return its Tree."""
    seed = command.index("--seed") + 1
    key = hashlib.sha256(command[seed].encode("utf-8")).digest()  # novm: the runtime's Python is new
    words = command[1:seed] + [str(binascii.hexlify(key).decode("ascii"))] + command[seed + 1 :]
    durable.write_in_place(_STATE, "0 0".encode("ascii"))
    durable.write_in_place(_COMMAND, "\0".join(words).encode("utf-8"))
    return Tree()


class Tree(object):
    """The task's process, with the same interface as the Tree of POSIX and Windows."""

    def __init__(self):
        self.status = None
        self.memory = 0
        self.stdout, self.stderr = FOLDER + "stdout", FOLDER + "stderr"
        self._cpu = 0.0

    def poll(self):
        """Return the task's status, None while it runs."""
        facts = durable.read_bytes(_STATE).decode("ascii").split()
        self._cpu, self.memory = float(facts[0]), int(facts[1])
        if self.status is None and facts[2:]:
            self.status = int(facts[2])
        return self.status

    def tell(self, line):
        """Queue a request, which the page reads before the task runs again."""
        stream = open(_REQUESTS, "ab")
        try:
            stream.write((line + "\n").encode("ascii"))
        finally:
            stream.close()

    def cpu_time(self):
        """Return the CPU seconds so far."""
        self.poll()
        return self._cpu

    def suspend(self):
        """Pause the task."""
        self.tell("suspend")

    def resume(self):
        """Resume the task."""
        self.tell("resume")

    def kill(self, grace):
        """End the task."""
        if self.poll() is None:
            self.tell("kill")


class Capture(object):
    """The end of the task's output. `wait` and `finish` move it from its file into memory."""

    closed = False

    def __init__(self, path, kept=KEPT):
        self._path = path
        self._tail = Tail(kept)

    def finish(self, timeout):
        """Return (last bytes, bytes cut)."""
        self.read()
        return self._tail.read()

    def last(self, size):
        """Return the last bytes that have arrived, at most `size`."""
        return self._tail.last(size)

    def read(self):
        """Move the file's new bytes into memory."""
        stream = open(self._path, "r+b")
        try:
            self._tail.add(stream.read())
            stream.truncate(0)
        finally:
            stream.close()


def wait(captures, seconds, alarm=None):
    """Let the task run for a while, and read what it has printed."""
    time.sleep(seconds)
    for capture in captures:
        capture.read()
