"""Tells where a saved ending has come from if a release before 2.0.0 has saved it, without its origin.

The evidence is the name of the task's worker, which the program has chosen and has saved with the ending. The
run's last interface proves nothing, because a run can move between interfaces.
"""

from __future__ import annotations

import re

from pymw.tasks import ending, log_facts
from pymw.tasks.ending import Ending

_OF_OWN_CORES = re.compile(r"worker \d+|\d+")  # multicore and generic
_OF_PROJECT = re.compile(r"computer .*|a volunteer")
_STATED_BY_PROJECT = "cpu"  # a fact of each job's log, whatever its volunteer sends


def origin_of(end: Ending, worker: str | None, handle: str | None, attempts: int) -> str:
    """Return ending.VOLUNTEER unless a task's row shows that one of the user's own workers has ended it.

    Then return "", which leaves the choice to the interface: a user's own interface may give such names to
    workers that it does not trust.
    """
    is_bare_number = worker is not None and worker == end.facts.get(log_facts.HOST)  # before 1.0.0
    if is_bare_number or _OF_PROJECT.fullmatch(worker or ""):
        return ending.VOLUNTEER
    if _OF_OWN_CORES.fullmatch(worker or ""):
        return ""
    # A worker may have no name. A project's job has a handle, but a later attempt erases it.
    may_be_job = worker is None and (handle is not None or attempts > 1)
    if may_be_job or _STATED_BY_PROJECT in end.facts:
        return ending.VOLUNTEER
    is_of_pool = "pid" in end.facts
    is_of_thread = worker is not None and "python" not in end.facts  # it has any name, and writes no log
    return "" if is_of_pool or is_of_thread else ending.VOLUNTEER
