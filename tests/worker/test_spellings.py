"""Two files whose names differ only by case never merge unnoticed."""

import os
from types import SimpleNamespace

import pytest
from pymw_worker.files.spellings import Spellings


@pytest.mark.parametrize(
    ("function", "args"),
    [
        ("open", ("a.csv", "w")),
        ("open", (b"./a.csv", os.O_WRONLY)),
        ("replace", ("new", "a.csv")),
        ("utime", ("a.csv", None)),
    ],
)
def test_a_second_spelling_is_refused_where_it_is_the_same_file(tmp_path, monkeypatch, function, args):
    monkeypatch.chdir(tmp_path)
    spellings = Spellings(str(tmp_path))
    spellings.check("open", ("A.csv", "w"), {})
    (tmp_path / "A.csv").touch()
    if not (tmp_path / "a.csv").exists():
        os.link("A.csv", "a.csv")  # as on a disk that ignores case
    spellings.check("open", ("A.csv",), {"mode": "a"})
    spellings.check("open", ("a.csv",), {})
    with pytest.raises(RuntimeError, match="differ only by case"):
        spellings.check(function, args, {})
    with pytest.raises(RuntimeError, match="differ only by case"):
        spellings.check("open", (), {"file": "a.csv", "mode": "w"})
    spellings.check("rename", ("A.csv", "a.csv"), {})


@pytest.mark.parametrize(("function", "args"), [("open", ("k/x/r.txt", "w")), ("mkdir", ("k/y",))])
def test_a_second_spelling_of_a_folder_is_refused(tmp_path, monkeypatch, function, args):
    monkeypatch.chdir(tmp_path)
    spellings = Spellings(str(tmp_path))
    (tmp_path / "K" / "x").mkdir(parents=True)
    spellings.check("open", ("K/x/r.txt", "w"), {})
    if not (tmp_path / "k").exists():
        (tmp_path / "k").symlink_to("K")
    with pytest.raises(RuntimeError, match="K and k differ only by case"):
        spellings.check(function, args, {})


def test_windows_refuses_a_colon_except_in_the_names_of_sqlite(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    spellings = Spellings(str(tmp_path))
    monkeypatch.setattr("pymw_worker.files.spellings.os", SimpleNamespace(**vars(os) | {"name": "nt"}))
    spellings.check("connect", (":memory:",), {})
    with pytest.raises(RuntimeError, match="without a colon"):
        spellings.check("open", ("at_12:30.csv", "w"), {})


def test_windows_refuses_the_names_of_devices_except_for_devnull(tmp_path, monkeypatch):
    def abspath(path):  # as on Windows 10
        stem = path.rpartition("/")[2].partition(".")[0]
        return "\\\\.\\" + stem if stem.lower() in ("nul", "aux", "com1") else str(tmp_path / path)

    monkeypatch.chdir(tmp_path)
    spellings = Spellings(str(tmp_path))
    windows = vars(os) | {"name": "nt", "path": SimpleNamespace(abspath=abspath)}
    monkeypatch.setattr("pymw_worker.files.spellings.os", SimpleNamespace(**windows))
    for name in ("nul", "NUL", "\\\\.\\nul", "auxiliary.csv", 1):
        spellings.check("open", (name, "w"), {})
    for name in ("aux.csv", "COM1", "nul.txt", "out/nul"):
        with pytest.raises(RuntimeError, match="for a device"):
            spellings.check("open", (name, "w"), {})


def test_a_file_may_be_written_by_the_spelling_that_a_rename_has_given_it(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    spellings = Spellings(str(tmp_path))
    (tmp_path / "A.csv").touch()
    if not (tmp_path / "a.csv").exists():
        os.link("A.csv", "a.csv")  # as on a disk that ignores case, and keeps the old spelling
    spellings.check("rename", ("A.csv", "a.csv"), {})
    spellings.check("open", ("a.csv", "a"), {})
    with pytest.raises(RuntimeError, match="differ only by case"):
        spellings.check("open", ("A.csv", "w"), {})


@pytest.mark.parametrize("kind", ["input", "database", "temporary"])
def test_inputs_databases_and_temporary_files_count_too(tmp_path, monkeypatch, kind):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TMPDIR", str(tmp_path if kind == "temporary" else tmp_path / "other"))
    spellings = Spellings(str(tmp_path / "task" if kind == "temporary" else tmp_path))
    function, mode = ("connect", ()) if kind == "database" else ("open", ("w",))
    if kind != "input":
        spellings.check(function, ("A.db", *mode), {})
    (tmp_path / "A.db").touch()
    if not (tmp_path / "a.db").exists():
        os.link("A.db", "a.db")
    with pytest.raises(RuntimeError, match=r"A\.db and a\.db differ only by case"):
        spellings.check(function, ("a.db", *mode), {})


def test_a_folder_is_not_listed_again_for_each_input_that_a_task_writes(tmp_path, monkeypatch):
    names, listed = [f"{number}.txt" for number in range(5)], []
    for name in names:
        (tmp_path / name).touch()
    spellings = Spellings(str(tmp_path))
    with monkeypatch.context() as patch:
        patch.setattr(os, "listdir", lambda folder: listed.append(folder) or names)
        for name in names:
            spellings.check("open", (tmp_path / name, "a"), {})
    assert len(listed) == 1
