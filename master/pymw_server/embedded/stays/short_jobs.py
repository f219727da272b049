"""Decides which jobs take part in stays, as carriers or as guests."""

from __future__ import annotations

from pymw.boinc.protocol.jobs import Workunit
from pymw_worker import names

from pymw_server.embedded.scheduling import learning

# A longer job gains nothing from a stay, and needs its client: a guest's checkpoints end with the stay.
_LONGEST_SECONDS = 300.0


def may_carry(workunit: Workunit, fpops: float) -> bool:
    """Return whether a job is worth an invitation on a computer of this speed."""
    is_task = any(file.logical_name == names.BUNDLE for file in workunit.inputs)
    is_short = learning.is_unknown(workunit) or workunit.seconds_on(fpops) <= _LONGEST_SECONDS
    return is_task and is_short and not workunit.gpu
