"""Tells where a saved ending has come from if a release before 2.0.0 has saved it, without its origin.

The evidence is the name of the task's worker, which the program has chosen and has saved with the ending. The
run's last interface proves nothing, because a run can move between interfaces.
"""

from __future__ import annotations

import re

from pymw.tasks import ending
from pymw.tasks.ending import Ending

_OF_OWN_CORES = re.compile(r"worker \d+|\d+")  # multicore and generic
_OF_PROJECT = re.compile(r"computer .*|a volunteer")


def origin_of(end: Ending, worker: str | None, handle: str | None, attempts: int) -> str:
    """Return ending.VOLUNTEER unless a task's row shows that one of the user's own workers has ended it.

    Then return "", which leaves the choice to the interface: a user's own interface may give such names to
    workers that it does not trust.
    """
    if _OF_OWN_CORES.fullmatch(worker or ""):
        return ""
    # An executor's workers may have no names. A project's job has a handle, but a later attempt erases it.
    was_never_a_job = handle is None and attempts <= 1 and not _OF_PROJECT.fullmatch(worker or "")
    is_of_pool = "pid" in end.facts
    return "" if was_never_a_job and is_of_pool else ending.VOLUNTEER
