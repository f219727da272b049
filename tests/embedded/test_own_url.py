"""`pymw project serve` warns if the project's URL does not lead to it."""

from pathlib import Path

import pytest
from pymw_server.embedded.http import own_url
from pymw_server.embedded.project import Project

from tests.embedded.conftest import served
from tests.embedded.server import Server, reserved_port
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


def test_a_server_on_another_node_warns_with_the_remedy(tmp_path: Path) -> None:
    with reserved_port() as port:
        url = f"http://127.0.0.2:{port}/pymw/"
        Project.create(tmp_path / "lab", name="Lab", url=url, unsigned=True).close()
        server = Server(tmp_path / "lab", port)
        server.start()
        try:
            wait_for(
                lambda: "join-script" in server.log.read_text(), "the warning", 240, server.log.read_text
            )
        finally:
            server.kill()
    assert f"{url} does not lead from here to this server" in server.log.read_text()


def test_only_the_project_s_own_answer_counts(tmp_path: Path, project: Project) -> None:
    with served(project) as port:
        assert "something else answers" in own_url.problem(f"http://127.0.0.1:{port}/pymw/")
    with reserved_port() as port:
        url = f"http://127.0.0.1:{port}/pymw/"
        Project.create(tmp_path / "right", name="Lab", url=url, unsigned=True).close()
        server = Server(tmp_path / "right", port)
        server.start()
        try:
            assert own_url.problem(url) == ""
        finally:
            server.kill()
