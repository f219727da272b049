"""Queries the database of a stock project for a program's jobs, and cancels them there.

Any thread may use it. It waits for an unavailable database: restarting the database must not end programs.
"""

from __future__ import annotations

import logging
import re
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, TypeVar

import pymysql
from pymw.boinc.protocol import endings, waiting_reasons
from pymw.boinc.protocol.exit_statuses import UNSTARTED_LATE
from pymw.boinc.protocol.job_names import CARD_APP
from pymw.boinc.protocol.statuses import ErrorMask, Outcome, State, Validity
from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.errors import ProjectError
from pymw_worker.boinc.exit_codes import WITH_ROOM, stated_kill, true_status
from pymw_worker.gpu.cards import CUDA

from pymw_server.protocol import waiting_causes
from pymw_server.protocol.waiting_causes import DAY, Holder, JobFacts, Situation, Taker
from pymw_server.stock import transitioner
from pymw_server.stock.database import Database, marks
from pymw_server.stock.home import DatabaseAccess, ServerHome
from pymw_server.stock.track_records import HOST, Rows, TrackRecord

OUTAGE_SECONDS = 60.0  # seconds for which the database may be unavailable
_PAUSE = 0.5
_NAMES = 1000  # in one statement
_UNASSIMILATED = "w.assimilate_state <> 2"
_HAS_SUCCESS = (
    f"EXISTS (SELECT 1 FROM result r WHERE r.workunitid = w.id AND r.outcome = {Outcome.SUCCESS:d})"
)
_ON_CARDS = f"w.appid IN (SELECT id FROM app WHERE LOCATE('{CARD_APP}', name) = 1)"
# Temporary errors: the database or a file system is unavailable. Deadlocks are among them.
AWAY = (pymysql.err.OperationalError, pymysql.err.InterfaceError, OSError)

# Workunits whose results disagree, and whose next result has not been sent to a computer for some time; and
# whether each computer of the last day has had one of their results, or their deadline has passed meanwhile.
_DISAGREEING = f"""
SELECT w.name, MAX(r.create_time) + w.delay_bound < UNIX_TIMESTAMP() OR NOT EXISTS (
    SELECT 1 FROM host h WHERE h.rpc_time > UNIX_TIMESTAMP() - 86400 AND NOT EXISTS (
        SELECT 1 FROM result had WHERE had.workunitid = w.id AND had.hostid = h.id))
FROM workunit w JOIN result r ON r.workunitid = w.id AND r.server_state <= {State.UNSENT:d}
WHERE {{jobs}} AND w.canonical_resultid = 0 AND w.error_mask = 0
AND EXISTS (SELECT 1 FROM result d WHERE d.workunitid = w.id AND d.validate_state = {Validity.INCONCLUSIVE:d})
AND NOT EXISTS (
    SELECT 1 FROM result p WHERE p.workunitid = w.id AND p.server_state = {State.IN_PROGRESS:d})
GROUP BY w.id, w.name, w.delay_bound HAVING MAX(r.create_time) < UNIX_TIMESTAMP() - %s"""

_T = TypeVar("_T")
Condition = tuple[str, Sequence[str]]  # on workunits `w`, and its arguments

log = logging.getLogger("pymw")

SILENCE = 3600.0  # seconds: idle clients of a stock project ask less and less often
# The owner may have deleted a computer. It was last heard of no earlier than when it got the result.
_RESULTS = f"""
SELECT w.name, w.min_quorum, r.server_state, r.outcome, r.validate_state, {HOST}, r.report_deadline,
    r.received_time, r.exit_status, GREATEST(COALESCE(h.rpc_time, 0), r.sent_time), RIGHT(r.stderr_out, 4000)
FROM workunit w LEFT JOIN result r ON r.workunitid = w.id LEFT JOIN host h ON h.id = r.hostid
WHERE w.name IN ({{names}}) AND w.canonical_resultid = 0 AND w.error_mask = 0 ORDER BY r.id"""
_ACTIVE = "SELECT id, rpc_time FROM host WHERE rpc_time > %s ORDER BY rpc_time DESC LIMIT 1000"
# A card's vendor and megabytes, in the column serialnum, or in newer servers' misc (BOINC's lib/coproc.cpp).
_CARDS = (
    r"\[(CUDA|CAL|INTEL|apple_gpu)\|[^|]*\|[^|]*\|([0-9]{1,9})MB",
    r'"type": *"(nvidia|amd|intel|apple)"[^}]*?"ram_mb": *([0-9]{1,9})',
)


class JobsTable:
    """The jobs in a database. All methods raise ProjectError."""

    def __init__(self, access: DatabaseAccess) -> None:
        """Connect, without waiting for an unavailable database."""
        self._database = Database(access)
        self._lock = threading.Lock()
        self._away_since: float | None = None

    def app(self, name: str) -> int | None:
        """Return the id of an application."""
        rows = self._rows("SELECT id FROM app WHERE name = %s AND deprecated = 0", (name,))
        return rows[0][0] if rows else None

    def app_versions(self, app: int) -> list[tuple[str, int]]:
        """Return each platform of the application with this id, and its newest version number."""
        return self._rows(
            "SELECT p.name, MAX(v.version_num) FROM app_version v JOIN platform p ON p.id = v.platformid"
            " WHERE v.appid = %s AND v.deprecated = 0 GROUP BY p.name ORDER BY p.name",
            (app,),
        )

    def existing(self, names: Sequence[str]) -> set[str]:
        """Return which of these jobs are in the database."""
        return self._matching(names, "1")

    def unassimilated(self, names: Sequence[str]) -> set[str]:
        """Return which of these jobs were neither assimilated nor cancelled."""
        return self._matching(names, f"{_UNASSIMILATED} AND w.error_mask & {ErrorMask.CANCELLED:d} = 0")

    def unfinished(self, names: Sequence[str]) -> set[str]:
        """Return which of these jobs have not been assimilated, including cancelled ones."""
        return self._matching(names, _UNASSIMILATED)

    def reported(self, names: Sequence[str]) -> set[str]:
        """Return for which of these jobs a computer has reported a success."""
        return self._matching(names, _HAS_SUCCESS)

    def working(self, names: Sequence[str]) -> dict[str, list[int]]:
        """Return which of these jobs have results in progress, and the numbers of the computers."""
        hosts: dict[str, list[int]] = {}
        for condition, arguments in _with_names(names):
            rows = self._rows(
                "SELECT w.name, r.hostid FROM workunit w JOIN result r ON r.workunitid = w.id"
                f" WHERE {condition} AND r.server_state = {State.IN_PROGRESS:d} ORDER BY r.id",
                arguments,
            )
            for name, host in rows:
                hosts.setdefault(name, []).append(host)
        return hosts

    def reasons(
        self, names: Sequence[str], app: int, stopped: str, gpu: str, memory: int
    ) -> dict[str, Reason]:
        """Return why jobs have not ended.

        Args:
            names: of the jobs.
            app: the id of the application for tasks without a graphics card.
            stopped: a sentence about the stopped daemons; "" if all run.
            gpu: what the other tasks' cards are for; "" if there are no such tasks.
            memory: the least bytes of that card.
        """
        if stopped:
            return dict.fromkeys(names, Reason("stopped", stopped, True))
        on_cards = self._matching(names, _ON_CARDS) if gpu else set()
        unmet = waiting_reasons.card(gpu, memory) if on_cards and not self._knows_card(gpu, memory) else ""
        versions = [name for name, _ in self.app_versions(app)]
        return waiting_reasons_of(self._rows, names, versions, dict.fromkeys(on_cards, unmet))

    def is_transitioner_stuck(self, home: ServerHome) -> bool:
        """Return whether the transitioner has exited because of the database's join buffer."""
        return transitioner.is_stopped_by_join_buffer(home, self._rows)

    def _knows_card(self, gpu: str, memory: int) -> bool:
        """Return whether a computer of the last month has such a graphics card."""
        misc = ", misc" if self._rows("SHOW COLUMNS FROM host LIKE %s", ("misc",)) else ""
        query = f"SELECT DISTINCT CONCAT_WS(' ', serialnum{misc}) FROM host WHERE rpc_time > %s"
        return any(
            (gpu != CUDA or vendor in ("CUDA", "nvidia")) and int(megabytes) * 2**20 >= memory
            for (text,) in self._rows(query, (time.time() - 30 * DAY,))
            for pattern in _CARDS
            for vendor, megabytes in re.findall(pattern, text)
        )

    def counts(self, batch: str) -> dict[str, int]:
        """Return how many jobs of a batch are unsent, in_progress, done and failed."""
        condition, arguments = _in_batch(batch)
        rows = self._rows(
            "SELECT COUNT(*), COALESCE(SUM(error_mask <> 0), 0),"
            " COALESCE(SUM(error_mask = 0 AND canonical_resultid <> 0), 0), COALESCE(SUM(error_mask = 0"
            " AND canonical_resultid = 0 AND EXISTS (SELECT 1 FROM result r WHERE r.workunitid = w.id"
            f" AND r.server_state = {State.IN_PROGRESS:d})), 0) FROM workunit w WHERE {condition}",
            arguments,
        )
        jobs, failed, done, in_progress = (int(number) for number in rows[0])
        unsent = jobs - failed - done - in_progress
        return {"unsent": unsent, "in_progress": in_progress, "done": done, "failed": failed}

    def disagreeing(self, batch: str, seconds: float) -> dict[str, bool]:
        """Return a batch's jobs whose results disagree, and that have waited `seconds` for another computer.

        The values say whether it is certain that none will come.
        """
        condition, arguments = _in_batch(batch)
        rows = self._rows(_DISAGREEING.format(jobs=condition), [*arguments, seconds])
        return {name: bool(is_hopeless) for name, is_hopeless in rows}

    def give_up(self, names: Sequence[str]) -> None:
        """End the unfinished jobs among these, because their results disagree."""
        for condition in _with_names(names):
            self._end(condition, ErrorMask.TOO_MANY_SUCCESSES)

    def cancel(self, names: Sequence[str]) -> None:
        """Cancel the unfinished jobs among these."""
        for condition in _with_names(names):
            self._end(condition, ErrorMask.CANCELLED)

    def cancel_batch(self, batch: str) -> None:
        """Cancel the unfinished jobs of a batch."""
        self._end(_in_batch(batch), ErrorMask.CANCELLED)

    def close(self) -> None:
        """Close the connection."""
        with self._lock:
            self._database.close()

    def _end(self, jobs: Condition, mask: ErrorMask) -> None:
        for statement in ending(jobs[0], mask):
            self._with_retries(lambda statement=statement: self._database.change(statement, jobs[1]))  # type: ignore[misc]

    def _matching(self, names: Sequence[str], condition: str) -> set[str]:
        query = f"SELECT w.name FROM workunit w WHERE {condition} AND "
        return {
            row[0] for jobs, arguments in _with_names(names) for row in self._rows(query + jobs, arguments)
        }

    def _rows(self, statement: str, arguments: Sequence[Any]) -> list[tuple[Any, ...]]:
        return self._with_retries(lambda: self._database.rows(statement, arguments))

    def _with_retries(self, ask: Callable[[], _T]) -> _T:
        """Repeat a query while the database is unavailable."""
        with self._lock:
            while True:
                try:
                    answer = ask()
                except ProjectError as error:
                    if not isinstance(error.__cause__, AWAY) or not self._may_wait(error):
                        raise
                    time.sleep(_PAUSE)
                else:
                    self._away_since = None
                    return answer

    def _may_wait(self, error: ProjectError) -> bool:
        now = time.monotonic()
        if self._away_since is None:
            self._away_since = now
            log.warning("%s; waiting for it", error)
        return now - self._away_since < OUTAGE_SECONDS


def ending(jobs: str, mask: ErrorMask) -> tuple[str, str]:
    """Return the statements that end the unfinished workunits `w` that meet the condition `jobs`.

    The order is BOINC's: first stop sending results, then let the transitioner end the workunit.
    """
    condition = f"{jobs} AND w.canonical_resultid = 0 AND w.error_mask = 0"
    return (
        "UPDATE result r JOIN workunit w ON w.id = r.workunitid"
        f" SET r.server_state = {State.OVER:d}, r.outcome = {Outcome.DIDNT_NEED:d}"
        f" WHERE {condition} AND r.server_state <= {State.UNSENT:d}",
        f"UPDATE workunit w SET w.error_mask = w.error_mask | {mask:d},"
        f" w.transition_time = UNIX_TIMESTAMP() WHERE {condition}",
    )


def _with_names(names: Sequence[str]) -> Iterator[Condition]:
    for start in range(0, len(names), _NAMES):
        part = names[start : start + _NAMES]
        yield f"w.name IN ({marks(part)})", part


def _in_batch(batch: str) -> Condition:
    # A range of names would depend on the collation, and a project may have any; this does not.
    return "w.name LIKE %s ESCAPE '|'", (batch.replace("_", "|_") + "|_%",)


def waiting_reasons_of(
    rows: Rows, names: Sequence[str], versions: Sequence[str], unmet: Mapping[str, str]
) -> dict[str, Reason]:
    """Return why these jobs have not ended.

    `versions` are the platforms that have an app version; `unmet` has what no computer offers, by job.
    """
    if not names:
        return {}
    now = time.time()
    (last,) = rows("SELECT MAX(rpc_time) FROM host", ())[0]
    situation = Situation(versions=versions, last_request=last or None, silence=SILENCE)
    active = [Taker(*row) for row in rows(_ACTIVE, (now - DAY,))]
    results: dict[str, list[tuple[Any, ...]]] = {}
    for name, *result in rows(_RESULTS.format(names=marks(names)), names):
        results.setdefault(name, []).append(tuple(result))
    reasons, streaks = dict[str, Reason](), dict[int, bool]()
    for name, its_results in results.items():
        job = _job(its_results, active, unmet.get(name, ""), now)
        if job.killer is not None and job.killer not in streaks:  # the jobs are those of one program
            streaks[job.killer] = TrackRecord(rows, job.killer, name).is_on_streak()
        if job.killer is not None and not streaks[job.killer]:
            job = replace(job, killer=None)
        reasons[name] = waiting_causes.of_job(situation, job, now)
    return reasons


def _job(results: Sequence[tuple[Any, ...]], active: Sequence[Taker], unmet: str, now: float) -> JobFacts:
    holders, clocks, tried = list[Holder](), list[int](), set[int]()
    successes = errors = unchecked = 0
    problem, killer = "", None
    for _, state, outcome, validity, host, deadline, received, exit_status, last_request, stderr in results:
        if state == State.IN_PROGRESS:
            # A client that computes does not ask for work meanwhile.
            holders.append(Holder(host, deadline, now if last_request > now - DAY else last_request))
        tried.add(host)
        text = (stderr or b"").decode("utf-8", "replace")
        if outcome in (Outcome.CLIENT_ERROR, Outcome.VALIDATE_ERROR) or true_status(0, text):
            errors += 1
            problem = endings.cause(exit_status, text)
            killer = host if stated_kill(text) == WITH_ROOM else killer
        elif outcome == Outcome.SUCCESS:
            successes += validity != Validity.INVALID
            # BOINC's validator marks results as valid before it ends their workunit.
            unchecked += validity in (Validity.INIT, Validity.VALID)
        if exit_status == UNSTARTED_LATE and received < deadline:
            clocks.append(host)
    quorum = results[0][0]
    is_unchecked = unchecked > 0 and successes >= quorum
    taker = next((each for each in active if each.computer not in tried), None)
    return JobFacts(
        holders,
        successes,
        quorum,
        errors,
        taker is not None,
        None,
        clocks,
        is_unchecked,
        unmet,
        problem,
        killer=killer,
        taker=taker if errors and not successes else None,
    )
