"""Linux: removes a task's files from the computer's /dev/shm, where it could not have its own.

These files take memory until the next boot. Other programs of the same user have files there, too, and the
system does not record who has made one. So a file counts as the task's only if it is new, and one of the
task's processes was seen to have it open or mapped.
"""

import os

from pymw_worker import durable
from pymw_worker.posix import census

_FOLDER = "/dev/shm"


class Leftovers(object):
    """The files that the descendants of this process make from now on.

    Args:
        is_wanted: whether to look for any. Without a client, a task may leave them on purpose.
    """

    def __init__(self, is_wanted):
        self._is_wanted = is_wanted
        self._seen = self._files()
        self._of_task = set()

    def note(self):
        """Find out whose the new files are. Call it regularly, and before the task is killed."""
        files = self._files()
        new, self._seen = files - self._seen, files
        self._of_task &= files
        if new:
            used = set()
            for pid in census.descendants(()) or ():
                used.update(_open_files(pid) + _mapped_files(pid))
            self._of_task.update([(name, identity) for name, identity in new if identity in used])

    def remove(self):
        """Remove the task's files, after it has ended."""
        for name, _ in self._of_task & self._files():
            try:
                os.remove(os.path.join(_FOLDER, name))
            except EnvironmentError:
                pass  # it is another user's

    def _files(self):
        """Return the name and the identity of each file."""
        names = self._is_wanted and _names_in(_FOLDER) or ()
        return set([(name, _identity(os.path.join(_FOLDER, name), os.lstat)) for name in names])


def _open_files(pid):
    folder = "/proc/%d/fd" % pid
    identities = [_identity(os.path.join(folder, name), os.stat) for name in _names_in(folder)]
    return [identity for identity in identities if identity]


def _mapped_files(pid):
    try:
        lines = durable.read_bytes("/proc/%d/maps" % pid).decode("latin-1").split("\n")
    except EnvironmentError:
        return []
    identities = []
    for line in lines:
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


def _names_in(folder):
    try:
        return os.listdir(folder)
    except EnvironmentError:
        return []
