"""Copies the database of any earlier PyMW into a new one with today's tables.

Version 1 stored account keys as plain text. Both it and version 2 got further tables and columns from release
to release, so only the columns that a database has tell its age. Each value goes to the column of the same
name, a new column gets its default, and the few that follow from other rows are computed. The triggers come
last, or they would count the copied rows a second time.
"""

from __future__ import annotations

import sqlite3

from pymw.system import files

from pymw_server.embedded.records import accounts, schema, triggers
from pymw_server.embedded.records.schema import ENDED_RUNS, HOUR, IN_PROGRESS, UNSENT, program_of
from pymw_server.embedded.records.triggers import NOW

_COLUMNS = """
SELECT made.name, field.name FROM sqlite_master AS made JOIN pragma_table_info(made.name) AS field
WHERE made.type = 'table' ORDER BY made.name, field.cid"""

# Tables that another one has replaced. Each has the query for its rows, and the table that takes them.
_REPLACED = {
    "suspension": ("SELECT result, since, '' FROM suspension", "pause"),
    "postponement": ("SELECT result, since, reason FROM postponement", "pause"),
    "learned": (
        f"SELECT '{ENDED_RUNS}', function, host, function, tasks, operations, 0, memory, day FROM learned",
        "run_time",
    ),
}

_WITH_VALUE = f"total({triggers.HAS_VALUE.format('workunit')})"
_FAILED = f"total({triggers.HAS_FAILED.format('workunit')})"
_IS_GOOD = triggers.IS_GOOD.format("result")
# The statements that fill a column, or its whole table, if the earlier database lacks it. The order matters.
# When a workunit has ended is not recorded, so the time of the migration takes its place.
_COMPUTED = {
    ("workunit", "raised"): """
        UPDATE workunit SET raised = 1 WHERE canonical IN (SELECT id FROM result WHERE problem != '')""",
    ("result", "program"): f"""
        UPDATE result SET program = (SELECT {program_of("workunit")} FROM workunit WHERE id = result.workunit)
        WHERE {UNSENT} OR {IN_PROGRESS}""",
    ("hourly", "hour"): f"""
        INSERT INTO hourly SELECT CAST(received / {HOUR} AS INTEGER), total({_IS_GOOD}), total(NOT {_IS_GOOD})
        FROM result WHERE received IS NOT NULL AND {triggers.IS_GOOD_OR_BAD.format("result")} GROUP BY 1""",
    ("function_tally", "program"): f"""
        INSERT INTO function_tally
        SELECT batch, '', batch, count(*), total(NOT {triggers.IS_CANCELLED.format("workunit")}),
            {_WITH_VALUE}, total({triggers.HAS_FAILED_BY_ITSELF.format("workunit")}),
            min(created), {NOW}, NULL
        FROM workunit GROUP BY batch""",
    ("function_time", "program"): """
        INSERT INTO function_time (program, function, busy, busy_until)
        SELECT program, function, ended - created, ended FROM function_tally WHERE ended > created""",
    ("program", "name"): """
        INSERT INTO program (name)
        SELECT program FROM function_tally GROUP BY program ORDER BY min(created)""",
}
# A server of PyMW 1.3 has kept its stays only in memory. Their guests become lost tasks of their clients.
_WITHOUT_CARRIER = f"UPDATE result SET stay = '' WHERE {IN_PROGRESS} AND stay NOT IN (SELECT name FROM stay)"
# Earlier releases have no such counts, or have counted an exception as a success.
_RECOUNTS = (
    "DELETE FROM tally",
    f"""
    INSERT INTO tally SELECT count(*), {_WITH_VALUE}, {_FAILED},
        (SELECT count(*) FROM result WHERE {UNSENT}), (SELECT count(*) FROM result WHERE {IN_PROGRESS})
    FROM workunit""",
    f"""
    INSERT INTO batch_tally (batch, tasks, done, failed, created, ended)
    SELECT batch, count(*), {_WITH_VALUE}, {_FAILED}, min(created), {NOW}
    FROM workunit GROUP BY batch
    ON CONFLICT (batch) DO UPDATE SET done = excluded.done, failed = excluded.failed""",
)


def copy(earlier: sqlite3.Connection, new: sqlite3.Connection) -> None:
    """Fill an empty database with today's tables and the rows of an earlier one. Raises sqlite3.Error."""
    new.executescript(schema.TABLES)
    with earlier, files.transaction(new):
        earlier.execute("BEGIN")  # all tables as they are at one moment, while a server may write
        columns = _columns(earlier)
        if "ended" not in columns.get("batch_tally", ()):  # that column has no default: count them anew
            columns.pop("batch_tally", None)
        _copy_alike(earlier, columns, new)
        for table, (query, successor) in _REPLACED.items():
            if table in columns and successor not in columns:
                _insert(new, successor, earlier.execute(query))
        if "authenticator" in columns["account"]:
            for account, whole, weak in earlier.execute("SELECT id, authenticator, weak FROM account"):
                accounts.accept(new, account, whole, f"{account}_{weak}")
        for (table, column), statement in _COMPUTED.items():
            if column not in columns.get(table, ()):
                new.execute(statement)
        new.execute(_WITHOUT_CARRIER)
        for statement in _RECOUNTS:
            new.execute(statement)
    new.executescript(triggers.TRIGGERS)


def _copy_alike(earlier: sqlite3.Connection, columns: dict[str, list[str]], new: sqlite3.Connection) -> None:
    """Copy the columns that both databases have; `columns` are those of the earlier one, by table."""
    for table, wanted in _columns(new).items():
        if table in columns and table != "sqlite_sequence":
            names = ", ".join(name for name in wanted if name in columns[table])
            _insert(new, f"{table} ({names})", earlier.execute(f"SELECT {names} FROM {table} NOT INDEXED"))
    # The ids of removed rows must not be given out again: clients and programs may still know them.
    new.execute("DELETE FROM sqlite_sequence")
    _insert(new, "sqlite_sequence", earlier.execute("SELECT name, seq FROM sqlite_sequence"))


def _insert(db: sqlite3.Connection, table: str, rows: sqlite3.Cursor) -> None:
    """Insert rows. A later one replaces an earlier one, as if a result was both suspended and postponed."""
    marks = ", ".join("?" * len(rows.description))
    db.executemany(f"INSERT OR REPLACE INTO {table} VALUES ({marks})", rows)


def _columns(db: sqlite3.Connection) -> dict[str, list[str]]:
    """Return the names of all columns, by table."""
    columns: dict[str, list[str]] = {}
    for table, column in db.execute(_COLUMNS):
        columns.setdefault(table, []).append(column)
    return columns
