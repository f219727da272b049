"""Decides what becomes of a job after a worker has stated a failure. Kills follow protocol/kills.py.

BOINC's scheduler cannot prefer the computers that have not had a job, so a faulty one may get it again and
again. Such attempts use up none of the job's, and a pause between them holds for all computers.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from pymw.boinc.protocol.exit_statuses import Fault, fault_of
from pymw.boinc.protocol.statuses import Outcome, State
from pymw_worker.boinc import exit_codes
from pymw_worker.names import LAYER

from pymw_server.protocol import kills, missing_modules
from pymw_server.protocol.kills import Facts, Kill, Verdict
from pymw_server.stock.database import Database, marks
from pymw_server.stock.jobs_table import SILENCE
from pymw_server.stock.track_records import HOST, TrackRecord, first_submission, is_success

_MOST_EXCUSED = 100  # failures that do not count towards max_total_results, as on an embedded project
_LAYER = re.compile(f"<open_name>{LAYER}[0-9a-f]+<".encode())  # not the list of layers

_WORKUNIT = "SELECT name, appid, rsc_memory_bound, UNIX_TIMESTAMP() FROM workunit WHERE id = %s"
_RESULTS = f"""
    SELECT r.id, {HOST}, r.received_time, r.exit_status, r.outcome > {Outcome.SUCCESS:d},
        r.server_state = {State.IN_PROGRESS:d} OR {is_success("r")}
    FROM result r WHERE r.workunitid = %s ORDER BY r.received_time, r.id"""
_SUPPLIES = """
    SELECT LOCATE('.tar.', v.xml_doc), w.xml_doc
    FROM result r JOIN workunit w ON w.id = r.workunitid LEFT JOIN app_version v ON v.id = r.app_version_id
    WHERE r.id = %s"""
_OTHER_SUCCESS = f"""
    SELECT 1 FROM result r WHERE r.hostid = %s AND r.workunitid <> %s AND r.received_time > %s
    AND {is_success("r")} LIMIT 1"""
_ASKED = """
    SELECT 1 FROM host h WHERE h.rpc_time > %s AND h.id NOT IN %s AND (h.m_nbytes = 0 OR h.m_nbytes >= %s)"""
_WORKS = f"""EXISTS (SELECT 1 FROM result r WHERE r.hostid = h.id AND r.appid = %s
    AND (r.server_state = {State.IN_PROGRESS:d} OR r.received_time > %s))"""
_KNOWS_APP = """EXISTS (SELECT 1 FROM host_app_version had JOIN app_version v ON v.id = had.app_version_id
    WHERE had.host_id = h.id AND v.appid = %s)"""
# With one_result_per_host_per_wu or one_result_per_user_per_wu, the scheduler looks for these numbers.
_RELEASE = "UPDATE result SET opaque = hostid, hostid = 0, userid = 0 WHERE hostid <> 0 AND id IN ({marks})"
# BOINC has taken the failures for successes, and has doubled this quota for each (sched/sched_result.cpp).
_QUOTAS = "host_app_version h JOIN result r ON r.app_version_id = h.app_version_id"
_QUOTA = f"SELECT h.max_jobs_per_day FROM {_QUOTAS} WHERE r.id = %s AND h.host_id = r.hostid"
_SLOW_DOWN = f"UPDATE {_QUOTAS} SET h.max_jobs_per_day = 1 WHERE r.id = %s AND h.host_id = %s"
_RESTORE = f"""
    UPDATE {_QUOTAS} SET h.max_jobs_per_day = GREATEST(h.max_jobs_per_day, %s)
    WHERE r.id = %s AND h.host_id = %s"""


class Failure(NamedTuple):
    """A result whose worker has stated a failure.

    Attributes:
        status: The stated exit status.
        kill: One of exit_codes.KILLS; "" if it was not given back after a kill.
        stderr: The end of its report.
    """

    status: int
    kill: str
    stderr: str


class _Result(NamedTuple):
    """A row of _RESULTS."""

    id: int
    host: int
    received: float
    recorded_status: int
    has_failed: bool
    may_succeed: bool


class Step(NamedTuple):
    """What becomes of a workunit after a failure.

    Attributes:
        statuses: The exit statuses to record, by result. That of a kill says whether it is suspicious.
        more_errors, more_results: Whether it may have one more than max_error_results, or max_total_results.
        pause: The seconds until its next result is made.
        is_repeatable: Whether the computers that have failed at it may get it again.
    """

    statuses: Mapping[int, int]
    has_failed: bool
    more_errors: bool
    more_results: bool = False
    pause: float = 0.0
    is_repeatable: bool = False


class FailedJob:
    """A workunit, given its stated failures by result. All methods raise ProjectError."""

    def __init__(self, database: Database, workunit: int, failures: Mapping[int, Failure]) -> None:
        self._database = database
        self._id = workunit
        self._failures = failures
        ((self._name, self._app, self._memory, self._now),) = database.rows(_WORKUNIT, (workunit,))
        self._results = [_Result(*row) for row in database.rows(_RESULTS, (workunit,))]
        self._stated = [result for result in self._results if result.id in failures]
        self._tried = {result.host for result in self._results if result.has_failed or result.id in failures}

    def next_step(self) -> Step:
        """Return what follows its latest failure."""
        statuses = {result: failure.status for result, failure in self._failures.items()}
        earlier = list[Kill]()
        last = self._stated[-1]
        for result in self._stated:
            if not self._failures[result.id].kill:
                continue
            is_suspicious = result.recorded_status == exit_codes.OUT_OF_MEMORY
            if result is last or not result.recorded_status:
                verdict = kills.judge(self._facts(result, earlier))
                is_suspicious = verdict.is_suspicious
            statuses[result.id] = exit_codes.OUT_OF_MEMORY if is_suspicious else exit_codes.INIT_FAILURE
            earlier.append(Kill(result.host, result.received, is_suspicious))
        if self._failures[last.id].kill:
            return self._after_kill(statuses, verdict)
        return self._after_other_failure(statuses, last)

    def release(self) -> None:
        """Let the computers that have failed at it get it again, if no other active one is left."""
        if not self._has_asked(self._tried, SILENCE):
            results = list(self._failures)
            self._database.change(_RELEASE.format(marks=marks(results)), results)

    def adjust_quotas(self) -> bool:
        """Lower the daily quota of the last computer if it seems to be at fault; return whether it does.

        It fails at jobs that others finish, or keeps taking this one away from them. If a second computer
        fails at the job, the first one gets its quota back.
        """
        first, last = self._stated[0], self._stated[-1]
        record = self._record(last.host)
        is_refuted = record.is_on_streak() and record.is_refuted()
        has_lasted = last.received - first.received >= kills.LONGEST_PAUSE
        is_in_the_way = has_lasted and self._may_be_faulty(last.host) and self._has_substitute()
        if is_refuted or is_in_the_way:
            self._database.change(_SLOW_DOWN, (last.id, last.host))
        elif first.host != last.host and not self._record(first.host).is_refuted():
            for (quota,) in self._database.rows(_QUOTA, (last.id,)):
                self._database.change(_RESTORE, (quota, first.id, first.host))
        return is_refuted or is_in_the_way

    def _facts(self, result: _Result, earlier: Sequence[Kill]) -> Facts:
        killers = {result.host, *(kill.computer for kill in earlier if kill.is_suspicious)}
        spared = {kill.computer for kill in earlier} - killers  # they may have room next time
        times_here = [kill.time for kill in earlier if kill.computer == result.host]
        has_further_computer = self._has_further_computer(self._tried - spared)
        # Other computers cannot be made to get it first, so a single one must not fail it before they have.
        is_early = len(killers) == 1 and has_further_computer and self._has_asked(self._tried, SILENCE)
        return Facts(
            computer=result.host,
            time=result.received,
            earlier=tuple(earlier),
            is_in_shortage=self._failures[result.id].kill == exit_codes.IN_SHORTAGE,
            has_finished_since=bool(times_here) and self._has_finished(result.host, times_here[-1]),
            is_on_streak=self._record(result.host).is_on_streak(),
            proven={killer for killer in killers if self._record(killer).is_proven},
            has_further_computer=has_further_computer,
            has_left_before=has_further_computer and self._has_left_before(self._tried - spared),
            may_succeed_elsewhere=is_early or any(each.may_succeed for each in self._results),
        )

    def _after_kill(self, statuses: Mapping[int, int], verdict: Verdict) -> Step:
        return Step(
            statuses,
            has_failed=verdict.fails,
            more_errors=True,
            more_results=bool(verdict.pause) and len(self._stated) <= _MOST_EXCUSED,
            pause=min(verdict.pause, kills.LONGEST_PAUSE),
            is_repeatable=not verdict.fails,
        )

    def _after_other_failure(self, statuses: Mapping[int, int], last: _Result) -> Step:
        """Return the step after a failure that is not a kill.

        A computer that is unfit for the task does not count against it; the task fails when all active
        computers have tried it.
        """
        is_unfit = fault_of(statuses[last.id]) == Fault.UNFIT
        if not self._may_be_faulty(last.host):
            is_hopeless = is_unfit and not self._has_asked(self._tried, SILENCE)
            return Step(statuses, has_failed=is_hopeless, more_errors=is_unfit)
        is_repetition = len(self._stated) > 1
        seconds = last.received - self._stated[0].received
        return Step(
            statuses,
            has_failed=False,
            more_errors=is_unfit or is_repetition,
            more_results=is_repetition and len(self._stated) <= _MOST_EXCUSED,
            pause=min(kills.doubling_pause(seconds), kills.LONGEST_PAUSE) if is_repetition else 0.0,
            is_repeatable=True,
        )

    def _may_be_faulty(self, host: int) -> bool:
        """Return whether only this computer has failed at the job, and another one is worth waiting for."""
        if self._tried != {host} or not self._has_further_computer(self._tried):
            return False
        if self._lacks_package(self._stated[-1]):
            return False
        record = self._record(host)
        return not record.is_proven or record.is_on_streak()

    def _lacks_package(self, result: _Result) -> bool:
        """Return whether a failure is due to a module that the project has not sent."""
        ((has_python, document),) = self._database.rows(_SUPPLIES, (result.id,))
        has_layers = _LAYER.search(document or b"") is not None
        stderr = self._failures[result.id].stderr
        return missing_modules.is_due_to_job(stderr, has_python=bool(has_python), has_layers=has_layers)

    def _has_further_computer(self, tried: Collection[int]) -> bool:
        """Return Facts.has_further_computer. After a day, those that work for other applications are none."""
        if self._stated[-1].received - self._stated[0].received < kills.PATIENCE:
            return self._has_asked(tried, kills.PATIENCE)
        since = self._now - kills.PATIENCE
        arguments = (since, list(tried), self._memory, self._app, since)
        return bool(self._database.rows(f"{_ASKED} AND {_WORKS} LIMIT 1", arguments))

    def _has_left_before(self, tried: Collection[int]) -> bool:
        """Return Facts.has_left_before."""
        began = first_submission(self._database.rows, self._name)
        return not self._has_asked(tried, max(0.0, self._now - began) + SILENCE)

    def _has_asked(self, tried: Collection[int], seconds: float) -> bool:
        """Return whether another computer with enough memory has asked in the last seconds."""
        return bool(
            self._database.rows(f"{_ASKED} LIMIT 1", (self._now - seconds, list(tried), self._memory))
        )

    def _has_substitute(self) -> bool:
        """Return whether another active computer is known to take this application's jobs.

        The others may work only for the project's other applications, and then a quota would stop all tasks.
        """
        arguments = (self._now - SILENCE, list(self._tried), self._memory, self._app)
        return bool(self._database.rows(f"{_ASKED} AND {_KNOWS_APP} LIMIT 1", arguments))

    def _has_finished(self, host: int, since: float) -> bool:
        return bool(self._database.rows(_OTHER_SUCCESS, (host, self._id, since)))

    def _record(self, host: int) -> TrackRecord:
        return TrackRecord(self._database.rows, host, self._name)
