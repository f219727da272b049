"""Finds out whether the disk was full when a task failed. supervisor/disk_watch.py acts on that.

The exception rarely tells: numpy's has no errno, and other libraries raise their own. The free space does not
tell either, because the task may have removed its files on its way out. So the disk counts as full if
the task has written and removed as many bytes as are free now, or if it has got an OSError without an errno
on a disk with less room than it has asked for.
"""

import gc
import os

from pymw_worker import names
from pymw_worker.boinc import init_data
from pymw_worker.system import disk_space, durable
from pymw_worker.system.disk_space import ALMOST_NOTHING

_of_job = []  # the DiskUse of the job that this process runs


def allowance(worker_options, slot):
    """Return the bytes of files that a task may count on; 0 if it has no limit.

    The client's bound is far larger than the task's own limit, but not all arguments state that.
    """
    return worker_options.most or init_data.known(slot).integer("rsc_disk_bound")


def held(folder, slot):
    """Return the bytes of the files in a task's folder, and of its temporary files."""
    return disk_space.taken_by(folder) + disk_space.taken_by(os.path.join(slot, names.SCRATCH))


class DiskUse(object):
    """Counts what a job's task writes, from now on.

    Args:
        worker_options: the job's WorkerOptions.
        slot, folder: absolute paths; the last is the task's folder.
    """

    def __init__(self, worker_options, slot, folder):
        self._slot = slot
        self._folder = folder
        self._allowance = allowance(worker_options, slot)
        self._written_before = _written_by_process()

    def note_if_full(self, errors):
        """Return whether a full disk may have caused a failure; if so, tell the supervisor.

        It is called for each call that raises, so the usual case costs only one small file and two numbers.

        Args:
            errors: the exception, and its causes.
        """
        free = self._free()
        if free is None:
            return False
        is_refused = bool([error for error in errors if disk_space.is_refusal(error)])
        is_unexplained = bool([error for error in errors if type(error) is IOError and error.errno is None])
        written = _written_by_process() - self._written_before
        if is_unexplained:  # numpy first reserves the space for a large array, and then writes nothing
            written = max(written, self._allowance)
        if not is_refused and free >= written + ALMOST_NOTHING:
            return False
        taken = held(self._folder, self._slot)
        removed = max(0, written - taken)
        # With all the room that it asked for, a task has more likely rewritten a file than filled the disk.
        is_likely = is_refused or is_unexplained or free < self._allowance + ALMOST_NOTHING
        has_filled = is_likely and free < removed + ALMOST_NOTHING
        if has_filled:
            self._note(taken + min(removed, free))
        elif is_refused:
            self._note(taken)
        return has_filled or is_refused

    def _free(self):
        """Return the free bytes of the disk; None if they are unknown."""
        free = disk_space.room(self._slot)
        if free is None or free >= ALMOST_NOTHING:
            return free
        gc.collect()  # garbage may keep a removed file open, and leave no room for the outcome
        return disk_space.room(self._slot)

    def _note(self, peak):
        try:
            durable.write_in_place(os.path.join(self._slot, names.DISK_FULL), ("%d" % peak).encode("ascii"))
        except EnvironmentError:
            pass  # the disk is still full, so the supervisor can see the task's files itself


def begin_job(worker_options, slot, folder):
    """Start the DiskUse of this process's next job, if that has a client. Call it before the task's code."""
    if os.path.exists(os.path.join(slot, init_data.NAME)):
        _of_job[:] = [DiskUse(worker_options, slot, folder)]


def note_if_full(errors):
    """Do what DiskUse.note_if_full does, for the present job."""
    return bool(_of_job) and _of_job[0].note_if_full(errors)


def noted(slot):
    """For the supervisor: return the bytes that the task had when the disk was full; None if it was not."""
    path = os.path.join(slot, names.DISK_FULL)
    if not os.path.lexists(path):
        return None
    try:
        return int(durable.read_plain(path, 20))
    except (EnvironmentError, ValueError):
        return 0


def _written_by_process():
    """Return the bytes that this process and its ended children have written; 0 except on Linux."""
    try:
        fields = durable.read_bytes("/proc/self/io").decode("ascii").split()
        return int(fields[fields.index("wchar:") + 1])
    except (EnvironmentError, ValueError):
        return 0
