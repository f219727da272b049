"""Chooses the worker's exit code for a task, from those that BOINC can describe (lib/error_numbers.h)."""

import re

from pymw_worker.errors import Unloadable
from pymw_worker.formats import outcome

OK = 0
ABORTED_BY_CLIENT = 194
CHILD_FAILED = 195
OUT_OF_MEMORY = 205
INIT_FAILURE = 206

# After each error exit a client doubles its pause before it contacts the project, up to hours, and even keeps
# the error to itself until then (client/client_state.cpp, report_result_error). So the worker and the
# launcher end with OK, and state their exit code in stderr, after these words.
STATED = "pymw exit status: "
STATED_WITHIN = 400  # characters at the end of stderr

# A worker that gives a job back after a kill names its kind in stderr, after these words. The task was killed
# although the computer has room; while it has none; or after it had used most of a batch job's memory. The
# rest of the report is that of a busy computer, so that the job is tried again.
KILLED = "pymw killed: "
WITH_ROOM, IN_SHORTAGE, IN_BATCH_JOB = "room", "shortage", "batch"
KILLS = (WITH_ROOM, IN_SHORTAGE, IN_BATCH_JOB)

# The worker's exit code by the status of the task's outcome. An exception of the function is a result like
# any other; a problem of the computer is an error, so that the project tries another computer.
OF_STATUS = {
    outcome.VALUE: OK,
    outcome.EXCEPTION: OK,
    outcome.UNRETURNABLE: OK,
    outcome.UNLOADABLE: INIT_FAILURE,
    outcome.MEMORY: OUT_OF_MEMORY,
    outcome.DIED: CHILD_FAILED,
}


def of(delivered):
    """Return the exit code for an Outcome. A function that no computer can load counts as a success."""
    if delivered.status == outcome.UNLOADABLE and delivered.type == Unloadable.PROGRAM:
        return OK
    return OF_STATUS[delivered.status]


def true_status(reported, stderr):
    """Return a job's real exit code: the worker may exit with 0 and state a failure in stderr."""
    stated = not reported and re.search("\n%s([0-9]{3})" % STATED, stderr[-STATED_WITHIN:])
    return int(stated.group(1)) if stated else reported


def stated_kill(stderr):
    """Return one of KILLS if a job was given back after a kill; otherwise ""."""
    pattern = "\n%s(%s)\npymw unloadable: " % (KILLED, "|".join(KILLS))
    stated = re.search(pattern, stderr[-STATED_WITHIN:])
    return stated.group(1) if stated else ""
