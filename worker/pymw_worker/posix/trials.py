"""Linux: tries steps that may kill this process, or that it could not undo, in a fork first."""

import errno
import os
import sys

from pymw_worker.system import durable


def attempt(function, *values):
    """Return what a function returns; False if it might kill this process.

    A service may run under a filter that kills it for unknown calls (SystemCallFilter in systemd.exec).
    """
    if _is_filtered() and works_in_fork(function, *values) is False:
        return False
    return function(*values)


def works_in_fork(function, *values):
    """Return whether a function returns something true in a copy of this process, and is not killed.

    Returns None if there can be no more processes.
    """
    try:
        child = os.fork()
    except EnvironmentError:
        return None
    if not child:
        try:
            os._exit(int(not function(*values)))
        finally:
            os._exit(1)
    while True:
        try:
            return os.waitpid(child, 0)[1] == 0
        except OSError:
            if sys.exc_info()[1].errno != errno.EINTR:
                raise


def _is_filtered():
    """Return whether a seccomp filter may apply to this process."""
    try:
        return "\nSeccomp:\t0\n".encode("ascii") not in durable.read_bytes("/proc/self/status")
    except EnvironmentError:
        return True
