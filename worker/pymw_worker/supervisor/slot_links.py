"""Removes the links that would keep a client from using a slot again.

Under the SELinux policies of Fedora, RHEL and Debian, the client may delete only plain files and folders in
its slots. It skips a slot that it cannot empty, and after a hundred such slots for each processor it starts
no job of any project (client/app.cpp, get_free_slot). "Link" here also means a pipe or a socket.

Nothing here raises: a job's result matters more than its slot, and the next job tries again.
"""

import os
import re
import stat
import sys

from pymw_worker.boinc import init_data

# The names that workers of all releases give to what they put into a slot.
_OURS = re.compile("pymw_|[a-z2-7]{8}\\.(tsk|all|kpt|kin)\\Z")
_DEEPEST = 200  # folders; each takes a descriptor and a frame
# On Windows the launcher clears the slot, and a browser has no links.
_IS_UNIX = hasattr(os, "fchdir") and sys.platform != "wasi"


def remove_own(slot):
    """Remove all links from the Slot of a job that has ended for good, and whose processes have ended."""
    if not (_IS_UNIX and slot.has_client):
        return
    try:
        links = _survey(slot.folder)[0]
        if links and not slot.is_lost():  # after the survey, so that none is a later job's
            _remove(slot.folder, links)
    except EnvironmentError:
        pass


def remove_abandoned(slot):
    """Remove the links that ended jobs have left in the client's other slots.

    A job that is aborted without a process cannot do that itself. Neither
    a missing process nor a free lock shows that a job has ended, because it may be preempted or postponed.
    Only the client knows, and it then deletes all plain files.
    """
    slots = os.path.dirname(slot.folder)
    if not (_IS_UNIX and slot.has_client and os.path.basename(slots) == "slots"):
        return
    try:
        numbers = [name for name in os.listdir(slots) if name.isdigit()]
    except EnvironmentError:
        return
    for number in numbers:
        folder = os.path.join(slots, number)
        if os.path.lexists(os.path.join(folder, init_data.NAME)):  # the usual case
            continue
        try:
            if _is_ours(folder):
                links, has_files = _survey(folder)
                if links and not has_files:
                    _remove(folder, links)
        except EnvironmentError:  # the client, or another worker, is emptying it too
            pass


def _is_ours(folder):
    """Return whether all that is left in a slot is a worker's. A task can make links only in such folders."""
    return all([_OURS.match(name) for name in os.listdir(folder)])


def _survey(folder):
    """Return the identities of the links below a folder, and whether it has a plain file."""
    links, files = set(), []

    def note(name, status):
        if stat.S_ISREG(status.st_mode):
            files[:] = [name]
        else:
            links.add(_identity(status))

    _walk(folder, note)
    return links, bool(files)


def _remove(folder, links):
    """Remove the links of a survey, but no newer ones: the client may have started a job there meanwhile."""

    def remove(name, status):
        if _identity(status) in links:
            os.remove(name)

    _walk(folder, remove)


def _identity(status):
    """Return a value that tells a link from a later one with the same inode."""
    return status.st_ino, status.st_mtime, stat.S_IFMT(status.st_mode)


def _walk(folder, visit):
    """Call visit(name, status) for all but the folders below a folder. Raises EnvironmentError.

    The name is in the current directory. With paths, a task that still runs could put a link in the place of
    a folder, and have any file removed. Python before 3.3 has no `dir_fd`.
    """
    origin = os.open(os.curdir, os.O_RDONLY)
    try:
        _enter(folder, visit, 0)
    finally:
        os.fchdir(origin)
        os.close(origin)


def _enter(path, visit, depth):
    """Do the work of `_walk` in one folder, and leave the current directory anywhere."""
    descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_NOFOLLOW)
    try:
        os.fchdir(descriptor)
        for name in os.listdir(os.curdir):
            os.fchdir(descriptor)
            try:
                status = os.lstat(name)
                if not stat.S_ISDIR(status.st_mode):
                    visit(name, status)
                elif depth < _DEEPEST:
                    _enter(name, visit, depth + 1)
            except EnvironmentError:  # it has just gone, or a task has locked it; the others still count
                pass
    finally:
        os.close(descriptor)
