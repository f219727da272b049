"""`pymw project serve --files`: another process serves downloads and uploads."""

import contextlib
from pathlib import Path

import httpx
import pytest
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw.errors import ProjectError
from pymw_packager.client_process import free_port
from pymw_server.embedded.project import Project, Success
from pymw_server.embedded.settings import Settings

from tests.embedded.conftest import served
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.server import Server
from tests.support.packages import Packages


def test_tasks_succeed_through_a_separate_file_server(packages: Packages, tmp_path: Path) -> None:
    port = free_port()
    files_url = f"http://127.0.0.1:{port}/pymw/"
    with Project.create(
        tmp_path / "lab", name="Lab", url="http://127.0.0.1:8080/pymw/", unsigned=True, files_url=files_url
    ) as project:
        project.add_version(packages.get("x86_64-pc-linux-gnu", "none"))
        bundle = project.stage(b"code", "bundle")
        project.submit([Workunit(name="wu", inputs=(Input(bundle, "pymw_bundle"),))])
        server = Server(project.folder, port, "--files")
        with contextlib.ExitStack() as stack:
            main = stack.enter_context(
                httpx.Client(
                    base_url=f"http://127.0.0.1:{stack.enter_context(served(project))}",
                    timeout=60,
                    trust_env=False,
                    verify=False,
                )
            )
            stack.callback(server.kill)
            server.start()
            files = stack.enter_context(httpx.Client(timeout=60, trust_env=False, verify=False))
            client = FakeVolunteer(main, project.volunteer_key(), "c")
            reply = client.ask()
            assert files.get(f"{files_url}download/{bundle}").content == b"code"
            urls = reply.values("url")
            assert len(urls) > 3 and all(url.startswith(files_url) for url in urls)
            client.http, client.path = files, files_url
            client.finish("wu_0", b"the value")
            assert files.post(f"{files_url}cgi").status_code == 404
            client.http, client.path = main, "/pymw/"
            client.ask(0)
            (finished,) = project.finished_since(0)
            assert isinstance(finished.outcome, Success)
            assert b"the value" in [path.read_bytes() for path in finished.outcome.files.values()]
            assert server.stop() == 0


def test_its_url_has_the_path_of_the_project() -> None:
    with pytest.raises(ProjectError, match="must end with /pymw/"):
        Settings(name="Lab", url="http://192.0.2.7/pymw/", files_url="http://192.0.2.7:81/")
