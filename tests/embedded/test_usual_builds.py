"""`pymw project serve` builds app versions for a project that has none, and starts with faulty ones."""

import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from pymw.cli.main import main
from pymw_packager import usual
from pymw_packager.client_process import free_port
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project

from tests.embedded.server import Server
from tests.support.packages import Packages
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

LINUX = "x86_64-pc-linux-gnu"
# In the place of `pymw-package`: the first three attempts fail.
OFFLINE_AT_FIRST = """
import os, sys
with open("attempts", "a+") as attempts:
    print(sys.argv[2], file=attempts)
    attempts.seek(0)
    if len(attempts.readlines()) <= 3:
        sys.exit("pymw-package: no network")
os.makedirs(f"apps/pymw/0.01/{sys.argv[2]}")
"""
# The real `pymw-package`, under a Python for which pip finds no wheel of a tool.
FREE_THREADED = """
import sysconfig
from pymw_packager import app_version, errors, tools, usual

def find_no_wheel(*_):
    error = errors.NoWheelError("no matching distribution")
    error.package = "py-rattler"
    raise error

sysconfig.get_config_vars()["Py_GIL_DISABLED"] = 1
tools.pip.run = find_no_wheel
app_version._runtime = lambda *_: tools.folder("py-rattler")
usual.main()
"""


def test_serving_a_missing_folder_says_how_to_create_it(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    assert main(["project", "serve", str(tmp_path / "lab")]) == 2
    assert "pymw project create" in capsys.readouterr().err


@pytest.mark.usual
def test_only_what_is_missing_is_built_whoever_has_built_the_others(tmp_path: Path) -> None:
    first, *others = usual.missing(tmp_path)
    (tmp_path / "pymw" / usual.VERSION / first).mkdir(parents=True)
    assert usual.missing(tmp_path) == others
    (tmp_path / "pymw" / "1.00" / others[0]).mkdir(parents=True)
    assert usual.missing(tmp_path) == others[1:]


@contextmanager
def building(apps: Path, *names: str) -> Iterator[usual.Builder]:
    builder = usual.Builder(apps, None)
    for name in names:
        builder.order(name)
    with builder.running():
        yield builder


def test_failed_builds_are_repeated_until_the_network_is_back(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(usual, "COMMAND", (sys.executable, "-c", OFFLINE_AT_FIRST))
    monkeypatch.setattr(usual, "FIRST_DELAY", 0.001)
    apps, (first, second, *others) = tmp_path / "apps", usual.BUILDS
    with building(apps, first, second):
        wait_for(lambda: usual.missing(apps) == others, "both", 100, lambda: caplog.text)
    assert (tmp_path / "attempts").read_text().split() == [first, second, first, second, first]
    assert [record.levelname for record in caplog.records if "no network" in record.message] == ["ERROR"] * 3
    assert f"no app version yet for {first}; trying again in 0.002 s" in caplog.text


def test_a_lasting_error_is_reported_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(usual, "COMMAND", (*usual.COMMAND, "--python-version", "3.99"))
    monkeypatch.setattr(usual, "FIRST_DELAY", 0.01)
    with building(tmp_path / "apps", LINUX) as builder:
        wait_for(lambda: builder.is_idle, "the end of the build", 100, lambda: caplog.text)
    assert caplog.text.count("not 3.99") == 1
    assert f"{LINUX} gets no app version" in caplog.text
    assert "trying again" not in caplog.text


def test_an_error_that_concerns_all_platforms_is_reported_once_for_all(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(usual, "COMMAND", (sys.executable, "-c", FREE_THREADED))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    caplog.set_level("INFO")
    with building(tmp_path / "apps", LINUX, "windows_x86_64") as builder:
        wait_for(lambda: builder.is_idle, "the end of the builds", 100, lambda: caplog.text)
    assert caplog.text.count("free-threaded") == 1
    assert "are built" not in caplog.text
    assert all("ordinary Python" in problem for problem in builder.problems.values()), "programs read these"
    assert "i686-pc-linux-gnu" in builder.given_up, "or this computer's client would have that built next"


def test_waiting_for_the_next_attempt_does_not_delay_the_end(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(usual, "COMMAND", (sys.executable, "-c", OFFLINE_AT_FIRST))
    monkeypatch.setattr(usual, "FIRST_DELAY", 1e6)
    with building(tmp_path / "apps", LINUX):
        wait_for(lambda: "trying again" in caplog.text, "the first build", 100, lambda: caplog.text)
    assert (tmp_path / "attempts").read_text().split() == [LINUX]


def test_an_app_version_that_is_damaged_later_is_repaired_or_reported_at_the_start(
    project: Project, packages: Packages, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("pymw_server.embedded.http.serve.serve", lambda *_: None)
    built = packages.get(LINUX, "none")
    folder = shutil.copytree(built, Layout(project.folder).apps / "pymw" / built.parent.name / built.name)
    assert project.add_version(folder)
    (worker,) = folder.glob("*.zip")
    served, serve = Layout(project.folder).download(worker.name), ["project", "serve", str(project.folder)]
    served.write_bytes(b"")
    assert main([*serve, "--no-build"]) == 0
    assert served.read_bytes() == worker.read_bytes()
    worker.write_bytes(b"")
    assert main([*serve, "--no-build"]) == 0
    assert f"{worker.name} is damaged" in caplog.text


def test_a_faulty_app_version_does_not_keep_the_server_from_starting(
    project: Project, packages: Packages
) -> None:
    built = packages.get(LINUX, "none")
    versions = Layout(project.folder).apps / "pymw"
    shutil.copytree(built, versions / built.parent.name / built.name)
    (versions / "1.00" / LINUX).mkdir(parents=True)
    server = Server(project.folder, free_port(), builds=True)
    server.start()
    try:
        refusal = f"{versions / '1.00' / LINUX} is not added"
        wait_for(lambda: refusal in server.log.read_text(), "the refusal", 100, server.log.read_text)
    finally:
        assert server.stop() == 0
    assert project.counts().app_versions == 1
    assert "building" not in server.log.read_text()
