"""Gives a task's files their further paths: those that its program uses, and those in its home folder."""

import os
import sys

from pymw_worker.files.path_strings import current_folder
from pymw_worker.system import durable

_MAX_COPIED = 250 * 1000 * 1000  # bytes in the task's home; they count towards its limit of disk space


class PlacedFiles(object):
    """The folders and the second paths of files that a task has during its call.

    Args:
        is_worker: Whether the task runs in the volunteers' worker.
    """

    def __init__(self, is_worker):
        self._is_worker = is_worker
        self._made = []  # each path with the state of its file, or with None for a folder
        self._pointing = []  # the target and the path of each symbolic link from `point`

    def make_folder(self, path):
        """Create a folder with its parents, as far as that is possible."""
        if not os.path.lexists(path):
            self.make_folder(os.path.dirname(path))
            quietly(os.mkdir, path)  # Windows cannot have every name
            self._made.append((path, None))

    def link(self, source, target):
        """Give a file, or those of a folder, a second path."""
        if os.path.isdir(source):
            for name in os.listdir(source):
                self.link(os.path.join(source, name), os.path.join(target, name))
        elif os.path.exists(source):
            if not os.path.lexists(target):
                self.make_folder(os.path.dirname(target))
                quietly(_second_name, source, target)
            elif not self._is_worker:  # there, it is from before the task's last checkpoint
                return
            self._made.append((target, state_of(source)))

    def point(self, target, path):
        """Turn the copy of a file into a symbolic link to it: a program looks for its library beside itself.

        That lasts only for the call, because whatever collects outputs or clears the folder ignores links.
        """
        state = quietly(state_of, target)
        if state is None or quietly(state_of, path) != state:  # the task changed one before its checkpoint
            return
        if os.name == "posix" and sys.version_info >= (2, 6) and sys.platform != "wasi":
            relative = os.path.relpath(target, os.path.dirname(path))  # novm
            if _replace(path, lambda new_path: os.symlink(relative, new_path)):
                self._pointing.append((target, path))

    def states(self):
        """Return the state in which each file was placed, by its normalized path."""
        return dict([(os.path.normpath(path), state) for path, state in self._made])

    def remove(self):
        """Remove the files that the task has not changed, and the folders that are empty then."""
        while self._pointing:
            _end_pointing(*self._pointing.pop())
        current = quietly(current_folder)
        for path, state in self._made[::-1]:
            if state is None:
                if os.path.normpath(path) != current:  # an initializer may have gone there for all calls
                    quietly(os.rmdir, path)
            elif quietly(state_of, path) == state:
                quietly(os.remove, path)
        self._made = []


class Home(object):
    """Fills the task's home with copies as far as it can: nltk refuses links that lead out of its folder."""

    def __init__(self):
        self._room = _MAX_COPIED
        self._copies = {}  # their paths, by the identity of the original

    def add(self, source, target):
        """Give a file, or those of a folder, their place in the home."""
        if os.path.isdir(source):
            for name in sorted(os.listdir(source)):
                self.add(os.path.join(source, name), os.path.join(target, name))
        elif os.path.exists(source):
            quietly(os.makedirs, os.path.dirname(target))
            quietly(self._add_file, source, target)

    def _add_file(self, source, target):
        import shutil

        status = os.stat(source)
        identity = status.st_ino or source  # Python 2 has no such numbers on Windows
        if quietly(os.path.getsize, target) == status.st_size:  # from an earlier process of this task
            return
        quietly(os.remove, target)  # a crash may have left a part of it
        if identity in self._copies:  # the user's home has a link here
            try:
                os.symlink(self._copies[identity], target)
            except (EnvironmentError, AttributeError):
                _second_name(self._copies[identity], target)
        elif status.st_size <= self._room:
            shutil.copy2(source, target)
            self._room -= status.st_size
            self._copies[identity] = target
        else:
            _second_name(source, target)


def _end_pointing(target, path):
    """Give a link's name to its file, unless the task has put something else there."""
    if os.path.islink(path) and os.path.realpath(path) == os.path.realpath(target):
        _replace(path, lambda new_path: _second_name(target, new_path))


def _replace(path, create):
    """Replace a file by what create(new_path) makes; return whether the disk and the sandbox allow that."""
    new_path = path + durable.TEMPORARY
    durable.discard(new_path)
    try:
        create(new_path)
        durable.rename(new_path, path)
    except EnvironmentError:
        durable.discard(new_path)
        return False
    return True


def state_of(path):
    """Return what changes when a file is written."""
    status = os.stat(path)
    return status.st_size, int(status.st_mtime * 1000)


def _second_name(source, target):
    try:
        if os.path.islink(source):  # a large file, or a link from `point`, which is relative
            os.symlink(os.path.join(os.path.dirname(source), os.readlink(source)), target)
        else:
            os.link(source, target)
    except (EnvironmentError, AttributeError):  # a file system or a sandbox without links
        import shutil

        shutil.copy2(source, target)


def quietly(function, *args):
    """Return function(*args), or None if it fails: the task itself notices what it lacks."""
    try:
        return function(*args)
    except (EnvironmentError, ValueError):
        return None
