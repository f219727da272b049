"""Finds the faults of BOINC's table `batch`, which gets a row for each submission by URL.

Release 1.2 leaves most columns out when it inserts a batch, although they have no defaults. Databases used to
fill in zeros and empty strings, but MySQL since 5.7 and MariaDB since 10.2 reject the row. Giving those
columns these defaults changes no row, and nothing that worked before.

Release 1.6's `db_purge --retired_wus` writes the ids of all retired batches into one query, whose buffer has
a fixed size. With too many it dies of a segmentation fault, and logs nothing.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from pymw.boinc.remote.rpc import HANDLER
from pymw.cli.findings import Finding, fault

from pymw_server.stock.database import Database
from pymw_server.stock.home import ServerHome

_INSERT = re.compile(r'BoincBatch::insert\(\s*"\(([\w, ]+)\)')
_REQUIRED = """
SELECT column_name, character_set_name IS NOT NULL FROM information_schema.columns
WHERE table_schema = DATABASE() AND table_name = 'batch'
AND is_nullable = 'NO' AND column_default IS NULL AND extra = '' ORDER BY ordinal_position"""
_RETIRED = "SELECT COUNT(*), COALESCE(SUM(LENGTH(id) + 1), 0) FROM batch WHERE state = 4"
_ROOM_FOR_IDS = 262_144 - 256  # MAX_QUERY_LEN of db/db_base.h, less the rest of the query


def check_retired(home: ServerHome, database: Database) -> Iterator[Finding]:
    """Report if the project has more retired batches than its db_purge survives. Raises ProjectError."""
    if not any("-retired_wus" in command for command in home.daemons):
        return
    ((count, length),) = database.rows(_RETIRED)
    if length > _ROOM_FOR_IDS:
        yield fault(
            f"`db_purge --retired_wus` crashes, because the table batch has {count:,} retired batches",
            "the assimilator deletes those of PyMW that have no jobs left; if the number stays, see "
            '"When db_purge crashes" in docs/owners/boinc-server.md',
        )


def missing_defaults(home: ServerHome, database: Database) -> dict[str, str | int]:
    """Return the defaults that the project's web RPCs need, by column. Raises ProjectError."""
    try:
        handler = (home.folder / "html" / "user" / HANDLER).read_text("latin-1")
    except OSError:
        return {}  # then no program submits by URL
    inserts = [columns.replace(",", " ").split() for columns in _INSERT.findall(handler)]
    return {
        column: "" if is_text else 0
        for column, is_text in database.rows(_REQUIRED)
        if any(column not in columns for columns in inserts)
    }


def add_defaults(database: Database, defaults: dict[str, str | int]) -> None:
    """Give these columns their defaults. Raises ProjectError."""
    changes = ", ".join(f"ALTER `{column}` SET DEFAULT %s" for column in defaults)
    database.change(f"ALTER TABLE batch {changes}", list(defaults.values()))
