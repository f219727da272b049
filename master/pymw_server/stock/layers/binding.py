"""Moves jobs with layers into the applications of platforms, and between them, in the project's database.

A workunit's application, its XML and its results change in one transaction. The feeder may still have a copy
of the old workunit, which is consistent too: a computer that gets it runs the job with the right layers.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import islice

from pymw.boinc.protocol.layer_list import LAYERS_APP, ON, platform_app
from pymw.boinc.protocol.statuses import State
from pymw.errors import ProjectError

from pymw_server.stock import applications, computers, feeder
from pymw_server.stock.computers import Computer
from pymw_server.stock.database import Database
from pymw_server.stock.home import ServerHome
from pymw_server.stock.layers import waiting_jobs
from pymw_server.stock.layers.backlog import Backlog
from pymw_server.stock.layers.choice import Chooser, Move, PlatformPool
from pymw_server.stock.layers.layer_cache import LayerCache
from pymw_server.stock.layers.waiting_jobs import HELD, WaitingJob

_EXPLAINED = 200  # jobs for which programs can learn why they wait
_MOST_OFFERED = 2000  # results that one pass reads; only an accident leaves more than the feeder has slots
_OFFERED = f"""
SELECT workunitid, appid FROM result FORCE INDEX (res_app_state)
WHERE appid IN %s AND server_state = {State.UNSENT:d} LIMIT {_MOST_OFFERED}"""
_DOCUMENTS = "SELECT id, xml_doc FROM workunit WHERE id IN %s"
_MOVE = "UPDATE workunit SET appid = %s, xml_doc = %s WHERE id = %s"


class Binding:
    """Gives a project's jobs their platforms. All methods raise ProjectError.

    Attributes:
        platforms: those that have computers, as of `count_computers`.
    """

    def __init__(self, home: ServerHome, database: Database) -> None:
        self._home = home
        self._database = database
        self._layers = LayerCache(home, database)
        self._chooser = Chooser(self._apps_of)
        self._backlog: Backlog | None = None
        self._offered: list[WaitingJob] = []  # at the start of the last pass
        self._active: list[Computer] = []
        self._pools: dict[str, PlatformPool] = {}  # the same, by application
        self._apps: list[str] = []  # those for platforms that the feeder reads
        self._waiting_since: float | None = None
        self.platforms: tuple[str, ...] = ()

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
        by_app = {app: [each for each in active if _platform(app) in each.platforms] for app in apps}
        self._apps = apps
        self._active = active
        self._pools = {
            app: PlatformPool.of(its_computers) for app, its_computers in by_app.items() if its_computers
        }
        self.platforms = tuple(sorted({name for each in active for name in each.platforms}))

    def confirmed_platforms(self) -> dict[str, int]:
        """Count the computers by the platform that they run even if they are narrower than they seem."""
        return dict(Counter(each.platforms[-1] for each in self._active if each.platforms))

    def sweep(self) -> None:
        """Find the next jobs that an earlier assimilator has held."""
        if backlog := self._open_backlog():
            backlog.sweep()

    def bind(self, slots: int) -> bool:
        """Choose platforms, with this many slots of the feeder; return whether it has outdated jobs now."""
        backlog = self._open_backlog()
        if backlog is None:
            return False
        all_ids = applications.ids(self._database)
        ids = {app: id_ for app, id_ in all_ids.items() if applications.is_for_layers(app)}
        names = {id_: app for app, id_ in ids.items()}
        platform_apps = {id_: app for id_, app in names.items() if app != LAYERS_APP}
        self._layers.forget_unused()
        backlog.begin_pass(names)
        self._offered = self._read_offered(backlog, names, list(platform_apps))
        running = waiting_jobs.count_running(self._database, platform_apps, 2 * slots)
        moves = self._chooser.choose(self._offered, backlog, self._pools, running, slots, time.time())
        if moves:
            self._move(backlog, moves, ids)
        return any(move.job.app != HELD for move in moves)

    def find_stuck(self) -> dict[str, str]:
        """Return why no computer can get a job, by its name; only for some of the oldest jobs."""
        jobs = self._offered + (self._backlog.sample(_EXPLAINED) if self._backlog else [])
        self._waiting_since = min((job.created for job in jobs), default=None)
        return dict(islice(self._explain(jobs), _EXPLAINED))

    def _open_backlog(self) -> Backlog | None:
        """Return the held jobs; None until pymw_setup has added their application."""
        if self._backlog is None and (layers_app := applications.ids(self._database).get(LAYERS_APP)):
            self._backlog = Backlog(self._database, layers_app)
        return self._backlog

    def _read_offered(self, backlog: Backlog, names: Mapping[int, str], apps: list[int]) -> list[WaitingJob]:
        """Return the jobs that wait in the applications with these ids."""
        results = self._database.rows(_OFFERED, (apps,)) if apps else []
        jobs = waiting_jobs.read(self._database, {workunit for workunit, _ in results}, names)
        # The transitioner may have created a result while its workunit moved.
        app_of = {job.id: job.app for job in jobs}
        strays = {workunit for workunit, app in results if app_of.get(workunit, names[app]) != names[app]}
        for job in jobs:
            if job.app == HELD:
                backlog.add(job.kind, job.id)
        backlog.follow(strays)
        return [job for job in jobs if job.app != HELD]

    def _apps_of(self, job: WaitingJob) -> tuple[str, ...]:
        """Return the applications that have a job's layers; none if its layers are unusable."""
        layers = self._layers.of(job)
        if layers is None:
            return ()
        platforms = [name for name in layers.listed.platforms if job.kind.tied_to in (None, name)]
        return tuple(platform_app(layers.listed.app, name) for name in platforms)

    def _move(self, backlog: Backlog, moves: Sequence[Move], ids: Mapping[str, int]) -> None:
        workunits = [move.job.id for move in moves]
        documents = dict(self._database.rows(_DOCUMENTS, (workunits,)))
        changes = []
        for job, app in moves:
            document = documents.get(job.id, b"").decode("latin-1")
            if app == HELD:
                backlog.add(job.kind, job.id)
            elif layers := self._layers.of(job):
                document = layers.document_for(document, _platform(app))
            else:
                raise ProjectError(f"the layers of {job.name} are gone")
            changes.append((ids[app or LAYERS_APP], document.encode("latin-1"), job.id))
        with self._database.transaction():
            for change in changes:
                self._database.change(_MOVE, change)
            backlog.follow(workunits)

    def _explain(self, jobs: Sequence[WaitingJob]) -> Iterator[tuple[str, str]]:
        """Yield the name of each job that no computer can get, and the cause."""
        for job in jobs:
            if job.running:
                continue
            pools = [self._pools[app] for app in self._apps_of(job) if app in self._pools]
            if not pools:
                yield job.name, self._why_unattended(job)
            elif not any(pool.fits(job.kind) for pool in pools):
                largest = max(pools, key=lambda pool: pool.memory)
                yield job.name, feeder.shortage(job.kind.memory, job.kind.disk, largest.memory, largest.disk)
            elif job.tried and not job.is_recent and (cause := self._why_not_repeated(job)):
                yield job.name, cause

    def _why_not_repeated(self, job: WaitingJob) -> str:
        """Return why the computers that have not had a job cannot get it; "" if one can."""
        platforms = list(map(_platform, self._apps_of(job)))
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
        if self._layers.of(job) is None:
            # The cause may name the server's folders, and anybody can read the status.
            return self._layers.failure(job).replace(str(self._home.download_dir), "download")
        apps = self._apps_of(job)
        platforms = ", ".join(map(_platform, apps))
        if set(self._apps).isdisjoint(apps):
            remedy = "run `pymw_setup --restart` in its directory"
            return f"the project has no application for layers on {platforms}: {remedy}"
        return f"it has packages for {platforms}, and no such computer has asked for a day"


def _platform(app: str) -> str:
    return app.partition(ON)[2]
