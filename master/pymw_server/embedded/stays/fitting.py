"""Decides which jobs may stay, and which guests fit into them.

A guest is judged by what the volunteer lends, not by its carrier's own task. Only two things of a carrier
bind it, because a client never changes them: what the launcher has chosen, and the bound of disk space.
Memory has its own account (scheduling/volunteer_memory.py).
"""

from __future__ import annotations

import math
import re
import sqlite3
from dataclasses import replace

from pymw.boinc.protocol.jobs import MOST_FPOPS, Workunit
from pymw_worker import names
from pymw_worker.errors import FormatError
from pymw_worker.formats import bundle
from pymw_worker.stay import messages

from pymw_server.embedded.records import attendance
from pymw_server.embedded.records.app_versions import AppVersion
from pymw_server.embedded.records.stays import Carrier
from pymw_server.embedded.scheduling import learning
from pymw_server.embedded.scheduling.cached_data import CachedData
from pymw_server.embedded.scheduling.request import Computer, SchedulerRequest
from pymw_server.embedded.scheduling.work_choice import Fit
from pymw_server.embedded.stays import client_files, guest_inputs
from pymw_server.embedded.stays.client_files import ClientFiles, Fetches

_LONGEST_SECONDS = 300.0  # a longer job gains nothing from a stay, and its client can plan with it
_LONGEST_WAIT = 30.0  # seconds until a client's next request, if a guest needs files from it
_DISK_MARGIN = 2  # times a carrier's own bound: those of guests differ with their arguments
_SHORTEST_LIMIT, _INSTEAD = 120.0, 12 * 3600.0  # seconds; a client replaces a shorter time limit (app.cpp)
_PYTHON = re.compile(r"(?:^| )--python[ =](\S+)")


def may_carry(workunit: Workunit, fpops: float) -> bool:
    """Return whether a job is worth an invitation on a computer of this speed."""
    is_task = any(file.logical_name == names.BUNDLE for file in workunit.inputs)
    # Parts need the invitation's heartbeat, however long their job is.
    return is_task and not workunit.gpu and (workunit.in_parts or _is_short(workunit, fpops))


def lent_for_downloads(computer: Computer, guest: Workunit, in_slot: float) -> float:
    """Return the bytes that a worker may download for a guest that needs `in_slot` bytes besides them.

    All workers of a computer may download at once, so each gets only the share of its processors.
    """
    if not computer.lent_disk:
        return math.inf
    return max(0.0, computer.lent_disk - in_slot) * guest.cores / computer.processors


def with_room(workunit: Workunit, computer: Computer, download_bytes: int) -> Workunit:
    """Return a carrier's workunit with bounds that leave room for guests with downloads of this size.

    Its memory bound stays as it is: a client does not enforce it, but waits until that much is free.
    """
    disk = _DISK_MARGIN * (workunit.disk_bound + download_bytes)
    return replace(
        workunit,
        rsc_fpops_bound=max(workunit.rsc_fpops_bound, MOST_FPOPS),  # see `time_limit`
        disk_bound=max(workunit.disk_bound, min(disk, computer.lent_disk or disk)) + messages.MOST_KEPT,
    )


def disk_to_keep(db: sqlite3.Connection, carrier: Carrier, computer: Computer, guest: Workunit) -> float:
    """Return the bytes of files that a worker's processes may keep beside a guest.

    That is what the guest leaves of the carrier's bound, and of the computer's disk for each processor.
    """
    in_slot = guest.disk_bound - client_files.disk_of_layers(
        db, [each.file for each in guest.inputs if each.is_layer]
    )
    room = carrier.workunit.disk_bound - in_slot
    if computer.lent_disk:
        room = min(room, (computer.lent_disk - in_slot) * guest.cores / computer.processors)
    return max(room, messages.MOST_KEPT)  # without any, a process could not be given its next arguments


def time_limit(workunit: Workunit, fpops: float) -> float:
    """Return the seconds after which a client would stop a job. In a stay, the project does that."""
    seconds = workunit.rsc_fpops_bound / fpops
    return seconds if seconds >= _SHORTEST_LIMIT else _INSTEAD


def kind(carrier: Carrier) -> object:
    """Return what is equal for the stays that get the same guests."""
    own = carrier.workunit
    shared_files = tuple(file.file for file in own.inputs if file.sticky)
    return carrier.host, carrier.app_version, shared_files, own.cores, _python(own), own.disk_bound


def fit(
    db: sqlite3.Connection,
    carrier: Carrier,
    request: SchedulerRequest,
    files: ClientFiles,
    workunit: Workunit,
    version: AppVersion,
    fetches: Fetches,
    now: float,
) -> Fit:
    """Return whether a workunit can be a carrier's guest; have the client fetch the files that it lacks.

    Args:
        request: The last one of the carrier's client.
        version: The computer's app version for the workunit. It decides the runtime, and whether the
            volunteer sees the mark "(network)".
    """
    own, guest, computer = carrier.workunit, workunit.on(version.platform), request.computer
    if version.id != carrier.app_version or not may_carry(guest, computer.fpops):
        return Fit.NO
    if guest.cores != own.cores or not _includes(_python(guest), _python(own)):
        return Fit.NO
    if len(guest.inputs) > messages.MOST_NAMES:
        return Fit.NO
    # Layers are in the project's directory, which a client does not count towards a job's bound.
    in_slot = guest.disk_bound - _disk_of_one_platform(db, workunit)
    room = own.disk_bound - messages.MOST_KEPT - in_slot
    if room < 0:
        return Fit.NO
    max_download = min(room, lent_for_downloads(computer, guest, in_slot)) if version.can_download else 0.0
    return _fit_of_files(db, carrier, request, files, guest, in_slot, max_download, fetches, now)


def _fit_of_files(
    db: sqlite3.Connection,
    carrier: Carrier,
    request: SchedulerRequest,
    files: ClientFiles,
    guest: Workunit,
    in_slot: float,
    max_download: float,
    fetches: Fetches,
    now: float,
) -> Fit:
    """Return whether a worker can get a guest's inputs. `in_slot` is its disk space without its layers."""
    missing = [file for file in guest.inputs if file.file not in files.held]
    has_layers = not any(file.is_layer for file in missing)
    transfer = guest_inputs.plan(db, missing)
    if has_layers and not transfer.for_client and transfer.download_bytes <= max_download:
        return Fit.NOW
    lacking = {file.file for file in missing if file.sticky}
    if guest_inputs.own_download_bytes(db, missing) > max_download:
        return Fit.NO
    # A client with other projects asks so seldom that an ordinary job brings the files sooner.
    if not carrier.is_lasting or request.has_other_projects:
        return Fit.NO
    # The same holds for one in a long pause, which only the end of a job cuts short.
    if attendance.next_request(db, carrier.host) > now + _LONGEST_WAIT:
        return Fit.NO
    # An ordinary job also replaces damaged files, and makes layers give way (volunteer_disk.py).
    if lacking & files.damaged:
        return Fit.NO
    # Once the client was asked, its last figure may be from before the deletions, or include the download.
    if not fetches.is_asked(carrier.host, lacking, now):
        data = CachedData(db, carrier.host, request)
        needed = in_slot + client_files.disk_of_layers(db, lacking) - data.present(guest)
        if 0 < data.available(guest, needed) < needed:
            return Fit.NO
    return Fit.SOON if fetches.expect(carrier.host, guest, lacking, now) else Fit.NO


def _disk_of_one_platform(db: sqlite3.Connection, workunit: Workunit) -> float:
    """Return the part of a workunit's disk bound that is for layers: those of its largest platform."""
    if not any(file.is_layer for file in workunit.inputs):
        return 0.0
    choices = [workunit.on(platform) for platform in workunit.platforms] or [workunit]
    return max(client_files.disk_of_layers(db, [file.file for file in each.inputs]) for each in choices)


def _includes(versions: str, chosen_from: str) -> bool:
    """Return whether a range of Pythons has whichever one the launcher has chosen from another range."""
    if not versions or versions == chosen_from:
        return True
    try:
        oldest, newest = bundle.check_python(chosen_from)
        if newest is None:
            return bundle.check_python(versions)[1] is None and bool(bundle.accepts(versions, oldest))
        return bool(bundle.accepts(versions, oldest) and bundle.accepts(versions, newest))
    except FormatError:  # there was no range, or a program of another kind has written the command line
        return False


def _is_short(workunit: Workunit, fpops: float) -> bool:
    return learning.is_unknown(workunit) or workunit.seconds_on(fpops) <= _LONGEST_SECONDS


def _python(workunit: Workunit) -> str:
    """Return the Python that the launcher chooses for a job."""
    match = _PYTHON.search(workunit.command_line)
    return match[1] if match else ""
