"""Announces the calls of the standard library that act or block, and that have no audit event.

    os.write(1, b"done")      # cannot be taken back
    time.sleep(5)             # no tick could end it

These functions are replaced only while calls are unconfirmed, so other programs never see the substitutes.
"""

import functools
import os
import sys

_WITHOUT_EVENT = (
    "write writev pwrite pwritev sendfile splice copy_file_range posix_fallocate mkfifo mknod "
    "setpriority sched_setaffinity eventfd_write login_tty tcsetpgrp"
)
# By module. Pickle finds a function of `os` in the module of its system, so both get the same substitute.
_ACTING = {"os": _WITHOUT_EVENT, os.name: _WITHOUT_EVENT, "_posixshmem": "shm_open shm_unlink"}
_BLOCKING = {
    "time": "sleep",
    "select": "select",
    "signal": "pause sigwait sigwaitinfo sigtimedwait",
    "threading": "Condition.wait",  # events and queues wait with it
}
_SHORT_SLEEP = 0.1  # seconds; the next tick comes after it


class Announcements(object):
    """Has substitutes for these functions, which first call `announce` with whether they act."""

    def __init__(self, announce):
        self._announce = announce
        self._places = []  # for each: the module or class, the name, the original, and its substitute

    def find(self):
        """Make the substitutes for the modules that are imported now."""
        self._places = []
        substitutes = {}
        for table, acts in (_ACTING, True), (_BLOCKING, False):
            for owner, name, original in _functions_in(table):
                if id(original) not in substitutes:
                    substitutes[id(original)] = self._substitute(original, name, acts)
                self._places.append((owner, name, original, substitutes[id(original)]))

    def _substitute(self, original, name, acts):
        def substitute(*args, **kwargs):
            is_short = name == "sleep" and args and isinstance(args[0], float) and args[0] < _SHORT_SLEEP
            if not is_short:
                self._announce(acts)
            return original(*args, **kwargs)

        is_method = isinstance(original, type(substitute))
        return functools.update_wrapper(is_method and substitute or Builtin(substitute), original)

    def can_be_bypassed(self, namespaces):
        """Return whether one of these dictionaries has an original, as after `from os import write`."""
        originals = set([id(original) for _, _, original, _ in self._places])
        return any([originals.intersection(map(id, list(each.values()))) for each in namespaces])

    def install(self):
        """Put the substitutes in place, except where a call has put its own function."""
        for owner, name, original, substitute in self._places:
            if vars(owner).get(name) is original:
                setattr(owner, name, substitute)

    def remove(self):
        """Undo `install`."""
        for owner, name, original, substitute in self._places:
            if vars(owner).get(name) is substitute:
                setattr(owner, name, original)


class Builtin(object):
    """Calls a function. Like a built-in one, it is pickled by name, and becomes no method in a class."""

    def __init__(self, function):
        self._function = function

    def __call__(self, *args, **kwargs):
        return self._function(*args, **kwargs)

    def __reduce__(self):
        return self.__name__


def _functions_in(table):
    """Return the owner, the name and the value of each that this process has."""
    functions = []
    for module_name, paths in table.items():
        for path in paths.split():
            class_name, _, name = path.rpartition(".")
            owner = sys.modules.get(module_name)
            if class_name:
                owner = getattr(owner, class_name, None)
            if name in getattr(owner, "__dict__", ()):
                functions.append((owner, name, vars(owner)[name]))
    return functions
