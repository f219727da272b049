"""Decides whether a job that cannot continue is tried again on this computer, and tells the project.

A client starts a postponed job up to a hundred times, and asks the project for no work meanwhile. So only
errors that can pass by themselves postpone a job, and only a few times. Then it goes back to the project.
"""

import errno
import os

from pymw_worker.errors import Unloadable
from pymw_worker.supervisor import live
from pymw_worker.system import durable
from pymw_worker.text import message_of

AT_ONCE = 1  # seconds
SOON = 60  # seconds
LATER = 600  # seconds in which memory or disk space may become free

MOST = 5  # postponements of a job
MARK = "pymw_postponed_%d"  # an empty file in the slot for each: a full disk may still have room for a name

# Lack of disk space, memory, processes or handles; a file in use; a disk that is away for a moment.
_PASSING = "ENOSPC EDQUOT ENOMEM EAGAIN EMFILE ENFILE ENOLCK EBUSY ETXTBSY EINTR EIO ESTALE"
PASSING = [getattr(errno, name) for name in _PASSING.split() if hasattr(errno, name)]
if os.name == "nt":
    PASSING.append(errno.EACCES)  # while a virus scanner holds a file
# The same in Windows' own numbers, of which Python translates only some.
_PASSING_ON_WINDOWS = (4, 5, 8, 14, 32, 33, 39, 112, 1450, 1455)


class Postponed(Exception):
    """The job cannot continue now, but may later.

    Args:
        seconds: until the client should try again.
    """

    def __init__(self, seconds, reason):
        Exception.__init__(self, reason)
        self.seconds = seconds


def can_pass(error):
    """Return whether an EnvironmentError may go away by itself."""
    return error.errno in PASSING or getattr(error, "winerror", None) in _PASSING_ON_WINDOWS


def refusal(error, slot, client, has_saved, has_journal=False):
    """Return the Unloadable with which a job ends after an error; None if it is postponed.

    The project learns why the job waits, so that an idle computer may take it.

    Args:
        error: a Postponed or an EnvironmentError.
        has_saved: whether the task has saved a checkpoint or its outcome, which is worth waiting for.
        has_journal: whether it has finished calls, which are worth MOST tries after any error.
    """
    is_planned = isinstance(error, Postponed)
    if is_planned and error.seconds <= SOON:  # as after a shutdown: the computer lacks nothing
        return None
    count = _count(slot)
    reason = message_of(error)
    if not has_saved:
        if not (is_planned or has_journal or can_pass(error)):
            return Unloadable("the task cannot be started on this computer: %s" % reason)
        if count >= MOST:
            return Unloadable("the task was postponed %d times: %s" % (count, reason), Unloadable.BUSY)
    try:
        durable.write_in_place(slot.path(MARK % count), "".encode("ascii"))
    except EnvironmentError:
        pass  # the client's own limit remains
    live.tell_postponed(client, reason)
    return None


def note_start(slot, client):
    """Tell the project that a job has started again, if it was postponed."""
    if _count(slot):
        live.tell_resumed(client)


def _count(slot):
    """Return how often the job in a slot was postponed."""
    count = 0
    while os.path.lexists(slot.path(MARK % count)):
        count += 1
    return count
