"""After an upgrade, `serve` renews the app versions that it has built, and names the others."""

import re
import shlex
from pathlib import Path
from unittest import mock

import pymw_platforms
import pytest
from pymw.cli.main import main
from pymw_packager import app_version, cli, launcher_config, native_programs, task_keys, usual
from pymw_packager.app_version import Recipe
from pymw_packager.outdated import is_outdated
from pymw_packager.progress import Progress
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project

from tests.support.packages import earlier_release
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

LINUX, WINDOWS = "x86_64-pc-linux-gnu", "windows_x86_64"


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    """A project that signs. Its `serve` builds without a Python, and ends when the builds have."""
    monkeypatch.setattr(usual, "COMMAND", (*usual.COMMAND, "--interpreter", "none"))
    monkeypatch.setattr(usual, "BUILDS", {LINUX: usual.BUILDS[LINUX]})
    builders = []
    running = usual.Builder.running

    def noted(builder, on_end):
        builders.append(builder)
        return running(builder, on_end)

    monkeypatch.setattr(usual.Builder, "running", noted)
    monkeypatch.setattr(
        "pymw_server.embedded.http.serve.serve",
        lambda *_: wait_for(lambda: all(builder.is_idle for builder in builders), "builds", 240),
    )
    with Project.create(tmp_path / "lab", name="Lab", url="http://127.0.0.1:8080/pymw/") as project:
        yield project


def build(project: Project, platform: str, version: str, **choices) -> Path:
    layout = Layout(project.folder)
    trust = (task_keys.read_public(layout.task_key.with_suffix(".pub")),)
    recipe = Recipe(
        platform=pymw_platforms.load(platform), version=version, interpreter="none", trust=trust, **choices
    )
    folder = app_version.build(recipe, layout.apps, Progress()).folder
    project.add_version(folder)
    return folder


def serve(project: Project, *options: str) -> list[str]:
    """Start the server; return the app versions that the project then has."""
    assert main(["project", "serve", str(project.folder), *options]) == 0
    folders = sorted(Layout(project.folder).apps.glob("pymw/[!.]*/[!.]*"))
    for folder in folders:
        project.add_version(folder)
    return [f"{folder.parent.name}/{folder.name}" for folder in folders]


def test_serve_renews_its_own_app_versions_after_each_upgrade(lab: Project, monkeypatch) -> None:
    with earlier_release():
        first = build(lab, LINUX, usual.VERSION)
    assert serve(lab, "--no-build") == [f"0.01/{LINUX}"]
    (problem,) = lab.problems()
    assert f"`pymw project serve {lab.folder}` builds new ones" in problem
    assert serve(lab) == [f"0.01/{LINUX}", f"0.02/{LINUX}"] == serve(lab) and lab.problems() == []
    renewed = first.parent.with_name("0.02") / LINUX
    assert launcher_config.of_app_version(renewed).trust == launcher_config.of_app_version(first).trust

    monkeypatch.setattr("pymw_server.embedded.records.app_versions._is_outdated", lambda *_: True)
    assert serve(lab)[-1] == f"0.03/{LINUX}"


def test_the_owner_s_app_versions_are_named_with_a_command_that_works(lab: Project, caplog, capsys) -> None:
    with earlier_release():
        build(lab, LINUX, usual.VERSION)
        build(lab, LINUX, "0.02", network=True)  # as `task-key` of earlier releases has suggested
        build(lab, WINDOWS, "1.00")
    assert len(serve(lab)) == 3
    assert main(["doctor", str(lab.folder)]) == 1
    commands = re.findall("Build new ones with `(.*?)`", caplog.text)
    assert commands == re.findall("Build new ones with `(.*?)`", capsys.readouterr().out)
    assert [(LINUX in each, "--network" in each) for each in commands] == [(False, False), (True, True)]
    for command in commands:
        assert cli.main([*shlex.split(command)[1:], "--interpreter", "none"]) == 0
    assert len(serve(lab)) == 5 and lab.problems() == []


@pytest.mark.parametrize("platform", [LINUX, WINDOWS, "arm64-apple-darwin"])
def test_another_launcher_makes_an_app_version_outdated(lab: Project, platform: str, tmp_path: Path) -> None:
    files = list(build(lab, platform, "1.00").iterdir())
    assert not is_outdated(platform, files)
    (tmp_path / "newer").write_bytes(native_programs.launcher(platform).read_bytes() + b"\0")
    with mock.patch.object(native_programs, "launcher", lambda _: tmp_path / "newer"):
        assert is_outdated(platform, files)
