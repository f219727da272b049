"""Finds the jobs that stay in BOINC's feeder because no computer gets them, of any application.

The feeder has a fixed number of slots, and frees one only when the scheduler tries to send its job. The
scheduler records no reason for skipping a job, so the reasons here come from the database.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from pymw.boinc.protocol.statuses import State
from pymw.system.files import error_context
from pymw_packager.sizes import size

from pymw_server.stock import applications, plan_classes
from pymw_server.stock.database import Database
from pymw_server.stock.home import ServerHome
from pymw_server.stock.outdated_versions import BLOCKED

_GRACE = 60  # seconds after which the feeder has surely read a job, if it has room
_COMMENT = re.compile(r"<!--.*?-->", re.DOTALL)
_NAME = re.compile(r"<name>\s*([^<\s]+)\s*</name>")
_ACTIVE = "rpc_time > UNIX_TIMESTAMP() - 86400"
_LARGEST = f"SELECT MAX(m_nbytes), MAX(d_free) FROM host WHERE {_ACTIVE}"
_PROCESSORS = f"SELECT SUM(GREATEST(1, p_ncpus)) FROM host WHERE {_ACTIVE}"
_HAS_NO_JOB = f"id NOT IN (SELECT hostid FROM result WHERE server_state = {State.IN_PROGRESS:d})"
_LAST_IDLE_REQUEST = f"SELECT MAX(rpc_time) FROM host WHERE {_ACTIVE} AND {_HAS_NO_JOB}"
_LATELY = 1200  # seconds; without next_rpc_delay, a client that has found no work first waits for about 600
_IDLE = f"SELECT COUNT(*) FROM host WHERE rpc_time > UNIX_TIMESTAMP() - {_LATELY} AND {_HAS_NO_JOB}"
_BUSY_APPS = f"""
SELECT name FROM app a WHERE EXISTS (
    SELECT 1 FROM result r WHERE r.appid = a.id AND r.server_state = {State.IN_PROGRESS:d})"""
_UNSENT = f"""
SELECT w.name, a.name, w.rsc_memory_bound, w.rsc_disk_bound, UNIX_TIMESTAMP(r.mod_time),
    EXISTS (SELECT 1 FROM result sent WHERE sent.workunitid = w.id AND sent.hostid)
FROM result r FORCE INDEX (ind_res_st) JOIN workunit w ON w.id = r.workunitid JOIN app a ON a.id = w.appid
WHERE r.server_state = {State.UNSENT:d} AND a.deprecated = 0 AND w.error_mask = 0 AND w.transitioner_flags = 0
ORDER BY r.id LIMIT %s"""
_HAVE_UNSENT = f"""
SELECT 1 FROM app a JOIN result r ON r.appid = a.id AND r.server_state = {State.UNSENT:d}
WHERE a.name IN %s LIMIT 1"""
_VERSIONS = f"""
SELECT DISTINCT a.name, v.plan_class FROM app_version v JOIN app a ON a.id = v.appid
WHERE v.deprecated = 0 AND a.deprecated = 0 AND v.max_core_version <> {BLOCKED}
ORDER BY a.name, v.plan_class"""


class _Unsent(NamedTuple):
    """A result that waits.

    Attributes:
        memory, disk: its needs in bytes.
        since: the unix time of its last change.
        is_further: whether a computer has had another result of its job.
    """

    job: str
    app: str
    memory: float
    disk: float
    since: float
    is_further: bool


class LostClass(NamedTuple):
    """A plan class of an application's versions that the scheduler does not know."""

    app: str
    plan_class: str


@dataclass(frozen=True)
class Jam:
    """The jobs that no computer gets.

    Attributes:
        stuck: the cause for each such job in the feeder, by its name.
        problem: a sentence if they take all slots, so that other jobs wait too; otherwise "".
    """

    stuck: dict[str, str]
    problem: str


def lost_classes(home: ServerHome, database: Database) -> list[LostClass]:
    """Return the plan classes that are unknown, as that file replaces BOINC's own. Raises ProjectError."""
    path = home.folder / plan_classes.NAME
    with error_context(path, "read"):
        if not path.exists():
            return []
        known = {"", *_NAME.findall(_COMMENT.sub("", path.read_text("latin-1")))}
    return [LostClass(app, name) for app, name in database.rows(_VERSIONS) if name not in known]


def describe(lost: Sequence[LostClass]) -> str:
    """Return a sentence that names all these plan classes and their applications; "" if there are none."""
    if not lost:
        return ""
    classes = sorted({each.plan_class for each in lost})
    apps = sorted({each.app for each in lost})
    noun = "class" if len(classes) == 1 else "classes"
    return (
        f"{plan_classes.NAME} lacks the plan {noun} {', '.join(classes)}, so those versions of "
        f"{', '.join(apps)} are never sent"
    )


def slots_of_one_app(home: ServerHome, database: Database) -> int:
    """Return how many slots the jobs of one application can take. Raises ProjectError."""
    if not home.feeds_all_apps:
        return home.feeder_slots
    return max(1, home.feeder_slots // max(1, len(applications.offered(database))))


def slots_for_layers(home: ServerHome, database: Database) -> int:
    """Return how many slots jobs with layers may take: half, if other jobs wait. Raises ProjectError.

    With its factory settings the feeder refills its slots only every five seconds, so they limit the rate.
    """
    others = [name for name in applications.offered(database) if not applications.is_platform_app(name)]
    is_shared = others and database.rows(_HAVE_UNSENT, (others,))
    # Some always stay free, so that a new job of another application gets one at once.
    share = 0.5 if is_shared else 0.8
    return max(1, int(share * home.feeder_slots))


def idle_computers(database: Database) -> int:
    """Return how many computers have asked lately, and have no job. Raises ProjectError."""
    ((count,),) = database.rows(_IDLE)
    return int(count)


def processors(database: Database) -> int:
    """Return how many processors the computers have that have asked in the last day. Raises ProjectError."""
    ((count,),) = database.rows(_PROCESSORS)
    return int(count or 0)


def shortage(memory: float, disk: float, most_memory: float, most_disk: float) -> str:
    """Return why a job's needs exceed the largest computer; "" if they don't. All are bytes, 0 if unknown."""
    if most_memory and memory > most_memory:
        return f"it needs {size(memory)} of memory, and no computer has over {size(most_memory)}"
    if most_disk and disk > most_disk:
        return f"it needs {size(disk)} of disk, and no computer has over {size(most_disk)} free"
    return ""


def jam(home: ServerHome, database: Database) -> Jam:
    """Find the jobs that no computer gets. Raises ProjectError."""
    results = [_Unsent(*row) for row in database.rows(_UNSENT, (10 * home.feeder_slots,))]
    if not results:
        return Jam({}, "")
    causes = _Causes(home, database)
    slots = slots_of_one_app(home, database)
    stuck: dict[str, str] = {}
    taken = Counter[str]()  # slots, by the application that they are reserved for
    problem = ""
    for result in results:
        owner = result.app if home.feeds_all_apps else ""
        if taken[owner] < slots and (cause := causes.of(result)):
            stuck[result.job] = cause
            taken[owner] += 1
            # Slots that are reserved for one application are no concern of the others.
            if taken[owner] == slots and (not owner or applications.is_ours(owner)):
                problem = (
                    f"the feeder's {slots} slots are full of jobs that no computer gets, so other jobs wait "
                    f"until those are cancelled; one is {result.job}: {cause}"
                )
    return Jam(stuck, problem)


class _Causes:
    """What the project's computers and app versions offer."""

    def __init__(self, home: ServerHome, database: Database) -> None:
        ((self._memory, self._disk),) = database.rows(_LARGEST)
        ((self._last_idle_request,),) = database.rows(_LAST_IDLE_REQUEST)
        self._busy_apps = {name for (name,) in database.rows(_BUSY_APPS)}
        self._lost = lost_classes(home, database)
        self._sendable = {app for app, name in database.rows(_VERSIONS) if (app, name) not in self._lost}

    def of(self, result: _Unsent) -> str:
        """Return why no computer gets a result; "" if one may."""
        if result.app not in self._sendable:
            lost = [each for each in self._lost if each.app == result.app]
            return describe(lost) or f"the application {result.app} has no version that it may send"
        if cause := shortage(result.memory, result.disk, self._memory, self._disk):
            return cause
        if result.app not in self._busy_apps and (self._last_idle_request or 0) > result.since + _GRACE:
            if result.is_further:
                return "it needs another computer, and the idle ones have already had it or cannot run it"
            return (
                "idle computers have asked, but the scheduler keeps rejecting it, perhaps for its platform, "
                "deadline, memory or disk, or for their preferences or daily quota"
            )
        return ""
