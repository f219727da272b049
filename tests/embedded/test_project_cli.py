"""`pymw project`, as users type it."""

import argparse
import contextlib
import json
import logging
import os
import re
import shutil
import sqlite3
import ssl
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import httpx
import pytest
from pymw.boinc.remote.account_key import read_key
from pymw.cli.main import main
from pymw.errors import KeyFileError
from pymw_packager.client_process import free_port
from pymw_server.cli import project_commands, project_serve
from pymw_server.embedded import systemd_unit
from pymw_server.embedded.http import serve
from pymw_server.embedded.project import Project
from pymw_server.embedded.settings import Settings

from tests.embedded import filled
from tests.embedded.command import run_in_fork as run
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.server import Server
from tests.support.packages import Packages
from tests.support.soak import more

pytestmark = pytest.mark.slow


def create(folder: Path) -> list[str]:
    """Make a project; return the keys in the lines that say how to attach."""
    output = run("create", folder, "--name", "Our lab", "--url", "http://192.0.2.7:8080/pymw")
    return re.findall(r"boinccmd --project_attach http://192\.0\.2\.7:8080/pymw/ (\S+)", output)


def test_create_says_how_to_attach_and_status_shows_the_project(tmp_path: Path) -> None:
    keys = create(tmp_path / "lab")
    with Project.open(tmp_path / "lab") as project:
        assert keys == [project.volunteer_key()]
        assert project.settings.name == "Our lab"
    assert "No computer has attached to the project yet" in run("status", tmp_path / "lab")
    facts = json.loads(run("status", tmp_path / "lab", "--json"))
    assert (facts["name"], facts["counts"]["workunits"], facts["hosts"]) == ("Our lab", 0, [])


@pytest.mark.parametrize(
    ("options", "is_open"), [([], False), (["--no-accounts"], False), (["--accounts"], True)]
)
def test_a_new_project_is_closed_unless_its_owner_opens_it(tmp_path, capsys, options, is_open) -> None:
    assert main(["project", "create", str(tmp_path / "lab"), "--url", "http://127.0.0.1/", *options]) == 0
    with Project.open(tmp_path / "lab") as project:
        assert project.settings.create_accounts == is_open
        assert project.owner_key() not in "".join(capsys.readouterr())


def test_a_project_whose_file_does_not_state_the_setting_stays_open(tmp_path: Path) -> None:
    with Project.create(tmp_path / "lab", name="Lab", url="http://127.0.0.1/") as project:
        assert not project.settings.create_accounts
    (tmp_path / "lab" / "pymw_project.toml").write_text(
        'name = "Lab"\nurl = "http://127.0.0.1/"\n', encoding="utf-8"
    )
    with Project.open(tmp_path / "lab") as project:
        assert project.settings.create_accounts


def test_only_the_command_key_prints_the_owner_s_key(project: Project, tmp_path: Path, capsys) -> None:
    folder, backup = str(project.folder), str(tmp_path / "backup.tar")
    for command in (
        ["project", "status", folder, "--computers"],
        ["project", "status", folder, "--json"],
        ["project", "accounts", folder, "--json"],
        ["project", "backup", folder, backup],
        ["project", "restore", backup, str(tmp_path / "copy")],
        ["project", "key", folder, "--volunteers"],
    ):
        assert main(command) == 0
    assert project.owner_key() not in "".join(capsys.readouterr())
    with pytest.raises(KeyFileError, match="takes the path of a file") as mistake:
        read_key(tmp_path / project.owner_key())
    assert project.owner_key() not in str(mistake.value)


@pytest.mark.skipif(os.name == "nt", reason="for a Unix shell")
def test_what_create_prints_works_as_pasted(tmp_path: Path) -> None:
    """Even with a space and a quote in the path."""
    folder = tmp_path / "Anna's lab"
    url = f"http://127.0.0.1:{free_port()}/pymw/"
    commands = dict(
        line.split(": ", 1) for line in run("create", folder, "--url", url).splitlines() if ": " in line
    )

    environment = {**os.environ, "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}

    def paste(text: str) -> str:
        command = ["sh", "-c", text]
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=True).stdout

    paste(
        commands["to choose platforms yourself, first package with"].replace(
            "--platform windows_intelx86", "--interpreter none"
        )
    )
    assert (folder / "apps" / "pymw" / "1.00" / "x86_64-pc-linux-gnu").is_dir()
    with Project.open(folder) as project:
        key = project.owner_key()
    assert paste(commands["your programs on other computers need your own key"]) == f"{key}\n"
    serve = ["sh", "-c", f"exec {commands['serve it with']}"]
    with subprocess.Popen(serve, env=environment, stdout=subprocess.PIPE, text=True) as server:
        assert server.stdout is not None
        try:
            assert server.stdout.readline().startswith("added ")
        finally:
            server.kill()


def test_a_person_sees_the_key_for_volunteers_and_not_the_owner_s(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    options = {"folder": tmp_path / "lab", "url": "http://192.0.2.7/", "name": "", "key": None}
    options["description"] = ""
    project_commands.create(argparse.Namespace(**options, unsigned=False, accounts=False))
    output = capsys.readouterr().out
    with Project.open(tmp_path / "lab") as project:
        assert f"--project_attach http://192.0.2.7/ {project.volunteer_key()}\n" in output
        assert project.owner_key() not in output
        assert "in PowerShell" in output and "that key as the password" in output


@pytest.mark.parametrize(
    ("kernel", "warns"), [("5.15.167.4-microsoft-standard-WSL2", True), ("6.1.0", False)]
)
def test_create_warns_of_the_private_network_of_wsl(tmp_path, monkeypatch, capsys, kernel, warns) -> None:
    monkeypatch.setattr("platform.release", lambda: kernel)
    options = {"folder": tmp_path / "lab", "url": "", "name": "", "key": None, "description": ""}
    project_commands.create(argparse.Namespace(**options, unsigned=False, accounts=False))
    assert ("other computers may not reach" in capsys.readouterr().err) == warns


def test_keys_are_printed_and_the_owner_s_replaced(tmp_path: Path) -> None:
    (volunteers,) = create(tmp_path / "lab")
    owner = (tmp_path / "lab" / "keys" / "owner_key").read_text(encoding="utf-8").strip()
    assert run("key", tmp_path / "lab") == f"{owner}\n"
    assert run("key", tmp_path / "lab", "--volunteers") == f"{volunteers}\n"
    new = run("key", tmp_path / "lab", "--new")
    assert new != f"{owner}\n" and run("key", tmp_path / "lab") == new


def test_status_does_not_read_volunteers_names_as_markup(
    project: Project, new_client: Callable[..., FakeVolunteer], submit: Callable[..., object]
) -> None:
    submit()
    client = new_client(platforms=("x86_64-pc-linux-gnu",))
    client.ask(0, "<host_info><domain_name>late</domain_name></host_info>")
    with contextlib.closing(sqlite3.connect(project.folder / "project.sqlite")) as db, db:
        db.execute("UPDATE host SET domain_name = ?", ("[b]\x1b[2J",))
    shown = run("status", project.folder)
    assert "1 open, 0 succeeded" in shown and "x86_64-pc-linux-gnu" in shown
    assert "[b]" in shown.replace("\n", "") and shown.replace("\n", "").isprintable()


def test_status_lists_all_computers_only_when_asked(project: Project) -> None:
    filled.fill(project, hosts=30)
    assert "computers: 30" in (shown := run("status", project.folder)) and shown.count("s ago") == 20
    assert run("status", project.folder, "--computers").count("s ago") == 30
    assert len(json.loads(run("status", project.folder, "--json"))["hosts"]) == 30


def test_a_warning_is_logged_once_a_minute(monkeypatch: pytest.MonkeyPatch) -> None:
    now, repetitions = 1000.0, project_serve.RepetitionFilter()
    monkeypatch.setattr("time.monotonic", lambda: now)

    def passes(text: str, level: int = logging.WARNING) -> bool:
        return repetitions.filter(logging.makeLogRecord({"msg": text, "levelno": level}))

    assert [passes("a"), passes("a"), passes("b"), passes("a", logging.ERROR)] == [True, False, True, True]
    now += 61
    assert passes("a")


def test_the_server_s_log_escapes_terminal_controls(capsys: pytest.CaptureFixture[str]) -> None:
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(project_serve.OneLineFormatter("%(levelname)s %(message)s"))
    try:
        raise ValueError("\x1b[2J")
    except ValueError as error:
        record = {"levelname": "INFO", "msg": "%s", "args": ("a\x07\nb",), "exc_info": sys.exc_info()}
        handler.handle(logging.makeLogRecord(record))
        assert str(error) == "\x1b[2J"
    lines = capsys.readouterr().err.splitlines()
    assert (lines[0], lines[-1]) == (r"INFO a\x07 b", r"ValueError: \x1b[2J")


def test_errors_are_one_sentence_with_exit_status_2(tmp_path: Path, project: Project) -> None:
    assert "absent does not exist" in run("status", tmp_path / "absent", status=2)
    assert "not empty" in run("create", project.folder, status=2)
    assert "name the workunits" in run("cancel", project.folder, status=2)
    assert "together" in run("serve", project.folder, "--key", "x", status=2)
    assert "cannot be read" in run("add-version", project.folder, tmp_path / "1.00" / "x", status=2)


def test_workunits_are_cancelled(project: Project, submit: Callable[..., object]) -> None:
    submit("one")
    submit("two", batch="b")
    assert run("cancel", project.folder, "one") == "cancelled 1 workunit\n"
    assert run("cancel", project.folder, "--batch", "b") == "cancelled 1 workunit\n"
    assert project.counts().failed == 2


def test_a_log_file_begins_anew_each_day(project: Project, tmp_path: Path) -> None:
    log = tmp_path / "server.log"
    log.write_text("of yesterday\n")
    os.utime(log, (0, 0))
    server = Server(project.folder, free_port(), "--log", str(log))
    server.start()
    assert (
        httpx.get(
            f"http://127.0.0.1:{server.port}/pymw/", timeout=60, trust_env=False, verify=False
        ).status_code
        == 200
    )
    assert server.stop() == 0
    assert "serving http://127.0.0.1:8080/pymw/" in log.read_text()
    (earlier,) = tmp_path.glob("server.log.*")
    assert earlier.read_text() == "of yesterday\n"


@pytest.mark.skipif(sys.platform != "linux", reason="other systems give rights in other ways")
@pytest.mark.parametrize("path", ["", "upload/3f", *more("keys/owner_key", "project.sqlite")])
def test_a_folder_of_another_user_is_not_served(project: Project, path: str) -> None:
    (project.folder / path).chmod(0)
    without_rights = ["setpriv", "--inh-caps=-all", "--bounding-set=-all"] if os.geteuid() == 0 else []
    command = [*without_rights, sys.executable, "-m", "pymw.project", "serve", str(project.folder)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    (project.folder / path).chmod(0o700)
    assert (done.returncode, done.stderr.count("\n")) == (2, 1)
    assert f"{project.folder / path} belongs to" in done.stderr and "chown -R" in done.stderr


def test_the_systemd_unit_uses_absolute_paths(project: Project) -> None:
    unit = run("systemd", project.folder)
    assert f'ExecStart="{sys.executable}" -m pymw.project serve "{project.folder}"\n' in unit
    assert f'ReadWritePaths="{project.folder}"' in unit
    assert "CAP_NET_BIND_SERVICE" not in unit
    options = ("--port", 443, "--certificate", "chain.pem", "--key", "key 100%.pem")
    unit = run("systemd", project.folder, *options)
    here = Path.cwd()
    assert f'--port 443 --certificate "{here}/chain.pem" --key "{here}/key 100%%.pem"\n' in unit
    assert "AmbientCapabilities=CAP_NET_BIND_SERVICE\n" in unit
    assert "together" in run("systemd", project.folder, "--key", "key.pem", status=2)


def test_a_dollar_is_doubled_where_systemd_expands_variables() -> None:
    unit = systemd_unit.text(Path("/srv/a$b"), Settings(name="Lab", url="http://192.0.2.7/"), 80)
    assert 'serve "/srv/a$$b"\n' in unit and 'ReadWritePaths="/srv/a$b"\n' in unit


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="systemd is not installed")
def test_the_systemd_unit_is_hardened(project: Project, tmp_path: Path) -> None:
    unit = tmp_path / "pymw-lab.service"
    unit.write_text(run("systemd", project.folder, "--port", 80))
    command = ["systemd-analyze", "security", "--offline=true", "--threshold=30", str(unit)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "Overall exposure level" in done.stdout


@pytest.mark.parametrize(
    ("url", "port", "host"),
    [
        ("http://127.0.0.1:8080/lab/", 8080, "127.0.0.1"),
        ("http://127.0.0.1:8080/lab/", 9000, "127.0.0.1"),  # a loopback URL is always private
        ("http://127.0.0.2:8080/lab/", 8080, "127.0.0.2"),
        ("http://192.0.2.7:8080/lab/", 8080, ""),  # a router's
        ("http://lab.example.org/", 80, ""),
    ],
)
def test_it_listens_where_the_url_says(url: str, port: int, host: str) -> None:
    assert serve.default_host(url, port) == host


def test_behind_a_proxy_it_listens_at_all_addresses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(serve, "_is_of_this_computer", lambda host: host == "192.0.2.7")
    assert serve.default_host("http://192.0.2.7/lab/", 80) == "192.0.2.7"
    assert serve.default_host("http://192.0.2.7/lab/", 8080) == ""


def test_one_server_at_a_time_serves_the_apps_folder_over_tls(
    tmp_path: Path, packages: Packages, certificate: tuple[Path, Path]
) -> None:
    port = free_port()
    folder = tmp_path / "lab"
    run("create", folder, "--unsigned", "--url", f"https://127.0.0.1:{port}/pymw/")
    package = packages.get("x86_64-pc-linux-gnu", "none")
    (folder / "apps" / "pymw" / "1.04").mkdir(parents=True)
    (folder / "apps" / "pymw" / "1.04" / "x86_64-pc-linux-gnu").symlink_to(package)
    chain, key = certificate
    server = Server(folder, port, "--certificate", str(chain), "--key", str(key))
    server.start()
    try:
        context = ssl.create_default_context(cafile=str(chain))
        with httpx.Client(verify=context, timeout=60, trust_env=False) as http:
            page = http.get(f"https://127.0.0.1:{port}/pymw/").text
        assert f'href="https://127.0.0.1:{port}/pymw/cgi"' in page
        assert "another server" in run("serve", folder, "--port", free_port(), status=2)
        assert server.stop() == 0
    finally:
        server.kill()
    assert json.loads(run("status", folder, "--json"))["counts"]["app_versions"] == 1
