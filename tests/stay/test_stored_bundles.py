"""Queued jobs of PyMW 1.11.0, whose bundles replace the worker's modules, run as guests beside new ones."""

import tarfile
from pathlib import Path

import pytest
from pymw.files.task_folder import TaskFolders
from pymw.programs import code_bundle
from pymw.tasks.options import Options

from tests.support.archives import extract

pytestmark = [
    pytest.mark.slow,
    pytest.mark.python311(reason="the stored functions are compiled for it"),
]

STUDY = Path(__file__).parents[1] / "released" / "study_1.11.0.tar.xz"


@pytest.mark.parametrize("keep", ["", "program"], ids=["warm", "kept"])
def test_old_and_new_bundles_take_turns(keep, carrier, tmp_path, monkeypatch):
    with tarfile.open(STUDY) as archive:
        extract(archive, tmp_path)
    monkeypatch.chdir(tmp_path / "1.11.0")
    old = Path("jobs/08_reading/pymw_bundle").read_bytes()
    files = ["data/table.txt", "a.txt"]
    function = eval("lambda name: open(name).read()", {"__name__": "__main__"})
    function.__name__ = "reading"
    new = TaskFolders(True).placed(code_bundle.pickled(function, files=files), Options().changed(files=files))
    expected = {old: ("1 2 3\n1 2 3\n", ""), new.data: "1 2 3\n"}
    carrier.begin()
    for code in (old, old, new.data, new.data, old, new.data):
        assert carrier.call("", "data/table.txt", code=code, keep=keep) == expected[code]
