"""Moves jobs with layers into the applications of platforms, and between them, in the project's database.

A workunit's application and its XML change in one statement. The feeder may still have a copy of the old
pair, which is consistent too: a computer that gets it runs the job with the right layers.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import islice

from pymw.boinc.protocol import layer_list
from pymw.boinc.protocol.backend import batch_of
from pymw.boinc.protocol.layer_list import LAYERS_APP, ON, platform_app
from pymw.boinc.protocol.statuses import State
from pymw.errors import ProjectError

from pymw_server.stock import applications, computers
from pymw_server.stock.computers import Computer
from pymw_server.stock.database import Database
from pymw_server.stock.home import ServerHome
from pymw_server.stock.layers import documents
from pymw_server.stock.layers.choice import HELD, Chooser, Queue, WaitingJob
from pymw_server.stock.layers.documents import Layers

_RETRY = 30.0  # seconds until layers that cannot be read are tried again
_ROWS = 500  # workunits whose XML is read at a time
_EXPLAINED = 200  # jobs for which programs can learn why they wait
_OVERDUE = 30  # seconds after which a computer that may repeat a job has probably taken it
# The platform is that of the app version to which homogeneous redundancy has tied the workunit.
_RESULTS = f"""
SELECT w.id, w.appid, p.name, r.appid, r.server_state, r.hostid,
    r.mod_time < NOW() - INTERVAL {_OVERDUE} SECOND
FROM workunit w FORCE INDEX (wu_assim) JOIN result r ON r.workunitid = w.id
LEFT JOIN app_version v ON v.id = w.app_version_id LEFT JOIN platform p ON p.id = v.platformid
WHERE w.appid IN %s AND w.assimilate_state = 0 AND w.error_mask = 0 ORDER BY w.id"""
_CONSTANTS = """
SELECT id, name, create_time, xml_doc, rsc_memory_bound, rsc_disk_bound, delay_bound
FROM workunit WHERE id IN %s"""
_MOVE = "UPDATE workunit SET appid = %s, xml_doc = %s WHERE id = %s"
# A feeder with --allapps goes by the result's application.
_FOLLOW = f"""
UPDATE result r JOIN workunit w ON w.id = r.workunitid SET r.appid = w.appid
WHERE w.id IN %s AND r.server_state = {State.UNSENT:d}"""


@dataclass(frozen=True)
class _Constants:
    """What never changes about a workunit; `layer_list` is that file's name."""

    name: str
    created: float
    layer_list: str
    kind: Hashable


@dataclass
class _Progress:
    """The state of a workunit and its results.

    Attributes:
        app: the name of its application.
        tied_to: the only platform that may run it; None if any may.
        unsent, running: numbers of results.
        tried: the computers that have had one.
        has_strays: whether an unsent result names another application.
        is_recent: whether a result has changed in the last _OVERDUE seconds.
    """

    app: str
    tied_to: str | None
    unsent: int = 0
    running: int = 0
    tried: set[int] = field(default_factory=set)
    has_strays: bool = False
    is_recent: bool = False


class Binding:
    """Gives a project's jobs their platforms. All methods raise ProjectError.

    Attributes:
        platforms: those that have computers, as of `count_computers`.
        stuck: why no computer can get a job, by its name.
    """

    def __init__(self, home: ServerHome, database: Database) -> None:
        self._home = home
        self._database = database
        self._chooser = Chooser()
        self._constants: dict[int, _Constants] = {}
        self._layers: dict[str, Layers] = {}  # by the name of the list
        self._failures: dict[str, tuple[float, str]] = {}  # by the same: when to try again, and the cause
        self._active: list[Computer] = []
        self._computers: dict[str, list[Computer]] = {}  # the same, by application
        self._waiting_since: float | None = None
        self.platforms: tuple[str, ...] = ()
        self.stuck: dict[str, str] = {}

    def count_computers(self) -> None:
        """Find the computers of each platform."""
        offered = applications.offered(self._database)
        # An owner retires PyMW by deprecating its application.
        apps = [
            app for app in offered if applications.is_platform_app(app) and app.partition(ON)[0] in offered
        ]
        platforms = {_platform(app) for app in apps}
        active = (
            computers.active(self._database, platforms, self._waiting_since, self._active) if apps else []
        )
        self._active = active
        self._computers = {app: [each for each in active if _platform(app) in each.platforms] for app in apps}
        self.platforms = tuple(sorted({name for each in active for name in each.platforms}))

    def bind(self, slots: int) -> bool:
        """Choose platforms, with this many slots of the feeder; return whether it has outdated jobs now."""
        ids = {
            app: id_
            for app, id_ in applications.ids(self._database).items()
            if applications.is_for_layers(app)
        }
        if LAYERS_APP not in ids:
            return False
        progress = self._read_progress(ids)
        self._read_constants(list(progress))
        jobs = self._waiting_jobs(progress)
        running = Counter[Queue]()
        for workunit, state in progress.items():
            running[Queue(self._constants[workunit].kind, state.app)] += state.running
        chosen = self._chooser.choose(jobs, self._computers, running, slots, time.time())
        moved = [job for job in jobs if chosen[job.id] != job.app]
        for job in moved:
            self._move(job.id, chosen[job.id], ids)
        # The transitioner may have created a result while its workunit moved.
        strays = [workunit for workunit, state in progress.items() if state.has_strays]
        if changed := strays + [job.id for job in moved]:
            self._database.change(_FOLLOW, (changed,))
        self._waiting_since = min((self._constants[job.id].created for job in jobs), default=None)
        self.stuck = dict(islice(self._find_stuck(jobs, progress), _EXPLAINED))
        return any(job.app != HELD for job in moved)

    def _read_progress(self, ids: dict[str, int]) -> dict[int, _Progress]:
        """Return the state of each unfinished workunit, oldest first."""
        names = {id_: app for app, id_ in ids.items()}
        progress: dict[int, _Progress] = {}
        rows = self._database.rows(_RESULTS, (list(names),))
        for workunit, app, platform, results_app, stage, host, is_old in rows:
            state = progress.setdefault(workunit, _Progress(names[app], platform))
            state.is_recent |= not is_old
            if stage == State.UNSENT:
                state.unsent += 1
                state.has_strays |= results_app != app
            elif host:
                state.running += stage == State.IN_PROGRESS
                state.tried.add(host)
        return progress

    def _read_constants(self, workunits: Sequence[int]) -> None:
        """Read new workunits, and forget the ended ones with their layers."""
        known = {workunit: self._constants[workunit] for workunit in workunits if workunit in self._constants}
        new = [workunit for workunit in workunits if workunit not in known]
        for start in range(0, len(new), _ROWS):
            rows = self._database.rows(_CONSTANTS, (new[start : start + _ROWS],))
            for workunit, name, created, document, *needs in rows:
                inputs = documents.entries((document or b"").decode("latin-1"))
                listing = inputs.get(layer_list.LOGICAL_NAME, "")
                known[workunit] = _Constants(name, created, listing, (batch_of(name), listing, *needs))
        if len(known) < len(workunits):
            raise ProjectError("workunits were deleted while they were being read")
        self._constants = known
        used = {each.layer_list for each in known.values()}
        self._layers = {name: layers for name, layers in self._layers.items() if name in used}
        self._failures = {name: failure for name, failure in self._failures.items() if name in used}

    def _waiting_jobs(self, progress: dict[int, _Progress]) -> list[WaitingJob]:
        jobs = []
        for workunit, state in progress.items():
            if state.unsent:
                constants = self._constants[workunit]
                apps = self._apps(constants.layer_list, state.tied_to)
                app = HELD if state.app == LAYERS_APP else state.app
                jobs.append(
                    WaitingJob(workunit, constants.kind, apps, app, state.unsent, frozenset(state.tried))
                )
        return jobs

    def _apps(self, listing: str, tied_to: str | None) -> tuple[str, ...]:
        """Return the applications that can run the jobs of a list; none if its layers are unusable."""
        retry_time, _ = self._failures.get(listing, (0.0, ""))
        if listing not in self._layers and time.monotonic() >= retry_time:
            try:
                self._layers[listing] = Layers(self._home, self._database, listing)
            except ProjectError as error:
                self._failures[listing] = time.monotonic() + _RETRY, str(error)
        if listing not in self._layers:
            return ()
        listed = self._layers[listing].listed
        return tuple(platform_app(listed.app, name) for name in listed.platforms if tied_to in (None, name))

    def _move(self, workunit: int, app: str, ids: dict[str, int]) -> None:
        ((document,),) = self._database.rows("SELECT xml_doc FROM workunit WHERE id = %s", (workunit,))
        if app != HELD:
            layers = self._layers[self._constants[workunit].layer_list]
            document = layers.document_for(document.decode("latin-1"), _platform(app)).encode("latin-1")
        self._database.change(_MOVE, (ids[app or LAYERS_APP], document, workunit))

    def _find_stuck(
        self, jobs: Sequence[WaitingJob], progress: dict[int, _Progress]
    ) -> Iterator[tuple[str, str]]:
        """Yield the name of each job that no computer can get, and the cause."""
        for job in jobs:
            name, state = self._constants[job.id].name, progress[job.id]
            if state.running:
                continue
            if not any(map(self._computers.get, job.apps)):
                yield name, self._why_unattended(job)
            elif job.tried and not state.is_recent and (cause := self._why_not_repeated(job)):
                yield name, cause

    def _why_not_repeated(self, job: WaitingJob) -> str:
        """Return why the computers that have not had a job cannot get it; "" if one can."""
        platforms = list(map(_platform, job.apps))
        others = set[str]()
        for computer in self._active:
            if computer.platforms and computer.id not in job.tried:
                if computer.platforms[-1] in platforms:
                    return ""
                others.add(computer.platforms[-1])
        if not others:
            return ""
        return (
            f"it needs another computer; it can run on {', '.join(platforms)}, and the others have "
            f"{', '.join(sorted(others))}"
        )

    def _why_unattended(self, job: WaitingJob) -> str:
        """Return why no computer has one of a job's platforms."""
        constants = self._constants[job.id]
        if constants.layer_list not in self._layers:
            # The cause may name the server's folders, and anybody can read the status.
            return self._failures[constants.layer_list][1].replace(str(self._home.download_dir), "download")
        platforms = ", ".join(map(_platform, job.apps))
        if self._computers.keys().isdisjoint(job.apps):
            remedy = "run `pymw_setup --restart` in its directory"
            return f"the project has no application for layers on {platforms}: {remedy}"
        return f"it has packages for {platforms}, and no such computer has asked for a day"


def _platform(app: str) -> str:
    return app.partition(ON)[2]
