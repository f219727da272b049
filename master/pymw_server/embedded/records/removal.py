"""Removes batches, inactive computers, and orphaned files.

A large batch is removed in portions, each in its own transaction, so that clients are answered in between.
After a crash, the rest is removed the next time.
"""

from __future__ import annotations

import contextlib
import re
import sqlite3
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from pymw.errors import ProjectError

from pymw_server.embedded.http.uploads import Uploads
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import bans, gzipped_files, stays, submission
from pymw_server.embedded.records.accounts import OWNER, VOLUNTEERS
from pymw_server.embedded.records.bans import ACCOUNT, COMPUTER
from pymw_server.embedded.records.schema import program_of
from pymw_server.embedded.settings import Settings

PORTION = 200  # workunits or files in a transaction
_IS_OPEN = "SELECT 1 FROM workunit WHERE batch = ? AND error_mask = 0 AND canonical IS NULL LIMIT 1"
_NEXT = "SELECT id FROM workunit WHERE batch = ? ORDER BY id LIMIT ?"

_DAY = 86_400.0
_PORTION = 200  # computers and accounts in one transaction
# Only a program without a run has a lease (programs.py). Jobs that don't name their function are not a
# master's.
HAS_VALUE_OF_RUN = f"""EXISTS (
    SELECT 1 FROM workunit JOIN program ON program.name = {program_of("workunit")}
    WHERE workunit.batch = {{batch}} AND function != '' AND lease IS NULL
        AND (canonical IS NOT NULL OR EXISTS (SELECT 1 FROM piece WHERE piece.workunit = workunit.id))
        AND workunit.id NOT IN (SELECT collected.workunit FROM collected))"""
_OLD = f"""
SELECT batch FROM batch_tally
WHERE done + failed = tasks AND ended < ? AND NOT {HAS_VALUE_OF_RUN.format(batch="batch_tally.batch")}"""
# A computer that has left has a negative last_rpc (departures.py).
_GONE = f"SELECT id FROM host WHERE last_rpc < ?1 AND last_rpc > -?1 LIMIT {_PORTION}"
_UNUSED = f"""
SELECT id FROM account WHERE created < ? AND credit = 0 AND email NOT IN ('{OWNER}', '{VOLUNTEERS}')
AND NOT EXISTS (SELECT 1 FROM host WHERE host.account = account.id) LIMIT {_PORTION}"""
FOLDERS = 256  # of `download`, and of `upload`
_NEW_SECONDS = 2 * 86_400.0  # for which a file is kept: its row may come later, or the rest of it
_PART = re.compile(r"(\.part|\.[0-9a-f]{8}\.tmp)$")
_UPLOADED = re.compile(r"(.+)_r([0-9]{1,18})_[0-9]{1,3}")
_IS_RESULT = "SELECT 1 FROM result WHERE name = ? AND nonce = ?"
_IS_INPUT = "SELECT 1 FROM input_file WHERE name = :name UNION ALL SELECT 1 FROM app_file WHERE name = :name"


@dataclass(frozen=True)
class Leftovers:
    """The number of workunits that a transaction has removed, and their files, still to be deleted."""

    workunits: int = 0
    outputs: Sequence[str] = ()

    def remove(self, uploads: Uploads) -> None:
        """Remove files, except while they are copied: `remove_left_files` does it then. Raises OSError."""
        if uploads.is_copied():
            return
        for name in self.outputs:
            uploads.forget(name)


def require_end(db: sqlite3.Connection, batch: str) -> None:
    """Raise ProjectError if some workunits of a batch are not over."""
    if db.execute(_IS_OPEN, (batch,)).fetchone() is not None:
        raise ProjectError(f"the batch {batch} is not over: cancel it first")


def forget_some(db: sqlite3.Connection, batch: str) -> Leftovers:
    """Remove the next workunits of a batch from the database. Call it in transactions until none is left."""
    workunits = [row["id"] for row in db.execute(_NEXT, (batch, PORTION))]
    outputs = submission.output_files(db, workunits)
    submission.forget(db, workunits)
    return Leftovers(len(workunits), outputs)


# Expiry, by the settings keep_batches and keep_computers.


def old_batches(db: sqlite3.Connection, settings: Settings, now: float) -> list[str]:
    """Return the batches that ended longer ago than they are kept, and that no run needs. Only reads."""
    if not settings.keep_batches:
        return []
    return [row["batch"] for row in db.execute(_OLD, (now - settings.keep_batches * _DAY,))]


def remove_gone(db: sqlite3.Connection, settings: Settings, now: float) -> int:
    """Remove computers that have stopped asking, and accounts that never had one; return how many.

    Call it in a transaction until it returns 0.
    """
    if not settings.keep_computers:
        return 0
    before, removed = now - settings.keep_computers * _DAY, 0
    for kind, query in ((COMPUTER, _GONE), (ACCOUNT, _UNUSED)):
        for row in db.execute(query, (before,)).fetchall():
            bans.remove(db, kind, row["id"], now)
            removed += 1
    return removed


def remove_left_files(db: sqlite3.Connection, layout: Layout, number: int, now: float) -> int:
    """Remove orphaned files from one folder of downloads and of uploads; return how many. Raises OSError."""
    if layout.is_copied():
        return 0
    removed = 0
    for kind in ("download", "upload"):
        for path in (layout.folder / kind / f"{number:02x}").iterdir():
            with contextlib.suppress(FileNotFoundError):  # another program was quicker
                if abs(now - path.stat().st_mtime) > _NEW_SECONDS and not _is_known(db, kind, path):
                    path.unlink()
                    removed += 1
    return removed


def _is_known(db: sqlite3.Connection, kind: str, path: Path) -> bool:
    name = _PART.sub("", path.name)
    if kind == "download":
        if gzipped_files.original_of(db, path.name):
            return True
        return name == path.name and db.execute(_IS_INPUT, {"name": name}).fetchone() is not None
    return is_output(db, name)


def sent_time(db: sqlite3.Connection, name: str) -> float | None:
    """Return the unix time at which the job with this output was sent; None if there is no such job."""
    match = _UPLOADED.fullmatch(name)
    row = db.execute("SELECT sent FROM result WHERE name = ?", (match[1],)).fetchone() if match else None
    return None if row is None else row["sent"]


def is_output(db: sqlite3.Connection, name: str) -> bool:
    """Return whether a file is an output of one of the project's results, as jobs.output_name names them."""
    match = _UPLOADED.fullmatch(name)
    if match is None:
        return False
    has_result = db.execute(_IS_RESULT, (match[1], int(match[2]))).fetchone() is not None
    return has_result or stays.awaits_spare(db, match[1], name)
