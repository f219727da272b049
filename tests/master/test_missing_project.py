"""In the wrong directory, PyMW says where it has looked, and doesn't advise a second project."""

import re
import sys
from pathlib import Path

import pymw
import pytest
from pymw.boinc import missing_project
from pymw.cli import main as commands


@pytest.fixture
def project(tmp_path, monkeypatch):
    for folder in ("work/lab/apps", "work/data", "elsewhere/deep", "home"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "work/lab/pymw_project.toml").touch()
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    return tmp_path / "work/lab"


@pytest.mark.parametrize(
    ("current", "given"),
    [
        ("work/data", "lab"),
        ("work/lab", "lab"),
        ("work/lab/apps", "."),
        (".", "lab"),
        ("work", "lap"),
        ("work", "."),
    ],
)
def test_a_project_nearby_is_named_instead_of_a_new_one(project, tmp_path, monkeypatch, current, given):
    monkeypatch.chdir(tmp_path / current)
    message = missing_project.message(Path(given))
    assert str(Path(given).absolute()) in message and f"but {project} is a project" in message
    assert "project create" not in message


def test_programs_and_commands_find_the_project_beside_the_script(project, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path / "elsewhere/deep")
    monkeypatch.setattr(sys, "argv", [str(tmp_path / "work/program.py")])
    expected = f"the directory {Path('lab').absolute()} does not exist, but {project} is a project"
    with pytest.raises(pymw.InterfaceError, match=re.escape(expected)):
        pymw.Master("boinc", project="lab")
    for words in (["doctor"], ["project", "status"], ["project", "key"]):
        assert commands.main([*words, "lab"]) == 2
        assert expected in capsys.readouterr().err


def test_doctor_and_create_point_to_the_project_that_exists(project, monkeypatch, capsys):
    monkeypatch.chdir(project.parent)
    assert commands.main(["doctor", "."]) == 2
    assert f"but {project} is a project" in capsys.readouterr().err
    assert commands.main(["project", "create", "lab"]) == 2
    assert "it is a project, so run `pymw project serve lab`" in capsys.readouterr().err


def test_the_status_of_a_run_points_to_that_of_a_project(project, monkeypatch, capsys):
    monkeypatch.chdir(project.parent)
    assert commands.main(["status", "lab"]) == 2
    assert "not a run: `pymw project status lab`" in capsys.readouterr().err


def test_without_one_nearby_a_new_project_is_the_last_advice(project, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path / "elsewhere/deep")
    message = missing_project.message(Path("lab"))
    assert message.startswith(f"the directory {Path('lab').absolute()} does not exist: change to the ")
    assert message.endswith("If you have no project yet, `pymw project create lab` creates one")
