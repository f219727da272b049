"""`pymw project serve --compute` makes this computer a volunteer."""

import os
import re
import shutil
import signal
import socket
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest
from pymw.cli import doctor, sandbox_check
from pymw.cli.main import main
from pymw.interfaces import cores
from pymw_packager import client_process
from pymw_packager.client_process import ClientProcess, answers
from pymw_server.cli import project_serve
from pymw_server.embedded import own_client, private_client
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.volunteer import Volunteer

from tests.embedded import long_logs
from tests.embedded.server import Server, reserved_port
from tests.reach.first_hour import PROGRAM_ON_VOLUNTEERS, PROJECT
from tests.support.ordinary_user import ordinary_user
from tests.support.waiting import wait_for

pytestmark = pytest.mark.moderate

SOON = 500.0


@pytest.mark.slow
@pytest.mark.timeout(1200)
def test_the_readme_works_without_root_and_without_boinc() -> None:
    create, serve = PROJECT.strip().splitlines()
    with ordinary_user() as user, reserved_port() as port:
        assert user.start("boinc --version", stderr=subprocess.DEVNULL).wait(SOON) != 0
        assert user.start(f"{create} --url http://127.0.0.1:{port}/pymw/").wait(SOON) == 0
        (user.home / "program.py").write_text(PROGRAM_ON_VOLUNTEERS, encoding="utf-8")
        log = user.home / "serve.log"
        with log.open("w") as output:
            server = user.start(serve, stdout=output, stderr=output)
        program = user.start("python program.py", stdout=subprocess.PIPE)
        try:

            def has_ended() -> bool:
                user.hurry()
                assert server.poll() is None, log.read_text()
                return program.poll() is not None

            wait_for(has_ended, "the program's end", 2 * SOON, log.read_text)
            assert program.communicate()[0] == "-0.51958826\n"
            server.send_signal(signal.SIGINT)
            assert server.wait(SOON) == 0
            wait_for(lambda: not user.processes(), "the end of the client and its tasks", 100, log.read_text)
        finally:
            program.kill()
            server.kill()
        said = log.read_text()
        assert "fetching the package boinc-client" in said and "computer 1 has joined" in said
        assert "ready: " in said and "--project_attach" in said and "ERROR" not in said
        assert "Started server process" not in said
        assert [path.name for path in user.home.glob("lab/apps/pymw/*/*")] == ["x86_64-pc-linux-gnu"]


def client_of(server: Server) -> int:
    """Return the process id of a server's client; 0 if it has none."""
    for children in Path(f"/proc/{server.pid}/task").glob("*/children"):
        try:
            for child in children.read_text().split():
                if b"--gui_rpc_port" in Path(f"/proc/{child}/cmdline").read_bytes():
                    return int(child)
        except OSError:  # it has just ended
            continue
    return 0


@pytest.mark.slow
def test_the_client_is_the_same_computer_after_each_kind_of_end(
    boinc_client: None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It is killed, its server is killed, and the project gets another URL."""
    monkeypatch.setenv("CLOUD_TOKEN", "a secret")
    with reserved_port() as port, reserved_port() as new_port:
        url = f"http://127.0.0.1:{port}/pymw/"
        with Project.create(tmp_path / "Anna's lab", name="Lab", url=url) as project:
            server = Server(project.folder, port, "--compute", "3")
            server.start()
            try:
                wait_for(project.hosts, "the first request", SOON, server.log.read_text)
                assert [(host.id, host.ncpus) for host in project.hosts()] == [(1, 3)]
                assert not any(project.folder.glob("client/master_*")), "the front page costs seven seconds"
                replies = f"client/{own_client._REPLIES}"
                wait_for(lambda: any(project.folder.glob(replies)), "the reply", SOON, server.log.read_text)
                first = client_of(server)
                assert b"a secret" not in Path(f"/proc/{first}/environ").read_bytes()
                os.kill(first, signal.SIGKILL)
                wait_for(lambda: client_of(server) not in (0, first), "a restart", SOON, server.log.read_text)
                assert "BOINC's client has ended" in server.log.read_text()
                second = Path(f"/proc/{client_of(server)}/cmdline")
                server.kill()
                wait_for(lambda: not (second.exists() and second.read_bytes()), "the client's end", 100, str)

                settings = Layout(project.folder).settings
                settings.write_text(settings.read_text().replace(f":{port}/", f":{new_port}/"))
                server = Server(project.folder, new_port, "--compute", "1")
                server.start()
                wait_for(lambda: project.hosts()[0].ncpus == 1, "its return", SOON, server.log.read_text)
                assert [host.id for host in project.hosts()] == [1]
                assert len(list(project.folder.glob("client/account_*"))) == 1
            finally:
                server.kill()
    log = (project.folder / "client/client.log").read_text()
    assert "max memory usage when active" in log and "suspend work if non-BOINC" not in log
    assert "don't compute while active" not in log
    (request,) = project.folder.glob(f"client/sched_request_*{new_port}*")
    assert "<run_on_batteries>1<" in request.read_text()


@pytest.mark.slow
def test_a_client_that_was_left_in_the_folder_is_stopped(boinc_client: None, tmp_path: Path) -> None:
    left = Volunteer(tmp_path / "client", "", "")
    left.start()
    try:
        port = int((left.folder / "client.port").read_text())
        ClientProcess(left.folder).stop_leftover(SOON)
        assert not answers(port)
    finally:
        left.kill()


@pytest.mark.slow
def test_the_server_adopts_and_collects_the_orphans_of_its_client(
    boinc_client: None, project: Project, monkeypatch
) -> None:
    """Each job leaves one, and in a container no other process may collect it."""
    leaving_one = ("sh", "-c", '(sleep 600 & echo $! > orphan); exec "$@"', "sh")
    monkeypatch.setattr(client_process, "dies_with_us", lambda: leaving_one)
    folder = project.folder / own_client.FOLDER
    with (
        reserved_port() as closed,
        own_client.computing(Layout(project.folder), f"http://127.0.0.1:{closed}/pymw/", 1),
    ):
        wait_for((folder / "time_stats_log").exists, "the client", SOON)
        orphan = psutil.Process(int((folder / "orphan").read_text()))
        assert orphan.ppid() == os.getpid()
        orphan.kill()
        wait_for(lambda: not psutil.pid_exists(orphan.pid), "the orphan to be collected", SOON)


@pytest.mark.slow
def test_a_client_that_does_not_reach_the_project_is_reported(
    boinc_client: None, project: Project, monkeypatch, caplog
) -> None:
    monkeypatch.setattr(own_client, "_SILENCE_SECONDS", 0)
    with reserved_port() as closed:
        url = f"http://127.0.0.1:{closed}/pymw/"
        with own_client.computing(Layout(project.folder), url, 1):
            wait_for(
                lambda: f"has not reached {url}" in caplog.text, "the warning", SOON, lambda: caplog.text
            )


@pytest.mark.slow
def test_the_logs_stay_short_while_the_client_runs(boinc_client: None, project: Project) -> None:
    folder = project.folder / own_client.FOLDER

    def reread_settings() -> bool:
        port = (folder / "client.port").read_text()
        command = ["boinccmd", "--host", f"127.0.0.1:{port}", "--read_cc_config"]
        return subprocess.run(command, cwd=folder, capture_output=True, check=False).returncode == 0

    with (
        reserved_port() as closed,
        own_client.computing(Layout(project.folder), f"http://127.0.0.1:{closed}/pymw/", 1),
    ):
        wait_for(lambda: (folder / "time_stats_log").exists() and reread_settings(), "the client", SOON)
        long_logs.assert_trimmed(folder, reread_settings)


@pytest.mark.slow
def test_the_client_is_woken_for_as_long_as_it_runs(
    boinc_client: None, project: Project, monkeypatch
) -> None:
    """Otherwise it sleeps for a second before each download. Its log shows what reaches it."""
    monkeypatch.setattr(private_client, "_QUIET", "<gui_rpc_debug>1</gui_rpc_debug>")
    log = project.folder / own_client.FOLDER / client_process.LOG_FILE

    def connections() -> int:
        after_start = log.read_text().partition("update requested by user")[2] if log.exists() else ""
        return after_start.count("got new GUI RPC connection")

    with (
        reserved_port() as closed,
        own_client.computing(Layout(project.folder), f"http://127.0.0.1:{closed}/pymw/", 1),
    ):
        wait_for(lambda: connections() >= 2, "two connections", SOON, log.read_text)


@pytest.fixture
def stand_ins(boinc_client: None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A folder for programs, at the front of PATH. The real boinccmd is in it."""
    (folder := tmp_path / "bin").mkdir()
    (folder / "boinccmd").symlink_to(shutil.which("boinccmd"))
    monkeypatch.setenv("PATH", f"{folder}:{os.environ['PATH']}")
    return folder


def write_program(path: Path, script: str) -> None:
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)


@pytest.mark.slow
def test_a_client_may_take_long_to_start_and_finds_no_containers(
    project: Project, stand_ins: Path, monkeypatch, caplog
) -> None:
    """Before the real client, this one does what client 8.2 does, and waits."""
    first = f"docker run; podman run; echo >> {stand_ins}/starts; until [ -e go ]; do sleep 0.1; done"
    write_program(stand_ins / "boinc", f'{first}; exec {shutil.which("boinc")} "$@"')
    for name in ("docker", "podman"):
        write_program(stand_ins / name, f"touch {stand_ins}/container")
    monkeypatch.setattr(own_client, "_SILENCE_SECONDS", 0)
    caplog.set_level("INFO")
    with (
        reserved_port() as closed,
        own_client.computing(Layout(project.folder), f"http://127.0.0.1:{closed}/pymw/", 1),
    ):
        wait_for(lambda: "still starting" in caplog.text, "the note", SOON, lambda: caplog.text)
        assert "has not reached" not in caplog.text
        (project.folder / "client/go").touch()
        wait_for(lambda: "has not reached" in caplog.text, "its start", SOON, lambda: caplog.text)
    assert (stand_ins / "starts").read_text() == "\n" and not (stand_ins / "container").exists()


@pytest.mark.slow
def test_on_windows_boinccmd_is_told_the_password(stand_ins: Path, tmp_path: Path, monkeypatch) -> None:
    """There it first changes to the installed client's folder, which this one imitates."""
    client = Volunteer(tmp_path / "client", "", "")
    client.start()
    try:
        (stand_ins / "gui_rpc_auth.cfg").write_text("another")
        real = (stand_ins / "boinccmd").resolve()
        (stand_ins / "boinccmd").unlink()
        write_program(stand_ins / "boinccmd", f'cd {stand_ins}; exec {real} "$@"')
        assert not client.is_answering()
        monkeypatch.setattr(client_process, "sys", SimpleNamespace(platform="win32"))
        assert client.is_answering()
    finally:
        client.kill()


def test_on_a_mac_the_server_says_that_it_cannot_compute(project: Project, monkeypatch, capsys) -> None:
    for module in (project_serve, project_serve.client_programs):
        monkeypatch.setattr(module, "sys", SimpleNamespace(platform="darwin", stderr=sys.stderr))
    assert main(["project", "serve", str(project.folder), "--compute"]) == 2
    assert re.search("--compute does not work here.* on a Mac: .*Add project", capsys.readouterr().err)


@pytest.fixture
def serve(project: Project, monkeypatch: pytest.MonkeyPatch):
    """Runs the command up to the moment when the server is ready; returns the processors of its client."""
    started = []

    @contextmanager
    def computing(layout, url, processors):
        started.append(processors)
        yield

    def ready(layout, listening, browsers, awaited, beside):
        with beside:
            pass

    def run(*options: str) -> list[int]:
        assert main(["project", "serve", str(project.folder), "--no-build", *options]) == 0
        return started

    monkeypatch.setattr(project_serve.client_programs, "require", lambda: None)
    monkeypatch.setattr(own_client, "computing", computing)
    monkeypatch.setattr("pymw_server.embedded.http.serve.serve", ready)
    return run


@pytest.mark.parametrize("stopped", ["reading, writing, network", "writing", "nothing", None])
def test_a_sandbox_that_lets_tasks_read_the_keys_is_pointed_out(serve, stopped, monkeypatch, caplog) -> None:
    monkeypatch.setattr(sandbox_check, "_stopped_here", lambda: stopped)
    assert serve("--compute") == [cores.usable()]
    assert ("can read the keys" in caplog.text) == ("reading" not in str(stopped))


def test_computing_without_any_app_version_is_pointed_out(serve, caplog) -> None:
    serve("--compute")
    assert "leave out --no-build" in caplog.text


def test_a_taken_port_is_changed_in_the_url_that_clients_use(tmp_path: Path, monkeypatch, capsys) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        url = f"http://127.0.0.1:{other.getsockname()[1]}/pymw/"
        with Project.create(tmp_path / "lab", name="Lab", url=url) as project:
            assert main(["project", "serve", str(project.folder), "--no-build"]) == 2
    said = capsys.readouterr().err
    assert f"the port of url in {Layout(project.folder).settings}" in said and "--port" not in said


def test_no_sandbox_hides_a_project_among_installed_software(monkeypatch) -> None:
    monkeypatch.setattr(sandbox_check, "_stopped_here", lambda: "reading, writing, network")
    assert sandbox_check.hides(Path("/srv/lab/keys")) and not sandbox_check.hides(Path("/opt/lab/keys"))


def test_the_server_says_how_to_attach_but_not_the_owner_s_key(serve, project: Project, capsys) -> None:
    assert serve() == []
    said = capsys.readouterr().out
    assert said.startswith("ready: ") and "--compute" in said
    assert f"boinccmd --project_attach {project.settings.url} {project.volunteer_key()}\n" in said
    assert project.owner_key() not in said


def test_the_doctor_asks_for_boinc_only_where_it_cannot_be_fetched(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    assert "download.php" in str(doctor._boinc_client())
    for program in ("apt-get", "apt-cache", "dpkg", "dpkg-deb", "dpkg-query"):
        (tmp_path / program).touch(mode=0o755)
    assert "--compute` fetches one" in str(doctor._boinc_client())


def test_without_boinc_and_apt_the_server_says_where_to_get_it(project: Project, monkeypatch, capsys) -> None:
    monkeypatch.setenv("PATH", str(project.folder))
    assert main(["project", "serve", str(project.folder), "--compute"]) == 2
    assert "boinc.berkeley.edu/download.php" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("words", "complaint"),
    [
        (["--compute", "."], "put the directory first, as in `serve . --compute`"),
        (["lab", "--compute", "0"], "'0' is not a number of processors; give a whole number"),
        (["lab", "--compute", "--browser"], "--compute does not work with --browser"),
        (["lab", "--build-all", "--files"], "--build-all does not work with --files"),
        (["lab", "--build-all", "--no-build"], "not allowed with"),
    ],
)
def test_wrong_options_are_refused(words: list[str], complaint: str, monkeypatch, capsys) -> None:
    try:
        status = main(["project", "serve", *words])
    except SystemExit as error:
        status = error.code
    assert status == 2 and complaint in capsys.readouterr().err
