"""Programs wait for a project that is restored, moved or damaged meanwhile, and end."""

import errno
import shutil
from collections.abc import Iterator
from pathlib import Path

import pymw
import pytest
from pymw import errors
from pymw_server.embedded import backup
from pymw_server.embedded.backend import EmbeddedBackend
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project

from tests.embedded.situations import change
from tests.master.interfaces.tasks import SOON, same
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def quick(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pymw.interfaces.boinc.interface._STATUS_SECONDS", 0.1)
    monkeypatch.setattr("pymw.interfaces.boinc.interface._POLL_SECONDS", 0.1)


@pytest.fixture
def master(project: Project) -> Iterator[pymw.Master]:
    with pymw.Master("boinc", project.folder) as made:
        yield made


def workunits(folder: Path) -> int:
    with Project.open(folder) as project:
        return project.counts().workunits


def test_a_program_continues_with_a_project_that_is_restored(
    project: Project, master: pymw.Master, tmp_path: Path
) -> None:
    backup.write(Layout(project.folder), tmp_path / "lab.tar")
    futures = [master.submit(same, number) for number in range(3)]
    wait_for(lambda: workunits(project.folder) == 3)
    project.folder.rename(tmp_path / "broken")
    backup.restore(tmp_path / "lab.tar", project.folder)
    wait_for(lambda: workunits(project.folder) == 3)
    master.cancel()
    assert all(future.cancelled() for future in futures)


def test_a_program_waits_while_the_folder_is_away_and_says_so(
    project: Project, master: pymw.Master, tmp_path: Path
) -> None:
    future = master.submit(same, 1)
    wait_for(lambda: workunits(project.folder) == 1)
    project.folder.rename(tmp_path / "away")
    assert f"the project's directory {project.folder} is gone" in master.why()
    assert not future.done()
    (tmp_path / "away").rename(project.folder)
    master.cancel()


def test_a_function_can_be_called_when_the_project_has_removed_its_files(
    project: Project, master: pymw.Master
) -> None:
    """As in a notebook that is open for longer than `keep_batches`."""
    master.submit(same, 1)
    wait_for(lambda: workunits(project.folder) == 1)
    change(project, "DELETE FROM input_file")
    shutil.rmtree(project.folder / "download")
    Layout(project.folder).make()
    second = master.submit(same, 2)
    wait_for(lambda: workunits(project.folder) == 2)
    assert not second.done()
    master.cancel()


def test_an_unexpected_error_while_results_are_collected_ends_the_tasks(
    master: pymw.Master, monkeypatch: pytest.MonkeyPatch
) -> None:
    def poll(*_: object) -> None:
        raise OSError(errno.EIO, "Input/output error")

    monkeypatch.setattr(EmbeddedBackend, "poll", poll)
    error = master.submit(same, 1).exception(SOON)
    assert isinstance(error, errors.InterfaceError) and "Input/output error" in str(error)
    assert isinstance(master.submit(same, 2).exception(SOON), errors.InterfaceError)
