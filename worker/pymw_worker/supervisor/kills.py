"""Decides what follows when a task's process is killed under a client, which is usually for memory.

A kill is SIGKILL. In a shortage of memory it is also a signal that asks the process to end, as earlyoom's.

A kill counts against the task only if the computer has room afterwards. Otherwise the volunteer's own
programs may need the memory. A client with a postponed job asks for no work, so only a checkpoint is worth
postponing for. The project counts the kills of the jobs that it gets back (pymw_server/protocol/kills.py).

    the job has      with room                                  in a shortage
    a checkpoint     starts again; at the third kill it fails   is postponed
    finished calls   starts again; at the third kill it ends    ends
    nothing          ends                                       ends

A job that ends is given back. If it goes on after crashes (crashes.py), it only leaves out the killed call.
A checkpoint on a shared disk needs no postponing, because the next computer finds it.
"""

import os

from pymw_worker import names
from pymw_worker.boinc import exit_codes
from pymw_worker.posix import memory, memory_watch
from pymw_worker.supervisor import process, workspace

MOST = 3  # kills in a row, without a new checkpoint
MOST_IN_ALL = 100  # with checkpoints, which need not mean progress; as clients limit temporary exits
PAUSE = 2.0  # seconds before the next start
SHUTDOWN_SPREAD = 1.0  # seconds in which a shutdown's signal reaches the worker, after it has ended the task
MOST_OF_BATCH_JOB = 0.75  # of what it lends; its other calls and its workers have used the rest

START_AGAIN, POSTPONE, LEAVE_OUT, GIVE_BACK, FAIL = (
    "start again",
    "postpone",
    "leave out",
    "give back",
    "fail",
)


class Kills(object):
    """The kills of one job.

    Args:
        files, client: the supervisor's Workspace and Client.

    Attributes:
        kind: that of the last kill; one of exit_codes.KILLS.
    """

    def __init__(self, files, client):
        self.kind = None
        self._files = files
        self._client = client
        self._count = 0
        self._saves_elsewhere = False  # on a shared disk

    def next_step(self, peak, may_go_on):
        """Note a kill, and return what the job does next. Raises EnvironmentError.

        Args:
            peak: the most bytes that the task has had.
            may_go_on: whether the job may go on without its running call.
        """
        self.kind = kind_of_kill(peak, self._client.lent_memory)
        self._note_saved_elsewhere()
        has_checkpoint = workspace.may_exist(self._files.checkpoint)
        has_saved = self._saves_elsewhere or bool(self._files.saved_work())
        if self.kind == exit_codes.IN_SHORTAGE:
            if has_checkpoint:
                return POSTPONE
            return LEAVE_OUT if has_saved and may_go_on else GIVE_BACK
        if (has_saved or may_go_on) and self._has_tries_left():
            return START_AGAIN
        if may_go_on:
            self._files.state.kills = 0
            return LEAVE_OUT
        is_stuck = (has_checkpoint or self._saves_elsewhere) and self.kind == exit_codes.WITH_ROOM
        return FAIL if is_stuck else GIVE_BACK

    def _note_saved_elsewhere(self):
        """Begin the count anew if the task has saved a checkpoint on a shared disk since the last kill."""
        sign = self._files.path(names.SAVED_ELSEWHERE)
        if os.path.lexists(sign):
            workspace.remove(sign)
            self._saves_elsewhere = True
            self._files.state.kills = 0

    def _has_tries_left(self):
        """Count a kill against the task; return whether it may start again."""
        self._count += 1
        self._files.state.kills += 1
        self._files.remember()
        return self._files.state.kills < MOST and self._count <= MOST_IN_ALL


class ShortageSign(object):
    """Shows the task whether memory is short, so that it can judge the kill of a program that it has run.

    The task could look only afterwards, when that program's memory is free again (wrappers/command.py).

    Args:
        files: the supervisor's Workspace.
    """

    def __init__(self, files):
        self._files = files
        self._is_shown = None  # an earlier run may have left it

    def show(self, is_short):
        """Make or remove the sign. It is a folder, because mkdir follows no link that the task has made."""
        if is_short == self._is_shown:
            return
        self._is_shown = is_short
        try:
            (os.mkdir if is_short else os.rmdir)(os.path.join(self._files.folder, names.SHORTAGE))
        except OSError:
            pass  # it is so already, or the disk is full


def is_kill(status, watch):
    """Return whether a task's process was killed, given its exit status and the worker's MemoryWatch."""
    if status in process.ENDED_FROM_OUTSIDE:
        return watch.has_seen_shortage() or memory_watch.is_short(memory.supplies())
    return status == process.KILLED


def is_in_batch_job():
    """Return whether a batch system has lent this computer, and so limits its memory."""
    return os.path.isfile(os.path.join(os.pardir, os.pardir, names.BATCH_JOB))  # a worker runs in slots/N


def kind_of_kill(peak, lent):
    """Return one of exit_codes.KILLS for a task that has just been killed.

    Args:
        peak: the most bytes that it has had.
        lent: the bytes that the client lends to all tasks; 0 if unknown.
    """
    if is_in_batch_job() and peak >= MOST_OF_BATCH_JOB * lent > 0:
        return exit_codes.IN_BATCH_JOB
    if all([has_room(supply, peak, lent) for supply in memory.supplies()]):
        return exit_codes.WITH_ROOM
    return exit_codes.IN_SHORTAGE


def has_room(supply, peak, lent):
    """Return whether other programs leave a killed task as much memory as it can expect.

    That is clearly more than it has had, or most of this Supply, or all that the volunteer lends.
    """
    scarce = memory_watch.SCARCE * supply.total  # below that, earlyoom may kill even a small task
    expected = min(scarce + 2 * peak, supply.total * 2 / 3.0, lent or supply.total)
    return supply.available >= max(scarce, expected)
