"""The daemon's work besides results: it binds jobs, blocks old versions, frees the feeder, and reports."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from pymw.boinc.protocol import project_facts
from pymw.boinc.protocol.layer_list import LAYERS_APP
from pymw.boinc.protocol.project_status import Status
from pymw.boinc.protocol.statuses import ErrorMask
from pymw.errors import ProjectError
from pymw.system import files
from pymw_packager.releases import Release

from pymw_server.stock import applications, feeder, outdated_versions, scheduler, transitioner
from pymw_server.stock.assimilator.conventions import Log
from pymw_server.stock.assimilator.finished_workunits import FinishedWorkunit
from pymw_server.stock.database import Database
from pymw_server.stock.home import ServerHome
from pymw_server.stock.layers.binding import Binding

_REST = 10  # a chore rests for this many times as long as it took, which limits its load on large projects
_SHORT_REST = 3  # the same for chores that jobs wait for, and that take no longer on large projects
_LONGEST_REST = 60.0  # seconds
_PROBE_SECONDS = 30.0  # between two requests to the scheduler: each leaves lines in its log
_REREAD_SECONDS = 5.0  # at least, between two times that the feeder is emptied
_WITHDRAWN = ErrorMask.CANCELLED | ErrorMask.TOO_MANY_SUCCESSES  # the ends that may leave unsent results
# BOINC's web RPCs cancel a job without the transitioner, so that it may never become ready for assimilation:
# it keeps assimilate_state 0, and release 1.4 sets 2 when the batch is retired. A project may have millions
# of jobs in that last state, so only those from an id onwards are read.
_WITHDRAWN_JOBS = f"""
SELECT id FROM workunit FORCE INDEX (wu_assim)
WHERE appid IN %s AND (assimilate_state IN (0, 1) OR assimilate_state = 2 AND id >= %s)
AND error_mask & {_WITHDRAWN:d}"""
# Otherwise the transitioner sees such a job at a result's deadline, or after ten days. Until then the job is
# not assimilated, so that BOINC deletes none of its outputs, and db_purge may forget them (transitioner.cpp).
_OVERLOOKED_JOBS = f"""
SELECT id FROM workunit FORCE INDEX (wu_assim) WHERE appid IN %s AND assimilate_state = 0
AND error_mask & {ErrorMask.CANCELLED:d} AND transition_time > UNIX_TIMESTAMP() LIMIT 1000"""
_MAKE_DUE = "UPDATE workunit SET transition_time = UNIX_TIMESTAMP() WHERE id IN %s"
# The lowest id of a job that can still be cancelled; if there is none, that of the next job.
_OLDEST_OPEN_JOB = """
SELECT COALESCE(MIN(id), (SELECT MAX(id) + 1 FROM workunit), 0) FROM workunit FORCE INDEX (wu_assim)
WHERE appid IN %s AND assimilate_state = 0 AND error_mask = 0"""


@dataclass
class _Chore:
    """Work that is repeated.

    Attributes:
        name: in the log.
        period: the least seconds between two turns.
        rest: the same, as a multiple of the last turn's length.
        due: the monotonic time of the next turn.
    """

    name: str
    run: Callable[[], None]
    period: float
    rest: float = _REST
    due: float = 0.0


class Upkeep:
    """The chores of one daemon. A failure is logged, and delays neither results nor other chores."""

    def __init__(self, home: ServerHome, log: Log, is_first: bool) -> None:
        """Connect. Among several daemons, all but the first only free the feeder. Raises ProjectError."""
        self._home = home
        self._log = log
        self._database = Database(home.database)
        self._binding = Binding(home, self._database)
        self._withdrawn = set[int]()
        self._oldest_open: int | None = None  # at the last look for cancelled jobs
        self._is_feeder_outdated = False
        self._rereads = 0  # that the feeder still needs
        self._health = scheduler.Health()
        self._next_probe = 0.0
        self._app_releases: dict[str, Release] = {}
        self._chores = [_Chore("Freeing the feeder", self._free_feeder, 0.0)]
        self._next_reread = 0.0
        if is_first:
            self._chores[:0] = [
                _Chore("Blocking outdated app versions", self._block_outdated, 1.0),
                _Chore("Counting computers", self._binding.count_computers, 3.0),
                _Chore("Finding held jobs", self._binding.sweep, 0.0, _SHORT_REST),
                _Chore("Choosing platforms", self._bind, 0.0, _SHORT_REST),
                _Chore("Looking for cancelled jobs", self._find_withdrawn, 2.0),
                _Chore("Publishing the status", self._publish, 3.0),
            ]

    def note_finished(self, workunits: Iterable[FinishedWorkunit]) -> None:
        """Take note of workunits that are about to be assimilated."""
        withdrawn = {workunit.id for workunit in workunits if workunit.error_mask & _WITHDRAWN}
        self._is_feeder_outdated |= not withdrawn <= self._withdrawn

    def work(self) -> None:
        """Do the chores that are due. Raises ProjectError if the database is away."""
        for chore in self._chores:
            started = time.monotonic()
            if started < chore.due:
                continue
            try:
                chore.run()
            except ProjectError as error:
                self._database.rows("SELECT 1")  # an outage is reported once, by the daemon
                self._log.fault(chore.name, f"{chore.name} failed: {error}; trying again")
            else:
                self._log.recovered(chore.name)
            rest = min(chore.rest * (time.monotonic() - started), _LONGEST_REST)
            chore.due = started + max(chore.period, rest)

    def close(self) -> None:
        """Close the connection to the database. The next chore opens it again."""
        self._database.close()

    def _block_outdated(self) -> None:
        """Block the app versions that the owner has added with BOINC's own tools, if they are too old."""
        versions = outdated_versions.read(self._database)
        self._app_releases = outdated_versions.app_releases(versions)
        if not self._home.facts.exists():
            return
        release = project_facts.read(self._home.facts).release
        with files.error_context(self._home.facts, "read"):
            last_setup = self._home.facts.stat().st_mtime
        if outdated_versions.block(self._database, versions, release):
            self._is_feeder_outdated = True
            self._next_reread = 0.0
        outdated_versions.take_back(self._database, versions, release, last_setup)

    def _bind(self) -> None:
        self._is_feeder_outdated |= self._binding.bind(feeder.slots_for_layers(self._home, self._database))

    def _find_withdrawn(self) -> None:
        ids = applications.ids(self._database)
        ids.pop(LAYERS_APP, None)  # its jobs may be millions, and are not in the feeder
        ours = [id_ for name, id_ in ids.items() if applications.is_ours(name)]
        if not ours:
            return
        ((oldest_open,),) = self._database.rows(_OLDEST_OPEN_JOB, (ours,))
        first_id = oldest_open if self._oldest_open is None else self._oldest_open
        withdrawn = {workunit for (workunit,) in self._database.rows(_WITHDRAWN_JOBS, (ours, first_id))}
        self._is_feeder_outdated |= not withdrawn <= self._withdrawn
        self._withdrawn = withdrawn
        self._oldest_open = oldest_open
        # One statement for both would lock the rows of all open jobs.
        if withdrawn and (overlooked := self._database.rows(_OVERLOOKED_JOBS, (ours,))):
            self._database.change(_MAKE_DUE, ([workunit for (workunit,) in overlooked],))

    def _free_feeder(self) -> None:
        """Empty the feeder, which otherwise keeps a cancelled or moved job until a computer fits it."""
        if self._is_feeder_outdated:
            self._rereads = applications.rereads_to_forget(self._home)
            self._is_feeder_outdated = False
        if not self._rereads or time.monotonic() < self._next_reread:
            return
        if applications.is_feeder_told(self._home):
            return
        if not applications.fit_the_feeder(self._database):
            raise ProjectError("the feeder would exit for lack of room: see `pymw_setup --check`")
        with files.error_context(self._home.folder, "written"):
            applications.tell_feeder(self._home)
        self._rereads -= 1
        self._next_reread = time.monotonic() + _REREAD_SECONDS

    def _publish(self) -> None:
        if time.monotonic() >= self._next_probe:
            self._health = scheduler.probe(self._home)
            # An error is checked again soon: it may only mean that the feeder was still starting.
            self._next_probe = time.monotonic() + (0.0 if self._health.error else _PROBE_SECONDS)
        jam = feeder.jam(self._home, self._database)
        lost = feeder.lost_classes(self._home, self._database)
        stopped = ""
        if transitioner.is_stopped_by_join_buffer(self._home, self._database.rows):
            stopped = f"{transitioner.CAUSE}: {transitioner.remedy('bin/start')}"  # the file is public
        status = Status(
            time=time.time(),
            platforms=self._binding.platforms,
            problem=self._health.error or jam.problem,
            stuck=jam.stuck | self._binding.find_stuck(),
            note=feeder.describe(lost),
            idle=feeder.idle_computers(self._database),
            processors=feeder.processors(self._database),
            confirmed=self._binding.confirmed_platforms(),
            stopped=stopped,
            app_releases=self._app_releases,
        )
        path = self._home.status
        with files.error_context(path, "written"):
            files.write(path, [status.data()], files.PUBLIC, sync=False)
