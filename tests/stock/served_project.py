"""A fixture with a whole stock project: a real database and assimilator, and a FakeServer for the rest."""

import subprocess
import sys
from collections.abc import Iterator

import pytest
from pymw.boinc.protocol.project_facts import Facts
from pymw_packager.client_process import dies_with_us

from tests.stock.fake_server import FakeServer
from tests.stock.stock_project import StockProject, install_create_work
from tests.support.mariadb import MariaDB


@pytest.fixture(scope="class")
def served(mariadb: MariaDB, tmp_path_factory: pytest.TempPathFactory) -> Iterator[FakeServer]:
    """A stock project with two computers, and its assimilator."""
    folder = tmp_path_factory.mktemp("stock")
    with pytest.MonkeyPatch.context() as patch:
        for name, value in mariadb.environment.items():
            patch.setenv(name, value)
        project = StockProject(folder, mariadb.create_database())
        install_create_work(project.home)
        Facts("pymw", (), 1).write(project.home.facts)
        command = [
            sys.executable,
            "-m",
            "pymw_server.stock.assimilator",
            "-d",
            "3",
            "--sleep_interval",
            "0.1",
        ]
        with (folder / "assimilator.log").open("wb") as log:
            assimilator = subprocess.Popen(
                [*dies_with_us(), *command, "-p", str(project.task_dir)], cwd=project.home.folder, stderr=log
            )
        server = FakeServer(project.home, folder / "volunteers", 2)
        try:
            yield server
            assert assimilator.poll() is None, (folder / "assimilator.log").read_text()
        finally:
            assimilator.terminate()
            assimilator.wait(20)
            project.close()
            server.close()
