"""BOINC's release 1.2 can create batches in a strict database after a setup."""

from __future__ import annotations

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
