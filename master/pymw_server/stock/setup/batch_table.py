"""Lets old releases of BOINC create batches in a strict database, which programs need to submit by URL.

Release 1.2 leaves most columns out when it inserts a batch, although they have no defaults. Databases used to
fill in zeros and empty strings, but MySQL since 5.7 and MariaDB since 10.2 reject the row. Giving those
columns these defaults changes no row, and nothing that worked before.
"""

from __future__ import annotations

import re

from pymw.boinc.remote.rpc import HANDLER

from pymw_server.stock.database import Database
from pymw_server.stock.home import ServerHome

_INSERT = re.compile(r'BoincBatch::insert\(\s*"\(([\w, ]+)\)')
_REQUIRED = """
SELECT column_name, character_set_name IS NOT NULL FROM information_schema.columns
WHERE table_schema = DATABASE() AND table_name = 'batch'
AND is_nullable = 'NO' AND column_default IS NULL AND extra = '' ORDER BY ordinal_position"""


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
