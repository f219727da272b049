"""Other users of the scientist's computer read nothing of a project."""

from __future__ import annotations

import os
import stat
from pathlib import Path

import httpx
import pytest
from pymw_server.embedded.http import serve
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project

pytestmark = pytest.mark.skipif(os.name != "posix", reason="needs modes of files")


def open_ones(folder: Path) -> list[str]:
    """Paths that others may read, write or enter, except the public key of tasks."""
    paths = [folder, *folder.rglob("*")]
    return [str(path) for path in paths if path.suffix != ".pub" and path.stat().st_mode & 0o077]


@pytest.fixture(autouse=True)
def _usual_umask() -> object:
    before = os.umask(0o022)
    yield
    os.umask(before)


def test_only_its_owner_can_read_a_new_project(tmp_path: Path) -> None:
    (tmp_path / "lab").mkdir()  # it may be there, if it is empty
    with Project.create(tmp_path / "lab", name="Lab", url="http://127.0.0.1/lab/") as project:
        project.stage(b"data", "bundle")
        with serve.only_server(Layout(project.folder)):
            assert {"project.sqlite-wal", "server.lock"} <= {path.name for path in project.folder.iterdir()}
            assert open_ones(project.folder) == []


def test_an_older_project_is_made_private_when_it_is_opened(project: Project) -> None:
    readable = [
        project.folder,
        *(project.folder / name for name in ("project.sqlite", "keys", "pymw_project.toml")),
    ]
    for path in readable:
        path.chmod(0o755 if path.is_dir() else 0o644)
    Project.open(project.folder).close()
    assert open_ones(project.folder) == []
    assert project.folder.stat().st_mode & stat.S_IRWXU == stat.S_IRWXU


def test_the_master_url_without_its_slash_leads_to_the_same_host(http: httpx.Client) -> None:
    answer = http.get("/pymw?live", headers={"Host": "elsewhere.example"}, follow_redirects=False)
    assert (answer.status_code, answer.headers["location"]) == (307, "/pymw/?live")
    for path in ("/pymw/owner/", "/pymw/static", "/pymw/get_project_config.php/"):
        answer = http.get(path, headers={"Host": "elsewhere.example"}, follow_redirects=False)
        assert "elsewhere.example" not in str(answer.headers)
