"""`~` is the home folder wherever a user names a file or a folder: a shell does not see all of them."""

from pathlib import Path

import pymw
import pytest
from pymw.cli import main
from pymw.interfaces.boinc import BOINCInterface
from pymw.original import mapreduce
from pymw.runs import run_folder
from pymw.tasks import task_keys
from pymw_packager import cli as packager_cli
from pymw_packager.user_path import user_path
from pymw_server.embedded.project import Project
from pymw_server.stock.setup import cli as setup_cli

from tests.master.inline import Inline


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    """A home folder; nothing may appear in the current one."""
    home = tmp_path / "home"
    here = tmp_path / "here"
    home.mkdir()
    here.mkdir()
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.chdir(here)
    yield home
    assert list(here.iterdir()) == []


def test_a_tilde_with_an_unknown_user_stays_as_in_a_shell():
    assert user_path("~nobody_of_this_name/a") == Path("~nobody_of_this_name/a")
    assert user_path("a/~/b") == Path("a/~/b")


def test_a_run_s_path_may_begin_with_a_tilde(home, monkeypatch, capsys):
    with pymw.Master(Inline(), run="~/runs/a") as master:
        assert master.submit(abs, -1).result(30) == 1
    assert run_folder.is_run(home / "runs/a")
    assert main.main(["status", "~/runs/a"]) == 0
    assert main.main(["runs", "--folder=~/runs"]) == 0
    assert main.main(["export", "~/runs/a", "--output=~/a.jsonl"]) == 0
    assert (home / "a.jsonl").read_text().count("\n") == 1
    monkeypatch.setenv("PYMW_RUNS", "~/runs")
    assert run_folder.find("a") == home / "runs/a"


def test_paths_of_keys_projects_and_app_versions_may_begin_with_a_tilde(home, capsys):
    assert main.main(["keys", "create", "--file=~/keys/me.pem"]) == 0
    public = task_keys.read_public(home / "keys/me.pub")
    create = ["project", "create", "~/lab", "--key=~/keys/me.pub", "--url=http://127.0.0.1/"]
    assert main.main(create) == 0
    Project.open("~/lab").close()
    BOINCInterface("~/lab", key="~/keys/me.pem").close()
    assert packager_cli.main(["--check=~/apps"]) == 2
    assert str(home / "apps") in capsys.readouterr().err
    assert len(public.public) == 32


def test_setup_expands_a_tilde(home, capsys):
    assert setup_cli.main(["-p", "tasks", "--project-home=~/boinc"]) == 2
    assert str(home / "boinc") in capsys.readouterr().err


def test_map_reduce_over_files_expands_a_tilde(home):
    (home / "data").write_bytes(b"12345")
    assert mapreduce.file_parts([["~/data"]], 2) == [
        [[str(home / "data"), 0, 3]],
        [[str(home / "data"), 3, 5]],
    ]
