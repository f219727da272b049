"""The messages of a program and its project about a volunteer with a very old Python."""

import random
import sys
from types import SimpleNamespace

import pymw
import pytest
from pymw.dispatching.task_findings import TaskFindings
from pymw.files.returning import file_report
from pymw.interfaces.boinc import BOINCInterface
from pymw_packager.client_process import dies_with_us
from pymw_worker import outputs
from pymw_worker.files import file_watch

from tests.support.waiting import wait_for

SCRIPT = """
import pickle, sys
with open(sys.argv[2], "wb") as out:
    pickle.dump(sys.version_info[0], out, 2)
"""


def draw():
    return random.Random(1).randint(0, 1000)


@pytest.mark.slow
def test_a_value_from_python_2_is_a_doubt_unless_the_program_has_allowed_it(
    lab, find_python, tmp_path, caplog
):
    for folder, python in (("old", find_python("2.7")), ("new", sys.executable)):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "python3").symlink_to(python)
    (tmp_path / "script.py").write_text(SCRIPT)
    lab.add_client(prefix=[*dies_with_us(), "env", f"PATH={tmp_path}/old:{tmp_path}/new:/usr/bin"])

    def run(*executables, **options):
        with pymw.PyMW_Master(BOINCInterface(lab.project.folder), **options) as master:
            tasks = [master.submit_task(each, modules=("random",)) for each in executables]
            return [(master.get_result(task)[1], len(task.end.doubts)) for task in tasks]

    script = str(tmp_path / "script.py")
    assert run(draw, script) == [(134, 1), (2, 1)]
    assert run(draw, portable=True) == [(134, 0)]
    wait_for(lambda: "Python 2.7 is too old" in lab.project.hosts()[0].stay_problem, "the reason")
    assert run(draw, script, python="3.6-") == [(draw(), 0), (3, 0)]
    assert sum('python="3.6-"' in message for message in caplog.messages) == 1


@pytest.mark.parametrize(
    ("version", "doubts"), [("2.5.6", 1), ("3.5.10", 1), ("3.6.0", 0), ("3.12.1", 0), ("3.50.0", 0), ("", 0)]
)
def test_only_pythons_before_3_6_are_a_doubt(version, doubts, caplog):
    TaskFindings().check_python(version)
    assert len(caplog.messages) == doubts


def test_the_bytecode_of_python_2_5_is_not_reported_as_written():
    lines = f"{file_watch.LINE}{file_watch.CHANGED} 0 package/late.pyc\n"
    assert not file_report.read(lines, {"python": "2.5.6", "left": "pymw_calls.pyc"})
    assert file_report.read("", {"python": "2.5.6", "left": "a.pyc\nout.txt"}).left == ["out.txt"]
    assert file_report.read("", {"python": "3.11.2", "left": "a.pyc"}).left == ["a.pyc"]


def test_the_bytecode_of_python_2_5_is_not_an_output(tmp_path, monkeypatch):
    for name in ("module.py", "module.pyc", "made.pyc"):
        (tmp_path / name).touch()
    assert len(outputs.left_in(str(tmp_path))) == 3
    monkeypatch.setattr(outputs, "sys", SimpleNamespace(version_info=(2, 5, 6)))
    assert sorted(outputs.left_in(str(tmp_path))) == ["made.pyc", "module.py"]
