"""The server's writer runs each request in a transaction, and the event loop never waits for it."""

import asyncio
import sqlite3
import threading
import time
from collections.abc import Callable, Coroutine
from contextlib import closing
from typing import Any

import pytest
from pymw_server.embedded.http.writer import Writer
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database

pytestmark = pytest.mark.moderate

Scenario = Callable[[Writer], Coroutine[Any, Any, None]]


def run(project: Project, scenario: Scenario, undone: Callable[[], None] = lambda: None) -> None:
    """Run a scenario with a new writer."""

    async def all_of_it() -> None:
        path = Layout(project.folder).database
        with closing(Writer(database.connect(path), undone)) as writer:
            await scenario(writer)

    asyncio.run(all_of_it())


def thread(_: sqlite3.Connection) -> int:
    return threading.get_ident()


def test_while_another_program_writes_the_event_loop_continues(project: Project) -> None:
    async def scenario(writer: Writer) -> None:
        with closing(database.connect(Layout(project.folder).database)) as other:
            other.execute("BEGIN IMMEDIATE")
            work = asyncio.create_task(writer.run(thread))
            began = time.monotonic()
            await asyncio.sleep(0.2)
            assert time.monotonic() - began < 30 and not work.done()
            other.execute("COMMIT")
            assert await asyncio.wait_for(work, 30) != threading.get_ident()

    run(project, scenario)


def test_work_that_fails_undoes_only_itself(project: Project) -> None:
    def write(db: sqlite3.Connection, text: str) -> None:
        db.execute("INSERT INTO ban VALUES (?, 1)", (text,))
        if text == "wrong":
            raise ValueError(text)

    async def scenario(writer: Writer) -> None:
        works = [writer.run(lambda db, text=text: write(db, text)) for text in ("a", "wrong", "b")]
        results = await asyncio.gather(*works, return_exceptions=True)
        assert [type(result) for result in results] == [type(None), ValueError, type(None)]
        kinds = await writer.run(lambda db: [row["kind"] for row in db.execute("SELECT kind FROM ban")])
        assert kinds == ["a", "b"]

    run(project, scenario)


def test_work_runs_in_order(project: Project) -> None:
    done = list[int]()

    async def scenario(writer: Writer) -> None:
        await asyncio.gather(*(writer.run(lambda db, n=n: done.append(n)) for n in range(250)))

    run(project, scenario)
    assert done == list(range(250))


def test_a_full_disk_is_reported_and_the_writer_continues(project: Project) -> None:
    undone = list[bool]()

    def fill(db: sqlite3.Connection) -> None:
        pages = db.execute("PRAGMA page_count").fetchone()[0]
        db.execute(f"PRAGMA max_page_count = {pages}")
        db.execute("INSERT INTO ban VALUES (?, 1)", ("x" * 100_000,))

    async def scenario(writer: Writer) -> None:
        with pytest.raises(database.ProjectError, match="the disk is full"):
            await writer.run(fill)
        assert await writer.run(thread)

    run(project, scenario, lambda: undone.append(True))
    assert undone == [True]


def test_the_log_file_shrinks_after_a_large_write(project: Project, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(database, "LOG_BYTES", 200_000)
    path = Layout(project.folder).database
    log = path.with_name(path.name + "-wal")
    with closing(database.connect(path)) as db:
        db.execute("INSERT INTO ban VALUES (?, 1)", ("x" * 2_000_000,))
        assert log.stat().st_size > 2_000_000
        db.execute("INSERT INTO ban VALUES ('account', 1)")
        assert log.stat().st_size <= 200_000
