"""Decides whose fault it is when the disk runs out during a job.

A task may exceed its limit while there is room. When the room runs out, a task above its limit fails, and its
files go at once. A task within its limit waits a moment for that, and then starts again. If no room comes,
the computer is at fault, and the task's failure is not its result.

A disk also runs out if it allows no more files, or if a quota is used up. Only a refused write shows that.
"""

import time

from pymw_worker.supervisor import workspace
from pymw_worker.system import disk_space, paths
from pymw_worker.system.clock import Deadline
from pymw_worker.system.disk_space import ALMOST_NOTHING
from pymw_worker.task_process import disk_use

# The free bytes at which a task above its limit is stopped. It writes on until the next poll, and meanwhile
# the other tasks and the client itself must still find room.
RESERVE = 100 << 20
PATIENCE = 5.0  # seconds for another job's worker to stop its task, and to remove that task's files
MOST_WAITS = 3  # for one job

_POLL_PERIOD = 0.05  # seconds


class DiskWatch(object):
    """Watches the disk of one job.

    Args:
        slot, files, options: the supervisor's Slot, Workspace and options.
        worker_options: the job's WorkerOptions.
    """

    def __init__(self, slot, files, options, worker_options):
        self._slot = slot
        self._files = files
        self._inputs = [name for name, _ in options.data]
        self._worker_options = worker_options
        # Without a client a task has no limit and no other computer; a runtime limits its task itself.
        self._is_active = slot.has_client and not options.runtime
        self._measure_below = RESERVE
        self._waits = 0
        self._inherited = 0

    def begin(self, inherited):
        """Note that a task has started, and how many bytes of earlier jobs' files it has found."""
        self._measure_below = RESERVE
        self._inherited = inherited

    def allowance(self):
        """Return the bytes of files that the task may count on; 0 if it has no limit."""
        return disk_use.allowance(self._worker_options, self._slot.folder)

    def must_stop(self):
        """Return whether the running task is above its limit, and the disk is about to be full."""
        free = self._free()
        if free is None or free >= self._measure_below:
            return False
        self._measure_below = free - ALMOST_NOTHING  # the task may have many files, and need no more room
        return self.is_task_at_fault()

    def has_run_out(self, status):
        """Return whether a full disk may have made the task fail, given the exit status of its process."""
        if not self._is_active:
            return False
        if disk_use.noted(self._files.folder) is not None:
            return True
        if status == 0:
            return False
        free = self._free()
        if free is not None and free < ALMOST_NOTHING:
            return True
        if not disk_space.is_full(self._slot.folder):
            return False
        # No figure will tell whether more room has come than the task had, so it gets only one more try.
        self._waits = max(self._waits, MOST_WAITS - 1)
        return True

    def is_task_at_fault(self):
        """Return whether the task has more files than it may count on, or had when the disk was full."""
        inputs = [paths.below(self._files.task_folder, name) for name in self._inputs]  # copies, on Windows
        own = self.peak() - self._inherited - sum(map(disk_space.taken_by, inputs))
        return 0 < self.allowance() < own

    def peak(self):
        """Return the bytes that the task's files took when the disk ran out."""
        return max(self._held(), disk_use.noted(self._files.folder) or 0)

    def remove_task_s_files(self):
        """Free the space of a task whose processes have ended. Raises EnvironmentError."""
        workspace.empty(self._files.task_folder)
        workspace.empty(self._files.scratch)

    def await_room(self, too_little):
        """Wait a moment until the task can have clearly more than this many bytes; return whether it can."""
        self._waits += 1
        if not self._is_active or self._waits > MOST_WAITS:
            return False
        needed = too_little - self._held() + 2 * ALMOST_NOTHING
        deadline = Deadline(PATIENCE)
        while not self._has_room(needed):
            if deadline.has_passed():
                return False
            time.sleep(_POLL_PERIOD)
        return True

    def _has_room(self, needed):
        free = self._free()
        return (free is None or free >= needed) and not disk_space.is_full(self._slot.folder)

    def _free(self):
        return disk_space.free(self._slot.folder) if self._is_active else None

    def _held(self):
        return disk_use.held(self._files.task_folder, self._files.folder)
