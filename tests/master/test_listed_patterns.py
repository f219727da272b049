"""The option files takes patterns, and the current directory."""

import logging
import os
from pathlib import Path

import pymw
import pytest
from pymw.files import data_files
from pymw.tasks.options import Options

from tests.master.in_place_tasks import SOON, task_of
from tests.support.soak import more

FILES = ["a.csv", "b.csv", "c[1].txt", "data/d.csv", "data/deep/e.csv", ".hidden.csv", "../above/f.csv"]
FILES += ["venv/pyvenv.cfg", "venv/g.csv", "sweep/run.sqlite", "pymw_files/h.csv"]
ALL = ["a.csv", "b.csv", "c[1].txt", "data"]
LIST = "return sorted(path.as_posix() for path in Path().rglob('*.*') if path.suffix in ('.csv', '.txt'))"


@pytest.fixture(autouse=True)
def study(tmp_path, monkeypatch, caplog):
    (tmp_path / "study").mkdir()
    monkeypatch.chdir(tmp_path / "study")
    caplog.set_level(logging.WARNING, "pymw")
    for path in map(Path, FILES):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(path.name)


@pytest.mark.parametrize(
    ("files", "names"),
    [
        ("*.csv", ["a.csv", "b.csv"]),
        (["."], ALL),
        ([True, "./"], ALL),
        (Path(), ALL),
        ("**", ALL),
        ("data/.", ["data"]),
        ("**/*.csv", ["a.csv", "b.csv", "data/d.csv", "data/deep/e.csv"]),
        ("d*/**/?.csv", ["data/d.csv", "data/deep/e.csv"]),
        ("**/deep/**", ["data/deep/e.csv"]),
        ("*/", ["data"]),
        ("**/", ["data"]),
        ("d*/d.csv", ["data/d.csv"]),
        (["data/*.csv", "data/deep/*.csv"], ["data/d.csv", "data/deep/e.csv"]),
        (["a.csv", "[ab].csv"], ["a.csv", "b.csv"]),
        ("c[1].txt", ["c[1].txt"]),
    ],
)
def test_a_pattern_matches_the_user_s_files_as_in_a_shell(files, names):
    assert [name for name, _ in Options(files=files).matched_files()] == names


@pytest.mark.only_if(Path("/").is_absolute(), reason="links need a privilege on Windows")
def test_a_wildcard_follows_no_link_to_a_directory_elsewhere():
    Path("link").symlink_to("../above")
    assert [name for name, _ in Options(files=".").matched_files()] == ALL
    assert [name for name, _ in Options(files="link/*.csv").matched_files()] == ["link/f.csv"]


@pytest.mark.only_if(Path("/").is_absolute(), reason="links need a privilege on Windows")
def test_two_stars_enter_no_link_and_no_environment(monkeypatch):
    """Each task looks again, and an environment has many thousands of files."""
    Path("data/back").symlink_to("..")
    Path("link").symlink_to("../above")
    entered, scandir = set(), os.scandir
    monkeypatch.setattr(os, "scandir", lambda path: entered.add(os.path.normpath(path)) or scandir(path))
    names = [name for name, _ in Options(files="**/*.csv").matched_files()]
    assert names == ["a.csv", "b.csv", "data/d.csv", "data/deep/e.csv"]
    assert {path for path in entered if not Path(path).is_absolute()} == {".", "data", "data/deep"}


@pytest.mark.slow
@pytest.mark.parametrize("interface", ["generic", *more("multicore")])
def test_tasks_get_the_files_that_match_when_they_are_submitted(interface):
    listing = task_of(LIST)
    with pymw.Master(interface, max_workers=1, files=["*.csv"], doubts="warn") as master:
        assert master.submit(listing).result(SOON) == ["a.csv", "b.csv"]
        Path("new.csv").touch()
        assert master.submit(listing).result(SOON) == ["a.csv", "b.csv", "new.csv"]
        above = master.options(files="../above/*.csv").submit(task_of("return open('../above/f.csv').read()"))
        assert above.result(SOON) == "f.csv"
        with pytest.raises(pymw.FunctionError, match=r"pattern \*\.nc, which matches no file"):
            master.options(files="*.nc").submit(listing).result(SOON)


@pytest.mark.slow
@pytest.mark.parametrize("is_spooled", [False, *more(True)])
def test_the_current_directory_is_sent_with_its_modules_and_without_its_secrets(
    is_spooled, caplog, monkeypatch
):
    if is_spooled:
        monkeypatch.setattr(data_files, "_MAX_IN_MEMORY", 0)
    Path("config.txt").write_text("password = hunter2hunter2")
    package = f"study_{is_spooled}"
    Path(package).mkdir()
    Path(package, "__init__.py").write_text("RATE = 3")
    Path(package, "rates.csv").write_text("3")
    monkeypatch.syspath_prepend(Path.cwd())
    with pymw.Master("generic", max_workers=1, files=["."], doubts="warn") as master:
        names = master.submit(task_of(f"import {package}\n{LIST}")).result(SOON)
    assert names == ["a.csv", "b.csv", "c[1].txt", "data/d.csv", "data/deep/e.csv", f"{package}/rates.csv"]
    assert "config.txt" in caplog.text
