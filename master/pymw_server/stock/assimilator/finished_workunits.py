"""Finds finished workunits and their outcomes in the database, and marks them as done."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from pymw.boinc.protocol import endings
from pymw.boinc.protocol.endings import Attempt
from pymw.boinc.protocol.statuses import Outcome, State, Validity
from pymw.errors import ProjectError
from pymw_packager.names import APP

from pymw_server.stock import applications
from pymw_server.stock.assimilator import stated_failures
from pymw_server.stock.database import Database, marks
from pymw_server.stock.home import DatabaseAccess

ROUND = 1000  # workunits at a time
_STDERR = 4000  # bytes of a result's stderr, from its end
_FILES = 1 << 14  # bytes of a client's report about its output files
_IDLE = 600  # seconds after which the database closes an unused connection, and releases its lock
_READY, _DONE = 1, 2  # assimilate_state
_OUTCOMES = frozenset(Outcome)
# Outcomes for which clients report an exit status.
_REPORTED = (Outcome.SUCCESS, Outcome.CLIENT_ERROR, Outcome.VALIDATE_ERROR)
_ENDED_BATCHES = "3, 4"  # states of a batch: aborted, retired

# The query names the index, because the server may otherwise scan all workunits by id. A batch with a row was
# submitted through BOINC's web RPCs: its files must stay until its scientist has fetched them. Such workunits
# may be ready for weeks, so only new ones are examined for stated failures.
_FINISHED = f"""
    SELECT w.id, w.name, w.error_mask, w.canonical_resultid, {stated_failures.CONDITION}
    FROM workunit w FORCE INDEX (wu_assim)
    LEFT JOIN batch b ON b.id = w.batch AND b.state NOT IN ({_ENDED_BATCHES})
    WHERE w.appid = %s AND w.assimilate_state = {_READY} AND w.id > %s AND w.id %% %s = %s
    AND (b.id IS NULL OR w.mod_time > NOW() - INTERVAL 1 MINUTE AND {stated_failures.CONDITION})
    ORDER BY w.id LIMIT {ROUND}"""
_RESULTS = """
    SELECT r.workunitid, r.name, r.outcome, r.exit_status, r.hostid, p.name, r.cpu_time, r.elapsed_time,
        r.sent_time, r.received_time, {more} FROM result r
    LEFT JOIN app_version v ON v.id = r.app_version_id LEFT JOIN platform p ON p.id = v.platformid
    WHERE r.{key} IN ({marks}) {condition} ORDER BY r.id"""
_MARK = f"""
    UPDATE workunit SET assimilate_state = {_DONE}, transition_time = UNIX_TIMESTAMP()
    WHERE id IN ({{marks}}) AND assimilate_state = {_READY}"""


@dataclass(frozen=True)
class FinishedWorkunit:
    """A workunit that is ready for assimilation; `canonical` is its canonical result's id, or 0."""

    id: int
    name: str
    error_mask: int
    canonical: int


@dataclass(frozen=True)
class ReturnedResult:
    """A successful result, with the server's (`expected`) and the client's XML about its outputs.

    A canonical result's `quorum` has the computers of all valid results of its workunit.
    """

    attempt: Attempt
    expected: bytes
    reported: bytes
    quorum: Sequence[int] = ()


class FinishedWorkunits:
    """The finished workunits of an application. All methods raise ProjectError."""

    def __init__(self, access: DatabaseAccess, app: str, modulus: int = 1, remainder: int = 0) -> None:
        """Connect. Only workunits whose id modulo `modulus` is `remainder` are included.

        Raises ProjectError if the project has no application of this name.
        """
        self._database = Database(access)
        rows = self._database.rows("SELECT id FROM app WHERE name = %s", (app,))
        if not rows:
            self._database.close()
            raise ProjectError(f"the project has no application {app}: see `pymw_setup --check`")
        self._share = (modulus, remainder)
        self._app = app
        self._apps = [rows[0][0]]
        self._lock = f"pymw_assimilator {access.name} {app} {modulus} {remainder}"

    def lock(self, seconds: int) -> bool:
        """Exclude other assimilators from the same workunits while the connection is open.

        Waits at most `seconds` for another one to end. Returns whether this one has the lock.
        """
        is_held = "SELECT IS_USED_LOCK(%s) = CONNECTION_ID()"
        if self._database.rows(is_held, (self._lock,)) == [(1,)]:
            return True
        self._database.change(f"SET SESSION wait_timeout = {_IDLE}")
        return self._database.rows("SELECT GET_LOCK(%s, %s)", (self._lock, seconds)) == [(1,)]

    def find_apps(self) -> None:
        """Include the applications for layers, which pymw_setup may add at any time, if this one is APP."""
        if self._app == APP:
            ids = applications.ids(self._database)
            self._apps[1:] = [ids[name] for name in ids if applications.is_for_layers(name)]

    def after(self, last_id: int) -> list[FinishedWorkunit]:
        """Return at most ROUND finished workunits with higher ids, in order."""
        while True:
            # The index is in order only within one application: for several, the database would sort.
            rows: list[tuple[Any, ...]] = []
            for app in self._apps:
                rows += self._database.rows(_FINISHED, (app, last_id, *self._share))
            rows = sorted(rows)[:ROUND]
            failures = [FinishedWorkunit(*row[:-1]) for row in rows if row[-1]]
            if not failures:
                return [FinishedWorkunit(*row[:-1]) for row in rows]
            for workunit in failures:
                stated_failures.undo(self._database, workunit.id, workunit.canonical)

    def canonical_results(self, workunits: Sequence[FinishedWorkunit]) -> dict[int, ReturnedResult]:
        """Return the canonical results of workunits, by workunit."""
        more = f"'', r.xml_doc_in, LEFT(r.xml_doc_out, {_FILES})"
        rows = self._results(more, "id", [workunit.canonical for workunit in workunits])
        quorums = defaultdict(list)
        is_valid = f"AND r.validate_state = {Validity.VALID:d}"
        for row in self._results("''", "workunitid", [workunit.id for workunit in workunits], is_valid):
            quorums[row[0]].append(_attempt(row).host)
        return {row[0]: replace(_returned_result(row), quorum=sorted(quorums[row[0]])) for row in rows}

    def successes(self, workunit: FinishedWorkunit) -> list[ReturnedResult]:
        """Return the successful results of a workunit, oldest first."""
        more = f"'', r.xml_doc_in, LEFT(r.xml_doc_out, {_FILES})"
        rows = self._results(more, "workunitid", [workunit.id], f"AND r.outcome = {Outcome.SUCCESS:d}")
        return [_returned_result(row) for row in rows]

    def attempts(self, workunits: Sequence[FinishedWorkunit]) -> dict[int, list[Attempt]]:
        """Return the finished results that computers had, oldest first, by workunit."""
        more = f"RIGHT(r.stderr_out, {_STDERR})"
        condition = f"AND r.server_state = {State.OVER:d} AND r.hostid <> 0"
        by_workunit: dict[int, list[Attempt]] = {workunit.id: [] for workunit in workunits}
        for row in self._results(more, "workunitid", list(by_workunit), condition):
            by_workunit[row[0]].append(_attempt(row))
        return by_workunit

    def mark_done(self, ids: Sequence[int]) -> None:
        """Mark workunits as assimilated, so that BOINC may delete their files."""
        if ids:
            self._database.change(_MARK.format(marks=marks(ids)), ids)

    def close(self) -> None:
        """Close the connection, which releases the lock."""
        self._database.close()

    def _results(self, more: str, key: str, ids: Sequence[int], condition: str = "") -> list[tuple[Any, ...]]:
        if not ids:
            return []
        statement = _RESULTS.format(more=more, key=key, marks=marks(ids), condition=condition)
        return self._database.rows(statement, ids)


def _returned_result(row: tuple[Any, ...]) -> ReturnedResult:
    return ReturnedResult(_attempt(row), row[11] or b"", row[12] or b"")


def _attempt(row: tuple[Any, ...]) -> Attempt:
    _, name, outcome, exit_status, host, platform, cpu, elapsed, sent, received, stderr, *_ = row
    return Attempt(
        name=name,
        outcome=Outcome(outcome) if outcome in _OUTCOMES else Outcome.NONE,
        exit_status=exit_status if outcome in _REPORTED else None,
        stderr=endings.unwrap_stderr((stderr or b"").decode("utf-8", "replace")),
        host=host,
        platform=platform or "",
        cpu=cpu,
        elapsed=elapsed,
        sent=sent,
        received=received,
    )
