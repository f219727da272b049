"""Turns each call of Python's functions for files and environment variables into a use by the running calls.

An observer gets the call's error number or None, and then its arguments.
"""

import errno
import glob  # noqa: F401  so that it is observed even in the call that first imports it
import os
import re
import sys
import threading

from pymw_worker.files import evidence, file_watch
from pymw_worker.reads import calls, sites, states, uses
from pymw_worker.task_api import watched_functions

try:  # a call that imports sqlite3 then gets the observed `connect`
    import _sqlite3  # noqa: F401
except ImportError:
    pass

_NOT_FOUND = (errno.ENOENT, errno.ENOTDIR)
_IN_URI = re.compile(r"file:(?://)?([^?#]+)")
_MOST_LOGS = 10000

_process = calls.process
_get_ident = threading.get_ident  # novm
_installed = {}  # the observer of each Watched
_logs = set()  # the files that were opened for appending: a handler of logging keeps its file open
_loop = [None]  # the place in the code of the last loop over os.environ


def install():
    """Observe the functions of those modules that are imported."""
    packages = set([place.partition(".")[0] for place, _ in _OF_MODULES])
    _process.awaited = [package for package in packages if package not in sys.modules]
    for function, note in _OBSERVERS + _of_imported_modules():
        if function is not None and function not in _installed:
            _installed[function] = _observer(note)
            function.observe(_installed[function])


def remove():
    """Undo `install`."""
    while _installed:
        function, observer = _installed.popitem()
        function.forget(observer)


def _observer(note):
    def observe(frame, error, args, kwargs):
        tasks = _process.tasks
        if not tasks:
            return
        task = tasks.get(_get_ident())
        if task is not None:
            running = [task.call]
        elif _process.is_program and threading.current_thread() is threading.main_thread():  # novm
            return
        else:  # any of the calls may have started this thread
            running = [each.call for each in list(tasks.values())]
        try:
            note(_Event(frame, error, running, task is not None), *args, **kwargs)
        except Exception:
            for call in running:
                call.is_incomplete = True

    return observe


class _Event(object):
    """One call of a watched function.

    Attributes:
        is_certain: Whether it is known which call has made it.
    """

    __slots__ = ("_frame", "calls", "error", "is_certain", "is_own", "site")

    def __init__(self, frame, error, running, is_of_task):
        self._frame, self.error, self.calls = frame, error, running
        self.is_certain = is_of_task or (len(running) == 1 and not _process.is_program)

    def matters(self):
        """Find the attributes `site` and `is_own`; return False if the asker is a routine."""
        self.site = sites.of(self._frame)
        self.is_own = self.site.asker in (sites.OWN, sites.LOADER)
        return self.site.asker != sites.ROUTINE

    def place(self):
        """Return what tells the asker's present instruction from others."""
        frame = sites.asker_of(self._frame)
        return id(frame.f_code), frame.f_lasti

    def script(self):
        """Return the source at a site of LOADER, which may read only the compiled copy."""
        return sites.asker_of(self._frame).f_locals["self"].path

    def uses(self, name, is_path=True):
        """Return the Uses of the calls for which a reading counts."""
        found = []
        for call in self.calls:
            if not is_path or call.counts(name, self.is_own):
                found.append(call.uses_of(self.site.owner))
                call.note_site(self.site, name, self._frame)
        return found

    def find(self, given, certainty):
        """Note that the asker has found a path, or has missed it."""
        path, is_relative = calls.absolute(given)
        if self.error is None:
            for each in self.uses(path):
                each.find(path, is_relative, certainty)
        elif self.error in _NOT_FOUND and (self.is_own or not evidence.is_cache(given)):
            for each in self.uses(path):
                each.miss(path, is_relative)

    def write(self, given, is_appending=False):
        """Note that the asker has written a file, whoever it is."""
        if self.error is not None or not self.is_certain:
            return
        path, is_relative = calls.absolute(given)
        (call,) = self.calls
        if call.counts(path, True):
            self.matters()
            call.uses_of(self.site.owner).write(path, is_relative, is_appending)
            if is_appending and len(_logs) < _MOST_LOGS:
                _logs.add(path)

    def search(self, pattern, is_relative):
        """Note that the asker lists the matches of an absolute pattern."""
        for each in self.uses(pattern):
            each.search(pattern, is_relative)


def _text(path, folder_descriptor=None):
    """Return a path as a string; "" for a descriptor, and for what is relative to one."""
    if type(path) is not str:
        try:
            path = os.fsdecode(path)  # novm
        except TypeError:
            return ""
    return path if folder_descriptor is None and "\0" not in path else ""


def _open(event, file=None, mode="r", *args, **kwargs):
    path = _text(file)
    if not path or not isinstance(mode, (str, int)):
        return
    use = file_watch.use_of_open("open", mode)
    if use in (file_watch.ANEW, file_watch.APPENDED) or "x" in str(mode):
        event.write(path, use == file_watch.APPENDED)
    elif event.matters():
        certainty = uses.UPDATED if use == file_watch.UPDATED else uses.CERTAIN
        if event.site.asker != sites.LOADER:
            event.find(path, certainty)
        elif event.error is None:
            event.find(event.script(), certainty)


def _open_descriptor(event, path=None, flags=0, mode=None, dir_fd=None, **others):
    if not isinstance(flags, int):
        return
    if flags & os.O_CREAT and flags & os.O_EXCL:
        letters = "x"
    elif flags & os.O_WRONLY and not flags & os.O_TRUNC:  # as in Path.touch: it cannot read, and keeps all
        letters = "a"
    else:
        letters = None
    _open(event, _text(path, dir_fd), letters or int(flags))


def _connect(event, database=None, *args, **kwargs):
    path = _text(database)
    in_uri = kwargs.get("uri") and _IN_URI.match(path)
    if path and event.error is None and event.matters():
        event.find(in_uri.group(1) if in_uri else path, uses.UPDATED)


def _rename(event, src=None, dst=None, src_dir_fd=None, dst_dir_fd=None, **others):
    source, target = _text(src, src_dir_fd), _text(dst, dst_dir_fd)
    if source and target:
        event.write(target)


def _stat(event, path=None, *args, **kwargs):
    given = _text(path, kwargs.get("dir_fd"))
    if not given or not event.matters() or _is_part_of_search(event):
        return
    path = calls.absolute(given)[0]
    if path in _logs:
        return
    if event.is_own:
        event.find(given, uses.TESTED if event.site.is_test else uses.POSSIBLE)
    elif event.error is None and not path.endswith(".py"):  # its compiled code may open the file next
        event.find(given, uses.POSSIBLE)
    elif event.error is not None and _process.scope.is_at_home(path):  # elsewhere they look for much
        event.find(given, uses.TESTED)


def _test(event, path=None, *args, **kwargs):
    given = _text(path, kwargs.get("dir_fd"))
    if given and event.matters() and event.is_own:  # libraries search PATH with os.access
        event.error = None if states.status_of(given) else errno.ENOENT
        event.find(given, uses.TESTED)


def _list(event, path=None, **others):
    given = os.curdir if path is None else _text(path)
    if not given or not event.matters() or _is_part_of_search(event):
        return
    folder, is_relative = calls.absolute(given)
    if event.is_own or is_relative or folder not in sys.path:  # libraries look for their plugins there
        event.search(os.path.join(states.escaped(folder), "*"), is_relative)


def _is_part_of_search(event):
    """Return whether a pattern covers the event. Not every way to search is watched."""
    return event.site.is_search and event.calls[0].has_pattern


def _search(event, folder, pattern):
    if not pattern or event.error is not None or not event.matters():
        return
    for call in event.calls:
        call.has_pattern = True
    base, is_relative = calls.absolute(folder or os.curdir)
    whole = os.path.normpath(os.path.join(states.escaped(base), pattern))
    event.search(whole, int(is_relative and not os.path.isabs(pattern)))


def _glob(event, pathname=None, root_dir=None, recursive=False, **others):
    pattern = _text(pathname)
    _search(event, _text(root_dir), pattern if recursive else pattern.replace("**", "*"))


def _glob_of_path(event, path, pattern=None, **others):
    _search(event, _text(path), _text(pattern))


def _rglob_of_path(event, path, pattern=None, **others):
    _search(event, _text(path), os.path.join("**", _text(pattern) or "*"))


def _loop_over_variables(event, *args):
    _loop[0] = event.place()


def _variable(event, variables, key=None):
    name = _text(key)
    if not name or name.startswith("PYMW_") or not event.matters() or not event.is_own:
        return
    if event.place() != _loop[0]:  # as in dict(os.environ), which asks for none by its name
        for each in event.uses(name, False):
            each.variables.add(name)


def _of_imported_modules():
    pairs = [(watched_functions.of_module(*places.split()), note) for places, note in _OF_MODULES]
    return tuple(pairs)


_OBSERVERS = (
    (watched_functions.OPEN, _open),
    (watched_functions.OS_OPEN, _open_descriptor),
    (watched_functions.RENAME, _rename),
    (watched_functions.REPLACE, _rename),
    (watched_functions.STAT, _stat),
    (watched_functions.ACCESS, _test),
    (watched_functions.LISTDIR, _list),
    (watched_functions.SCANDIR, _list),
)
_OF_MODULES = (
    ("os._Environ.__getitem__", _variable),
    ("os._Environ.__iter__", _loop_over_variables),
    ("glob.iglob", _glob),
    ("pathlib.Path.glob", _glob_of_path),
    ("pathlib.Path.rglob", _rglob_of_path),
    ("_sqlite3.connect sqlite3.dbapi2.connect sqlite3.connect", _connect),
)
if os.name == "nt":  # there, these don't call os.stat
    _OF_MODULES += tuple([("ntpath." + name, _test) for name in ("exists", "lexists", "isfile")])
