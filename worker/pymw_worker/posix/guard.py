"""Unix: a small process that kills the task's tree if the worker itself is killed.

A task that is suspended, or busy in compiled code, cannot notice that its worker has died. Windows has job
objects for this purpose.
"""

import os
import signal

from pymw_worker.posix import children, descriptors


class Guard(object):
    """Kills the last list of processes when this process dies. Create it before any threads."""

    def __init__(self):
        read_end, self._write_end = os.pipe()
        self.pid = os.fork()
        if self.pid == 0:
            try:
                _watch(read_end)
            finally:
                os._exit(0)
        children.add_helper(self.pid)
        os.close(read_end)
        descriptors.keep_from_children(self._write_end)
        self._victims = None

    def set_victims(self, victims):
        """Replace the list of victims: process ids, or the negative id of a process group."""
        if self._write_end is not None and victims != self._victims:
            line = " ".join([str(victim) for victim in victims]) + "\n"
            try:
                os.write(self._write_end, line.encode("ascii"))
            except OSError:
                pass  # the guard was killed; the task works without it
            self._victims = victims

    def dismiss(self):
        """End the guard without killing any process."""
        if self._write_end is not None:
            self.set_victims([])
            os.close(self._write_end)
            self._write_end = None
            try:
                os.waitpid(self.pid, 0)
            except OSError:
                pass
            children.remove_helper(self.pid)


def _watch(read_end):
    """In the guard: wait until all writing ends of the pipe are closed, then kill the listed processes."""
    os.setsid()
    for name in ("SIGHUP", "SIGINT", "SIGTERM"):
        signal.signal(getattr(signal, name), signal.SIG_IGN)
    descriptors.close_all_but(read_end)  # stderr.txt, the pipe's other end and whatever else was open here
    lists = ""
    while True:
        data = os.read(read_end, 65536).decode("ascii")
        if not data:
            break
        lists = "\n".join((lists + data).split("\n")[-2:])
    for victim in lists.split("\n")[0].split():
        _kill(int(victim))


def _kill(victim):
    try:
        if victim < 0:
            os.killpg(-victim, signal.SIGKILL)
        else:
            os.kill(victim, signal.SIGKILL)
    except OSError:
        pass
