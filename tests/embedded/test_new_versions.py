"""A server gives volunteers what pymw-package builds beside it, and `pymw doctor` says what is missing."""

import asyncio
import re
import shutil
from pathlib import Path

import pytest
from pymw.cli import main as commands
from pymw.errors import ProjectError
from pymw.interfaces.boinc import BOINCInterface
from pymw_packager import names
from pymw_server.embedded.http import new_versions, serve
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project

from tests.embedded.site import Site
from tests.support.packages import Packages


def test_a_new_app_version_is_added_and_a_damaged_one_reported_once(
    project: Project, packages: Packages, site: Site, caplog: pytest.LogCaptureFixture
) -> None:
    built = packages.get("x86_64-pc-linux-gnu", "none")
    folder = Layout(project.folder).apps / "pymw" / built.parent.name / built.name
    folder.mkdir(parents=True)
    look = site.application._add_versions
    for _ in range(2):  # it is still being copied there, file by file
        asyncio.run(look())
        assert project.counts().app_versions == 0
    assert caplog.text.count("is not added") == 1 and "do not get an app version" in project.problems()[0]
    shutil.copytree(built, folder, dirs_exist_ok=True)
    asyncio.run(look())
    assert project.counts().app_versions == 1 and project.problems() == []


def test_an_app_version_that_could_not_be_stored_for_a_moment_is_added_later(
    project: Project, packages: Packages, site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(self: Project, folder: Path) -> bool:
        raise ProjectError("the disk is full")

    built = packages.get("x86_64-pc-linux-gnu", "none")
    shutil.copytree(built, Layout(project.folder).apps / "pymw" / built.parent.name / built.name)
    with monkeypatch.context() as patch:
        patch.setattr(Project, "add_version", full)
        patch.setattr(new_versions, "_RETRY_SECONDS", 0)
        asyncio.run(site.application._add_versions())
    assert "the disk is full" in project.problems()[0]
    asyncio.run(site.application._add_versions())
    assert project.counts().app_versions == 1 and project.problems() == []


def test_the_doctor_says_what_is_missing_and_what_to_type(
    project: Project, packages: Packages, capsys: pytest.CaptureFixture[str]
) -> None:
    def doctor(what: Path) -> tuple[int, str]:
        return commands.main(["doctor", str(what)]), capsys.readouterr().out

    status, said = doctor(project.folder)
    assert status == 1
    for command in (
        f"pymw project serve {project.folder}",
        f"boinccmd --project_attach {project.settings.url} {project.volunteer_key()}",
    ):
        assert f"  type: {command}" in said
    with serve.only_server(Layout(project.folder)):  # one that builds nothing
        platforms = "--platform x86_64-pc-linux-gnu --platform windows_intelx86"
        assert f"  type: pymw-package {platforms} --output {project.folder}" in doctor(project.folder)[1]
    built = packages.get("x86_64-pc-linux-gnu", "none")
    status, said = doctor(built)
    assert status == 0 and f"  ok       the app version {built.parent.name} for {built.name} is whole" in said
    assert commands.main(["doctor", str(project.folder / "nothing")]) == 2


def test_without_arguments_the_doctor_tries_this_computer(
    project: Project, boinc_client: None, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(project.folder.parent)
    assert commands.main(["doctor"]) == 0
    said = capsys.readouterr().out
    assert "tasks run here" in said and "a BOINC client is installed" in said
    assert f"`pymw doctor {project.folder.name}`" in said
    assert "on this computer, the sandbox stops tasks from reading and changing files, and from" in said


def test_a_program_adds_the_app_versions_of_its_custom_app_dir(
    project: Project, packages: Packages, tmp_path: Path
) -> None:
    built, own = packages.get("x86_64-pc-linux-gnu", "none"), tmp_path / "own"
    own.mkdir()
    with pytest.raises(ProjectError, match="does not contain an app version"):
        BOINCInterface(project.folder, custom_app_dir=own)
    shutil.copytree(built, own / "pymw" / built.parent.name / built.name)
    for _ in range(2):
        BOINCInterface(project.folder, custom_app_dir=own).close()
        assert project.counts().app_versions == 1


def test_a_project_that_signs_refuses_an_app_version_that_trusts_no_key(
    packages: Packages, tmp_path: Path
) -> None:
    with Project.create(tmp_path / "signed", name="Lab", url="http://127.0.0.1:8080/pymw/") as project:
        with pytest.raises(ProjectError, match="trusts no task key"):
            project.add_version(packages.get("x86_64-pc-linux-gnu", "none"))
        assert project.counts().app_versions == 0


def test_the_doctor_names_the_package_that_a_computer_lacks(
    project: Project, new_client, submit, capsys
) -> None:
    submit()
    assert new_client().ask()
    with project._writing() as db:
        db.execute("UPDATE host SET errors = 2")
        db.execute("UPDATE result SET problem = ?", ("ModuleNotFoundError: No module named '_pytest'",))
    assert commands.main(["doctor", str(project.folder)]) == 1
    said = capsys.readouterr().out
    assert "has failed 2 times in a row" in said
    (number,) = re.findall(r"type: pymw-package .* --app-version (\S+) --package pytest", said)
    with project._reading() as db:
        assert (
            names.version_num(number) > db.execute("SELECT max(version_num) FROM app_version").fetchone()[0]
        )
    with project._writing() as db:
        db.execute("UPDATE host SET platform = 'i686-apple-darwin'")
    assert commands.main(["doctor", str(project.folder)]) == 1
    said = capsys.readouterr().out
    assert "so install it on that computer" in said and "--package" not in said
