"""Linux: removes a task's shared memory from the computer, where it could not have its own namespaces.

Files in /dev/shm and System V segments take memory until the next boot. Other programs of the same user have
some, too. So a piece of memory counts as the task's only if it is new, and was seen with one of the task's
processes.
"""

import os
import sys

from pymw_worker.posix import census
from pymw_worker.system import durable

if sys.platform.startswith("linux"):
    from pymw_worker.posix import children

_FOLDER = "/dev/shm"
_SEGMENTS = "/proc/sysvipc/shm"
_IPC_RMID = 0  # linux/ipc.h


class Leftovers(object):
    """The shared memory that the descendants of this process make from now on.

    Args:
        is_wanted: whether to look for any. Without a client, a task may leave it on purpose.
    """

    def __init__(self, is_wanted):
        self._kinds = []
        if is_wanted:
            self._kinds = [_Files(), _Segments()]
            children.take_ended_ids()  # those of earlier jobs

    def note(self):
        """Find out whose the new memory is. Call it regularly, and before the task is killed."""
        if not self._kinds:
            return
        ended = children.take_ended_ids()
        for kind in self._kinds:
            kind.note(ended)

    def exist(self):
        """Return whether the task had any at the last `note`."""
        return bool([kind for kind in self._kinds if kind.of_task])

    def remove(self):
        """Remove the task's memory, after it has ended."""
        for kind in self._kinds:
            kind.remove()


class _Kind(object):
    """The leftovers of one kind. A subclass has `_existing`, `_of_processes` and `_delete`.

    `_of_processes` gets the ids of the task's processes that exist, and of those that have just ended.
    """

    def __init__(self):
        self._seen = self._existing()
        self.of_task = set()

    def note(self, ended):
        existing = self._existing()
        new, self._seen = existing - self._seen, existing
        self.of_task &= existing
        if new:
            self.of_task.update(self._of_processes(new, census.descendants(()) or [], ended))

    def remove(self):
        for name, _ in self.of_task & self._existing():
            self._delete(name)


class _Files(_Kind):
    """Pairs of name and identity. The system does not record who has made a file, only who uses it."""

    def _existing(self):
        return set([(name, _identity(os.path.join(_FOLDER, name), os.lstat)) for name in _names_in(_FOLDER)])

    def _of_processes(self, files, pids, ended):
        used = set()
        for pid in pids:
            used.update(_open_files(pid) + _mapped_files(pid))
        return [(name, identity) for name, identity in files if identity in used]

    def _delete(self, name):
        try:
            os.remove(os.path.join(_FOLDER, name))
        except EnvironmentError:
            pass  # it is another user's


class _Segments(_Kind):
    """Pairs of a System V segment's id and its creator's process id."""

    def _existing(self):
        rows = [line.split() for line in _lines_of(_SEGMENTS)[1:] if line]
        return set([(int(row[1]), int(row[4])) for row in rows])

    def _of_processes(self, segments, pids, ended):
        creators = pids + ended
        return [(segment, creator) for segment, creator in segments if creator in creators]

    def _delete(self, segment):
        try:
            import ctypes
        except ImportError:
            return
        ctypes.CDLL(None).shmctl(segment, _IPC_RMID, None)


def _open_files(pid):
    folder = "/proc/%d/fd" % pid
    identities = [_identity(os.path.join(folder, name), os.stat) for name in _names_in(folder)]
    return [identity for identity in identities if identity]


def _mapped_files(pid):
    identities = []
    for line in _lines_of("/proc/%d/maps" % pid):
        if _FOLDER in line:
            device, inode = line.split()[3:5]
            major, minor = device.split(":")
            identities.append((os.makedev(int(major, 16), int(minor, 16)), int(inode)))
    return identities


def _identity(path, look):
    """Return a file's device and inode; None if it is gone."""
    try:
        facts = look(path)
    except EnvironmentError:
        return None
    return (facts.st_dev, facts.st_ino)


def _lines_of(path):
    try:
        return durable.read_bytes(path).decode("latin-1").split("\n")
    except EnvironmentError:
        return []


def _names_in(folder):
    try:
        return os.listdir(folder)
    except EnvironmentError:
        return []
