"""Windows gives files the permissions of the folder that they were created in, and redirects some folders."""

import os
import sys
from pathlib import Path
from types import SimpleNamespace

import platformdirs
import pymw
import pytest
from pymw.cli.main import main
from pymw_packager import temporary_folder
from pymw_packager.interpreters import runtime

REDIRECTED = "Packages/PythonSoftwareFoundation.Python.3.12_qbz5n2kfra8p0/LocalCache/Local/pymw"


def modes_above(path, top):
    return {folder.stat().st_mode & 0o777 for folder in path.parents if top in folder.parents}


def write_file():
    Path("out.txt").write_text("result")


@pytest.fixture(params=["win32", "linux"])
def is_windows(request, monkeypatch):
    monkeypatch.setattr(temporary_folder, "sys", SimpleNamespace(**{**vars(sys), "platform": request.param}))
    umask = os.umask(0o022)
    yield request.param == "win32"
    os.umask(umask)


@pytest.mark.slow
def test_on_windows_no_output_file_is_created_in_a_private_folder(is_windows, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with pymw.Master("multicore", max_workers=1, outputs=["out.txt"]) as master:
        master.submit(write_file).result()
        (temporary,) = (tmp_path / "pymw_files").glob(".pymw-*")
        assert (temporary.stat().st_mode & 0o777 == 0o700) != is_windows


def test_nor_is_a_runtime(is_windows, tmp_path):
    with runtime.staged(tmp_path / "runtime") as tree:
        assert (0o700 in modes_above(tree, tmp_path)) != is_windows
    assert list(tmp_path.iterdir()) == [tmp_path / "runtime"]


@pytest.mark.parametrize("real", [REDIRECTED, "another disk"])
def test_the_store_s_python_prints_real_paths_and_warns_of_its_keys(
    real, tmp_path, monkeypatch, capsys, caplog
):
    (tmp_path / real).mkdir(parents=True)
    (tmp_path / "pymw").symlink_to(tmp_path / real)
    monkeypatch.setattr(platformdirs, "user_config_path", lambda name: tmp_path / name)
    monkeypatch.setattr(platformdirs, "user_cache_dir", lambda name, appauthor: tmp_path / name / "Cache")
    shown = tmp_path / (real if real == REDIRECTED else "pymw")
    for command, file in (
        ("keys create", "keys/task.pem"),
        ("keys list", "keys/task.pub"),
        ("cache", "Cache"),
    ):
        assert main(command.split()) == 0
        assert str(shown / file) in capsys.readouterr().out
    warning = f"the key {shown}/keys/task.pem is in the private directory of a Python from the"
    assert (warning in caplog.text) == (real == REDIRECTED)
