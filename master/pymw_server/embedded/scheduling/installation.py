"""Helps a computer whose copy of the app version is damaged, as after a virus scanner has removed a file.

Clients before 8.0 never notice that by themselves, unless the project asks them to verify all files at each
start of a task. That means reading every layer each time, so only computers that have just failed are asked.
"""

from __future__ import annotations

import sqlite3

from pymw.boinc.protocol import endings

from pymw_server.embedded.scheduling.replies import message

_LAST_REPORT = """
SELECT exit_status, received, problem, CASE WHEN exit_status THEN stderr ELSE '' END AS stderr
FROM result INDEXED BY result_received WHERE host = ? AND received IS NOT NULL
ORDER BY received DESC LIMIT 1"""
_REMEDY = (
    "{problem}. BOINC downloads missing files again by itself. If this message comes back, make your virus "
    "scanner leave BOINC's data directory alone, and then choose Projects, Reset project."
)


def reply(db: sqlite3.Connection, host: int, now: float) -> str:
    """Return the elements of a reply that repair a computer. Call it after its reports were taken."""
    last = db.execute(_LAST_REPORT, (host,)).fetchone()
    if last is None or not endings.has_damaged_installation(last["exit_status"], last["stderr"]):
        return ""
    is_news = last["received"] == now
    notice = message(_REMEDY.format(problem=last["problem"]), "notice") if is_news else ""
    return f"<verify_files_on_app_start/>\n{notice}"
