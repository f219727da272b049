"""Puts on the disk the files that a task has written, before a checkpoint or a run counts on them.

The system writes a closed file only after about half a minute. A power failure until then leaves it empty.
"""

import errno
import operator
import os
import stat
import sys
import time

from pymw_worker.system import durable, paths

_WINDOWS = os.name == "nt"
_REPARSE_POINT = 0x400  # the attribute of a junction, which may lead anywhere
# Windows syncs only a file that is open for writing. In text mode it would remove a final Ctrl-Z from it.
_FLAGS = os.O_RDWR | os.O_BINARY if _WINDOWS else os.O_RDONLY | os.O_NONBLOCK
# The file is gone or closed to us, or its file system cannot sync. No later try would do better.
_HARMLESS_NAMES = "ENOENT ENOTDIR ELOOP ESTALE ENAMETOOLONG EACCES EPERM EBADF EINVAL ENOSYS ENOTSUP EROFS"
_HARMLESS = [getattr(errno, name) for name in _HARMLESS_NAMES.split() if hasattr(errno, name)]
_CANNOT_FLUSH = (1, 50)  # the same on Windows: invalid function, not supported
# Two changes within this many seconds may leave the same times. The second is for FAT, ext3 and the like.
_TICK, _COARSE_TICK = 0.05, 2.0
_DESCRIPTORS = "/proc/self/fd" if sys.platform.startswith("linux") else "/dev/fd"
_USUAL_DESCRIPTORS = 256  # these are tried where the system cannot list the open ones
_SEVERAL = 8  # files and folders, from which on they are written together
_SMALL = 1 << 20  # bytes of a file that the system may drop from its cache for that
_MOST_FOLDERS = 10000  # that a Syncer remembers
_stamp_of_old = operator.attrgetter("st_ino", "st_size", "st_mtime", "st_ctime")


def _plain(function):
    """Return Python's own function. files/ would take our calls of its replacement for the task's."""
    return getattr(function, "original", function)


_listdir, _lstat, _open, _stat = map(_plain, (os.listdir, os.lstat, os.open, os.stat))


class Syncer(object):
    """Syncs files and their names, and skips what has not changed since its last call.

    Its methods raise EnvironmentError if the disk fails or is full.
    """

    def __init__(self):
        self._stamps = {}  # by path: what the last call has left on the disk
        self._named = set()  # the path and inode of each folder whose own name is on the disk

    def sync_trees(self, parent, is_wanted):
        """Sync a folder's entries with is_wanted(name), and all that is in them. Links are not followed."""
        parent = paths.whole(parent)
        statuses, unchanged, stamps = {}, {}, self._stamps
        waiting = [os.path.join(parent, name) for name in _listdir(parent) if is_wanted(name)]
        while waiting:
            path = waiting.pop()
            status = _tried(_lstat, path)
            if status is None:
                continue
            # A folder may have many thousand files, nearly all of which take this short way at each save.
            if stamps.get(path) == _stamp_of_old(status) and stat.S_ISREG(status.st_mode):
                unchanged[path] = stamps[path]
            elif _is_plain(status) and not getattr(status, "st_file_attributes", 0) & _REPARSE_POINT:
                statuses[path] = status, _stamp(status)
                if stat.S_ISDIR(status.st_mode):
                    prefix = os.path.join(path, "")
                    waiting += [prefix + name for name in _tried(_listdir, path) or ()]
        self._sync_changed(statuses, _own_descriptors(), {})
        self._stamps.update(unchanged)

    def sync_files(self, files):
        """Sync files with the names that lead to them; return those that this process still has open.

        Args:
            files: absolute paths. Missing ones, pipes and devices are skipped.
        """
        descriptors = _own_descriptors()  # first: a file that is closed later may have grown
        statuses = _statuses(files)
        still_open = [path for path, (status, _) in statuses.items() if _identity(status) in descriptors]
        behind_links = [os.path.realpath(path) for path in statuses if _is_link(path)]
        folders = set(map(os.path.dirname, list(statuses) + behind_links))
        statuses.update(_statuses(folders))
        parents, named = self._new_names(folders)
        self._sync_changed(statuses, descriptors, parents)
        if len(self._named) >= _MOST_FOLDERS:
            self._named.clear()
        self._named.update(named)
        return still_open

    def _sync_changed(self, statuses, descriptors, parents):
        """Sync what has changed among `statuses`, and then the folders in `parents`."""
        stamps, changed = {}, []
        for path in sorted(statuses, reverse=True):  # a folder comes after its files
            status, stamp = statuses[path]
            if stamp is None or stamp != self._stamps.get(path):
                changed.append((path, status, descriptors.get(_identity(status))))
            stamps[path] = stamp
        if len(changed) >= _SEVERAL:
            for each in changed:
                _begin_writing(*each)
        _sync_all(changed + [(path, status, None) for path, status in parents.items()])
        self._stamps = stamps

    def _new_names(self, folders):
        """Find the folders above some others, as far as they are on their disk: any of them may be new.

        Returns:
            The status of each folder to sync, by its path; and what `_named` gains by that.
        """
        named, parents = set(), {}
        waiting = list(folders)
        while waiting:
            folder = waiting.pop()
            parent = os.path.dirname(folder)
            status = _tried(_stat, folder)
            if status is None or parent == folder:
                continue
            name = folder, status.st_ino
            if name in self._named or name in named:
                continue
            named.add(name)
            if _is_link(folder):
                waiting.append(os.path.realpath(folder))
            above = _tried(_stat, parent)
            if above is not None and above.st_dev == status.st_dev:
                parents[parent] = above
                waiting.append(parent)
        return parents, named


def open_among(files):
    """Return those of some paths that this process has open."""
    descriptors = _own_descriptors()
    return [path for path in files if _identity(_tried(_stat, path)) in descriptors]


def sync_contents(path):
    """Sync one file, but not its name. Raises EnvironmentError."""
    status = _stat(path)
    _sync(path, status, _own_descriptors().get(_identity(status)), durable.sync_descriptor)


def _statuses(files):
    """Return the status and the stamp of each plain file or folder, by its path."""
    statuses = {}
    for path in files:
        status = _tried(_stat, path)
        if _is_plain(status):
            statuses[path] = status, _stamp(status)
    return statuses


def _is_link(path):
    status = _tried(_lstat, path)
    return status is not None and stat.S_ISLNK(status.st_mode)


def _is_plain(status):
    return status is not None and (stat.S_ISREG(status.st_mode) or stat.S_ISDIR(status.st_mode))


def _stamp(status):
    """Return a value that the file's next change will alter; None if the file is too new for that."""
    changed = status.st_mtime if _WINDOWS else status.st_ctime  # a task can set st_mtime back
    tick = _TICK if changed % 1 else _COARSE_TICK
    if time.time() - changed <= tick:
        return None
    return _stamp_of_old(status)


def _identity(status):
    return status and (status.st_dev, status.st_ino)


def _own_descriptors():
    """Return a descriptor for each plain file that this process has open, by its identity."""
    descriptors = {}
    if _WINDOWS:  # it cannot list them, and asking a pipe may wait for its reader
        return descriptors
    for descriptor in map(int, _tried(_listdir, _DESCRIPTORS) or range(_USUAL_DESCRIPTORS)):
        status = _status_of(descriptor)
        if status is not None and stat.S_ISREG(status.st_mode):
            descriptors[_identity(status)] = descriptor
    return descriptors


def _status_of(descriptor):
    try:
        return os.fstat(descriptor)
    except EnvironmentError:
        return None


def _begin_writing(path, status, own_descriptor):
    """Make Linux begin to write a file, so that the syncs of many files wait for the disk together."""
    is_small_file = stat.S_ISREG(status.st_mode) and status.st_size <= _SMALL
    if not (is_small_file and own_descriptor is None and hasattr(os, "posix_fadvise")):
        return
    descriptor = _tried(_open, path, _FLAGS)
    if descriptor is not None:
        try:
            _tried(os.posix_fadvise, descriptor, 0, 0, os.POSIX_FADV_DONTNEED)  # novm
        finally:
            os.close(descriptor)


def _sync_all(entries):
    """Sync files and folders, each of which is given as its path, its status and our descriptor or None."""
    for path, status, own_descriptor in entries:
        _sync(path, status, own_descriptor, os.fsync)
    if sys.platform != "darwin":
        return
    # On a Mac they are now in the drive's cache. Emptying it takes long, and does so for all files at once.
    emptied = set()
    for path, status, own_descriptor in entries:
        if status.st_dev not in emptied and _sync(path, status, own_descriptor, durable.sync_descriptor):
            emptied.add(status.st_dev)


def _sync(path, status, own_descriptor, flush):
    """Sync one file or folder by flush(descriptor); return False after a harmless error.

    Windows cannot open a folder, but NTFS has a journal of names.
    """
    if own_descriptor is not None:
        # Closing another descriptor would release this process's locks on the file, such as SQLite's.
        is_synced = _flush(flush, own_descriptor, path)
        if _identity(_status_of(own_descriptor)) == _identity(status):  # no thread has closed it meanwhile
            return is_synced
    descriptor = _tried(_open, path, _FLAGS)
    if descriptor is None:
        return False
    try:
        return _flush(flush, descriptor, path)
    finally:
        os.close(descriptor)


def _flush(flush, descriptor, path):
    """Call flush(descriptor); return False after a harmless error."""
    try:
        flush(descriptor)
    except EnvironmentError:
        number = sys.exc_info()[1].errno
        # Windows' C library reports every failed flush as EBADF, also that of a full or failing disk.
        if _WINDOWS and number == errno.EBADF and _error_of_flush(descriptor) not in _CANNOT_FLUSH:
            raise OSError(errno.EIO, "The disk is full, has failed, or is not connected", path)
        if number not in _HARMLESS:
            raise
        return False
    return True


def _error_of_flush(descriptor):
    """Flush a file on Windows once more, and return the system's own error code; 0 if there is none."""
    try:
        import ctypes
        import msvcrt
    except ImportError:
        return 0
    kernel = ctypes.windll.kernel32
    flush, last_error = kernel.FlushFileBuffers, kernel.GetLastError  # looking one up would clear the code
    if flush(ctypes.c_void_p(msvcrt.get_osfhandle(descriptor))):
        return 0
    return last_error()


def _tried(function, *arguments):
    """Return function(*arguments); None after a harmless error."""
    try:
        return function(*arguments)
    except EnvironmentError:
        if sys.exc_info()[1].errno not in _HARMLESS:
            raise
    return None
