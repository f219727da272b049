"""Protects data files that are too large for the code bundle: the task reads the original file itself."""

import errno
import os
import sys

from pymw_worker import names, outputs
from pymw_worker.boinc import init_data
from pymw_worker.errors import Unloadable, Untrusted
from pymw_worker.formats import digests
from pymw_worker.system import paths

_paths = []  # real paths of the files that must not be changed
_hooks = []


def check(code, folder):
    """Check the data files that were sent separately from a Bundle, and prevent the task from changing them.

    Raises Unloadable. On a volunteer's computer a server has sent the files: they must be what the signed
    bundle says.

    Args:
        folder: the task's.
    """
    is_volunteer = os.path.exists(os.path.join(os.environ[names.SLOT_VARIABLE], init_data.NAME))
    checked = []
    for name, expected in code.large().items():
        path = paths.below(folder, name)
        if not os.path.isfile(path):
            raise Unloadable("the data file %s is missing from the task" % name)
        if is_volunteer:
            digest = digests.sha256(os.path.getsize(path))
            outputs.copy(path, digest.update)
            if digest.hexdigest() != expected:
                raise Untrusted("the data file %s is not the one that the code bundle names" % name)
        checked.append(path)
    protect(checked)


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
