"""Protects data files that are too large for the code bundle: the task reads the original file itself.

Only a program is copied. A client's download has no execute bit, and a program that is started through a link
looks for its libraries beside the original.
"""

import errno
import os
import sys

from pymw_worker import names, outputs
from pymw_worker.boinc import init_data
from pymw_worker.errors import Unloadable, Untrusted
from pymw_worker.formats import digests
from pymw_worker.system import durable, paths
from pymw_worker.task_process import in_wasi

_paths = []  # real paths of the files that must not be changed
_hooks = []


def check(code, folder):
    """Check the data files that were sent separately from a Bundle, and prevent the task from changing them.

    Raises Unloadable, EnvironmentError. On a volunteer's computer a server has sent the files: they must be
    what the signed bundle says.

    Args:
        folder: the task's.
    """
    is_volunteer = os.path.exists(os.path.join(os.environ[names.SLOT_VARIABLE], init_data.NAME))
    programs = [] if os.name == "nt" or in_wasi.HERE else code.large_programs()
    checked = []
    for name, expected in code.large().items():
        path = paths.below(folder, name)
        if not os.path.isfile(path):
            raise Unloadable("the data file %s is missing from the task" % name)
        if name in programs:
            _make_runnable(code, name, path, is_volunteer)
        if is_volunteer:
            digest = digests.sha256(os.path.getsize(path))
            outputs.copy(path, digest.update)
            if digest.hexdigest() != expected:
                raise Untrusted("the data file %s is not the one that the code bundle names" % name)
        if not os.path.islink(path):  # a copy, as on Windows; only the supervisor may change a download
            code.set_facts({name: path})
        checked.append(path)
    protect(checked)


def _make_runnable(code, name, path, is_volunteer):
    """Make a large program like a small one. The user's own original serves if it can be run."""
    if os.path.islink(path) and (is_volunteer or not os.access(path, os.X_OK)):
        import shutil  # it takes milliseconds, and few tasks need it

        try:
            shutil.copyfile(
                path, path + durable.TEMPORARY
            )  # a checkpoint syncs it with the task's other files
        except EnvironmentError:
            if sys.exc_info()[1].errno != errno.EFBIG:
                raise
            raise Unloadable(
                "the program %s is larger than a task's disk space: state its need with disk=" % name
            )
        durable.rename(path + durable.TEMPORARY, path)
    if not os.access(path, os.X_OK):
        code.set_facts({name: path})


def protect(files):
    """Make Python refuse to open these files for writing; they replace those of an earlier call.

    This does not stop C code and other programs, and has no effect before Python 3.8.
    """
    _paths[:] = [os.path.realpath(path) for path in files]
    if _paths and not _hooks and hasattr(sys, "addaudithook"):
        _hooks.append(_refuse)
        sys.addaudithook(_refuse)  # novm


def _refuse(event, args):
    if event == "open" and _paths and type(args[2]) is int and args[2] & (os.O_WRONLY | os.O_RDWR):
        if type(args[0]) is str and os.path.realpath(args[0]) in _paths:
            why = "this large input file is the original, not a copy: open it for reading, or copy it"
            raise IOError(errno.EACCES, why, args[0])
