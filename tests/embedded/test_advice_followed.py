"""What the commands of an embedded project say is true of that project, and their advice works."""

import socket

import pymw
import pytest
from pymw.cli import main as commands
from pymw_packager import usual
from pymw_server.embedded.http import serve
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project

from tests.embedded.server import reserved_port
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


class BuildBegins(Exception):
    pass


def small(seed):
    return seed


def large(seed):
    return seed


@pytest.fixture
def serve_browsers(monkeypatch, capsys):
    """Runs `serve --browser` up to its build, which takes minutes; returns its refusal."""

    def build(*_):
        raise BuildBegins

    def run(folder, *options):
        assert commands.main(["project", "serve", str(folder), "--browser", *map(str, options)]) == 2
        return capsys.readouterr().err

    monkeypatch.setattr(usual, "build_for_browsers", build)
    return run


def test_a_used_port_is_reported_before_the_build_and_another_port_helps(tmp_path, serve_browsers):
    with socket.create_server(("127.0.0.1", 0)) as other, reserved_port() as free:
        used = other.getsockname()[1]
        Project.create(tmp_path / "lab", name="Lab", url=f"http://127.0.0.1:{used}/pymw/").close()
        assert f"port {used}" in serve_browsers(tmp_path / "lab", "--port", used)
        settings = Layout(tmp_path / "lab").settings
        assert f"change the port of url in {settings}" in serve_browsers(tmp_path / "lab")
        settings.write_text(settings.read_text().replace(f":{used}/", f":{free}/"))
        with pytest.raises(BuildBegins):
            serve_browsers(tmp_path / "lab")


def test_other_refusals_come_before_the_build_too(tmp_path, serve_browsers):
    folder, missing = tmp_path / "lab", tmp_path / "missing.pem"
    with reserved_port() as free:
        Project.create(folder, name="Lab", url=f"http://127.0.0.1:{free}/pymw/").close()
        assert "missing.pem" in serve_browsers(folder, "--certificate", missing, "--key", missing)
        with serve.only_server(Layout(folder)):
            assert "another server serves" in serve_browsers(folder)


def test_status_counts_calls_whose_jobs_are_gone_and_names_the_jobs_that_run(
    project, new_client, submit, capsys
):
    def first_line():
        assert commands.main(["project", "status", str(project.folder)]) == 0
        return capsys.readouterr().out.splitlines()[1]

    submit("wu_0", batch="sweep", function="simulate", calls=27)
    submit("wu_1", batch="sweep", function="simulate", calls=13)
    client = new_client()
    with serve.only_server(Layout(project.folder)):
        client.ask(1)
        assert first_line().startswith("tasks: 13 waiting, 27 in 1 running job; ")
        for _ in range(2):
            client.finish(next(iter(client.tasks)))
            client.ask(1)
        project.forget("sweep")
        assert first_line().startswith(
            "tasks: 0 waiting, 0 running; jobs computed since the project began: 2;"
        )


@pytest.mark.usefixtures("running")
def test_calls_that_fit_no_computer_say_so_beside_calls_that_fit(project, new_client):
    new_client(ncpus=2).ask(0)
    with pymw.Master("boinc", project.folder, environment=False) as master:
        maps = [master.map(small, range(40)), master.options(memory=9e11).map(large, range(40))]
        try:
            unfit = "40 tasks: no known computer can take it: it needs 900 GB of memory"
            fit = "40 tasks: a computer gets it when it has room"
            wait_for(lambda: unfit in (why := master.why()) and fit in why, "both reasons", 30, master.why)
        finally:
            master.cancel()
            del maps
