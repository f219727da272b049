"""Decides which jobs may stay, and which guests fit into them: a client never raises a job's bounds."""

from __future__ import annotations

import json
import re
import sqlite3
from collections.abc import Collection
from dataclasses import replace

from pymw.boinc.protocol.jobs import MOST_FPOPS, Workunit
from pymw_worker import names
from pymw_worker.stay import messages

from pymw_server.embedded.records.app_versions import AppVersion
from pymw_server.embedded.records.stays import Carrier
from pymw_server.embedded.scheduling import learning
from pymw_server.embedded.scheduling.request import Computer

_LONGEST_SECONDS = 300.0  # a longer job gains nothing from a stay, and its client can plan with it
_LEAST_MEMORY = 256e6  # bytes: the next guest may be known to need more than the first
_SHORTEST_LIMIT, _INSTEAD = 120.0, 12 * 3600.0  # seconds; a client replaces a shorter time limit (app.cpp)
_PYTHON = re.compile(r"(?:^| )--python[ =](\S+)")
_BYTES = "SELECT total(nbytes) FROM input_file WHERE name IN (SELECT value FROM json_each(?))"


def may_carry(workunit: Workunit, fpops: float) -> bool:
    """Return whether a job is worth an invitation on a computer of this speed."""
    is_task = any(file.logical_name == names.BUNDLE for file in workunit.inputs)
    return is_task and not workunit.gpu and _is_short(workunit, fpops)


def with_room(workunit: Workunit, computer: Computer) -> Workunit:
    """Return a carrier's workunit with bounds that leave room for guests."""
    memory = min(_LEAST_MEMORY, computer.lent_memory / computer.processors or _LEAST_MEMORY)
    return replace(
        workunit,
        rsc_fpops_bound=max(workunit.rsc_fpops_bound, MOST_FPOPS),  # see `time_limit`
        memory_bound=max(workunit.memory_bound, memory),
        disk_bound=workunit.disk_bound + messages.MOST_KEPT,
    )


def time_limit(workunit: Workunit, fpops: float) -> float:
    """Return the seconds after which a client would stop a job. In a stay, the project does that."""
    seconds = workunit.rsc_fpops_bound / fpops
    return seconds if seconds >= _SHORTEST_LIMIT else _INSTEAD


def kind(carrier: Carrier) -> object:
    """Return what is equal for the stays that get the same guests."""
    own = carrier.workunit
    shared_files = tuple(file.file for file in own.inputs if file.sticky)
    return carrier.host, carrier.app_version, shared_files, own.cores, own.memory_bound, own.disk_bound


def missing_files(carrier: Carrier, guest: Workunit, kept: Collection[str]) -> set[str]:
    """Return the inputs of a guest that an answer must bring, given those that the worker has `kept`."""
    return {file.file for file in guest.inputs} - {file.file for file in carrier.workunit.inputs} - set(kept)


def fits(
    db: sqlite3.Connection, carrier: Carrier, workunit: Workunit, version: AppVersion, fpops: float
) -> bool:
    """Return whether a workunit can be a carrier's guest, if `version` is the computer's app version for it.

    The app version decides the runtime, and whether the volunteer sees the mark "(network)".
    """
    own, guest = carrier.workunit, workunit.on(version.platform)
    if version.id != carrier.app_version or not may_carry(guest, fpops):
        return False
    if guest.cores != own.cores or _python(guest) != _python(own):
        return False
    if guest.memory_bound > own.memory_bound or guest.disk_bound > own.disk_bound - messages.MOST_KEPT:
        return False
    missing = missing_files(carrier, guest, ())
    if any(file.is_layer and file.file in missing for file in guest.inputs):
        return False
    nbytes: float = db.execute(_BYTES, (json.dumps(sorted(missing)),)).fetchone()[0]
    return nbytes <= messages.MOST_FILES and len(guest.inputs) <= messages.MOST_NAMES


def _is_short(workunit: Workunit, fpops: float) -> bool:
    return learning.is_unknown(workunit) or workunit.seconds_on(fpops) <= _LONGEST_SECONDS


def _python(workunit: Workunit) -> str:
    """Return the Python that the launcher chooses for a job."""
    match = _PYTHON.search(workunit.command_line)
    return match[1] if match else ""
