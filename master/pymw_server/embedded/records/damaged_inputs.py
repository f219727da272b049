"""Finds input files that have been damaged on the server's disk.

A client that cannot download a file makes it *suspect*. If its bytes have really changed, the server removes
it, together with the waiting workunits that need it. Only the program has a good copy: it notices that the
project has lost these jobs, as after a restored backup, and submits them again with their files.

A power failure can undo a file's creation, or the transaction that went with its removal. Each failed
download makes a client pause, so the server looks for such files before it answers any request.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable

from pymw.boinc.protocol.statuses import Outcome, State
from pymw.system import files
from pymw_packager.project_paths import DOWNLOAD

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import input_files, submission
from pymw_server.embedded.records.input_files import Staged

_UNFINISHED = """
SELECT workunit.id FROM input_use JOIN workunit ON workunit.id = input_use.workunit
WHERE file = ? AND canonical IS NULL AND error_mask = 0"""
# Computers that have a good copy may continue.
_WAITING = f"""{_UNFINISHED} AND NOT EXISTS (
    SELECT 1 FROM result WHERE result.workunit = workunit.id
    AND (state = {State.IN_PROGRESS:d} OR outcome = {Outcome.SUCCESS:d}))"""


def find_lost(db: sqlite3.Connection, layout: Layout) -> list[Staged]:
    """Return the inputs that are missing or have the wrong size. It reads none of them. Raises OSError."""
    if not files.has_something(layout.folder / DOWNLOAD):  # its disk is not mounted yet
        return []
    inputs = (Staged(*row) for row in db.execute("SELECT name, nbytes, md5 FROM input_file"))
    return [file for file in inputs if _is_lost(layout, file)]


def forget_lost(db: sqlite3.Connection, layout: Layout, lost: Iterable[Staged]) -> None:
    """Remove lost inputs with their unfinished workunits. Call it in a transaction. Raises OSError.

    Those in progress go too. They have only just been sent, or their end is lost and they would be resent.
    """
    for file in lost:
        if _is_lost(layout, file):  # a program may just have staged it again
            layout.download(file.name).unlink(missing_ok=True)
            submission.forget(db, [row["id"] for row in db.execute(_UNFINISHED, (file.name,))])
            input_files.drop_finished(db, layout, [file.name])


def _is_lost(layout: Layout, file: Staged) -> bool:
    try:
        return layout.download(file.name).stat().st_size != file.nbytes
    except FileNotFoundError:
        return True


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
