"""The app versions that the running server is building, or has failed to build."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Mapping, Sequence

from pymw_server.protocol.waiting_causes import Build

# A version that is built counts as unfinished until the server has added it.
_UNFINISHED = """
SELECT platform, problem FROM build WHERE platform NOT IN (SELECT platform FROM app_version) ORDER BY rowid"""
_FIRST_AWAITED = """
SELECT 1 FROM build WHERE problem = '' AND platform IN (SELECT value FROM json_each(?1))
    AND NOT EXISTS (SELECT 1 FROM app_version WHERE platform IN (SELECT value FROM json_each(?1)))"""


def record(db: sqlite3.Connection, builds: Mapping[str, str]) -> None:
    """Replace the list of builds: platforms in their order, each with the cause of its failure or ""."""
    db.execute("DELETE FROM build")
    db.executemany("INSERT INTO build VALUES (?, ?)", builds.items())


def note(db: sqlite3.Connection, platform: str, problem: str) -> None:
    """Add a build to the list, or change the cause of its failure."""
    if not db.execute("UPDATE build SET problem = ? WHERE platform = ?", (problem, platform)).rowcount:
        db.execute("INSERT INTO build VALUES (?, ?)", (platform, problem))


def problems(db: sqlite3.Connection) -> dict[str, str]:
    """Return all builds as they were recorded, also those that renew an app version."""
    return {row["platform"]: row["problem"] for row in db.execute("SELECT platform, problem FROM build")}


def is_first_awaited(db: sqlite3.Connection, platforms: Sequence[str]) -> bool:
    """Return whether a computer with these platforms has no app version yet, and one is being built."""
    return db.execute(_FIRST_AWAITED, (json.dumps(platforms),)).fetchone() is not None


def unfinished(db: sqlite3.Connection) -> list[Build]:
    """Return the builds that have not given the project an app version."""
    return [Build(row["platform"], row["problem"]) for row in db.execute(_UNFINISHED)]
