"""The exit statuses that BOINC clients report: what each one means, and whose fault it is.

To add one, add a line to EXIT_STATUSES. The worker's own are defined in pymw_worker/boinc/exit_codes.py.
"""

from __future__ import annotations

from enum import IntEnum
from typing import NamedTuple

from pymw_worker.boinc import exit_codes

DOWNLOAD_FAILED = -186
NOT_STARTED = -185
EXCEEDED_DISK = 196
EXCEEDED_MEMORY = 198
UNSTARTED_LATE = 200
ABORTED_BY_PROJECT = 202
ABORTED_VIA_GUI = 203
OVERDUE = 209
# After a crash of the application, the client reports the status from wait() (client/app_control.cpp): the
# signal's number, plus 128 if there is a core file. The numbers are those of Linux and macOS.
DUMPED = 128
CRASHES = {
    4: "an illegal instruction",
    5: "a trap",
    6: "an abort",
    7: "a bus error",
    8: "an arithmetic error",
    10: "a bus error",
    11: "a segmentation fault",
    12: "a forbidden system call",
    31: "a forbidden system call",
}


class Fault(IntEnum):
    """The cause of a failed result."""

    NONE = 0  # a success, or no party is at fault
    TASK = 1  # the task, which would most likely fail on other computers too
    HOST = 2  # the computer: another one may succeed
    VOLUNTEER = 3  # the volunteer, who aborted it
    UNFIT = 4  # the computer lacks what the task needs: that is its fault only if another one has it


class ExitStatus(NamedTuple):
    """The meaning of an exit status in words, and the cause of the failure."""

    meaning: str
    fault: Fault


# Exit statuses of the client (BOINC's EXIT_* and ERR_*), and of PyMW's worker and launcher.
EXIT_STATUSES = {
    # A client gives up a task after a hundred temporary exits.
    -226: ExitStatus("ended again and again without a result", Fault.HOST),
    DOWNLOAD_FAILED: ExitStatus("the computer could not download one of its files", Fault.HOST),
    NOT_STARTED: ExitStatus("BOINC could not start PyMW on this computer", Fault.HOST),
    -161: ExitStatus("an output was missing", Fault.TASK),
    -131: ExitStatus("an output was too large", Fault.TASK),
    192: ExitStatus("the client could not write its state", Fault.HOST),
    193: ExitStatus("the application was killed by a signal", Fault.HOST),
    exit_codes.ABORTED_BY_CLIENT: ExitStatus("no sign of life from the client", Fault.HOST),
    exit_codes.CHILD_FAILED: ExitStatus("the process of the task died", Fault.TASK),
    EXCEEDED_DISK: ExitStatus("used too much disk", Fault.TASK),  # its limit is the same on all computers
    197: ExitStatus("took too long", Fault.TASK),
    EXCEEDED_MEMORY: ExitStatus("needed more memory than this computer lends", Fault.UNFIT),
    199: ExitStatus("the client was ending", Fault.HOST),
    UNSTARTED_LATE: ExitStatus("not started before its deadline", Fault.HOST),
    201: ExitStatus("the computer lacks a GPU", Fault.HOST),
    ABORTED_BY_PROJECT: ExitStatus("aborted by the project", Fault.HOST),
    ABORTED_VIA_GUI: ExitStatus("aborted by the volunteer", Fault.VOLUNTEER),
    204: ExitStatus("the application ended in a way that the client could not determine", Fault.HOST),
    exit_codes.OUT_OF_MEMORY: ExitStatus("not enough memory on this computer", Fault.UNFIT),
    exit_codes.INIT_FAILURE: ExitStatus("the task could not be loaded on this computer", Fault.UNFIT),
    OVERDUE: ExitStatus("took longer than its deadline", Fault.HOST),
}
EXIT_STATUSES |= {
    signal + dumped: ExitStatus(f"PyMW's worker crashed: {crash}", Fault.HOST)
    for signal, crash in CRASHES.items()
    for dumped in (0, DUMPED)
}


def fault_of(exit_status: int) -> Fault:
    """Return what made a result fail. With exit status 0, its output was the problem.

    A task runs in a separate process, so it cannot cause an unknown status. A computer can: if the client's
    execv fails, as on a disk that is mounted noexec, the status is errno (client/app_start.cpp).
    """
    if exit_status in EXIT_STATUSES:
        return EXIT_STATUSES[exit_status].fault
    return Fault.HOST if exit_status else Fault.TASK
