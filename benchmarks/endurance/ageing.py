"""Lets a month pass for all that is removed by its age.

The clocks stay as they are, because the client, the workers and the server must agree on them.
"""

import os
import sqlite3
from contextlib import closing, suppress
from pathlib import Path

DAYS = 31
SECONDS = DAYS * 86_400

_OLDER = (
    f"UPDATE input_file SET created = created - {SECONDS}",
    f"UPDATE batch_tally SET created = created - {SECONDS}, ended = ended - {SECONDS}",
    f"UPDATE time_account SET updated = updated - {SECONDS}",
    f"UPDATE minutely SET minute = minute - {SECONDS // 60}",
    f"UPDATE run_time SET day = day - {DAYS}",
    f"UPDATE host_file SET used = used - {SECONDS} WHERE used > 0",
    f"UPDATE host SET last_rpc = last_rpc + {SECONDS} WHERE last_rpc < 0",  # negative once it has left
)


def age_records(database: Path) -> None:
    """Move the times in a project's database."""
    with closing(sqlite3.connect(database, timeout=60)) as db, db:
        for statement in _OLDER:
            db.execute(statement)


def age_files(folder: Path) -> None:
    """Move the times of all that is below a folder."""
    for parent, folders, names in os.walk(folder):
        for name in (*folders, *names):
            path = Path(parent, name)
            with suppress(FileNotFoundError):
                status = path.lstat()
                os.utime(path, (status.st_atime - SECONDS, status.st_mtime - SECONDS), follow_symlinks=False)
