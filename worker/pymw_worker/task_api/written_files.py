"""Notes the files that Python writes outside of a task's own folder, and syncs them. It needs Python 3.

The user's directories may have millions of files, so they are never searched. Files that only compiled code
or other processes have opened stay unknown.
"""

import os
import threading

from pymw_worker.system.syncing import Syncer, open_among
from pymw_worker.task_api import watched_functions

_WRITING_MODES = frozenset("wax+")
_WRITING_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT
_MANY = 10000  # paths, after which those of removed files are dropped


class _State(object):
    """What one process has written.

    Attributes:
        watchers: how many calls of `begin` have had no `end`.
        unsynced: the absolute paths of the files that were opened since the last sync, or were open then.
        limit: the number of such paths at which those of removed files are dropped.
    """

    def __init__(self):
        self.watchers = 0
        self.reset()

    def reset(self):
        """Begin anew, as in a fork: the thread that holds the lock is not there."""
        self.lock = threading.RLock()
        self.syncer = Syncer()
        self.unsynced = set()
        self.limit = _MANY


_state = _State()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_state.reset)  # novm


def begin():
    """Note the files that any thread writes from now on."""
    _state.lock.acquire()
    try:
        _state.watchers += 1
        for function, listener in _LISTENERS:
            function.listen(listener)
    finally:
        _state.lock.release()


def end():
    """Undo one `begin`."""
    _state.lock.acquire()
    try:
        _state.watchers -= 1
        if not _state.watchers:
            _state.unsynced = set()
            for function, listener in _LISTENERS:
                function.forget(listener)
    finally:
        _state.lock.release()


def sync(*own_folders):
    """Sync the noted files, except those in these folders, which may be None. Raises EnvironmentError."""
    _pass_to(_state.syncer.sync_files, own_folders)


def hand_over(*own_folders):
    """Return the files that `sync` would sync, for another process to do that."""
    return _pass_to(open_among, own_folders)


def _pass_to(function, own_folders):
    """Call a function with the noted files, and return these. It returns those that must stay noted."""
    if not _state.unsynced:
        return []
    prefixes = tuple([os.path.join(folder, "") for folder in own_folders if folder])
    _state.lock.acquire()
    try:
        noted = set(_state.unsynced)
        files = [path for path in noted if not path.startswith(prefixes)]
        still_open = function(files) if files else ()
        _state.unsynced -= noted.difference(still_open)
        return files
    finally:
        _state.lock.release()


def _after_open(file, mode="r", *args, **kwargs):
    if not _WRITING_MODES.isdisjoint(mode):  # novm
        _note(_absolute(file))


def _after_os_open(path, flags, mode=None, dir_fd=None):
    if flags & _WRITING_FLAGS:
        _note(_absolute(path, dir_fd))


def _after_naming(src, dst, src_dir_fd=None, dst_dir_fd=None, follow_symlinks=True):
    old, new = _absolute(src, src_dir_fd), _absolute(dst, dst_dir_fd)
    if old and new and os.path.isdir(new):
        _state.lock.acquire()
        try:
            moved = [path for path in _state.unsynced if path.startswith(old + os.sep)]
            _state.unsynced.update([new + path[len(old) :] for path in moved])
        finally:
            _state.lock.release()
    _note(new)


def _after_symlink(src, dst, target_is_directory=False, dir_fd=None):
    link = _absolute(dst, dir_fd)
    if link:  # it is saved with its folder; the final separator lets `sync` recognize the task's own
        _note(os.path.join(os.path.dirname(link), ""))


def _absolute(file, folder_descriptor=None):
    """Return the path that stays valid when the task changes its directory; None if there is none."""
    try:
        path = os.fsdecode(file)  # novm
        if folder_descriptor is not None:
            path = os.path.join(os.readlink("/proc/self/fd/%d" % folder_descriptor), path)
        # After a link, ".." does not undo the part before it.
        return os.path.realpath(path) if os.pardir in path else os.path.abspath(path)
    except (TypeError, EnvironmentError):  # it is a descriptor, or the directory is unknown
        return None


def _note(path):
    if path is None or "__pycache__" in path:
        return
    _state.lock.acquire()
    try:
        _state.unsynced.add(path)
        if len(_state.unsynced) > _state.limit:  # a long call may make temporary files without end
            _state.unsynced = set(filter(os.path.exists, _state.unsynced))
            _state.limit = _MANY + 2 * len(_state.unsynced)
    finally:
        _state.lock.release()


_LISTENERS = (
    (watched_functions.OPEN, _after_open),
    (watched_functions.OS_OPEN, _after_os_open),
    (watched_functions.RENAME, _after_naming),
    (watched_functions.REPLACE, _after_naming),
    (watched_functions.LINK, _after_naming),
    (watched_functions.SYMLINK, _after_symlink),
)
