"""The queries and changes of a stock project's backend, on a real database, which can be unavailable."""

from __future__ import annotations

import threading
import time

import pytest
from pymw.boinc.protocol.backend import JobState
from pymw.boinc.protocol.statuses import Outcome
from pymw.errors import ProjectError
from pymw_server.stock import jobs_table
from pymw_server.stock.backend import ServerBackend

from tests.stock.stock_project import StockProject
from tests.stock.submitting import BATCH, OTHER, job
from tests.support.mariadb import MariaDB


def test_cancelling_drops_unsent_results_and_skips_ended_jobs(
    project: StockProject, backend: ServerBackend
) -> None:
    backend.submit([job(backend, number) for number in range(3)], BATCH)
    backend.submit([job(backend, 1, OTHER)], OTHER)
    ids = dict(project.database.rows("SELECT name, id FROM workunit"))
    for number, (name, workunit) in enumerate(ids.items()):
        project.insert("result", name=f"{name}_0", workunitid=workunit, server_state=2 if number else 4)
    project.database.change("UPDATE workunit SET canonical_resultid = 9 WHERE name = %s", (f"{BATCH}_2",))
    assert backend.working([f"{BATCH}_0", f"{BATCH}_1"]) == {f"{BATCH}_0": "computer 0"}
    assert {key: backend.status()[key] for key in ("unsent", "in_progress", "done", "failed")} == {
        "unsent": 2, "in_progress": 1, "done": 1, "failed": 0,
    }  # fmt: skip
    backend.cancel([f"{BATCH}_{number}" for number in range(3)])
    rows = project.database.rows(
        "SELECT w.name, error_mask, server_state, outcome, transition_time > 0 FROM workunit w"
        " JOIN result r ON r.workunitid = w.id ORDER BY w.name"
    )
    assert [row[:4] for row in rows] == [
        (f"{BATCH}_0", 16, 4, 0),
        (f"{BATCH}_1", 16, 5, 5),
        (f"{BATCH}_2", 0, 2, 0),
        (f"{OTHER}_1", 0, 2, 0),
    ]


def test_a_job_whose_result_waits_for_the_validator_is_not_unsent(
    project: StockProject, backend: ServerBackend
) -> None:
    backend.submit([job(backend, number) for number in range(2)], BATCH)
    ids = dict(project.database.rows("SELECT name, id FROM workunit"))
    computed, failed = f"{BATCH}_0", f"{BATCH}_1"
    for name, outcome in ((computed, Outcome.SUCCESS), (failed, Outcome.CLIENT_ERROR)):
        project.insert("result", name=f"{name}_0", workunitid=ids[name], server_state=5, outcome=int(outcome))
    assert backend.job_states([computed, failed]) == {computed: JobState.TAKEN, failed: JobState.UNSENT}


@pytest.mark.parametrize("collation", ["latin1_swedish_ci", "utf8mb4_unicode_ci", "utf8mb4_bin"])
def test_batches_are_distinguished_under_any_collation(
    project: StockProject, backend: ServerBackend, collation: str
) -> None:
    kind = f"VARCHAR(191) CHARACTER SET {collation.partition('_')[0]} COLLATE {collation} NOT NULL"
    project.database.change(f"ALTER TABLE workunit MODIFY name {kind}")
    for name in (f"{BATCH}_1", f"{BATCH}_99999", f"{BATCH}a_1", f"{BATCH}", f"{BATCH}x1", f"{OTHER}_1"):
        project.insert("workunit", name=name, appid=project.app)
    backend._table.cancel_batch(BATCH)
    rows = project.database.rows("SELECT name FROM workunit WHERE error_mask = 16 ORDER BY name")
    assert [name for (name,) in rows] == [f"{BATCH}_1", f"{BATCH}_99999"]
    (plan,) = project.database.rows(
        "EXPLAIN SELECT w.name FROM workunit w WHERE " + jobs_table._in_batch(BATCH)[0],
        jobs_table._in_batch(BATCH)[1],
    )
    assert plan[3] == "range" and plan[5] == "name", "the index is used"


def test_a_short_outage_of_the_database_fails_nothing(
    mariadb: MariaDB, project: StockProject, backend: ServerBackend
) -> None:
    backend.submit([job(backend, 1)], BATCH)
    second = job(backend, 2)
    submitting = threading.Thread(target=backend.submit, args=([second], BATCH))
    mariadb.kill()
    try:
        submitting.start()
        time.sleep(1.0)
        assert submitting.is_alive()
    finally:
        mariadb.start()
    submitting.join(20)
    assert set(project.states()) == {f"{BATCH}_1", f"{BATCH}_2"}


def test_a_database_that_stays_away_is_an_error(
    mariadb: MariaDB, backend: ServerBackend, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(jobs_table, "OUTAGE_SECONDS", 4.0)
    mariadb.stop()
    try:
        start = time.monotonic()
        with pytest.raises(ProjectError, match=r"the database .* cannot be reached"):
            backend.status()
        assert time.monotonic() - start > 4.0
        start = time.monotonic()
        with pytest.raises(ProjectError):
            backend.cancel(["x"])
        assert time.monotonic() - start < 4.0, "it was waited for once"
    finally:
        mariadb.start()
    backend.cancel(["x"])
