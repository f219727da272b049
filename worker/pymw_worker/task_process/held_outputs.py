"""Keeps a task's output files while its exit handlers run: these may complete a file, but not remove it.

    atexit.register(shutil.rmtree, "work")      # in a module; the program reads work/ long before it ends

Each output gets a second name outside of the task's folder, so it does not matter what code removes it.
"""

import os

from pymw_worker import outputs
from pymw_worker.system import paths

_FOLDER = "pymw_held"  # beside the task's
# A database removes these when it commits. With its journal back, it would undo the commit.
_JOURNALS = ("-journal", "-wal", "-shm", ".wal")


class HeldOutputs(object):
    """The files that a task's folder has now, as far as they match these patterns.

    A file that cannot be held or put back is skipped: the packing of the files reports what is wrong.
    """

    def __init__(self, folder, patterns):
        self._folder = folder
        self._patterns = patterns
        self._place = os.path.join(os.path.dirname(paths.whole(folder)), _FOLDER)
        self._files = []  # for each: its path, its identity, and the path of its second name
        self.release()  # what a process that was killed has left
        files = self._outputs()
        for name, path in files.items():
            if not _is_journal(name, files):
                _quietly(self._hold, path)

    def _hold(self, path):
        second = os.path.join(self._place, str(len(self._files)))
        _give_second_name(path, second)
        self._files.append((path, _identity(path), second))

    def restore(self):
        """Put back the files that have been removed. One that has become another output is not removed."""
        missing = [entry for entry in self._files if not os.path.lexists(entry[0])]
        if not missing:
            return
        present = set([_quietly(_identity, path) for path in self._outputs().values()])
        for path, identity, second in missing:
            if identity is None or identity not in present:
                _quietly(_give_second_name, second, path)

    def release(self):
        """Remove the second names."""
        for name in _quietly(os.listdir, self._place) or ():
            _quietly(os.remove, os.path.join(self._place, name))
        _quietly(os.rmdir, self._place)

    def _outputs(self):
        return outputs.chosen(_quietly(outputs.left_in, self._folder) or {}, self._patterns, {})


def _is_journal(name, files):
    return any([name.endswith(end) and name[: -len(end)] in files for end in _JOURNALS])


def _identity(path):
    """Return what a file keeps when it is renamed; None under Python 2 on Windows."""
    return os.lstat(path).st_ino or None


def _give_second_name(path, second):
    if not os.path.isdir(os.path.dirname(second)):
        os.makedirs(os.path.dirname(second))
    try:
        os.link(path, second)
    except (EnvironmentError, AttributeError):  # a file system or a sandbox without links
        import shutil

        shutil.copy2(path, second)


def _quietly(function, *args):
    try:
        return function(*args)
    except EnvironmentError:
        return None
