"""A real server's db_purge, and the rows that submissions by URL leave in the table `batch`."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from dataclasses import replace

import pymw
import pytest
from pymw.boinc.remote.account_key import VARIABLE
from pymw_server.stock import applications
from pymw_server.stock.setup import batch_table

from tests.stock.real_conformance import SOON, needs_server, opener, served
from tests.stock.real_server import RealServer

pytestmark = needs_server

PURGE = "db_purge --no_archive --retired_wus --one_pass"
ADD_RETIRED = """
    INSERT IGNORE INTO batch (name, app_id, state) SELECT 'filler', %s, 4 FROM seq_1_to_{count}"""


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealServer]:
    """The project, with a retired batch of an application that is not PyMW's."""
    with served(tmp_path_factory) as (made, patch):
        if b"retired_wus" not in (made.home.folder / "bin" / "db_purge").read_bytes():
            pytest.skip("needs BOINC's release 1.6")
        patch.setenv(VARIABLE, made.account)
        other = applications.add(made.database, "another", "Another application")
        made.database.change(ADD_RETIRED.format(count=1), (other,))
        yield made
        assert made.database.change("DELETE FROM batch WHERE app_id = %s", (other,)) == 1


def purge(server: RealServer) -> int:
    folder = server.home.folder / "bin"
    return subprocess.run(f"./{PURGE}".split(), cwd=folder, timeout=SOON, check=False).returncode


def count(server: RealServer, table: str, condition: str = "TRUE") -> int:
    """Count the rows of the application pymw in the table `batch` or `workunit`."""
    column = {"batch": "app_id", "workunit": "appid"}[table]
    query = f"SELECT COUNT(*) FROM {table} WHERE {column} = %s AND {condition}"
    return int(server.database.rows(query, (applications.ids(server.database)["pymw"],))[0][0])


def test_a_submission_leaves_no_row_after_db_purge(server: RealServer) -> None:
    with pymw.Master(opener(server.home.master_url)()) as master:
        assert master.submit(pow, 2, 10).result(SOON) == 1024, server.tell()
        master.submit(pow, 2, 11)
        never = master.submit(pow, 2, 12)
        server.wait_for(lambda: count(server, "workunit", "batch AND NOT canonical_resultid"), SOON, "a job")
        never.cancel()
    server.setup()  # the assimilator looks at the batches when it starts
    assert count(server, "batch") > 0

    def is_purged() -> bool:
        return purge(server) == 0 and not count(server, "workunit", "batch")

    server.wait_for(is_purged, 2 * SOON, "db_purge to remove the jobs")
    server.setup()
    server.wait_for(lambda: not count(server, "batch"), SOON, "the batches to be deleted")


def test_the_check_explains_a_crash_of_db_purge_and_the_assimilator_ends_it(server: RealServer) -> None:
    purging = replace(server.home, daemons=(PURGE,))
    server.database.change(ADD_RETIRED.format(count=50_000), (applications.ids(server.database)["pymw"],))
    assert purge(server) < 0
    (finding,) = batch_table.check_retired(purging, server.database)
    assert "crashes" in finding.text

    server.setup()
    server.wait_for(lambda: not count(server, "batch", "name = 'filler'"), SOON, "the batches to be deleted")
    assert purge(server) == 0
    assert not list(batch_table.check_retired(purging, server.database))
