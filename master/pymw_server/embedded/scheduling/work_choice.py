"""Chooses results for a computer that asks for work.

Results wait in the order of their creation, retries before all others. A computer never gets two results of a
workunit. So the queue remembers for each computer the position up to which nothing is left for it: a request
costs as much as it hands out, however long the queue is.

It gets only what it can finish before the deadline, after what it has already; and while there is little
work, only its share.
"""

from __future__ import annotations

import sqlite3
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.exit_statuses import Fault
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.statuses import Outcome, State
from pymw_platforms import BROWSER

from pymw_server.embedded.records.app_versions import AppVersion, for_workunit
from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.scheduling import homogeneous, learning
from pymw_server.embedded.scheduling.cards import ANY, Cards
from pymw_server.embedded.scheduling.learning import Estimates
from pymw_server.embedded.scheduling.request import SchedulerRequest
from pymw_server.embedded.scheduling.volunteer_disk import VolunteerDisk
from pymw_server.embedded.scheduling.workload import Share, Task, Workload, lacking, width
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.validation import causes, deadlines, transitions

_FIRST_WINDOW, _MAX_WINDOW = 8, 64  # results that are read together; most requests need few
_MAX_EXAMINED = 2000  # results in one request
# Tasks of unknown run time for each processor: a client never learns the run time afterwards.
_UNKNOWN = 4
_MAX_INPUT = 50e6  # bytes of the tasks' own input files that a computer gets in advance, for each processor
# Results that a computer may skip because it is too busy, before the search ends.
_MAX_POSTPONED = 64
# After this time a computer looks at the whole queue again: it may have more memory now.
_REMEMBER_SECONDS = 600.0
_HOSTS = 100_000  # whose position in the queue is remembered

_QUEUE = f"""
SELECT result.id, result.name, result.nonce, result.workunit, workunit.job, alike.kind
FROM result JOIN workunit ON workunit.id = result.workunit LEFT JOIN alike ON alike.workunit = workunit.id
WHERE result.state = {State.UNSENT:d} AND result.card = ? AND result.retry = ? AND result.id > ?
ORDER BY result.id LIMIT ?"""
_HAD_BY_HOST = (
    f"SELECT 1 FROM result WHERE workunit = :workunit AND host = :host AND {deadlines.BARS} LIMIT 1"
)
_HAD_BY_ACCOUNT = f"""
SELECT 1 FROM result WHERE workunit = :workunit AND (host = :host OR account = :account) AND {deadlines.BARS}
LIMIT 1"""
_INPUT_BYTES = "SELECT total(nbytes) FROM input_file WHERE name = ?"
_SEND = f"""
UPDATE result SET state = {State.IN_PROGRESS:d}, host = ?, account = ?, app_version = ?, sent = ?,
    deadline = ?, card = ? WHERE id = ?"""

_SILENT_SECONDS, _PERIODS = 600.0, 20.0  # seconds without a request; multiples of next_rpc_delay
_CLOSED = 5  # a page in a browser is often closed, so that a fifth of this time without a request is enough
_PAUSE = 5.0  # seconds between checks
_EXAMINED = 2000  # results in progress per check: those with the nearest deadlines, as they were sent first
# Whether a result in progress is likely to arrive soon: its computer still asks, and has not postponed it.
_IS_COMING = f"""(
    host.last_rpc >= CASE host.platform WHEN '{BROWSER}' THEN :page_since ELSE :since END
    AND NOT EXISTS (SELECT 1 FROM postponement WHERE postponement.result = {{result}}.id))"""
# Those that no other computer is about to complete, and that this computer has not had.
_FIND = f"""
SELECT workunit.id, workunit.name, workunit.target_nresults,
    (SELECT count(*) FROM result WHERE workunit = workunit.id) AS results
FROM (
    SELECT id, host, workunit, deadline FROM result
    WHERE state = {State.IN_PROGRESS:d} AND (card != '') = :on_card
    ORDER BY deadline LIMIT {_EXAMINED}
) AS held JOIN host ON host.id = held.host JOIN workunit ON workunit.id = held.workunit
WHERE NOT {_IS_COMING.format(result="held")} AND canonical IS NULL AND error_mask = 0
AND results < max_total_results + (
    SELECT min(count(*), {transitions.UNFIT_EXCUSED}) FROM result
    WHERE workunit = held.workunit AND fault = {Fault.UNFIT:d})
AND NOT EXISTS (
    SELECT 1 FROM result
    WHERE workunit = held.workunit AND (host = :host OR account = :account) AND {deadlines.BARS})
AND min_quorum > (
    SELECT count(*) FROM result LEFT JOIN host ON host.id = result.host WHERE workunit = held.workunit
    AND (state = {State.UNSENT:d} OR outcome = {Outcome.SUCCESS:d}
        OR (state = {State.IN_PROGRESS:d} AND {_IS_COMING.format(result="result")})))
GROUP BY workunit.id ORDER BY min(held.deadline) LIMIT :limit"""


@dataclass(frozen=True, slots=True)
class Assignment:
    """A result that a computer gets.

    Attributes:
        deadline: unix time.
        version: the app version for it.
        card: the type of its graphics card; "" for none.
    """

    name: str
    nonce: int
    deadline: float
    workunit: Workunit
    version: AppVersion
    card: str = ""


@dataclass(slots=True, kw_only=True)
class WorkRequest:
    """A request for work for processors or one type of cards, with all that decides which results it gets.

    Attributes:
        request: as the client sent it.
        host: the computer.
        versions: its app versions, by runtime.
        limit: the maximum number of results.
        workload: the tasks that it already has.
        share: its share of the waiting work.
        estimates: the learned run times and memory of functions on this computer.
        disk: the layers that it has.
        cards: the graphics cards that it is for; None for the processors.
    """

    request: SchedulerRequest
    host: Host
    versions: Mapping[str, AppVersion]
    limit: int
    workload: Workload
    share: Share
    estimates: Estimates
    disk: VolunteerDisk
    cards: Cards | None = None


class _Choice(Enum):
    """What becomes of a result that a search has examined."""

    SENT = auto()
    UNSUITABLE = auto()  # the computer's position in the queue passes it
    LATER = auto()  # the computer is too busy or too full now, and looks at it again


class _Search:
    """One request's way through the queue.

    Attributes:
        wanted: what it is for.
        card: the type of the graphics cards that it is for; "" for the processors.
        kind: the kind of computer, for workunits whose results must come from alike ones.
        taken: the results so far.
        seconds, cores: their processor time, and the cores that they use.
        examined, postponed: how many results it has looked at, and left for later.
    """

    def __init__(self, wanted: WorkRequest) -> None:
        self.wanted = wanted
        self.card = wanted.cards.type if wanted.cards else ""
        native_version = wanted.versions[""].id if "" in wanted.versions else 0
        self.kind = homogeneous.kind_of(wanted.request, native_version, wanted.cards)
        self.taken: list[Assignment] = []
        self.seconds = 0.0
        self.cores = 0
        self.examined = 0
        self.postponed = 0

    def unsent(self, db: sqlite3.Connection, retry: int, position: int) -> Iterator[sqlite3.Row]:
        """Yield the results after a position, until too many were examined."""
        queue = ANY if self.wanted.cards else ""
        window = _FIRST_WINDOW
        while self.examined < _MAX_EXAMINED:
            rows = db.execute(_QUEUE, (queue, retry, position, window)).fetchall()
            yield from rows
            if len(rows) < window:
                return
            position = rows[-1]["id"]
            window = min(2 * window, _MAX_WINDOW)

    def is_over(self) -> bool:
        """Return whether the computer has all that it asked for or may get, or is too busy for more."""
        wanted = self.wanted
        asked = wanted.cards or wanted.request
        if self.seconds >= asked.seconds and self.cores >= asked.instances:
            return True
        if not wanted.share.allows_more(wanted.workload.cores, wanted.workload.seconds):
            return True
        return len(self.taken) >= wanted.limit or self.postponed >= _MAX_POSTPONED


class ResultQueue:
    """Remembers each computer's position in the queue. Everything else is in the database."""

    def __init__(self, one_result_per_account: bool) -> None:
        self._per_account = one_result_per_account
        self._positions: dict[int, dict[tuple[str, int], int]] = {}  # by computer, type of card, retry
        self._cleared_at = time.monotonic()

    def take(self, db: sqlite3.Connection, wanted: WorkRequest, now: float) -> list[Assignment]:
        """Assign results to a computer, and add them to its workload. Call it in a transaction."""
        search = _Search(wanted)
        positions = self._positions_of(wanted.host.id)
        for retry in (1, 0):
            position = positions.get((search.card, retry), 0)
            later: int | None = None  # the position before the first result that is for later
            is_over = False
            for row in search.unsent(db, retry, position):
                if is_over := search.is_over():
                    break
                search.examined += 1
                if self._consider(db, search, row, bool(retry), now) is _Choice.LATER:
                    search.postponed += 1
                    if later is None:
                        later = position
                position = row["id"]
            positions[search.card, retry] = position if later is None else later
            if is_over:
                break
        return search.taken

    def _consider(
        self, db: sqlite3.Connection, search: _Search, row: sqlite3.Row, is_retry: bool, now: float
    ) -> _Choice:
        """Send one result to the computer if it can take it now."""
        wanted = search.wanted
        host, workload = wanted.host, wanted.workload
        if not self._suits(db, row, host, search.kind, now):
            return _Choice.UNSUITABLE
        workunit = wanted.estimates.apply(jobs.read(row["job"]), is_retry)
        version = _version(db, row, wanted.versions, workunit, is_retry)
        run_time = workunit.seconds_on(host.fpops)
        if version is None or run_time > workunit.delay_bound:
            return _Choice.UNSUITABLE
        if _waits_for_disk(wanted, workunit):
            return _Choice.LATER
        if _lacks(wanted, workunit):
            return _Choice.UNSUITABLE
        if _has_enough_input(db, workload, workunit):
            return _Choice.LATER
        is_unknown = learning.is_unknown(workunit)
        if is_unknown and workload.unknown >= _UNKNOWN * workload.processors:
            return _Choice.LATER
        task = Task(workunit.delay_bound, run_time, width(workunit))
        if not workload.add(task):
            return _Choice.LATER
        workload.unknown += is_unknown
        if row["kind"] is not None:
            homogeneous.bind(db, row["workunit"], search.kind)
        search.taken.append(self._send(db, row, workunit, host, version, search.card, now))
        search.seconds += run_time * task.cores
        search.cores += task.cores
        return _Choice.SENT

    def start_again(self, host: int) -> None:
        """Forget a computer's position in the queue, because its assignments were rolled back."""
        self._positions.pop(host, None)

    def _positions_of(self, host: int) -> dict[tuple[str, int], int]:
        if time.monotonic() - self._cleared_at > _REMEMBER_SECONDS or len(self._positions) > _HOSTS:
            self._positions.clear()
            self._cleared_at = time.monotonic()
        return self._positions.setdefault(host, {})

    def _suits(self, db: sqlite3.Connection, row: sqlite3.Row, host: Host, kind: str, now: float) -> bool:
        if not homogeneous.suits(db, row["workunit"], row["kind"], kind):
            return False
        values = {"workunit": row["workunit"], "host": host.id, "account": host.account, "now": now}
        return db.execute(_HAD_BY_ACCOUNT if self._per_account else _HAD_BY_HOST, values).fetchone() is None

    def _send(
        self,
        db: sqlite3.Connection,
        row: sqlite3.Row,
        workunit: Workunit,
        host: Host,
        version: AppVersion,
        card: str,
        now: float,
    ) -> Assignment:
        deadline = now + workunit.delay_bound
        db.execute(_SEND, (host.id, host.account, version.id, now, deadline, card, row["id"]))
        return Assignment(row["name"], row["nonce"], deadline, workunit.on(version.platform), version, card)


def _version(
    db: sqlite3.Connection,
    row: sqlite3.Row,
    versions: Mapping[str, AppVersion],
    workunit: Workunit,
    is_retry: bool,
) -> AppVersion | None:
    """Return the computer's app version for a result; None if it has none in which that could succeed."""
    version = for_workunit(versions, workunit)
    may_have_failed = is_retry or workunit.target_nresults > 1
    if version is not None and may_have_failed and version.id in causes.failing_versions(db, row["workunit"]):
        return None
    return version


def _waits_for_disk(wanted: WorkRequest, workunit: Workunit) -> bool:
    """Return whether a computer can run a workunit once it has deleted some of the project's files."""
    lacks_more = lacking(wanted.request.computer, workunit, wanted.cards, present=workunit.disk_bound)
    return not lacks_more and wanted.disk.must_wait(workunit)


def _has_enough_input(db: sqlite3.Connection, workload: Workload, workunit: Workunit) -> bool:
    """Return whether a computer would hold too many input files, if its tasks are like this workunit.

    Clients ask for hours of work, which in a map over photos would be gigabytes.
    """
    if workload.cores < 2 * workload.processors:  # one task to run, and one to follow it
        return False
    own_files = [file.file for file in workunit.inputs if not file.sticky]
    nbytes: float = sum(db.execute(_INPUT_BYTES, (name,)).fetchone()[0] for name in own_files)
    return nbytes * (workload.cores + 1) > _MAX_INPUT * workload.processors


def _lacks(wanted: WorkRequest, workunit: Workunit) -> bool:
    """Return whether a computer cannot run a workunit, and note the reason for its volunteer."""
    shortage = lacking(wanted.request.computer, workunit, wanted.cards, wanted.disk.present(workunit))
    wanted.workload.lacking = shortage or wanted.workload.lacking
    return bool(shortage)


class SilentHosts:
    """Creates extra results for workunits that are stuck: their computers are silent, or postpone them."""

    def __init__(self, settings: Settings) -> None:
        self._silent_seconds = max(_SILENT_SECONDS, _PERIODS * settings.next_rpc_delay)
        self._per_account = settings.one_result_per_account
        self._started = time.monotonic()
        self._next = {False: 0.0, True: 0.0}  # for processors, and for graphics cards

    def replace(
        self, db: sqlite3.Connection, host: Host, limit: int, now: float, on_card: bool = False
    ) -> list[str]:
        """Make at most `limit` results for an idle computer; return their names. Call it in a transaction."""
        if time.monotonic() < self._next[on_card]:
            return []
        self._next[on_card] = time.monotonic() + _PAUSE
        account = host.account if self._per_account else None
        values = {
            "since": self._since(self._silent_seconds, now),
            "page_since": self._since(self._silent_seconds / _CLOSED, now),
            "host": host.id,
            "account": account,
            "limit": limit,
            "on_card": on_card,
            "now": now,
        }
        rows = db.execute(_FIND, values).fetchall()
        for row in rows:
            target = row["target_nresults"]
            transitions.make_results(db, row["id"], row["name"], row["results"], 1, target, now)
        return [f"{row['name']}_{row['results']}" for row in rows]

    def _since(self, seconds: float, now: float) -> float:
        """Return since when a computer must have asked; 0 until the server has run that long."""
        return now - seconds if time.monotonic() - self._started >= seconds else 0.0

    def withdraw(self, db: sqlite3.Connection, names: Sequence[str]) -> None:
        """Remove the results of `replace` that the computer did not take."""
        statement = f"DELETE FROM result WHERE name = ? AND state = {State.UNSENT:d}"
        db.executemany(statement, [(name,) for name in names])
