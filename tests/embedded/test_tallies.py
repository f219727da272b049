"""The totals on pages are correct, and cost the same however large the project is."""

import sqlite3
import time
from collections.abc import Callable

import pytest
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database, schema, tallies
from pymw_server.embedded.web import figures, listings, timeline

from tests.embedded import filled
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.support.soak import rounds

pytestmark = pytest.mark.slow


def database_of(project: Project) -> sqlite3.Connection:
    return database.connect(Layout(project.folder).database)


def steps(db: sqlite3.Connection, work: Callable[[sqlite3.Connection], object]) -> int:
    """The approximate number of instructions that SQLite executes for this."""
    count = 0

    def more() -> int:
        nonlocal count
        count += 100
        return 0

    db.set_progress_handler(more, 100)
    work(db)
    db.set_progress_handler(None, 0)
    return count


def test_a_page_costs_the_same_with_very_many_workunits(project: Project) -> None:
    workunits = rounds(20_000, 100_000)  # a scan takes several steps for each
    middle = str(workunits // 2)
    filled.fill(project, workunits)
    db = database_of(project)
    looks: dict[str, Callable[[sqlite3.Connection], object]] = {
        "front": lambda db: figures.read(db, True, 1.8e9),
        "running": lambda db: listings.running(db, ""),
        "timeline": lambda db: timeline.read(db, 1.9e9, 1.9e9, 1.9e9),
        "retries": listings.retries,
        "failed": lambda db: listings.failed(db, middle),
        "all": lambda db: listings.newest(db, middle),
        "batch": lambda db: listings.newest(db, middle, "sweep/3"),
        "batches": lambda db: listings.batches(db, ""),
        "task": lambda db: (listings.workunit(db, 500), listings.results(db, 500, "", 10)),
    }
    assert {name: count for name, look in looks.items() if (count := steps(db, look)) > 10_000} == {}
    # Each computer's tasks are counted, and they have up to three thousand in this project.
    assert steps(db, lambda db: listings.hosts(db, "")) < 40_000
    db.close()


def recounted(db: sqlite3.Connection) -> tallies.Tally:
    row = db.execute(
        "SELECT count(*), count(canonical), total(error_mask != 0),"
        "(SELECT count(*) FROM result WHERE state = 2),"
        "(SELECT count(*) FROM result WHERE state = 4) FROM workunit"
    ).fetchone()
    return tallies.Tally(*row)


def test_running_counts_are_right_whatever_happens(
    project: Project, new_client: Callable[..., FakeVolunteer], submit: Callable[..., object]
) -> None:
    db = database_of(project)
    for number in range(8):
        submit(f"wu_{number}", batch=f"b{number % 2}", target_nresults=1 + number % 2)
    good, bad = new_client(ncpus=3), new_client(ncpus=3)
    good.ask()
    bad.ask()
    for client, end in ((good, good.finish), (bad, lambda name: bad.fail(name, 1))):
        for name in list(client.tasks)[:3]:
            end(name)
        client.ask(0)
        assert tallies.tally(db) == recounted(db)
    project.cancel(batch="b1")
    assert tallies.tally(db) == recounted(db)
    project.forget("b1")
    tally = tallies.tally(db)
    assert tally == recounted(db) and tally.workunits == 4
    (hour,) = [hour for hour in tallies.periods(db, schema.HOUR, 48, time.time()) if hour.good + hour.bad]
    assert (hour.good, hour.bad) == (3, 3)
    db.close()


def test_counts_of_batches_follow_each_change(project: Project) -> None:
    filled.fill(project)
    db = database_of(project)
    counted = (
        "SELECT batch, count(*), count(canonical), total(error_mask != 0), min(created) FROM workunit "
        "GROUP BY batch ORDER BY batch"
    )

    columns = "batch, tasks, done, failed, created"

    def agrees() -> bool:
        rows = [tuple(row) for row in db.execute(f"SELECT {columns} FROM batch_tally ORDER BY batch")]
        return rows == [tuple(row) for row in db.execute(counted)]

    assert agrees()
    project.cancel(batch="sweep/3")
    project.forget("sweep/3")
    assert agrees() and db.execute("SELECT count(*) FROM batch_tally").fetchone()[0] == 6
    db.close()
