"""Finds out whether the calls of a kept process have left files, which a new process would not find.

    def kernel(n):
        path = os.path.join(tempfile.gettempdir(), "%d.npy" % n)
        if not os.path.exists(path): numpy.save(path, compute(n))

Between two maps, the program may remove its own such files, and cannot reach these. So that process serves no
later map. What loading the function and a pool's initializer write does not count: a new process repeats it.
"""

import os
import stat
import sys

# Taken now, because a task or file_functions.py may replace them.
from os import listdir, lstat

from pymw_worker import names

_NEVER_COUNTED = ("__pycache__", names.MAIN)
_OF_WORKER = "pymw_"  # begins the names of its files in the slot
_OF_MULTIPROCESSING = names.SCRATCH + "/pymp-"  # has a random name, and the socket of the fork server
_FOR_LIBRARIES = (".cache", ".config", ".local", ".local/share")  # in the home folder
_CACHE_OF_PROGRAM = "joblib"  # has the values of the program's own functions

_watches = []  # the Watch of this process, if it has one


def note_unpacked():
    """Take note that the code bundle's files are in place. No call may remove them."""
    for watch in _watches:
        watch.note_unpacked()


def accept():
    """Take note that a new process would have the present files, too."""
    for watch in _watches:
        watch.accept()


def watch_of_process(slot):
    """Return the Watch of this process. One that is not kept gets a new one, which accepts its files."""
    if not _watches:
        Watch(slot).accept()
    return _watches[0]


class Watch(object):
    """Watches the files in the slot of a kept process. Create it before any of the program's code runs."""

    def __init__(self, slot):
        self._slot = slot
        self._task_folder = os.getcwd() + os.sep
        self._standard_library = os.path.dirname(getattr(os, "__file__", sys.prefix)) + os.sep
        self._has_own_home = os.environ.get("HOME") == os.environ.get("TMPDIR")  # under a client
        self._accepted = {}
        self._required = set()
        self._checkpoint = ""
        self.begin_job(os.environ.get(names.CHECKPOINT_VARIABLE) or names.CHECKPOINT)
        # A job that continues from a checkpoint has the files of its earlier calls.
        self._has_left = any(map(self._is_saved_work, listdir(slot)))
        _watches[:] = [self]

    def begin_job(self, checkpoint):
        """Take the name of the job's checkpoint, whose files do not count."""
        self._checkpoint = os.path.splitext(checkpoint)[0]

    def note_unpacked(self):
        """See the module's function."""
        self._required = set([name for name in self._states() if name.startswith(names.TASK_FOLDER)])

    def accept(self):
        """See the module's function."""
        if not self._has_left:
            self._accepted = self._states()
            self._required.intersection_update(self._accepted)

    def have_calls_left_files(self):
        """Return whether any call so far has created, changed or removed a file or folder that counts."""
        if not self._has_left:
            states = self._states()
            changed = [name for name in states if states[name] != self._accepted.get(name)]
            has_all = self._required.issubset(states)
            self._has_left = not has_all or not all(map(self._is_of_library, changed))
        return self._has_left

    def _is_saved_work(self, name):
        if name == self._checkpoint + names.JOURNAL_SUFFIX:  # this process may just have created it
            return lstat(self._path_of(name)).st_size > 0
        return name.startswith(self._checkpoint)

    def _states(self):
        """Return what changes with each file and folder, by its path in the slot. Doubt equals nothing."""
        states = {}
        waiting = [""]
        while waiting:
            prefix = waiting.pop()
            try:
                for name in filter(self._counts, [prefix + each for each in listdir(self._path_of(prefix))]):
                    states[name] = _state_of(self._path_of(name))
                    if states[name] == stat.S_IFDIR:
                        waiting.append(name + "/")
            except EnvironmentError:  # a thread of the task is at work, or it has taken away permissions
                states[prefix] = object()
        return states

    def _path_of(self, name):
        return os.path.join(self._slot, *name.split("/"))

    def _counts(self, name):
        if name in (names.TASK_FOLDER, names.SCRATCH):
            return True
        if "/" not in name:  # a task reaches these by ".."
            return not name.startswith((_OF_WORKER, self._checkpoint))
        return name.rpartition("/")[2] not in _NEVER_COUNTED and not name.startswith(_OF_MULTIPROCESSING)

    def _is_of_library(self, name):
        """Return whether a path is in a folder of the task's home that has the name of a loaded library."""
        top, _, in_home = name.partition("/")
        if not (self._has_own_home and top == names.SCRATCH):
            return False
        if in_home in _FOR_LIBRARIES:
            return True
        for folder in _FOR_LIBRARIES[::-1]:
            if in_home.startswith(folder + "/"):
                in_home = in_home[len(folder) + 1 :]
                break
        return self._is_library(in_home.partition("/")[0].lstrip("."))

    def _is_library(self, name):
        path = getattr(sys.modules.get(name), "__file__", None)
        if not isinstance(path, str) or name == _CACHE_OF_PROGRAM or path.startswith(self._task_folder):
            return False
        return "-packages" in path or not path.startswith(self._standard_library)


def _state_of(path):
    status = lstat(path)
    if stat.S_ISDIR(status.st_mode):
        return stat.S_IFDIR
    return status.st_mode, status.st_ino, status.st_size, status.st_mtime
