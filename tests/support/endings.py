"""Every ending without a result that a worker or a client can report, from the code's own lists."""

from __future__ import annotations

from typing import NamedTuple

from pymw.boinc.protocol.exit_statuses import ABORTED_BY_PROJECT, EXIT_STATUSES
from pymw_worker.boinc import exit_codes
from pymw_worker.errors import Unloadable


class Ending(NamedTuple):
    """A client's report. A worker exits with 0, and states its status in stderr."""

    name: str
    exit_status: int
    stderr: str = ""


def _stated(name: str, status: int, *lines: str) -> Ending:
    return Ending(name, 0, "\n".join(["", *lines, f"{exit_codes.STATED}{status}", ""]))


_KINDS = [kind or "other" for name, kind in vars(Unloadable).items() if name.isupper()]
_BUSY = f"pymw unloadable: {Unloadable.BUSY}"

OF_WORKERS = [
    *(
        _stated(f"killed-{kind}", exit_codes.INIT_FAILURE, exit_codes.KILLED + kind, _BUSY)
        for kind in exit_codes.KILLS
    ),
    *(_stated(f"unloadable-{kind}", exit_codes.INIT_FAILURE, f"pymw unloadable: {kind}") for kind in _KINDS),
    *(_stated(name, status) for name, status in exit_codes.OF_STATUS.items() if status != exit_codes.OK),
]
# A client says that the project has aborted a job only if that is so.
OF_CLIENTS = [
    Ending(f"status{status}", status) for status in (0, *EXIT_STATUSES) if status != ABORTED_BY_PROJECT
]
