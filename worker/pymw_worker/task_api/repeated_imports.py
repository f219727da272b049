"""Keeps the program's files whole while a worker imports the program's modules again.

    LOG = open("steps.log", "w")       # in a module: each worker would erase what the program has written
    LOG.write("step,value\\n")          # and would write this line once more

The program's import has done that work. So a repeated import that would truncate an existing file gets a
scratch file instead. If that is still open when the import ends, it then appends to the real file, until
a task chooses a position in it. An archive or an HDF5 file cannot be continued like that. It is closed, so
that a call which writes to it raises.
"""

import os
import sys
import weakref

_USUAL_MODE = 438  # 0o666, as `open` creates files
_imports = {}  # the running _Import of each thread, by the thread's id
watchers = []  # each is called when an import begins, and returns what to call when it has ended

try:
    from _thread import get_ident  # novm
except ImportError:
    from thread import get_ident  # novm


def run(function, *arguments):
    """Return function(*arguments), which may import modules that the program has imported."""
    if sys.version_info < (3, 4) or is_running():  # such a Python is not on the program's computer
        return function(*arguments)
    from pymw_worker.task_api import compiled_openers
    from pymw_worker.task_api.watched_functions import OPEN, OS_OPEN

    endings = [watcher() for watcher in watchers]
    current = _imports[get_ident()] = _Import(OS_OPEN.unwatched)
    OPEN.divert(current, current.open)
    OS_OPEN.divert(current, current.open_descriptor)
    libraries = compiled_openers.Diversion(current.open_in_library)
    try:
        return function(*arguments)
    finally:
        libraries.end()
        OPEN.forget(current)
        OS_OPEN.forget(current)
        del _imports[get_ident()]
        current.end()
        for ending in endings:
            ending()


def is_running():
    """Return whether this thread is repeating an import."""
    return get_ident() in _imports


def is_library(path):
    """Return whether a module's file belongs to Python or to an installed package."""
    folders = path.replace(os.sep, "/").split("/")
    if "site-packages" in folders or "dist-packages" in folders or path.startswith("<frozen"):
        return True
    return path.startswith(os.path.dirname(getattr(os, "__file__", sys.executable)) + os.sep)


def before_first_seek(file, stop_appending):
    """Call stop_appending(file) before code chooses a position, which a file that appends would ignore."""
    reference = weakref.ref(file)  # a cycle would delay the closing of a file that is dropped

    def seek(offset, whence=os.SEEK_SET):
        file = reference()
        if (offset, whence) != (0, os.SEEK_END) and vars(file).pop("seek", None):
            file.flush()
            stop_appending(file)
        return type(file).seek(file, offset, whence)

    file.seek = seek


class _Import(object):
    """The files of one import, with those of the modules that it imports in turn."""

    def __init__(self, os_open):
        self._os_open = os_open
        self._created = set()  # the real paths of files that did not exist before
        self._scratch = {}  # the paths of the scratch files, by the real paths that they stand for
        # (weak reference, real path) of those for writing. `open(name, "w").write(text)` must close its file.
        self._files = []
        self._archives = []  # the same for the libraries' objects that have files of their own formats

    def open(self, original, *args, **kwargs):
        """Do what `open` does."""
        if len(args) > 7 or kwargs.get("opener") or not self._is_own_code():
            return original(*args, **kwargs)
        opened = []

        def opener(path, flags):
            opened.append(_real(path))
            return self._os_open(self._divert(path, flags), flags, _USUAL_MODE)

        file = original(*args, **dict(kwargs, opener=opener))
        if opened and file.writable():
            # A library such as gzip or zipfile would append its trailer to the program's file.
            caller = sys._getframe(2)
            if hasattr(file, "encoding") or not is_library(caller.f_code.co_filename):
                self._files.append((weakref.ref(file), opened[0]))
            elif caller.f_code.co_name == "__init__":
                self._note_archive(caller.f_locals.get("self"), opened[0])
        return file

    def open_in_library(self, instance, path, flags):
        """Return the path that compiled code opens for a library's new object."""
        if not self._is_own_code():
            return path
        if flags & os.O_TRUNC:
            self._note_archive(instance, _real(path))
        return self._divert(path, flags)

    def _note_archive(self, archive, real):
        if hasattr(type(archive), "close") and type(archive).__weakrefoffset__:
            self._archives.append((weakref.ref(archive), real))

    def open_descriptor(self, original, path, flags, *args, **kwargs):
        """Do what `os.open` does."""
        if kwargs.get("dir_fd") is None and self._is_own_code():
            path = self._divert(path, flags)
        return original(path, flags, *args, **kwargs)

    def _is_own_code(self):
        """Return whether this import runs one of the program's modules. A library may renew its cache."""
        if _imports.get(get_ident()) is not self:
            return False
        frame = sys._getframe()
        while frame.f_code is not run.__code__:
            if frame.f_code.co_name == "<module>":
                return not is_library(frame.f_code.co_filename)
            frame = frame.f_back
        return False

    def _divert(self, path, flags):
        """Return the path to open instead."""
        real = _real(path)
        if flags & os.O_CREAT and not os.path.exists(real):
            self._created.add(real)
        if real in self._created:
            return path
        truncates = flags & os.O_TRUNC and not flags & os.O_EXCL
        if truncates and real not in self._scratch and os.path.isfile(real):
            import tempfile

            descriptor, self._scratch[real] = tempfile.mkstemp(prefix="pymw-import-")
            os.close(descriptor)
        return self._scratch.get(real, path)

    def end(self):
        """Let the files that are still open append to the real ones, and remove the scratch files."""
        for reference, real in self._files:
            file = reference()
            if file is None:
                continue
            try:
                file.flush()  # also a new file: what is written later is a call's
                if real in self._scratch:
                    self._append(file, real)
            except (ValueError, EnvironmentError):  # it is closed, or the real one cannot be written
                pass
        self._close_archives()
        for path in self._scratch.values():
            try:
                os.remove(path)
            except EnvironmentError:  # Windows removes no open file
                pass

    def _close_archives(self):
        for reference, real in self._archives:
            archive = reference()
            try:
                if archive is not None and real in self._scratch:
                    archive.close()
            except Exception:  # a library may raise anything for a file that is unfinished
                pass

    def _append(self, file, real):
        self._reopen(file, real, os.O_APPEND)
        before_first_seek(file, lambda same_file: self._reopen(same_file, real, 0))
        if hasattr(file, "reconfigure"):  # other workers append, too, and none may get to close the file
            file.reconfigure(line_buffering=True)

    def _reopen(self, file, real, flags):
        """Let a file object use the real file, at its present position."""
        position = os.lseek(file.fileno(), 0, os.SEEK_CUR)
        access = os.O_RDWR if file.readable() else os.O_WRONLY
        descriptor = self._os_open(real, access | flags | getattr(os, "O_BINARY", 0))
        try:
            os.lseek(descriptor, position, os.SEEK_SET)
            os.dup2(descriptor, file.fileno(), False)
        finally:
            os.close(descriptor)


def _real(path):
    return os.path.realpath(os.fsdecode(path))  # novm
