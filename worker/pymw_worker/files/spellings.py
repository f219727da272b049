"""Fails a task that writes two files which this computer's disk takes for one, as A.csv and a.csv."""

import os

from pymw_worker.files.path_strings import comparable
from pymw_worker.formats import member_names
from pymw_worker.system.interpreters import original

_WRITING_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT
_DEVICES = "\\\\.\\"  # begins their absolute paths on Windows


class Spellings(object):
    """The names by which a task has written the files in its folder, and its temporary ones."""

    def __init__(self, folder):
        self._prefix = comparable(folder).lower() + "/"
        self._temporary = (comparable(os.environ.get("TMPDIR")) or self._prefix).lower().rstrip("/") + "/"
        self._names = {}  # by the whole path in lower case
        self._listed = {}  # the names in the last listing of each folder

    def check(self, function, args, kwargs):
        """Look at a call of one of Python's functions for files, before it is made. Raises RuntimeError."""
        args = args or [kwargs[key] for key in ("file", "path", "database") if key in kwargs]
        if function in ("rename", "replace") and args[1:]:
            old, new = [_whole(path) or "" for path in args[:2]]
            self._names.pop(old.lower(), None)
            if old.lower() != new.lower():
                self._note(args[1])
            else:  # the disk may keep the old spelling
                self._names[new.lower()] = new.rsplit("/", 1)[-1]
        elif args and function in ("mkdir", "utime"):  # Path.touch only calls utime if it finds a file
            self._note(args[0])
        elif args and function == "connect":  # SQLite creates a database that is missing
            self._note(args[0], is_surely_file=False)
        elif args and function.endswith("open") and _writes(args, kwargs):
            self._note(args[0])

    def _note(self, given, is_surely_file=True):
        path = _whole(given) or ""
        roots = [root for root in (self._prefix, self._temporary) if path.lower().startswith(root)]
        if not roots:
            if path and os.name == "nt":
                _check_for_device(comparable(given))
            return
        if os.name == "nt":
            _check_for_windows(comparable(given).rsplit("/", 1)[-1], is_surely_file)
        # Its folders too: os.makedirs("k/x") creates no folder k if there is a K.
        parts = path.split("/")
        for index in range(max(roots, key=len).count("/"), len(parts)):
            self._note_name("/".join(parts[:index]), parts[index], is_surely_file)

    def _note_name(self, parent, name, looks_at_disk):
        path = parent + "/" + name
        earlier = self._names.get(path.lower())
        if earlier is None and looks_at_disk and path.lower().startswith(self._prefix):
            earlier = self._other_spelling(parent, name)  # an input, or a file of compiled code
        if earlier not in (None, name) and _are_one(path, parent + "/" + earlier):
            raise RuntimeError(
                "%s and %s differ only by case, so this computer would merge them: give them other names"
                % (earlier, name)
            )
        self._names[path.lower()] = name

    def _other_spelling(self, folder, name):
        """Return the name that an existing file has on the disk, if that differs by case; otherwise None."""
        if name in self._listed.get(folder, ()):  # a task may write to thousands of its inputs
            return None
        try:
            original(os.stat)(folder + "/" + name)  # most files are new, and a folder may have many
            names = original(os.listdir)(folder)
        except OSError:
            return None
        self._listed[folder] = set(names)
        return ([each for each in names if each.lower() == name.lower() and each != name] + [None])[0]


def _check_for_windows(name, is_surely_file):
    """Raise RuntimeError for a name that Windows changes. os.makedirs, for one, would ignore an OSError."""
    if name.strip(".") and name != name.rstrip(". "):
        raise RuntimeError("Windows drops the dot or space at the end of %r: choose another name" % name)
    if is_surely_file and ":" in name[2:]:  # earlier, it ends the name of a drive
        raise RuntimeError("Windows would hide %r in another file: choose a name without a colon" % name)


def _check_for_device(path):
    """Raise RuntimeError if this version of Windows takes a file's path for a device."""
    if path.lower() == "nul" or path.startswith("//"):  # os.devnull, and its absolute path
        return
    name = path.rsplit("/", 1)[-1]
    if member_names.is_device(name) and os.path.abspath(path).startswith(_DEVICES):
        raise RuntimeError("Windows takes %r for a device, and would not save it: choose another name" % name)


def _whole(path):
    return comparable(path) and comparable(os.path.abspath(comparable(path)))


def _writes(args, kwargs):
    mode = (args[1:] or (kwargs.get("mode", kwargs.get("flags", "r")),))[0]
    if isinstance(mode, int):
        return bool(mode & _WRITING_FLAGS)
    return isinstance(mode, str) and bool(set(mode) & set("wax+"))


def _are_one(path, other):
    stat = original(os.stat)
    try:
        return stat(path).st_ino == stat(other).st_ino
    except OSError:
        return False
