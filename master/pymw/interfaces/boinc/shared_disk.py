"""The parts of a job that are for the option shared_disk."""

from __future__ import annotations

from collections.abc import Sequence

from pymw_worker.formats.shared_disk import Wish

from pymw.boinc.protocol.backend import Backend
from pymw.errors import InterfaceError
from pymw.interfaces.base import Task
from pymw.interfaces.packing.job import GroupJob
from pymw.tasks.shared_disk import new_identifier

SUPERVISORS_PYTHON = "3.6-"  # whichever the app version has: it only starts the program's own


def refusal(backend: Backend, replicas: int) -> InterfaceError | None:
    """Return why a project cannot run such tasks, if this many computers get each; None if it can."""
    if not backend.is_embedded:
        return InterfaceError(
            "shared_disk=True needs an embedded project (pymw project create), because a stock BOINC server "
            "cannot tell which computers have your disk"
        )
    if replicas > 1:
        return InterfaceError(
            "shared_disk=True cannot be used with a quorum, because several computers would write the same "
            "files: set min_quorum and target_nresults to 1"
        )
    return None


def wish(job: Task, data_names: Sequence[str], has_run: bool) -> Wish | None:
    """Return what the worker must know of a job; None if it lacks the option."""
    if job.options.place is None:
        return None
    calls = dict(job.tasks) if isinstance(job, GroupJob) else {0: job}
    # A call that was cancelled meanwhile is still made, and must not find another one's state.
    identifiers = [new_identifier() for _ in range(max(calls, default=0) + 1)]
    for position, call in calls.items():
        identifiers[position] = call.checkpoints
    return job.options.wish(identifiers, data_names, has_run)
