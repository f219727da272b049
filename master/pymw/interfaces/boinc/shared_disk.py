"""The parts of a job that are for the option shared_disk."""

from __future__ import annotations

from pymw.boinc.protocol.backend import Backend
from pymw.errors import InterfaceError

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
