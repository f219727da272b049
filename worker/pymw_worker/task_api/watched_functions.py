"""Tells listeners when Python opens, names or looks for a file. It needs Python 3.

The functions are replaced, and only while they have a listener. An audit hook would also see io.FileIO, but
it cannot be removed, and makes id() four times slower, which slows down calls that write nothing.
"""

import functools
import io  # novm
import operator
import os
import sys
import types


class Watched(object):
    """Does the same as one of Python's functions. Like it, it is pickled by name, and becomes no method.

    Args:
        places: the dotted names under which modules keep the function.
    """

    def __init__(self, function, places):
        self._function = getattr(function, "original", function)  # files/ may have replaced it for a task
        self._places = places
        self._listeners = {}
        self._observers = {}
        self._diversions = {}
        functools.update_wrapper(self, self._function)

    def __call__(self, *args, **kwargs):
        function = self._function
        if self._diversions:
            for diversion in list(self._diversions.values()):
                function = functools.partial(diversion, function)
        try:
            result = function(*args, **kwargs)
        except Exception:
            for observer in list(self._observers):
                observer(sys._getframe().f_back, getattr(sys.exc_info()[1], "errno", None) or 0, args, kwargs)
            sys.exc_info()[1].__traceback__ = sys.exc_info()[2].tb_next  # hides this frame since Python 3.11
            raise
        for listener in list(self._listeners):
            listener(*args, **kwargs)
        for observer in list(self._observers):
            observer(sys._getframe().f_back, None, args, kwargs)
        return result

    def __reduce__(self):
        name = self.__qualname__  # novm
        holder, last_name = _resolve("%s.%s" % (self.__module__, name))
        if getattr(holder, last_name, None) is self:
            return name
        # A module has kept it since its import, as in a default `opener=open`.
        return operator.getitem, ((self._function,), 0)

    def __eq__(self, other):  # shutil and others look for it in os.supports_dir_fd
        return other is self or other is self._function

    def __hash__(self):
        return hash(self._function)

    def listen(self, listener):
        """Call a function with the arguments of each call that has succeeded."""
        self._listeners[listener] = None
        self._install()

    def observe(self, observer):
        """Call a function after each call, with the caller's frame, the errno or None, args and kwargs."""
        self._observers[observer] = None
        self._install()

    def divert(self, key, diversion):
        """Call a function in the place of Python's, with that one before the arguments."""
        self._diversions[key] = diversion
        self._install()

    @property
    def unwatched(self):
        """Python's own function."""
        return self._function

    def forget(self, listener):
        """Undo `listen` or `observe`, or `divert` with this key."""
        self._listeners.pop(listener, None)
        self._observers.pop(listener, None)
        self._diversions.pop(listener, None)
        self._install()

    def _install(self):
        is_needed = self._listeners or self._observers or self._diversions
        for place in self._places:
            holder, name = _resolve(place)
            if self == getattr(holder, name, None):  # other code's replacement stays
                setattr(holder, name, self if is_needed else self._function)


class _WatchedMethod(Watched):
    def __get__(self, instance, kind=None):
        return self if instance is None else types.MethodType(self, instance)


def _resolve(place):
    """Return the object that has a dotted name's last part, or None, and that part."""
    parts = place.split(".")
    holder = sys.modules.get(parts[0])
    for part in parts[1:-1]:
        holder = getattr(holder, part, None)
    return holder, parts[-1]


def _of_os(name, *more_places):
    # Before Python 3.11, pathlib has its own references.
    function = getattr(os, name, None)  # not every system has links
    watched = Watched(function, ["os." + name, "pathlib._normal_accessor." + name] + list(more_places))
    watched.__module__ = "os"  # where pickle finds it; the original stays in the module os.name
    return watched


def of_module(place, *more_places):
    """Return the Watched for the dotted names of a function or method; None until the first is imported."""
    if place not in _by_place:
        holder, name = _resolve(place)
        if not hasattr(holder, name):
            return None
        kind = _WatchedMethod if isinstance(holder, type) else Watched
        watched = _by_place[place] = kind(getattr(holder, name), (place,) + more_places)
        watched.__module__ = place.partition(".")[0]
    return _by_place[place]


_by_place = {}
_PLACES_OF_OPEN = "builtins.open io.open _io.open bz2._builtin_open tarfile.bltn_open"
OPEN = Watched(io.open, _PLACES_OF_OPEN.split() + ["pathlib._normal_accessor.open"])
OS_OPEN = _of_os("open")
RENAME = _of_os("rename")
REPLACE = _of_os("replace")
LINK = _of_os("link")
SYMLINK = _of_os("symlink")
STAT = _of_os("stat")
ACCESS = _of_os("access")
# After `from os import listdir`, a function's pickle has posix.listdir.
LISTDIR = _of_os("listdir", os.name + ".listdir")
SCANDIR = _of_os("scandir", os.name + ".scandir")
