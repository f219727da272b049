"""Linux: takes away a task's capabilities, the special powers that root has (capabilities(7)).

Docker's usual client runs as root. Landlock and seccomp don't cover all that root may do: for instance, it
reads other processes' memory through /proc.
"""

import errno
import os
import struct
import sys

from pymw_worker.system import durable

_VERSION_3 = 0x20080522  # linux/capability.h
_IGNORE_FILE_MODES = 1 << 1  # CAP_DAC_OVERRIDE
_ALL = (1 << 64) - 1
_NO_NEW_PRIVILEGES = 38  # prctl


def held():
    """Return the bits of the capabilities that this process may use. In doubt, root has all."""
    try:
        lines = durable.read_bytes("/proc/self/status").decode("latin-1").splitlines()
    except EnvironmentError:  # there is no /proc
        return _ALL if os.geteuid() == 0 else 0
    return sum([int(line.split()[1], 16) for line in lines if line.startswith("CapPrm:")])


def drop(slot, readable):
    """Give up the capabilities for good, also for the programs that this process starts.

    Root may run a client in another user's private directory, where a task without capabilities could not
    reach its own files. Only there it keeps the one that ignores file modes, but only in its sandbox.
    Returns whether the system has allowed all this.

    Args:
        slot: absolute path of the slot folder.
        readable: paths of files and folders that the task needs.
    """
    fallback = held() & _IGNORE_FILE_MODES if os.geteuid() == 0 else 0
    if not _keep_only(fallback, 0):
        return False
    needed = fallback if fallback and is_locked_out(slot, readable) else 0
    import ctypes

    # Otherwise each program that root starts gets all capabilities again.
    is_final = ctypes.CDLL(None).prctl(_NO_NEW_PRIVILEGES, 1, 0, 0, 0) == 0
    return _keep_only(needed, needed) and is_final


def _keep_only(permitted, effective):
    """Set the bits of the capabilities that this process may use, and of those that are switched on."""
    try:
        import ctypes
    except ImportError:
        return False
    sets = struct.pack("6I", effective, permitted, 0, 0, 0, 0)
    return ctypes.CDLL(None).capset(struct.pack("Ii", _VERSION_3, 0), sets) == 0


def is_locked_out(slot, readable):
    """Return whether file modes keep this process from writing in its slot, or from reading its inputs."""

    def read(path):
        os.close(os.open(path, os.O_RDONLY))

    def write(path):
        os.utime(path, None)  # os.access would count the capabilities that are switched off

    return _is_refused(write, slot) or bool([path for path in readable if _is_refused(read, path)])


def _is_refused(use, path):
    try:
        use(path)
    except EnvironmentError:
        return sys.exc_info()[1].errno == errno.EACCES
    return False
