"""Packages that an installer has put into a folder on PYTHONPATH are installed ones, not the program's."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
from pymw.programs.own_modules import module_origin

from tests.master.programs import run_program, write

pytestmark = pytest.mark.slow

# As a library does, it has a class that is not a record, and reads its own metadata.
LIBRARY = """
import importlib.metadata
class Cube:
    def __init__(self): self.version = importlib.metadata.version("cubes")
"""
PROGRAM = """
import pickle, subprocess, sys, warnings
import pymw, cubes, mine
warnings.simplefilter("error")
def task():
    subprocess.run([sys.executable, "-c", "import cubes"], check=True)
    return cubes.Cube(), mine.N
mine.N = 2
with pymw.Master("generic") as master:
    cube, number = master.submit(task).result()
with open("result", "wb") as stream: pickle.dump((cube.version, number), stream)
"""


@pytest.mark.parametrize(
    ("files", "is_installed"),
    [
        ({"cubes-1.0.dist-info/RECORD": "cubes/__init__.py,,\r\n"}, True),
        ({"cubes-1.0.dist-info/RECORD": "other.py,,\ncubes.py,,\n"}, True),
        ({"cubes-1.0-py3.11.egg-info/top_level.txt": "cubes\n"}, True),
        ({"cubes.egg-info/top_level.txt": "cubes\n"}, False),  # left among the sources by a build
        ({"other-1.0.dist-info/RECORD": "other/cubes/__init__.py,,\n"}, False),
        ({"cubes-1.0.dist-info/RECORD": "cubes.pth,,\n"}, False),  # an editable project
    ],
)
def test_an_installer_s_list_decides(files: dict[str, str], is_installed: bool, tmp_path: Path) -> None:
    write(tmp_path, files)
    assert module_origin.is_installed("cubes", str(tmp_path / "cubes/__init__.py")) is is_installed


def test_a_task_on_generic_has_them_and_returns_their_objects(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    files = {
        "cubes/__init__.py": LIBRARY,
        "cubes-1.0.dist-info/METADATA": "Name: cubes\nVersion: 1.0\n",
        "cubes-1.0.dist-info/RECORD": "cubes/__init__.py,,\n",
        "mine.py": "N = 1\n",
    }
    write(tmp_path / "target", files)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "target"), prepend=os.pathsep)
    assert run_program(tmp_path, PROGRAM) == ("1.0", 2)


def test_what_an_installed_package_has_vendored_is_installed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As after `pip install --target DIR ipykernel`, whose debugpy imports pydevd from its own folder."""
    vendored = "debugpy/_vendored/pydevd"
    (tmp_path / "debugpy-1.8.dist-info").mkdir()
    (tmp_path / "debugpy-1.8.dist-info/RECORD").write_text(f"{vendored}/_pydevd_bundle/__init__.py,,\n")
    monkeypatch.syspath_prepend(tmp_path)
    assert module_origin.is_installed(
        "_pydevd_bundle", str(tmp_path / vendored / "_pydevd_bundle/__init__.py")
    )
    assert not module_origin.is_installed("model", str(tmp_path / vendored / "model.py"))
