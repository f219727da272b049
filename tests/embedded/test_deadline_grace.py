"""A task counts as late only a minute after its deadline, and after the server's start."""

import pytest
from pymw.boinc.protocol.statuses import Outcome
from pymw_server.embedded.records import database
from pymw_server.embedded.validation import deadlines

from tests.embedded.computers import SETTINGS, opened

HOUR = 3600


@pytest.mark.parametrize(
    ("overdue", "uptime", "outcome"),
    [
        (59, HOUR, Outcome.NONE),
        (61, HOUR, Outcome.NO_REPLY),
        (HOUR, 59, Outcome.NONE),
        (HOUR, 61, Outcome.NO_REPLY),
    ],
)
def test_a_task_is_given_up_when_its_grace_has_passed(tmp_path, overdue, uptime, outcome):
    with opened(tmp_path) as bench:
        client = bench.client()
        bench.submit("a", delay_bound=HOUR)
        (result,) = bench.ask(client)
        with database.transaction(bench.db) as db:
            deadlines.tidy(db, SETTINGS, uptime, bench.now + HOUR + overdue)
        assert (
            bench.db.execute("SELECT outcome FROM result WHERE name = ?", (result,)).fetchone()[0] == outcome
        )
