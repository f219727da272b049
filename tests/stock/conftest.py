"""A project of the stock server, with only its folder and its database."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from pymw.boinc.protocol.project_facts import Facts
from pymw.tasks import task_keys
from pymw_server.stock.backend import ServerBackend

from tests.layers.index import as_only_index
from tests.stock import certificates
from tests.stock.fake_job_file import JobFiles
from tests.stock.fresh_project import FreshProject
from tests.stock.stock_project import StockProject, install_create_work
from tests.support.mariadb import MariaDB


@pytest.fixture
def stock_project(
    mariadb: MariaDB, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[StockProject]:
    """A new project with an empty database, which this process and those that it starts reach."""
    certificates.leave_out(monkeypatch)
    for name, value in mariadb.environment.items():
        monkeypatch.setenv(name, value)
    project = StockProject(tmp_path, mariadb.create_database())
    yield project
    project.close()


@pytest.fixture
def files(stock_project: StockProject) -> Iterator[JobFiles]:
    """The input files of the project."""
    made = JobFiles(stock_project)
    yield made
    made.database.close()


@pytest.fixture
def fresh_project(
    mariadb: MariaDB, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[FreshProject]:
    """A new project, on which nothing was installed yet; its tools behave as the real ones do."""
    certificates.leave_out(monkeypatch)
    for name, value in mariadb.environment.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))  # the user's own task key is not ours
    project = FreshProject(tmp_path / "sandbox", mariadb.create_database())
    yield project
    project.close()


@pytest.fixture
def key(tmp_path: Path) -> Path:
    """The public half of a task key."""
    return task_keys.create(tmp_path / "alice.pem").path


@pytest.fixture
def project(stock_project: StockProject) -> StockProject:
    """A project to which one can submit."""
    install_create_work(stock_project.home)
    Facts("pymw", (), 2).write(stock_project.home.facts)
    return stock_project


@pytest.fixture
def backend(project: StockProject) -> Iterator[ServerBackend]:
    """The backend of that project."""
    made = ServerBackend(project.home)
    yield made
    made.close()


@pytest.fixture
def fitter(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The option `packages` for the tasks of fitter.py."""
    certificates.restore(monkeypatch)
    index = as_only_index(tmp_path, monkeypatch)
    for bits, machine in ((64, "x86_64"), (32, "i686")):
        files = {"fitter/__init__.py": f"BITS = {bits}"}
        index.add("fitter", files=files, tag=f"py3-none-manylinux2014_{machine}")
    return ["fitter"]
