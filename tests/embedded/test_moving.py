"""A project is copied while clients work for it, and served elsewhere; they follow, with their tasks."""

import io
import subprocess
import sys
import tarfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx
import pytest
from pymw.errors import ProjectError
from pymw_packager.client_process import dies_with_us, free_port
from pymw_server.embedded import backup
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project, Success

from tests.embedded import tasks, work
from tests.embedded.command import run
from tests.embedded.conftest import Lab, served
from tests.embedded.control import executing
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.server import Server
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for

pytestmark = pytest.mark.moderate


@contextmanager
def redirected(old: str, new: str) -> Iterator[None]:
    """Let `pymw project redirect` run at an earlier URL."""
    command = [*dies_with_us(), sys.executable, "-m", "pymw.project", "redirect", old, new]
    process = subprocess.Popen(command)
    try:
        yield
        process.terminate()
        assert process.wait(20) == 0
    finally:
        process.kill()
        process.wait()


@only_soaking("serves a project twice, for real clients")
def test_clients_follow_a_project_with_their_tasks(lab: Lab, tmp_path: Path) -> None:
    """It is backed up while a client computes, and moves to another folder and port."""
    project, archive, moved, port = lab.project, tmp_path / "lab.tar.gz", tmp_path / "lab2", free_port()
    new = f"http://127.0.0.1:{port}/pymw/"
    project.submit([work.workunit(project, "wu", tasks.large_when_released, 3_000_000)])
    with lab.explaining():
        with lab.holding():
            client = lab.add_client()
            wait_for(lambda: executing(client), "the task to run", 240, lab.tell)
            run("backup", project.folder, archive)
            assert lab.server.stop() == 0
        run("restore", archive, moved, "--url", new)
        with Project.open(moved) as copy:
            assert copy.counts().succeeded == 0
        server = Server(moved, port)
        server.start()
        try:
            with redirected(project.settings.url, new), Project.open(moved) as copy:
                outcome = work.outcome(copy, "wu", 240, lab.tell).outcome
                assert isinstance(outcome, Success)
                assert outcome.files["pymw_result"].stat().st_size > 3_000_000
                assert [host.id for host in copy.hosts()] == [host.id for host in project.hosts()]
        finally:
            server.kill()


def test_a_backup_is_complete_and_no_id_is_reused_after_a_restore(
    project: Project, new_client: Callable[..., FakeVolunteer], submit: Callable[..., object], tmp_path: Path
) -> None:
    submit("done")
    submit("waiting")
    client = new_client()
    client.ask(1)
    client.finish("done_0")
    client.ask(0)
    (project.folder / "pymw_project.toml").write_text(
        '# mine\nurl = "http://192.0.2.7/"\nfiles_url = "http://192.0.2.7:81/"\nname = "Lab"\n'
    )
    archive = tmp_path / "lab.tar"
    backup.write(Layout(project.folder), archive)
    assert archive.stat().st_mode & 0o077 == 0
    backup.restore(archive, tmp_path / "lab2", "http://192.0.2.8/x")
    assert (
        (tmp_path / "lab2" / "pymw_project.toml")
        .read_text()
        .startswith('# mine\nurl = "http://192.0.2.8/x/"')
    )
    with Project.open(tmp_path / "lab2") as copy:
        assert copy.settings.files_url == "", "clients would take their results to the first project"
        assert (copy.settings.url, copy.owner_key()) == ("http://192.0.2.8/x/", project.owner_key())
        (finished,) = copy.finished_since(0)
        assert isinstance(finished.outcome, Success)
        assert finished.outcome.files["pymw_result"].read_bytes() == b"value"
        with (
            served(copy) as port,
            httpx.Client(
                base_url=f"http://127.0.0.1:{port}", timeout=60, trust_env=False, verify=False
            ) as http,
        ):
            other = FakeVolunteer(http, copy.volunteer_key(), "e" * 32)
            other.path = "/x/"
            other.ask()
            assert list(other.tasks) == ["waiting_0"]
            assert other.hostid > 1000  # those that came after the backup had small numbers


def test_a_copy_does_not_wait_for_the_first_project_s_computers(
    project: Project, new_client: Callable[..., FakeVolunteer], submit: Callable[..., object], tmp_path: Path
) -> None:
    submit()
    first = new_client()
    first.ask()
    run("backup", project.folder, tmp_path / "lab.tar")
    assert "needs its own URL" in run("restore", tmp_path / "lab.tar", tmp_path / "lab2", "--copy", status=2)
    run("restore", tmp_path / "lab.tar", tmp_path / "lab2", "--copy", "--url", "http://192.0.2.8/pymw/")
    with (
        Project.open(tmp_path / "lab2") as copy,
        served(copy) as port,
        httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=60, trust_env=False, verify=False) as http,
    ):
        assert copy.hosts() == []
        other = FakeVolunteer(http, copy.volunteer_key(), "e" * 32)
        other.ask()
        assert list(other.tasks) == ["wu_1"]
    first.finish("wu_0")
    first.ask(0)
    assert project.counts().succeeded == 1


def archive_of(path: Path, name: str) -> Path:
    """An archive with one file of this name."""
    with tarfile.open(path, "w") as tar:
        member = tarfile.TarInfo(name)
        member.size = 4
        tar.addfile(member, io.BytesIO(b"text"))
    return path


@pytest.mark.parametrize(
    "name",
    ["../x", "/tmp/x", "keys/../../x", "apps/../../x", "other", "keys/a/b", "apps/c:x", "project.sqlite"],
)
def test_unexpected_members_of_a_backup_are_refused(tmp_path: Path, name: str) -> None:
    archive = archive_of(tmp_path / "a.tar", name)
    with pytest.raises(ProjectError, match=r"not a (complete )?backup of a project"):
        backup.restore(archive, tmp_path / "in" / "lab")
    assert not (tmp_path / "in" / "lab").exists() and not (tmp_path / "x").exists()


def test_a_damaged_backup_leaves_no_partial_project(project: Project, tmp_path: Path) -> None:
    archive = tmp_path / "lab.tgz"
    backup.write(Layout(project.folder), archive)
    archive.write_bytes(archive.read_bytes()[:-2000])
    with pytest.raises(ProjectError, match="damaged"):
        backup.restore(archive, tmp_path / "lab2")
    assert not (tmp_path / "lab2").exists()
    with pytest.raises(ProjectError, match="not empty"):
        backup.restore(archive, project.folder)
