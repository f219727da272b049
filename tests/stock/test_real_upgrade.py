"""An upgrade from PyMW 1.11.0 with tasks in flight, on a real BOINC server that has not had PyMW yet."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

import pymw
import pytest
from pymw_packager.names import release_of
from pymw_packager.releases import CURRENT
from pymw_server.stock import outdated_versions, tools

from tests.stock import real_server
from tests.stock.real_conformance import needs_server
from tests.stock.real_neighbour import LONG, opened, output_of, started
from tests.stock.real_server import RealServer

_PROJECT = real_server.wanted()
pytestmark = [
    *needs_server,
    pytest.mark.only_if(
        _PROJECT and not any(_PROJECT.glob("apps/pymw")), reason="the project has not had PyMW"
    ),
    pytest.mark.timeout(3 * LONG),
]

RELEASE = "42765699"
PROGRAM = """
import sys, time, pymw

def nap(number):
    time.sleep(0 if number else 60)
    return number

if __name__ == "__main__":
    with pymw.Master("boinc", project=sys.argv[1], run=sys.argv[2], environment=False) as master:
        futures = [master.submit(nap, number) for number in range(int(sys.argv[3]))]
        print(*(future.result() for future in futures))
"""
_PACKAGE = "import sys; from pymw_packager.cli import main; sys.exit(main())"
_RESULTS = """
SELECT r.server_state, v.version_num FROM result r LEFT JOIN app_version v ON v.id = r.app_version_id
ORDER BY r.workunitid"""


def test_tasks_in_flight_survive_and_old_workers_get_no_new_job(
    tmp_path_factory: pytest.TempPathFactory, tmp_path: Path
) -> None:
    program = tmp_path / "program.py"
    program.write_text(PROGRAM)
    with opened(tmp_path_factory) as server:
        release = real_server.environment_of(RELEASE, tmp_path)
        project, places = server.home.folder, (server.home.folder, server.home.master_url)
        server.install(*server.options, release=release)
        assert_refused(places)

        arguments = project, tmp_path / "run"
        with started(program, *arguments, 1, environment=release):
            server.start_clients(1)
            slots = server.folder / "client0"
            server.wait_for(lambda: any(slots.glob("**/slots/*/pymw_*")), LONG, "a running task")
        # A project with other applications has no limit of jobs, so the client would take all at once.
        with server.only_for(None):
            with started(program, *arguments, 4, environment=release):
                server.wait_for(lambda: len(server.database.rows(_RESULTS)) == 4, LONG, "the queued jobs")
            server.setup("--upgrade", *server.options)
        assert server.database.rows(_RESULTS)[0] == (4, 100), "the long task still runs"
        with started(program, *arguments, 4) as continued:
            assert output_of(continued) == "0 1 2 3"
        assert server.database.rows(_RESULTS) == [(5, 100), (5, 101), (5, 101), (5, 101)]
        assert "FAULT" not in server.check()

        # The client can also run the version for 32 bits.
        publish_old_version(server, release)
        for place in places:
            with pymw.Master("boinc", project=place, environment=False) as master:
                future = master.submit(abs, -1)
                assert future.result(LONG) == 1
            assert release_of([future.log["worker"]]) == CURRENT
        assert "version 1.50 of pymw for x86_64-pc-linux-gnu is from a PyMW before 2.0" in server.check()
        server.setup("--upgrade", *server.options)  # pymw_setup has no record of that version
        assert "FAULT" not in server.check()


def assert_refused(places: tuple[object, ...]) -> None:
    for place in places:
        with (
            pytest.raises(pymw.errors.PyMWError, match=r"pymw_setup .*--upgrade.* --restart"),
            pymw.Master("boinc", project=place, environment=False) as master,
        ):
            master.submit(abs, -1).result(60)


def publish_old_version(server: RealServer, release: Mapping[str, str]) -> None:
    """Add an app version of the earlier release with BOINC's own tool, and wait until it is blocked."""
    options = [*server.options, "--app-version", "1.50", "--output", str(server.home.folder / "apps")]
    subprocess.run([sys.executable, "-c", _PACKAGE, *options], env=release, check=True, timeout=LONG)
    tools.run(server.home.folder, "update_versions", "--noconfirm")

    def is_blocked() -> bool:
        return any(each.is_blocked for each in outdated_versions.read(server.database) if each.number == 150)

    server.wait_for(is_blocked, 60, "the block")
