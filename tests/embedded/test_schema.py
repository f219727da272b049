"""Additions of later releases to the database of a project."""

import sqlite3

import pytest
from pymw.boinc.embedded.records import schema


def tables(db: sqlite3.Connection) -> set[tuple[str, str]]:
    return set(db.execute("SELECT name, sql FROM sqlite_master WHERE sql IS NOT NULL"))


def old_project() -> sqlite3.Connection:
    db = sqlite3.connect(":memory:", isolation_level=None)
    db.executescript(schema.TABLES)
    return db


@pytest.mark.parametrize("name", schema.ADDED)
def test_an_interrupted_addition_is_repeated(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """As on a full disk: with only half of the columns, the project could never be opened again."""
    complete, broken = old_project(), old_project()
    schema.complete(complete)
    with monkeypatch.context() as patch:
        patch.setitem(schema.ADDED, name, f"{schema.ADDED[name]}\nthere is no room;")
        with pytest.raises(sqlite3.OperationalError, match="syntax error"):
            schema.complete(broken)
    assert name not in schema._names(broken)
    schema.complete(broken)
    assert tables(broken) == tables(complete)


def test_a_complete_database_is_only_read() -> None:
    db = old_project()
    schema.complete(db)
    before = db.total_changes, tables(db)
    db.execute("PRAGMA query_only = ON")
    schema.complete(db)
    assert (db.total_changes, tables(db)) == before
