"""Studies on an imitated stock server under a fake clock, in which one computer fails at all its jobs.

The database and the assimilator's handling of failures are real. The transitioner, the scheduler with its
daily quota, and the validator follow BOINC's rules. The program makes no copies.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field

from pymw.boinc.protocol.statuses import ErrorMask, Outcome, State
from pymw_server.stock.assimilator import stated_failures

from tests.stock.stock_project import StockProject
from tests.support.endings import Ending

CALL = 1800  # seconds
_BEGIN = 20_000 * 86_400
_STEP = 300  # seconds between a client's requests
_BUFFER = 2  # jobs that a client holds
_QUOTA = 500  # daily_result_quota of a new project
_NEVER = 2**31 - 1

_DUE = f"""
SELECT w.id, w.name, max_error_results, max_total_results, COUNT(r.id),
    COALESCE(SUM(r.outcome = {Outcome.CLIENT_ERROR:d}), 0), COALESCE(SUM(r.server_state < {State.OVER:d}), 0)
FROM workunit w LEFT JOIN result r ON r.workunitid = w.id
WHERE transition_time <= UNIX_TIMESTAMP() AND canonical_resultid = 0 AND error_mask = 0
GROUP BY w.id, w.name, max_error_results, max_total_results"""
_UNSENT = f"""
SELECT id, workunitid FROM result r WHERE server_state = {State.UNSENT:d} AND NOT (%s AND EXISTS (
    SELECT 1 FROM result had WHERE had.workunitid = r.workunitid AND had.hostid = %s)) ORDER BY id LIMIT %s"""
_ENDS = "SELECT SUM(canonical_resultid <> 0), SUM(error_mask <> 0) FROM workunit"


@dataclass
class Computer:
    """A computer with one processor.

    Attributes:
        seconds: That it takes for a job.
        ending: How its jobs end; None for a success.
        off_for: The seconds for which it is switched off at first.
        jobs: Its results with their workunits. The first has run since `began`.
    """

    seconds: int = CALL
    ending: Ending | None = None
    off_for: int = 0
    id: int = 0
    jobs: deque[tuple[int, int]] = field(default_factory=deque)
    began: int = 0
    sent_today: int = 0


class Study:
    """The jobs of one program. `is_per_host` is the setting one_result_per_host_per_wu."""

    def __init__(
        self, project: StockProject, calls: int, computers: list[Computer], is_per_host: bool
    ) -> None:
        self._project, self._database = project, project.database
        self._calls, self._computers, self._is_per_host = calls, computers, is_per_host
        self._now = _BEGIN
        for table in ("workunit", "result", "host", "host_app_version"):
            self._database.change(f"DELETE FROM {table}")
        limits = {"appid": project.app, "max_error_results": 2, "max_total_results": 10}
        project.insert_all("workunit", [{"name": f"study_{number}", **limits} for number in range(calls)])
        for computer in computers:
            computer.id = project.insert("host", rpc_time=_BEGIN - 1)
            self._database.change(
                "INSERT INTO host_app_version (host_id, app_version_id, max_jobs_per_day)"
                " VALUES (%s, %s, %s)",
                (computer.id, project.app_version, _QUOTA),
            )

    def run(self) -> tuple[int, int]:
        """Return the seconds that it takes, and the number of failed calls."""
        while True:
            self._database.change("SET timestamp = %s", (self._now,))
            for computer in self._computers:
                if self._now >= _BEGIN + computer.off_for:
                    self._serve(computer)
            ((done, failed),) = self._database.rows(_ENDS)
            if done + failed == self._calls:
                return self._now - _BEGIN, int(failed)
            self._now += _STEP
            assert self._now < _BEGIN + 3 * 86_400, f"only {done + failed} calls have ended"

    def _serve(self, computer: Computer) -> None:
        if self._now % 86_400 == 0:
            computer.sent_today = 0
        while computer.jobs and computer.began + computer.seconds <= self._now:
            computer.began += computer.seconds
            self._report(computer, *computer.jobs.popleft())
        if len(computer.jobs) == _BUFFER:
            return
        self._transition()
        self._set("host", computer.id, rpc_time=self._now)
        ((quota,),) = self._database.rows(
            "SELECT max_jobs_per_day FROM host_app_version WHERE host_id = %s", (computer.id,)
        )
        wanted = max(0, min(_BUFFER - len(computer.jobs), quota - computer.sent_today))
        for result, workunit in self._database.rows(_UNSENT, (self._is_per_host, computer.id, wanted)):
            self._set("result", result, server_state=int(State.IN_PROGRESS), hostid=computer.id)
            computer.began = computer.began if computer.jobs else self._now
            computer.jobs.append((result, workunit))
            computer.sent_today += 1

    def _report(self, computer: Computer, result: int, workunit: int) -> None:
        _, status, stderr = computer.ending or Ending("success", 0)
        is_error = computer.ending is not None and not stderr
        outcome = Outcome.CLIENT_ERROR if is_error else Outcome.SUCCESS
        ended = {"server_state": int(State.OVER), "outcome": int(outcome), "received_time": self._now}
        self._set("result", result, exit_status=status, stderr_out=stderr, **ended)
        quota = "GREATEST(1, max_jobs_per_day - 1)" if is_error else f"LEAST({_QUOTA}, 2 * max_jobs_per_day)"
        self._database.change(
            f"UPDATE host_app_version SET max_jobs_per_day = {quota} WHERE host_id = %s", (computer.id,)
        )
        if is_error:
            self._set("workunit", workunit, transition_time=self._now)
            return
        self._set("workunit", workunit, canonical_resultid=result)
        if stderr:
            stated_failures.undo(self._database, workunit, result)

    def _transition(self) -> None:
        for workunit, name, most_errors, most_results, results, errors, pending in self._database.rows(_DUE):
            mask = ErrorMask.NONE
            if errors > most_errors:
                mask = ErrorMask.TOO_MANY_ERRORS
            elif not pending and results >= most_results:
                mask = ErrorMask.TOO_MANY_TOTAL
            elif not pending:
                version = {"appid": self._project.app, "app_version_id": self._project.app_version}
                unsent = {"workunitid": workunit, "server_state": int(State.UNSENT), **version}
                self._project.insert("result", name=f"{name}_{results}", **unsent)
            self._set("workunit", workunit, error_mask=int(mask), transition_time=_NEVER)

    def _set(self, table: str, row: int, **columns: object) -> None:
        places = ", ".join(f"{name} = %s" for name in columns)
        self._database.change(f"UPDATE {table} SET {places} WHERE id = %s", (*columns.values(), row))
