"""What `pymw project serve` builds beside its owner's app versions, and what it says if it builds nothing."""

import re
import shlex
from contextlib import nullcontext

import pytest
from pymw.cli.main import main
from pymw.tasks import task_keys
from pymw_packager import cli, payload, usual
from pymw_server.embedded.project import Project

from tests.support.packages import LEVEL, earlier_release
from tests.support.soak import more

pytestmark = pytest.mark.slow

OWNERS = "windows_intelx86"
OTHERS = set(usual.BUILDS) - {OWNERS}


@pytest.fixture
def ordered(tmp_path, monkeypatch):
    """A function that starts the server of a new project `lab`, and returns the builds that it orders."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(payload, "LEVEL", LEVEL)
    monkeypatch.setattr("pymw_server.embedded.http.serve.serve", lambda *_: None)
    Project.create(tmp_path / "lab", name="Lab", url="http://127.0.0.1:8080/pymw/").close()
    task_keys.create(tmp_path / "other.pem")

    def serve():
        builders = []
        monkeypatch.setattr(usual.Builder, "_run", lambda builder, on_end: builders.append(builder))
        assert main(["project", "serve", "lab", "--build-all"]) == 0
        return set(builders[0].problems)

    return serve


def build(options):
    usually = f"--platform {OWNERS} --key lab/keys/task.pub --output lab/apps --interpreter none"
    assert cli.main(f"{usually} {options}".split()) == 0


@pytest.mark.parametrize("options", ["", *more("--revoked other.pub", "--app-version 0.50")])
def test_the_other_platforms_are_still_built(options, ordered, caplog):
    build(options)
    assert ordered() == OTHERS
    assert "will not build" not in caplog.text


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ("--network", "(--network)"),
        ("--module lzma", "(--module)"),
        ("--key other.pub", "(--key)"),
        ("", "another release"),
        *more(("--interpreter auto --package iniconfig", "(--package)")),
    ],
)
def test_no_platform_is_added_on_which_the_owners_tasks_may_fail(options, reason, ordered, caplog):
    with nullcontext() if options else earlier_release():
        build(options)
    assert ordered() == set()
    (warning,) = [message for message in caplog.messages if "will not build" in message]
    assert reason in warning
    build("--app-version 1.01")
    assert ordered() == OTHERS, "only the newest version counts"


def test_the_suggested_command_builds_what_the_server_does_not(ordered, caplog, tmp_path):
    build("--network")
    ordered()
    (arguments,) = re.findall("`pymw-package (.*)`", caplog.text)
    assert cli.main([*shlex.split(arguments), "--network", "--interpreter", "none"]) == 0
    assert usual.missing(tmp_path / "lab" / "apps") == []
    caplog.clear()
    assert ordered() == set()
    assert "will not build" not in caplog.text


def test_the_command_that_replaces_app_versions_keeps_the_network(ordered, tmp_path):
    for version, option in ("1.00", "--network"), ("1.01", ""):
        build(f"--app-version {version} {option}")
        with Project.open(tmp_path / "lab") as project:
            project.add_version(tmp_path / "lab/apps/pymw" / version / OWNERS)
            assert ("--network" in project.replacing_command()) == bool(option)
