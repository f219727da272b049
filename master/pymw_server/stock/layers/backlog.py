"""Keeps the jobs that have no platform yet, so that a long queue slows down neither PyMW nor the feeder.

The feeder sorts all unsent results in each of its queries, even those of a deprecated application. So the
results of held jobs get BOINC's state "inactive", which it skips, and the transitioner counts as unsent.

The database cannot find them by their kind, so their ids are kept here. These are only hints: a job is read
again before it is handed out, and a new assimilator finds them all by their state.
"""

from __future__ import annotations

import time
from array import array
from bisect import bisect_left
from collections.abc import Collection, Iterator, Mapping
from itertools import islice

from pymw.boinc.protocol.statuses import Outcome, State

from pymw_server.stock.database import Database
from pymw_server.stock.layers import waiting_jobs
from pymw_server.stock.layers.turns import in_turns
from pymw_server.stock.layers.waiting_jobs import HELD, IS_OPEN, KIND_COLUMNS, Kind, WaitingJob

_ROWS = 2000  # results that one call of `begin_pass` or `sweep` reads at most
_SKIPPED = 2000  # ended jobs that are skipped in one pass at most
_FIRST_PAGE, _GROWTH = 2, 4
_SWEEP_SECONDS = 3600.0  # between two sweeps; later ones find the jobs of a database that was restored

_IN_STATE = f"""
SELECT r.id, w.id, {KIND_COLUMNS}
FROM result r FORCE INDEX (res_app_state) STRAIGHT_JOIN workunit w ON w.id = r.workunitid
WHERE r.appid = %s AND r.server_state = %s AND r.id > %s ORDER BY r.id LIMIT {_ROWS}"""
# A feeder with --allapps goes by the result's application.
_FOLLOW = f"""
UPDATE workunit w STRAIGHT_JOIN result r FORCE INDEX (res_wuid) ON r.workunitid = w.id
SET r.appid = w.appid, r.server_state = IF(w.appid = %s, {State.INACTIVE:d}, {State.UNSENT:d})
WHERE w.id IN %s AND r.server_state <= {State.UNSENT:d}"""
# The validator and the web RPCs end only unsent results, and BOINC keeps a job's files until all have ended.
_END = f"""
UPDATE workunit w STRAIGHT_JOIN result r FORCE INDEX (res_wuid) ON r.workunitid = w.id
SET r.server_state = {State.OVER:d}, r.outcome = {Outcome.DIDNT_NEED:d}, w.transition_time = UNIX_TIMESTAMP()
WHERE w.id IN %s AND r.server_state = {State.INACTIVE:d} AND NOT ({IS_OPEN})"""
# Batch acceleration (html/ops/batch_accel.php) takes a job without an unsent result for an overdue one.
_SURPLUS = f"""
SELECT r.id, w.id FROM workunit w STRAIGHT_JOIN result r FORCE INDEX (res_wuid) ON r.workunitid = w.id
WHERE w.id IN %s AND w.priority > 0 AND r.server_state = {State.UNSENT:d} AND (
    SELECT MIN(o.server_state) = {State.INACTIVE:d} AND MAX(o.server_state) = {State.UNSENT:d}
    FROM result o WHERE o.workunitid = w.id)"""
_LOWER_TARGET = """
UPDATE workunit SET target_nresults = GREATEST(min_quorum, target_nresults - 1) WHERE id = %s"""


class Backlog:
    """The held jobs of a project. All methods that read or change jobs raise ProjectError."""

    def __init__(self, database: Database, layers_app: int) -> None:
        """`layers_app` is the id of the application that they are in."""
        self._database = database
        self._layers_app = layers_app
        self._apps: Mapping[int, str] = {}
        self._workunits: dict[str, dict[Kind, array[int]]] = {}  # by program; in order, at 8 bytes a job
        self._new_kinds: list[Kind] = []
        self._swept = 0  # the id of the last result
        self._next_sweep = 0.0
        self._skipped = 0

    def __contains__(self, kind: Kind) -> bool:
        return kind in self._workunits.get(kind.program, ())

    def add(self, kind: Kind, workunit: int) -> None:
        """Remember a job that is held, or is about to be."""
        if kind not in self:
            self._workunits.setdefault(kind.program, {})[kind] = array("q")
            self._new_kinds.append(kind)
        workunits = self._workunits[kind.program][kind]
        position = bisect_left(workunits, workunit)
        if workunit not in workunits[position : position + 1]:
            workunits.insert(position, workunit)

    def new_kinds(self) -> list[Kind]:
        """Return the kinds that have got their first job since the last call."""
        kinds, self._new_kinds = self._new_kinds, []
        return kinds

    def begin_pass(self, apps: Mapping[int, str]) -> None:
        """Take in new jobs. `apps` has the names of the applications for layers by their ids."""
        self._apps = apps
        self._skipped = 0
        if workunits := [workunit for _, workunit in self._read(State.UNSENT, 0)]:
            with self._database.transaction():
                for result, workunit in self._database.rows(_SURPLUS, (workunits,)):
                    self._remove_result(result, workunit)
                self.follow(workunits)

    def sweep(self) -> None:
        """Find the next jobs that an earlier assimilator has held."""
        if time.monotonic() < self._next_sweep:
            return
        rows = self._read(State.INACTIVE, self._swept)
        if len(rows) == _ROWS:
            self._swept, _ = rows[-1]
        else:
            self._swept, self._next_sweep = 0, time.monotonic() + _SWEEP_SECONDS

    def follow(self, workunits: Collection[int]) -> None:
        """Give the waiting results of these workunits the application and the state that suit them."""
        if workunits:
            self._database.change(_FOLLOW, (self._layers_app, list(workunits)))

    def jobs(self, kind: Kind) -> Iterator[WaitingJob]:
        """Yield the jobs of a kind, oldest first. It reads about as many as the caller takes."""
        position, page_size = 0, _FIRST_PAGE
        while kind in self and self._skipped < _SKIPPED:
            workunits = self._workunits[kind.program][kind]
            page = workunits[position : position + page_size]
            if not page:
                return
            jobs = self._still_held(page)
            if len(jobs) < len(page):
                self._database.change(_END, (list(page),))
            # Homogeneous redundancy may have tied a job to a platform, or untied it.
            for job in jobs:
                self.add(job.kind, job.id)
            jobs = [job for job in jobs if job.kind == kind]
            workunits[position : position + len(page)] = array("q", (job.id for job in jobs))
            if not workunits:
                self._forget(kind)
            self._skipped += len(page) - len(jobs)
            position += len(jobs)
            page_size = min(page_size * _GROWTH, _SKIPPED)
            yield from jobs

    def sample(self, count: int) -> list[WaitingJob]:
        """Return about `count` of the oldest jobs, from as many programs and kinds as possible."""
        programs = islice(self._workunits.values(), count)
        kinds = islice(in_turns(of_program.values() for of_program in programs), count)
        return self._still_held(list(islice(in_turns(kinds), count)))

    def _read(self, state: State, after: int) -> list[tuple[int, int]]:
        """Remember the jobs of the next results in a state; return the ids of the results and workunits."""
        rows = self._database.rows(_IN_STATE, (self._layers_app, int(state), after))
        for _, workunit, *columns in rows:
            self.add(waiting_jobs.kind_of(*columns), workunit)
        return [(result, workunit) for result, workunit, *_ in rows]

    def _still_held(self, workunits: Collection[int]) -> list[WaitingJob]:
        return [job for job in waiting_jobs.read(self._database, workunits, self._apps) if job.app == HELD]

    def _remove_result(self, result: int, workunit: int) -> None:
        self._database.change("DELETE FROM result WHERE id = %s", (result,))
        self._database.change(_LOWER_TARGET, (workunit,))

    def _forget(self, kind: Kind) -> None:
        del self._workunits[kind.program][kind]
        if not self._workunits[kind.program]:
            del self._workunits[kind.program]
