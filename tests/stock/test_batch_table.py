"""BOINC's release 1.2 can create batches in a strict database, and release 1.6 can purge them."""

from __future__ import annotations

from dataclasses import replace

import pytest
from pymw.errors import ProjectError
from pymw_server.stock.setup import batch_table

from tests.stock.stock_project import StockProject

pytestmark = pytest.mark.slow

TABLE = """
CREATE OR REPLACE TABLE batch (id SERIAL PRIMARY KEY, user_id INTEGER NOT NULL, njobs INTEGER NOT NULL,
    description VARCHAR(255) NOT NULL)"""
INSERT = "INSERT INTO batch (user_id) VALUES (1)"


def test_only_columns_that_the_web_rpcs_leave_out_get_defaults(stock_project: StockProject) -> None:
    home, database = stock_project.home, stock_project.database
    database.change(TABLE)
    handler = home.folder / "html" / "user" / "submit_rpc_handler.php"
    handler.write_text("BoincBatch::insert(\n    \"(user_id, njobs, description) values (1, 0, '')\");")
    assert not batch_table.missing_defaults(home, database)

    handler.write_text('BoincBatch::insert(\n    "(user_id) values (1)");')
    with pytest.raises(ProjectError, match="default value"):
        database.change(INSERT)
    defaults = batch_table.missing_defaults(home, database)
    assert defaults == {"njobs": 0, "description": ""}
    batch_table.add_defaults(database, defaults)
    assert database.change(INSERT) and not batch_table.missing_defaults(home, database)


def test_the_check_says_why_db_purge_crashes(stock_project: StockProject) -> None:
    database = stock_project.database
    purging = replace(stock_project.home, daemons=("db_purge -d 2 --no_archive --retired_wus",))
    database.change("INSERT INTO batch (id, state) SELECT seq, 4 FROM seq_1_to_45400")
    database.change("INSERT INTO batch (id, state) SELECT seq, 1 FROM seq_45401_to_45600")
    assert not list(batch_table.check_retired(purging, database))

    database.change("UPDATE batch SET state = 4")
    (finding,) = batch_table.check_retired(purging, database)
    assert not finding.good and "crashes, because the table batch has 45,600 retired" in finding.text
    assert not list(batch_table.check_retired(stock_project.home, database))
