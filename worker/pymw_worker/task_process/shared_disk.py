"""Gives a task with the option shared_disk its program's directory, sys.path and checkpoints.

supervisor/shared_disk.py has started this process. Nothing else looks at the shared disk, which may hang.
"""

import errno
import os
import stat
import sys

from pymw_worker import names
from pymw_worker.errors import Unloadable, Untrusted
from pymw_worker.formats import arguments, container, program_environment
from pymw_worker.formats import shared_disk as wishes
from pymw_worker.system import durable, paths
from pymw_worker.task_api import task_files
from pymw_worker.task_process import lookups

_KEY = os.environ.get(names.UNCONFINED_VARIABLE)  # taken now: a task may change its variables
# A task with its own files has the paths in its program's directory redirected there (files/redirection.py),
# and a run is usually in that directory. This prefix leads to the real one; join scripts need Linux anyway.
_ROOT = "/proc/self/root"


def read(arguments_path):
    """Return a job's Arguments and its Wish, if any. Raises Untrusted, FormatError, EnvironmentError.

    The signature is checked again, on the bytes that are used: a server can have the client write files.
    """
    if _KEY is None:
        return arguments.read(arguments_path), None
    from pymw_worker.formats import signatures  # only now, so that other tasks start sooner

    data = durable.read_bytes(arguments_path)
    box = container.read(data, arguments.KIND)
    if _KEY and not signatures.is_signed_with(box, arguments.KIND, _KEY):
        raise Untrusted("the arguments file has changed since its signature was checked")
    return arguments.read(data), wishes.read(box)


def begin_job(wish):
    """Direct a job's checkpoints to the shared disk. Raises Unloadable if this computer lacks that disk."""
    from pymw_worker import checkpoint
    from pymw_worker.task_api.call_checkpoints import CallCheckpoints

    lack = _lack(wish)
    if lack:
        raise Unloadable(paths.to_text(lack), Unloadable.UNSHARED)
    if wish.checkpoints:
        checkpoint.use_shared_disk(CallCheckpoints(_ROOT + wish.checkpoints, wish.calls))
        task_files.watch(_ROOT + wish.checkpoints)


def _lack(wish):
    """Return why this computer cannot run a task; "" if it can."""
    version = "%d.%d" % tuple(sys.version_info[:2])
    if version != wish.version:
        return "its %s is Python %s, and the program's is %s" % (wish.python, version, wish.version)
    if not os.access(wish.directory, os.X_OK):
        return "it does not see the program's directory %s" % wish.directory
    # The program has made that one, so it also tells the shared disk from a local one with the same paths.
    if wish.checkpoints and not _is_private(_ROOT + wish.checkpoints):
        return "it cannot write to %s, so it has another disk or user than the program" % wish.checkpoints
    return ""


def _is_private(folder):
    """Return whether we can write to a folder that is not another user's: loading a checkpoint runs code."""
    if not os.access(folder, os.W_OK | os.X_OK):
        return False
    status = os.stat(folder)
    # NFS may show another owner, and a Windows share may show any mode.
    return status.st_uid == os.getuid() or not status.st_mode & (stat.S_IWGRP | stat.S_IWOTH)


def enter(wish, code):
    """Make this process like its program's, after a Bundle has been unpacked into the task's folder."""
    if _KEY:  # the script starts its client with `&`, after which all descendants ignore these signals
        import signal

        signal.signal(signal.SIGINT, signal.default_int_handler)
        signal.signal(signal.SIGQUIT, signal.SIG_DFL)
    if wish.checkpoints:
        _compare_environment(_ROOT + wish.checkpoints)
    sys.path[2:] = wish.path  # after the worker's archive and that folder
    find_modules_in_place(wish, code)
    if wish.is_in_place:
        # The folder's copies come last. A compiled module, or a package without __init__.py, would lack the
        # libraries and data that are beside the original.
        sys.path.append(sys.path.pop(1))
        os.chdir(wish.directory)
        os.environ["PWD"] = wish.directory


def _compare_environment(folder):
    """Begin to compare tools and variables with the program's. Raises FormatError, EnvironmentError."""
    try:
        data = durable.read_bytes(os.path.join(folder, program_environment.NAME))
    except EnvironmentError:
        if sys.exc_info()[1].errno == errno.ENOENT:  # a stored job of PyMW 1.x
            return
        raise
    lookups.compare_with(program_environment.read(data))


def find_modules_in_place(wish, code):
    """Give the modules of a Bundle their paths on the shared disk."""
    sys.meta_path.insert(0, _SentModules(code, wish.path))


class _SentModules(object):
    """Imports the user's modules with the text that was sent, but at their own paths.

    Their data and compiled parts are beside them there, and the user may edit them while a study runs.
    """

    def __init__(self, code, path):
        self._code = code
        self._members = code.modules()
        self._path = path
        self._finders = list(sys.meta_path)  # with those of editable installations

    def find_spec(self, name, path=None, target=None):
        stem = name.replace(".", "/")
        sent = [member for member in (stem + "/__init__.py", stem + ".py") if member in self._members]
        if not sent:
            return None
        for finder in self._finders:
            spec = hasattr(finder, "find_spec") and finder.find_spec(name, path or self._path)
            if spec and os.path.basename(spec.origin or "") == os.path.basename(sent[0]):
                spec.loader = _loader(name, spec.origin, self._code.module(sent[0]))
                return spec
        return None  # it has been removed, so the copy in the task's folder is used


def _loader(name, path, source):
    """Return the loader of a module's file that compiles this text, whatever the file has now."""
    import linecache
    from importlib.machinery import SourceFileLoader  # novm

    loader = SourceFileLoader(name, path)
    loader.get_code = lambda name: loader.source_to_code(source, path)
    linecache.cache[path] = len(source), None, source.decode("utf-8", "replace").splitlines(True), path
    return loader
