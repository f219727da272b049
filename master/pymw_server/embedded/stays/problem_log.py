"""Logs why a computer doesn't stay, once for each reason."""

from __future__ import annotations

import logging
import sqlite3

_RECENT = "SELECT id, stay_problem FROM host INDEXED BY host_seen WHERE last_rpc >= ?"
_LATE_SECONDS = 60.0  # by which a request may be stored after its time

log = logging.getLogger("pymw.server")


class ProblemLog:
    """Looks at the computers that have asked since its previous look."""

    def __init__(self, now: float) -> None:
        self._looked = now
        self._logged: dict[int, str] = {}  # by computer

    def look(self, db: sqlite3.Connection, now: float) -> None:
        """Log the reasons that are new. It only reads."""
        since, self._looked = self._looked - _LATE_SECONDS, now
        for host, problem in db.execute(_RECENT, (since,)).fetchall():
            if not problem:
                self._logged.pop(host, None)
            elif self._logged.get(host) != problem:
                self._logged[host] = problem
                log.info("computer %d doesn't stay: %s", host, problem)
