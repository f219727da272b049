"""Recognizes a task that needs another process of the program's computer.

    queue = multiprocessing.Manager().Queue()
    master.submit(work, queue)              # a library may do this for its progress bar

A proxy is the address of the manager's process, and a SharedMemory is a name. Both can be pickled, so only
the attempt shows that they lead nowhere, by an error that does not say why.
"""

from __future__ import annotations

import re

from pymw_worker.formats import missing_list

from pymw.interfaces.base import Task
from pymw.tasks.ending import Ending

_SEARCHED = 20_000  # characters at the end of a traceback, which a volunteer may have written
# A frame in `multiprocessing`, the frames below it, and their exception. Workers of all releases write that.
_FAILURE_IN = r'multiprocessing[/\\]{module}\.pyc?", line \d+, in {function}\r?\n(?: .*\n)*{errors}Error\b'
_ANY = r"[\w.]*"  # it depends on the system: Windows has a ValueError for the address of a Unix socket
_SHARED_MEMORY = "a block of SharedMemory"
_OTHER_PROCESS = "another process, such as that of a multiprocessing.Manager"
_SYMPTOMS = {
    _SHARED_MEMORY: _FAILURE_IN.format(module="shared_memory", function="__init__", errors="FileNotFound"),
    _OTHER_PROCESS: _FAILURE_IN.format(module="connection", function="Client", errors=_ANY),
}
_NEED = (
    "needs something that exists only on this computer: {}. Pass the data as an argument and return the "
    "results, or run it on multicore"
)


def of_failure(end: Ending) -> str:
    """Return the note for an attempt that has failed for such a need; "" for any other."""
    traceback = (end.traceback or end.stderr)[-_SEARCHED:]  # a job without a result has only its stderr
    for needed, symptom in _SYMPTOMS.items():
        if re.search(symptom, traceback):
            return f"The task {_NEED.format(needed)}"
    return ""


def of_rehearsal(task: Task, end: Ending) -> str:
    """Return the warning for a task that has succeeded only because it ran here; "" for any other."""
    if f"{missing_list.FOUND_MEMORY}:" not in end.facts.get(missing_list.FACT, ""):
        return ""
    return f"{task.work.name} would fail on volunteers' computers, because it {_NEED.format(_SHARED_MEMORY)}"
