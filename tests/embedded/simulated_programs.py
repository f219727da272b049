"""The programs of a simulation, which report their counts late, or not at all for a while."""

from __future__ import annotations

import math
import sqlite3
from collections import Counter
from collections.abc import Sequence

from pymw.boinc.protocol.jobs import Workunit
from pymw.tasks.counts import FunctionCounts
from pymw_server.embedded.records import database, functions
from pymw_server.embedded.records.programs import LEASE_SECONDS
from pymw_server.embedded.records.schema import program_of

_JOB = f"SELECT {program_of('workunit')}, function, calls FROM workunit WHERE id = ?"
_JOBS_PER_REPORT = 7


class Programs:
    """Counts the values that programs get, and compares the project's counts with them."""

    def __init__(self, db: sqlite3.Connection, workunits: Sequence[Workunit]) -> None:
        self._db = db
        self._calls = sum(workunit.calls for workunit in workunits)
        self._got = Counter[tuple[str, str]]()  # by program and function
        self._untold = 0  # jobs
        self._has_news = False
        self._last_report = -math.inf

    def receive(self, workunit: int) -> None:
        """Take the values of a job that has ended."""
        program, function, calls = self._db.execute(_JOB, (workunit,)).fetchone()
        self._got[program, function] += calls
        self._untold += 1
        self._has_news = True

    def compare(self, now: float) -> None:
        """After a job's end, raise AssertionError unless the pages would count each call once."""
        if not self._has_news:
            return
        self._has_news = False
        if self._untold >= _JOBS_PER_REPORT:
            self._report(now)
        summaries = functions.summaries(self._db, 0.0, now)
        assert sum(each.tasks for each in summaries) == self._calls
        is_behind = self._untold and now - self._last_report <= LEASE_SECONDS
        for each in summaries:
            got = self._got[each.program, each.function]
            assert each.failed == 0 and (each.done <= got if is_behind else each.done == got), (each, got)

    def _report(self, now: float) -> None:
        with database.transaction(self._db):
            for row in self._db.execute("SELECT program, function, tasks FROM function_tally").fetchall():
                counts = FunctionCounts(row["tasks"], self._got[row["program"], row["function"]])
                functions.note(self._db, row["program"], {row["function"]: counts}, now)
        self._untold, self._last_report = 0, now
