"""Linux: gives the sessions of a task the worker's low priority.

Most desktops share the processors equally between sessions, and a nice value counts only within one
(sched(7), "The autogroup feature"). A task has its own session, so it would take half of a processor from the
volunteer's program. The supervisor lowers that session, because the sandbox hides the file from the task.
"""

import errno
import os
import sys


class Autogroups(object):
    """The sessions of one tree of processes."""

    def __init__(self):
        self._nice = 0
        if os.path.exists("/proc/self/autogroup"):
            try:
                self._nice = os.nice(0)
            except OSError:
                pass  # a service may be forbidden this call
        self._settled = set()

    def lower(self, pids):
        """Lower the sessions of these processes. Call it regularly: Linux allows ten changes a second."""
        if self._nice <= 0:
            return
        for pid in pids:
            try:
                session = os.getsid(pid)
            except OSError:
                continue
            # The worker's own session may have the volunteer's programs, too.
            if session not in self._settled and session != os.getsid(0) and self._try_to_lower(pid):
                self._settled.add(session)

    def _try_to_lower(self, pid):
        """Return False if it is worth trying again."""
        try:
            descriptor = os.open("/proc/%d/autogroup" % pid, os.O_WRONLY)
            try:
                os.write(descriptor, str(self._nice).encode("ascii"))
            finally:
                os.close(descriptor)
        except OSError:
            return sys.exc_info()[1].errno not in (errno.EAGAIN, errno.ENOENT, errno.ESRCH)
        return True
