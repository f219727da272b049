"""Two failing tasks on a real BOINC server that has had no jobs yet, with MariaDB's factory settings."""

from __future__ import annotations

import re
import subprocess

import pymw
import pytest
from pymw import errors
from pymw.boinc.protocol.statuses import Outcome, State
from pymw_server.stock import tools

from tests.embedded.endings import die_at_once
from tests.stock import real_server
from tests.stock.real_conformance import SOON, needs_server
from tests.stock.real_neighbour import LONG, opened
from tests.stock.real_server import RealServer

_PROJECT = real_server.wanted()
pytestmark = [
    *needs_server,
    pytest.mark.only_if(
        _PROJECT and not any(_PROJECT.glob("upload/*")), reason="the project has had no jobs"
    ),
    pytest.mark.timeout(3 * LONG),
]

CAUSE = 'the transitioner exits with "Duplicate entry"'
# The transitioner sets a job's next time last, after it has made the results.
_RESULTS_AT_REST = """
SELECT r.id FROM result r JOIN workunit w ON w.id = r.workunitid WHERE w.transition_time > UNIX_TIMESTAMP()"""
_FAIL_ALL = f"""
UPDATE result SET server_state = {State.OVER:d}, outcome = {Outcome.CLIENT_ERROR:d}, exit_status = 1"""
_MAKE_ALL_DUE = "UPDATE workunit SET transition_time = UNIX_TIMESTAMP()"


def mix_the_results(server: RealServer) -> None:
    """Let both jobs fail once, and then be due in the same pass. With clients, that is a matter of chance.

    The join buffer returns results in the order of their creation, and here both first ones precede both
    second ones. So the transitioner takes a failed result for its job's only one, and makes the second again.
    """
    database = server.database
    server.wait_for(lambda: len(database.rows(_RESULTS_AT_REST)) == 2, SOON, "each job's first result")
    database.change(_FAIL_ALL)
    database.change(_MAKE_ALL_DUE)
    server.wait_for(lambda: len(database.rows(_RESULTS_AT_REST)) == 4, SOON, "each job's second result")
    database.rows("ANALYZE TABLE workunit, result")  # MariaDB's own statistics are from an arbitrary moment
    database.change(_MAKE_ALL_DUE)


def test_the_cause_is_named_and_the_remedy_works(tmp_path_factory: pytest.TempPathFactory, caplog) -> None:
    with opened(tmp_path_factory) as server:
        server.install("--quorum", 1, *server.options)
        with (
            pymw.Master("boinc", project=server.home.folder) as local,
            pymw.Master("boinc", project=server.home.master_url) as remote,
        ):
            futures = [master.submit(die_at_once) for master in (local, remote)]
            mix_the_results(server)
            server.wait_for(lambda: CAUSE in local.why() and CAUSE in remote.why(), LONG, "the cause")
            server.wait_for(lambda: CAUSE in caplog.text, LONG, "a warning")
            report = server.check()
            assert CAUSE in report
            (statement,) = re.findall("`sudo mariadb -e '(.+?)'`", report)
            subprocess.run(["mariadb", "-e", statement], check=True)
            try:
                tools.run(server.home.folder, "start")
                server.start_clients(3, processors=2)
                assert all(isinstance(future.exception(LONG), errors.WorkerDied) for future in futures)
                assert "FAULT" not in server.check()
            finally:
                subprocess.run(["mariadb", "-e", "SET GLOBAL join_cache_level = DEFAULT"], check=True)
