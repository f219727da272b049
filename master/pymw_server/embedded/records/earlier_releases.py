"""Lets programs before 2.0 fetch and cancel their jobs in a project's directory, but not add any.

These programs write to the database themselves, and refuse one with a higher SCHEMA. So what 2.0 needs was
added to version 5 in a way that they overlook, and triggers refuse what they and their servers must not do.
"""

from __future__ import annotations

import sqlite3

from pymw_packager.releases import UNNAMED

UPGRADE_PROGRAM = (
    "this project takes no new tasks from programs of a PyMW before 2.0: upgrade PyMW where the program "
    "runs, and start the program again"
)
_UPGRADE_SERVER = "this project has tasks of PyMW 2.0 or later: upgrade PyMW, and start the server again"

ADDITIONS = (
    # jobs.Workunit.release. It cannot be in `job`, where these programs fail on an unknown field.
    f"ALTER TABLE workunit ADD COLUMN release TEXT NOT NULL DEFAULT '{UNNAMED}'",
    # One row, with the release of the PyMW that has last started the server, or has created the project.
    "CREATE TABLE server (release TEXT NOT NULL)",
    # A computer's failed attempts since its last valid result. Unlike `errors`, it blames nobody.
    "ALTER TABLE host ADD COLUMN failures INTEGER NOT NULL DEFAULT 0",
    # A program's last counts of a function (functions.py). They outlast its jobs.
    """CREATE TABLE function_report (
    program TEXT NOT NULL,
    function TEXT NOT NULL,
    batch TEXT NOT NULL,
    created REAL NOT NULL,
    noted REAL NOT NULL,
    done INTEGER NOT NULL,
    failed INTEGER NOT NULL,
    chunksize INTEGER NOT NULL,
    sent INTEGER NOT NULL,  -- function_tally.tasks at that time
    causes TEXT NOT NULL,  -- FunctionCounts.causes as JSON
    PRIMARY KEY (program, function)
) WITHOUT ROWID""",
    # The latest programs that the owner has cancelled (cancelled_programs.py).
    "CREATE TABLE cancelled_program (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE)",
)

GUARDS = (
    f"""CREATE TRIGGER job_of_earlier_program BEFORE INSERT ON workunit WHEN NEW.release = '{UNNAMED}'
BEGIN SELECT RAISE(ABORT, '{UPGRADE_PROGRAM}'); END""",
    # A server before 2.0 can still be started, and would send any job to any app version.
    f"""CREATE TRIGGER job_for_earlier_worker BEFORE UPDATE OF app_version ON result
WHEN (SELECT release FROM workunit WHERE id = NEW.workunit) != '{UNNAMED}' AND NOT EXISTS (
    SELECT 1 FROM app_file WHERE app_version = NEW.app_version AND name GLOB 'pymw_worker_*.*_*.zip')
BEGIN SELECT RAISE(ABORT, '{_UPGRADE_SERVER}'); END""",
)


def has_releases(db: sqlite3.Connection) -> bool:
    """Return whether a database has the ADDITIONS."""
    return db.execute("SELECT 1 FROM sqlite_master WHERE name = 'server'").fetchone() is not None


def add_releases(db: sqlite3.Connection) -> None:
    """Change a database of version 5, which programs may have open. Call it in a transaction."""
    for statement in (*ADDITIONS, *GUARDS):
        db.execute(statement)
