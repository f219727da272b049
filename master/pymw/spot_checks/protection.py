"""Unix: confines the process of a check, and lets decoys decide whether the program's files are safe."""

from __future__ import annotations

import os
import resource
from contextlib import closing
from pathlib import Path

from pymw_worker.posix import sandbox
from pymw_worker.supervisor.decoys import Decoys
from pymw_worker.task_process import self_check


def enter(slot: str, needed: list[str]) -> bool:
    """Do what sandbox.enter_read_only does; return whether writing and the network are really stopped.

    An empty file stays beside the slot.
    """
    # The core dump of a fork would hold all of the program's memory.
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    outside = str(Path(slot).parent)
    with closing(Decoys(outside, outside)) as decoys:
        if not sandbox.enter_read_only(slot, needed):
            return False
        stopped = self_check.what_is_stopped(decoys.path, decoys.slot, decoys.port, os.getppid())
    return self_check.WRITING in stopped and self_check.NETWORK in stopped
