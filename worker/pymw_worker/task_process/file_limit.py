"""Tells a task which option to raise when it fails because one of its files has reached the job's disk limit.

The system says only "File too large", and libraries such as numpy and SQLite do not even pass that on. The
exception keeps its class, so that it concerns only its own call, and the program can still catch it.
"""

import errno
import os

from pymw_worker import names
from pymw_worker.task_process import in_wasi

HINT = "a file has reached the task's disk limit: state its need with disk=, or write less"

_SIGXFSZ = 25  # on Linux and macOS; the kernel sends it with each write that it refuses
_OF_SIGNAL = (-_SIGXFSZ, 128 + _SIGXFSZ)  # the exit statuses of a program, and of a shell that has run it

_limit = []  # its bytes, if the worker has set it
_signals = []  # has an entry if one has come during the running call


def watch(nbytes):
    """Notice from now on when this process meets the limit, which the worker has set."""
    try:
        import _signal as signal  # the program may have its own module `signal`
    except ImportError:  # before Python 3.5, that name is built in
        import signal

    _limit[:] = [nbytes]
    signal.signal(signal.SIGXFSZ, _note_signal)


def _note_signal(number, frame):
    _signals[:] = [number]


def begin_call():
    """Forget that an earlier call has met the limit. It may have caught the error, and gone on."""
    del _signals[:]


def explain(errors, slot, folder):
    """Add the HINT to an exception if the limit has caused it.

    Args:
        errors: the exception, and its causes.
        folder: the task's.
    """
    if not (errors and (_limit or in_wasi.HERE)):  # the runtime has its own limit
        return
    try:
        if _signals or [error for error in errors if _shows_limit(error, slot, folder)]:
            _add_hint(errors[0])
    except Exception:  # the exception's own code has failed, and must not take its place
        pass


def _shows_limit(error, slot, folder):
    """Return whether an exception says that the limit was met, perhaps by another process."""
    if isinstance(error, EnvironmentError):
        return error.errno == errno.EFBIG
    status = vars(error).get("returncode")  # as in CommandFailed and CalledProcessError
    if not (status and _limit):
        return False
    return status in _OF_SIGNAL or _has_full_file(folder) or _has_full_file(os.path.join(slot, names.SCRATCH))


def _has_full_file(top):
    for folder, _, files in os.walk(top):
        for name in files:
            if os.lstat(os.path.join(folder, name)).st_size == _limit[0]:
                return True
    return False


def _add_hint(error):
    """Put the HINT into an exception's message; or into a note, if its class composes that message."""
    if isinstance(error, EnvironmentError) and error.strerror:
        error.strerror = "%s (%s)" % (error.strerror, HINT)
        error.args = (error.errno, error.strerror) + error.args[2:]
    elif error.args == (str(error),):
        error.args = ("%s (%s)" % (error.args[0], HINT),)
    else:
        error.__notes__ = list(getattr(error, "__notes__", [])) + [HINT]
