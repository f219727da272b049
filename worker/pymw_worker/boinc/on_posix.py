"""Unix: the client's shared memory, the slot's lock, and a check that the client is alive."""

import errno
import fcntl
import mmap
import os
import sys

from pymw_worker.boinc.channels import MEMORY_FILE
from pymw_worker.system import ancestors


def attach(folder, init_data):
    """Map the memory file that the client has created. Raises EnvironmentError or ValueError.

    The file is missing if the app version has no api_version: the client then uses an older way.
    """
    if init_data.text("shm_key", "-1") not in ("-1", ""):
        raise ValueError(
            "the client offers only System V shared memory; the app version lacks an api_version"
        )
    descriptor = os.open(os.path.join(folder, MEMORY_FILE), os.O_RDWR)
    try:
        size = os.fstat(descriptor).st_size
        if size == 0:
            raise ValueError("%s is empty" % MEMORY_FILE)
        memory = mmap.mmap(descriptor, size)
        if hasattr(mmap, "MADV_DONTFORK"):  # novm: Python 3.8 on Linux
            memory.madvise(mmap.MADV_DONTFORK)  # novm: a task may be a fork of this process
        return memory
    finally:
        os.close(descriptor)


class Lock(object):
    """A lock on a file that the operating system drops when its holder dies."""

    def __init__(self, path):
        self._path = path
        self._descriptor = None

    def acquire(self):
        """Try once; return whether that succeeded. Raises EnvironmentError if the file cannot be created."""
        descriptor = os.open(self._path, os.O_RDWR | os.O_CREAT, 436)  # 0664
        try:
            fcntl.fcntl(descriptor, fcntl.F_SETFD, fcntl.FD_CLOEXEC)
            if _lock(descriptor) and _same_file(descriptor, self._path):
                self._descriptor, descriptor = descriptor, None
        finally:
            if descriptor is not None:
                os.close(descriptor)
        return self._descriptor is not None

    def release(self):
        """Delete the file, then unlock it, so that no other process locks a file that is being deleted."""
        if self._descriptor is not None:
            try:
                if _same_file(self._descriptor, self._path):  # or it is that of the slot's next job
                    os.unlink(self._path)
            except OSError:
                pass
            os.close(self._descriptor)
            self._descriptor = None


def _lock(descriptor):
    try:
        fcntl.lockf(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except EnvironmentError:
        error = sys.exc_info()[1].errno
        if error in (errno.EACCES, errno.EAGAIN):
            return False
        # A file system without locks must not stop the work.
        if error not in (errno.ENOSYS, errno.ENOLCK, errno.EOPNOTSUPP, errno.EINVAL):
            raise
    return True


def _same_file(descriptor, path):
    """Return False if the file was deleted after it was opened, by the last holder or by the client."""
    try:
        opened, named = os.fstat(descriptor), os.stat(path)
    except OSError:
        return False
    return (opened.st_dev, opened.st_ino) == (named.st_dev, named.st_ino)


class ClientProcess(object):
    """The client's process, by its id."""

    def __init__(self, pid):
        self._pid = pid
        self._is_starter = ancestors.starter() == pid

    def alive(self):
        """Return whether it is alive. If it has started the job itself, no other can be mistaken for it."""
        if self._is_starter:
            return ancestors.starter() == self._pid
        return exists(self._pid)


def exists(pid):
    """Return whether a process has this id."""
    try:
        os.kill(pid, 0)
    except OSError:
        return sys.exc_info()[1].errno != errno.ESRCH
    return True
