"""Finds input files that have been damaged on the server's disk.

A client that cannot download a file makes it *suspect*. If its bytes have really changed, the server removes
it, together with the waiting workunits that need it. Only the program has a good copy: it notices that the
project has lost these jobs, as after a restored backup, and submits them again with their files.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable

from pymw.boinc.protocol.statuses import Outcome, State

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import input_files, submission
from pymw_server.embedded.records.input_files import Staged

# Computers that have a good copy may continue.
_WAITING = f"""
SELECT workunit.id FROM input_use JOIN workunit ON workunit.id = input_use.workunit
WHERE file = ? AND canonical IS NULL AND error_mask = 0 AND NOT EXISTS (
    SELECT 1 FROM result WHERE result.workunit = workunit.id
    AND (state = {State.IN_PROGRESS:d} OR outcome = {Outcome.SUCCESS:d}))"""


def suspect(db: sqlite3.Connection, names: Iterable[str]) -> None:
    """Record that a client could not download these inputs. Call it in a transaction."""
    db.executemany("UPDATE input_file SET is_suspect = 1 WHERE name = ?", [(name,) for name in names])


def check(db: sqlite3.Connection, layout: Layout) -> dict[str, bool]:
    """Read the suspect files, which takes time; return whether each is intact. Raises OSError."""
    rows = db.execute("SELECT name, nbytes, md5 FROM input_file WHERE is_suspect").fetchall()
    return {row["name"]: input_files.is_intact(layout, Staged(*row)) for row in rows}


def settle(db: sqlite3.Connection, layout: Layout, name: str, is_intact: bool) -> None:
    """Act on the result of `check` for one file. Call it in a transaction. Raises OSError."""
    db.execute("UPDATE input_file SET is_suspect = 0 WHERE name = ?", (name,))
    if not is_intact:
        layout.download(name).unlink(missing_ok=True)
        submission.forget(db, [row["id"] for row in db.execute(_WAITING, (name,))])
