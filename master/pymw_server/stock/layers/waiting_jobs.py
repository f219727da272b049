"""Reads the jobs with layers that wait for a computer, and tells which of them fit the same computers."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.layer_list import LAYERS_APP, LOGICAL_NAME
from pymw.boinc.protocol.statuses import State

from pymw_server.stock.database import Database

HELD = ""  # instead of an application: the job has no platform
_OVERDUE = 30  # seconds after which a computer that may repeat a job has probably taken it

# The database cuts the name of the list out of the XML, because most of a long queue's bytes are XML.
# The platform is that of the app version to which homogeneous redundancy has tied the workunit.
KIND_COLUMNS = f"""
w.name, SUBSTRING_INDEX(SUBSTRING_INDEX(w.xml_doc, '<open_name>{LOGICAL_NAME}<', 1), '<file_name>', -1),
w.rsc_memory_bound, w.rsc_disk_bound, w.delay_bound,
(SELECT p.name FROM app_version v JOIN platform p ON p.id = v.platformid WHERE v.id = w.app_version_id)"""
IS_OPEN = "w.assimilate_state = 0 AND w.error_mask = 0 AND w.canonical_resultid = 0"

_RESULTS = f"""
SELECT w.id, w.appid, w.create_time, r.server_state, r.hostid,
    r.mod_time < NOW() - INTERVAL {_OVERDUE} SECOND, {KIND_COLUMNS}
FROM workunit w JOIN result r ON r.workunitid = w.id
WHERE w.id IN %s AND {IS_OPEN} ORDER BY w.id"""
_RUNNING = f"""
SELECT {KIND_COLUMNS}
FROM result r FORCE INDEX (res_app_state) STRAIGHT_JOIN workunit w ON w.id = r.workunitid
WHERE r.appid = %s AND r.server_state = {State.IN_PROGRESS:d} ORDER BY r.id DESC LIMIT %s"""


class Kind(NamedTuple):
    """What is equal for the jobs of one program that fit the same computers.

    Attributes:
        program: the name of their batch.
        layer_list: the name that their list of layers has on volunteers' computers.
        memory, disk: their needs in bytes.
        deadline: the seconds that a computer has for one.
        tied_to: the only platform that may run them; None if any may.
    """

    program: str
    layer_list: bytes = b""
    memory: float = 0.0
    disk: float = 0.0
    deadline: int = 0
    tied_to: str | None = None


class Queue(NamedTuple):
    """The jobs of one kind in the application of one platform."""

    kind: Kind
    app: str


@dataclass
class WaitingJob:
    """A workunit with results that have not been sent.

    Attributes:
        id, name: the workunit's.
        app: the application that it is in, or HELD.
        unsent: the number of these results; each takes a slot of the feeder.
        running: the number of results that computers have.
        tried: the computers that have had one of its results.
        created: a unix time.
        is_recent: whether a result has changed so recently that an idle computer may not have seen it.
    """

    id: int
    kind: Kind
    app: str = HELD
    unsent: int = 1
    running: int = 0
    tried: set[int] = field(default_factory=set)
    name: str = ""
    created: float = 0.0
    is_recent: bool = False


def kind_of(name: str, reference: bytes | None, *needs: Any) -> Kind:
    """Return the kind of a workunit, given its KIND_COLUMNS."""
    layer_list, _, _ = (reference or b"").partition(b"<")
    return Kind(batch_of(name), layer_list, *needs)


def read(database: Database, workunits: Collection[int], apps: Mapping[int, str]) -> list[WaitingJob]:
    """Return those of these workunits that still wait, oldest first. Raises ProjectError.

    `apps` has the names of the applications for layers by their ids.
    """
    jobs: dict[int, WaitingJob] = {}
    rows = database.rows(_RESULTS, (list(workunits),)) if workunits else []
    for workunit, app_id, created, state, host, is_old, name, *needs in rows:
        if app_id not in apps:
            continue
        if workunit not in jobs:
            app = HELD if apps[app_id] == LAYERS_APP else apps[app_id]
            jobs[workunit] = WaitingJob(workunit, kind_of(name, *needs), app, 0, name=name, created=created)
        job = jobs[workunit]
        job.is_recent |= not is_old
        if state <= State.UNSENT:
            job.unsent += 1
        elif host:
            job.running += state == State.IN_PROGRESS
            job.tried.add(host)
    return [job for job in jobs.values() if job.unsent]


def count_running(database: Database, apps: Mapping[int, str], most: int) -> Counter[Queue]:
    """Count the results that computers have, among the `most` newest of each application.

    Raises ProjectError.
    """
    running = Counter[Queue]()
    for app_id, app in apps.items():
        running.update(Queue(kind_of(*row), app) for row in database.rows(_RUNNING, (app_id, most)))
    return running
