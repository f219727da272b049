"""Additions of later releases to the database of a project."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager

import pytest
from pymw_server.embedded.records import schema

pytestmark = pytest.mark.moderate


def tables(db: sqlite3.Connection) -> set[tuple[str, str]]:
    return set(db.execute("SELECT name, sql FROM sqlite_master WHERE sql IS NOT NULL"))


@contextmanager
def old_project() -> Iterator[sqlite3.Connection]:
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as db:
        db.executescript(schema.TABLES)
        yield db


@pytest.mark.parametrize("name", schema.ADDED)
def test_an_interrupted_addition_is_repeated(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """As on a full disk: with only half of the columns, the project could never be opened again."""
    with old_project() as complete, old_project() as broken:
        schema.complete(complete)
        with monkeypatch.context() as patch:
            patch.setitem(schema.ADDED, name, f"{schema.ADDED[name]}\nthere is no room;")
            with pytest.raises(sqlite3.OperationalError, match="syntax error"):
                schema.complete(broken)
        assert name not in schema._names(broken)
        schema.complete(broken)
        assert tables(broken) == tables(complete)


def test_a_complete_database_is_only_read() -> None:
    with old_project() as db:
        schema.complete(db)
        before = db.total_changes, tables(db)
        db.execute("PRAGMA query_only = ON")
        schema.complete(db)
        assert (db.total_changes, tables(db)) == before
