"""Fails a task that writes two files which this computer's disk takes for one, as A.csv and a.csv."""

import os

from pymw_worker.files.path_strings import comparable

_WRITING_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT


class Spellings(object):
    """The names by which a task has written the files in its folder."""

    def __init__(self, folder):
        self._prefix = comparable(folder).lower() + "/"
        self._names = {}  # by the whole path in lower case

    def check(self, function, args, kwargs):
        """Look at a call of one of Python's functions for files, before it is made. Raises RuntimeError."""
        if function in ("rename", "replace") and args[1:]:
            self._names.pop((_whole(args[0]) or "").lower(), None)
            self._note(_whole(args[1]))
        elif args and (function == "mkdir" or (function.endswith("open") and _writes(args, kwargs))):
            self._note(_whole(args[0]))

    def _note(self, path):
        if not path or not path.lower().startswith(self._prefix):
            return
        parent, name = path.rsplit("/", 1)
        earlier = self._names.get(path.lower(), name)
        if earlier != name and _are_one(path, parent + "/" + earlier):
            # Not an OSError, which os.makedirs and many programs would ignore.
            raise RuntimeError(
                "%s and %s differ only by case, so this computer would merge them: give them other names"
                % (earlier, name)
            )
        self._names[path.lower()] = name


def _whole(path):
    return comparable(path) and comparable(os.path.abspath(comparable(path)))


def _writes(args, kwargs):
    mode = (args[1:] or (kwargs.get("mode", kwargs.get("flags", "r")),))[0]
    if isinstance(mode, int):
        return bool(mode & _WRITING_FLAGS)
    return isinstance(mode, str) and bool(set(mode) & set("wax+"))


def _are_one(path, other):
    stat = getattr(os.stat, "original", os.stat)  # this is not a look of the task's
    try:
        return stat(path).st_ino == stat(other).st_ino
    except OSError:
        return False
