"""Reports the task's progress to the supervisor, as a number in a file of the slot folder."""

import os
import sys
import time

from pymw_worker import names, old_paths
from pymw_worker.system import durable
from pymw_worker.task_api import reports

__name__ = old_paths.name_in_pickles(__name__)

INTERVAL = 0.5  # seconds; the client gets a report once a second

STEP = 0.0005  # of the task; used in the wasi runtime, whose clock does not advance by itself

_last_write = [None]
_part = [0, 1]  # in a job of several calls: the number of the current one, and of all


def progress(fraction):
    """Tell the volunteer's BOINC client how much of the task is done, from 0 to 1.

    It can be called a million times: it writes at most twice a second. Numbers out of range are clamped, NaN
    is ignored. Outside a worker it does nothing. Raises TypeError or ValueError if `fraction` is not a
    number.
    """
    fraction = _clamped(float(fraction))
    if fraction is not None:
        getattr(reports.host(), "tell", _tell_supervisor)(fraction)


def _tell_supervisor(fraction):
    fraction = (_part[0] + fraction) / _part[1]
    if sys.platform == "wasi":
        now, interval = fraction, STEP
    else:
        now, interval = time.time(), INTERVAL
    if _last_write[0] is not None and 0 <= now - _last_write[0] < interval:
        return
    _last_write[0] = now
    slot = os.environ.get(names.SLOT_VARIABLE)
    if slot:
        _write(os.path.join(slot, names.PROGRESS), fraction)


def begin_job():
    """From now on, report progress for the next job of a kept process."""
    _part[:] = 0, 1
    _last_write[0] = None


def begin_part(number, parts):
    """From now on, report progress for one of several equal parts of the task; the first is 0."""
    _part[:] = number, parts
    reports.begin(None)  # calls of a map have no futures that could show reports
    progress(0)


def parts_begun():
    """Return how many parts of the task have begun; 1 if it has no parts."""
    return _part[0] + 1


def read_progress(path):
    """Return the number in a progress file, or None if there is none."""
    try:
        return _clamped(float(durable.read_plain(path, 32).decode("ascii")))
    except (IOError, OSError, ValueError):
        return None


def _clamped(fraction):
    """Return the number clamped to 0...1; None for NaN."""
    if fraction != fraction:
        return None
    return min(max(fraction, 0.0), 1.0)


def _write(path, fraction):
    """Overwrite the number in one call and with the same length, so that a reader never sees half of it."""
    line = ("%.6f\n" % fraction).encode("ascii")
    try:
        handle = os.open(path, os.O_WRONLY | os.O_CREAT | getattr(os, "O_BINARY", 0), 438)  # mode 0666
        try:
            os.write(handle, line)
        finally:
            os.close(handle)
    except OSError:  # a full disk must not end the task; the next call tries again
        pass
