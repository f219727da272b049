"""Two failing tasks on a real BOINC server that has had no jobs yet, with MariaDB's factory settings."""

from __future__ import annotations

import re
import subprocess

import pymw
import pytest
from pymw import errors
from pymw_server.stock import tools

from tests.embedded.endings import die_at_once
from tests.stock import real_server
from tests.stock.real_conformance import needs_server
from tests.stock.real_neighbour import LONG, opened

_PROJECT = real_server.wanted()
pytestmark = [
    *needs_server,
    pytest.mark.only_if(
        _PROJECT and not any(_PROJECT.glob("upload/*")), reason="the project has had no jobs"
    ),
    pytest.mark.timeout(3 * LONG),
]

CAUSE = 'the transitioner exits with "Duplicate entry"'


def test_the_cause_is_named_and_the_remedy_works(tmp_path_factory: pytest.TempPathFactory, caplog) -> None:
    with opened(tmp_path_factory) as server:
        server.install("--quorum", 1, *server.options)
        server.start_clients(3, processors=2)
        with (
            pymw.Master("boinc", project=server.home.folder) as local,
            pymw.Master("boinc", project=server.home.master_url) as remote,
        ):
            futures = [master.submit(die_at_once) for master in (local, remote)]
            server.wait_for(lambda: CAUSE in local.why() and CAUSE in remote.why(), LONG, "the cause")
            server.wait_for(lambda: CAUSE in caplog.text, LONG, "a warning")
            report = server.check()
            assert CAUSE in report
            (statement,) = re.findall("`sudo mariadb -e '(.+?)'`", report)
            subprocess.run(["mariadb", "-e", statement], check=True)
            try:
                tools.run(server.home.folder, "start")
                assert all(isinstance(future.exception(LONG), errors.WorkerDied) for future in futures)
                assert "FAULT" not in server.check()
            finally:
                subprocess.run(["mariadb", "-e", "SET GLOBAL join_cache_level = DEFAULT"], check=True)
